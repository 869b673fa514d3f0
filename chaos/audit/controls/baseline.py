"""An audit's negative control: whatever is judged after a fault is first judged without one."""

from __future__ import annotations

import math

from blackstart.errors import Deviation, ExitCode
from chaos.audit.controls.writing import PATIENCE_S, ControlWriter
from chaos.audit.judging.explanations import REMEDIES_WITHOUT_FAULT
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.suspects import journey_suspects
from chaos.audit.model.layout import Layout
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.playbooks import AFTER_S, BEFORE_S
from chaos.audit.planning.series import BASELINE
from chaos.audit.playing.runner import Runner
from loadgen.journey.site import Failed
from loadgen.journey.verification import NotRestarted, write_some
from reports.judges.audit import WITHOUT_FAULT, Finding

BASELINE_LOAD_S = BEFORE_S + AFTER_S


class FlawWithoutFault(Deviation):
    """Raised if the application loses or doubles writes by itself, so that no fault could be blamed for that."""

    exit_code = ExitCode.FAILED

    def __init__(self, kind: str, what: str, run: str = "") -> None:
        super().__init__(what)
        self.finding = Finding(
            id=f"{kind}:{WITHOUT_FAULT}",
            kind=kind,
            what=what,
            affected=[],
            experiments=[BASELINE.name],
            run=run,
            playbook="",
            targets="",
            seen=1,
            plays=1,
            remedy=REMEDIES_WITHOUT_FAULT[kind],
        )


def refuse_flaws(baseline: Observation, layout: Layout) -> None:
    """Raises :class:`FlawWithoutFault`."""
    for suspect in journey_suspects(BASELINE, layout, baseline):
        if suspect.kind in REMEDIES_WITHOUT_FAULT:
            raise FlawWithoutFault(suspect.kind, suspect.what, baseline.run)


def try_restart(runner: Runner) -> list[Gap]:
    """Read past the caches without a fault. If that does not work, the later plays go without it, which is a gap."""
    if not runner.layout.callers_and_caches:
        return []
    runner.make_usable()
    runner.is_fresh = False
    runner.sandbox.say("reading the journeys' writes after a restart of callers and caches, without a fault")
    if _writes_outlast_restart(runner):
        return []
    # Only a game day has the history from which a finding can be made.
    for _ in range(2):  # the first may meet a limit on logins, or a busy host
        runner.restart()
        seen = runner.play(BASELINE, 1.0)
        refuse_flaws(seen, runner.layout)
        if seen.journey is not None and seen.journey.result == "ok":
            return []
        runner.origin.give_up()
    runner.mark_dirty()
    runner.layout.callers_and_caches = ()
    why = seen.trouble if seen.journey is None else seen.journey.why
    return [Gap("caches", f"even without a fault, {why}")]


def _writes_outlast_restart(runner: Runner) -> bool:
    """Whether each journey finds its writes, once each, and can go on writing."""
    # As many as in the baseline, where a cache may have hidden that some are lost.
    count = math.ceil(runner.layout.route_rate * BASELINE_LOAD_S)
    try:
        writer = ControlWriter(runner)
        by_source = writer.write_with_each(count)
        writes = []
        for source, trial in writer.trials.items():
            writes += by_source[source][-1:] if trial.terms.updates else by_source[source]
        sightings = writer.read_after_restart(writes)
        if not all(sightings[written.value] for written in writes):
            return False
        for written in writes:
            if written.terms.listed and len(writer.trials[written.terms.source].visitor.items_with(written)) > 1:
                return False
        return all(write_some(trial.visitor, trial.terms, 1, PATIENCE_S) for trial in writer.trials.values())
    except (Deviation, NotRestarted, Failed):
        return False
