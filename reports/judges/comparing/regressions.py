"""Finds regressions between two runs that exceed a playbook's normal variation.

A figure is worse if it is worse than in the first run and in every run like that one, by more than the figure's own
margin. Runs are alike that played the same playbook, on the same runtime, topology and load, at the same commit.
Where the seeds drew different faults, two runs alone tell nothing about recovery: that takes more runs like the first.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

import msgspec

from blackstart._shared.phrases import listed, shortened, span
from reports.judges.comparing.figures import Figure, FigureValue, failed_checks, figures_of, stored
from reports.rundir import FaultRecord, LoadPlan, Plan, RunDir, RunDirError, Verdict

Change = Literal["better", "worse", "same", ""]
LIKE_MAX = 50
"""So many runs like the first one are read at most."""
LIKE_MIN = 10
"""Similar runs needed to compare runs with different faults."""
DIRTY = "-dirty"
"""Suffix of a commit with local changes, which may differ between runs."""


class ComparedFigure(NamedTuple):
    """A metric's values in two runs and whether it got better or worse; ``change`` is empty if not comparable."""

    key: str
    title: str
    a: FigureValue
    b: FigureValue
    change: Change


def compare(
    a: Verdict, b: Verdict, like_a: Sequence[Verdict] = (), figures: Iterable[Figure] | None = None
) -> list[ComparedFigure]:
    """Compare two runs' verdicts and metrics (by default all judged ones). ``like_a`` are repeats of run ``a``."""
    judged_all = comparable(a, b, like_a)
    judged: Change = "same" if a.verdict == b.verdict else ""
    if "passed" in (a.verdict, b.verdict) and not judged:
        judged = "worse" if a.verdict == "passed" else "better"
    rows = [ComparedFigure("verdict", "verdict", FigureValue(None, a.verdict), FigureValue(None, b.verdict), judged)]
    for figure in (*failed_checks(a, b), *figures_of(a, b)) if figures is None else figures:
        one, two = figure.read(a), figure.read(b)
        change: Change = ""
        if figure.exact or (judged_all and (not figure.erratic or len(like_a) >= LIKE_MIN)):
            usual = [] if figure.exact else [figure.read(other).number for other in like_a]
            change = _change(figure, one.number, two.number, usual)
        rows.append(ComparedFigure(figure.key, figure.title, one, two, change))
    return rows


def comparable(a: Verdict, b: Verdict, like_a: Sequence[Verdict]) -> bool:
    """Whether two runs' timings and rates can be compared: they had the same faults, or ``a`` has enough repeats."""
    return len(like_a) >= LIKE_MIN or not other_faults(a, b)


def _change(figure: Figure, a: float | None, b: float | None, usual: Iterable[float | None]) -> Change:
    if a is None or b is None:
        return ""
    before, now = [figure.cost(number) for number in (a, *usual) if number is not None], figure.cost(b)
    if now > max(before) * (1 + figure.share) + figure.least:
        return "worse"
    return "better" if now * (1 + figure.share) + figure.least < min(before) else "same"


def worse(rows: Sequence[ComparedFigure]) -> str:
    """Describe the metrics that regressed, with their new and old values; empty if none did."""
    return listed([f"{row.title} {row.b.text} (was {row.a.text})" for row in rows if row.change == "worse"])


# --- whether two runs may be compared ---------------------------------------------------------------------------------


def differences(a: Plan, b: Plan) -> list[str]:
    """Settings that differ between two plans, ignoring those that an old release did not record."""
    pairs = [
        ("playbook", a.playbook, b.playbook),
        ("runtime", a.runtime, b.runtime),
        ("topology", a.topology, b.topology),
        *((f"load {name}", getattr(a.load, name), getattr(b.load, name)) for name in _LOAD),
    ]
    told = [f"{name.replace('_', ' ')} {one} / {two}" for name, one, two in pairs if one and two and one != two]
    return told + ([f"seeded bug {a.plant or 'none'} / {b.plant or 'none'}"] if a.plant != b.plant else [])


_LOAD = tuple(field.name for field in msgspec.structs.fields(LoadPlan) if field.name != "floor")


def other_faults(a: Verdict, b: Verdict) -> str:
    """Describe the faults of two runs if they differ, else return "". Targets of the same role count as equal."""
    one, two = ([fault for fault in verdict.faults if fault.injected_s is not None] for verdict in (a, b))
    # How long a drill's fault has lasted is its result.
    is_same = _same_name if a.incident and b.incident else _same
    if len(one) == len(two) and all(map(is_same, one, two)):
        return ""
    return " / ".join(shortened([_told(fault) for fault in faults]) or "none" for faults in (one, two))


def _same_name(a: FaultRecord, b: FaultRecord) -> bool:
    return (a.name, a.kind) == (b.name, b.kind)


def _same(a: FaultRecord, b: FaultRecord) -> bool:
    one, two = (sorted(target.partition("-")[0] for target in fault.targets) for fault in (a, b))
    # Real nodes take some seconds to boot, and more on a busy machine.
    return (a.kind, one) == (b.kind, two) and math.isclose(_lasted(a), _lasted(b), rel_tol=0.1, abs_tol=3.0)


def _lasted(fault: FaultRecord) -> float:
    """Seconds from the injection to the heal; infinite if there was none."""
    return math.inf if fault.healed_s is None else fault.healed_s - (fault.injected_s or 0.0)


def _told(fault: FaultRecord) -> str:
    lasted = "" if fault.healed_s is None else f" for {span(_lasted(fault))}"
    return f"{fault.kind} of {shortened(fault.targets, 1)}{lasted}"


def like(run: RunDir, verdict: Verdict, but: Path) -> Iterator[Verdict]:
    """Yield verdicts of runs stored beside ``run`` with the same settings, commit and result, except ``but``."""
    if not verdict.commit or verdict.commit.endswith(DIRTY):
        return
    plan, left = run.read_plan(), LIKE_MAX
    for path, other in stored(run.path.parent, newest_first=True):
        if isinstance(other, RunDirError) or path in (run.path, but) or not left:
            continue
        if (other.playbook, other.commit, other.verdict) != (verdict.playbook, verdict.commit, verdict.verdict):
            continue
        try:
            alike = not differences(plan, RunDir(path, 0.0).read_plan())
        except RunDirError:
            continue
        if alike:
            left -= 1
            yield other
