"""Finds and validates a playbook, and reports all its errors at once."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.tree import Document
from blackstart._shared.documents.units import format_duration, parse_duration
from blackstart._shared.documents.variables import MissingVariable, Variables
from blackstart.errors import InputError
from chaos.actions import system_actions
from chaos.errors import FileProblems
from chaos.playbook.actions import ACTIONS, HumanAction, LastingAction, lasts_until_mitigated
from chaos.playbook.model import Playbook, parse_mode

PLAYBOOKS = Path(__file__).resolve().parents[2] / "playbooks"
HINT = "'blackstart schema --fields' lists every field, 'blackstart schema --example' prints a playbook."
SELECTOR = "is not understood: write az=b, rack=b1, role=storage, node=storage-a1, terms joined by commas, or all"
KIND = DocumentKind(
    name="playbook",
    model=Playbook,
    about="a playbook is a mapping with at least 'title' and 'method'",
    hints={
        "action": ", ".join(ACTIONS),
        "select": SELECTOR,
        "from": SELECTOR,
        "peers": SELECTOR,
        "mode": "is not understood: write all, one, count(2), percent(50), random(2), leader-of(load), "
        "leader-of(system) or follower-of(ROLE)",
        "tolerance": "is not understood: write a comparison like '>= 0.999', or 'p99 <= 200ms'",
        "when": "is not understood: write a comparison like '< 0.5', or 'p99 > 2s' (in s or ms)",
    },
    elsewhere={
        "expect.alarms.labels": """labels are part of the name: 'ShopDown{severity="page"}'""",
        "expect.availability": "availability is a probe, which is judged before and after the faults: "
        "steady-state-hypothesis: {probes: [{name: available, query: availability, tolerance: '>= 0.95'}]}",
    },
    others={
        "apiVersion": "a Kubernetes manifest ('blackstart convert' makes a playbook of one from Chaos Mesh)",
        "zones": "a topology ('blackstart cluster up' takes it, or a playbook's 'topology')",
        "explore": "a scenario of 'blackstart explore' ('blackstart run FILE' plays it)",
    },
)


FieldPath = tuple[str | int, ...]
SelectorCheck = Callable[[Path, Variables | None, Document], list[str]]
"""Reports the selectors that match no node, given a playbook's directory, variables and content."""


def find(name: str) -> Path:
    """The file meant by ``name``: the name of one of our playbooks, a path, or ``-``. Raises :class:`InputError`."""
    try:
        return source.find(name, PLAYBOOKS, "playbook")
    except DocumentError as error:
        raise InputError(error.problems[0], hint=error.hint) from None


def load(
    name: str, variables: Variables | None = None, misplaced: SelectorCheck | None = None
) -> tuple[Playbook, Path]:
    """Read and check a playbook. Raises :class:`FileProblems` with every mistake and its line."""
    path = find(name)
    try:
        text = source.read_text(path)
    except DocumentError as error:
        raise FileProblems(error.file, error.problems) from None
    check = None if misplaced is None else partial(misplaced, path.parent, variables)
    return parse(text, source.name_of(path), variables, check), path


def parse(
    text: str, name: str, variables: Variables | None = None, misplaced: Callable[[Document], list[str]] | None = None
) -> Playbook:
    """Validate a playbook's text. Raises :class:`FileProblems` with every error and its line."""
    try:
        playbook, document = KIND.read(text, name, variables)
    except DocumentError as error:
        raise FileProblems(name, error.problems) from None
    problems = document.problems + unknown_targets(document)
    nobody = [] if misplaced is None else misplaced(document)
    problems += nobody
    if playbook is not None:
        problems += [*ambiguous_times(playbook, document)] or cross_checks(playbook, document)
    if playbook is not None and variables is not None:
        problems += unset_variables(playbook, document, variables)
    if playbook is None or problems:
        hint = "For a system of your own, add --targets FILE." if nobody and "topology" not in document.value else None
        raise FileProblems(name, in_order(problems), hint=HINT if len(problems) > 1 else hint)
    return playbook


def unset_variables(playbook: Playbook, document: Document, variables: Variables) -> Iterator[str]:
    """A command would get the variable's name, or from its shell an empty text."""
    for index, name in enumerate(playbook.needs):
        try:
            variables.expand(f"${{{name}}}")
        except MissingVariable as missing:
            yield f"{document.where(('needs', index))}: {missing}"


def unknown_targets(document: Document) -> list[str]:
    """Report undefined and unused target sets. Uses the raw document, so that these are reported together with field
    errors."""
    raw = document.value if isinstance(document.value, dict) else {}
    method, targets = raw.get("method"), raw.get("targets", {})
    if not isinstance(method, list) or not isinstance(targets, dict):
        return []
    problems: list[str] = []
    used: list[str] = []
    for place, action in _written_actions(method, ("method",)):
        name = action.get("targets")
        if not isinstance(name, str):
            continue
        used.append(name)
        if name not in targets:
            where = document.where((*place, "targets"))
            problems.append(f"{where}: no target set named '{name}'{suggest(name, list(targets))}")
    for name in targets:
        if name not in used and ("targets", name) not in document.aliased:
            problems.append(f"line {document.line_of(('targets', name))}: targets.{name}: is used by no action")
    return problems


def _written_actions(actions: object, place: FieldPath) -> Iterator[tuple[FieldPath, dict[str, Any]]]:
    """Each action with its place in the document, also the faults of a ``one-of``."""
    for index, action in enumerate(actions if isinstance(actions, list) else ()):
        if isinstance(action, dict):
            yield (*place, index), action
            yield from _written_actions(action.get("faults"), (*place, index, "faults"))


def ambiguous_times(playbook: Playbook, document: Document) -> Iterator[str]:
    """In a drill people take minutes, and ``1:30`` may be hours if the run can last so long."""
    units = ("m",) if playbook.is_drill else ()
    written: list[tuple[FieldPath, Any, tuple[str, ...]]]
    written = [(("safety", "max-duration"), document.value.get("safety", {}), units)]
    for place, action in _written_actions(document.value["method"], ("method",)):
        written += [((*place, "at"), action, ()), ((*place, "for"), action, units)]
    for place, block, meant in written:
        try:
            parse_duration(block.get(place[-1]) or 0, meant, playbook.safety.max_duration)
        except ValueError as error:
            yield f"{document.where(place)}: {error}"


def cross_checks(playbook: Playbook, document: Document) -> list[str]:
    """Validate the rules that involve several fields of a playbook; return the error messages."""
    problems: list[str] = []
    end = playbook.safety.max_duration
    for index, action in enumerate(playbook.method):
        if action.at >= end:
            where = document.where(("method", index, "at"))
            problems.append(f"{where}: is beyond safety.max-duration ({format_duration(end)})")
        elif isinstance(action, LastingAction) and action.for_ is None and action.at >= playbook.method_end:
            where = document.where(("method", index))
            problems.append(f"{where}: would last no time at all: give it a 'for' (the method ends with it)")
    if playbook.method_end > end:
        where = f"line {document.line_of(('safety', 'max-duration'))}: safety.max-duration"
        problems.append(f"{where}: the method lasts {format_duration(playbook.method_end)}, which is longer")
    problems += alarm_problems(playbook, document) + probe_problems(playbook, document)
    problems += drill_problems(playbook, document)
    for action_type in system_actions().values():
        problems += action_type.problems(playbook, document)
    for name, spec in playbook.targets.items():
        where = f"line {document.line_of(('targets', name, 'mode'))}: targets.{name}.mode"
        kind, argument = parse_mode(spec.mode)
        if kind in ("count", "random") and int(argument) < 1:
            problems.append(f"{where}: {spec.mode} selects no node")
        if kind == "percent" and not 1 <= int(argument) <= 100:
            problems.append(f"{where}: {spec.mode} is not between 1 and 100")
    return problems


def drill_problems(playbook: Playbook, document: Document) -> Iterator[str]:
    if not playbook.is_drill:
        for place, value in ((("drill",), playbook.drill), (("expect", "response"), playbook.expect.response)):
            if value is not None:
                yield f"{document.where(place)}: it is for a drill: give the fault 'until: mitigated'"
        return
    where = document.where(("method",))
    faults = [action for action in playbook.possible_actions if not isinstance(action, HumanAction)]
    # The end of a second fault would look like the players' work.
    if sum(not isinstance(action, HumanAction) for action in playbook.method) > 1:
        yield f"{where}: a drill has one fault, or a 'one-of' that draws it"
    elif not all(map(lasts_until_mitigated, faults)):
        yield f"{where}: in a drill, each fault of the 'one-of' needs 'until: mitigated'"
    elif min(getattr(fault, "for_", 0.0) for fault in faults) <= (well_for_s := playbook.drill_settings.well_for):
        yield f"{where}: 'for' must be longer than drill.well-for ({format_duration(well_for_s)})"


def probe_problems(playbook: Playbook, document: Document) -> list[str]:
    """Stop conditions that name an unknown probe."""
    probes = playbook.steady_state_hypothesis.probes
    names = [probe.name for probe in probes]
    problems: list[str] = []
    for index, condition in enumerate(playbook.safety.stop_conditions):
        if condition.probe is not None and condition.probe not in names:
            where = document.where(("safety", "stop-conditions", index, "probe"))
            problems.append(f"{where}: no probe named '{condition.probe}'{suggest(condition.probe, names)}")
    return problems


def alarm_problems(playbook: Playbook, document: Document) -> list[str]:
    """Alarm expectations that contradict one another."""
    expect = playbook.expect
    named = {promise.name for promise in expect.alarms}
    problems: list[str] = []
    for index, name in enumerate(expect.quiet):
        if name in named:
            where = document.where(("expect", "quiet", index))
            problems.append(f"{where}: {name} is to fire by 'alarms' and to stay quiet here")
    return problems
