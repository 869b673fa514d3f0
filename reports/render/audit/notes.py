"""Words an audit's results other than its findings, such as each fault's effect on each route.

The terminal, the Markdown summary and the HTML report all use these texts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from blackstart._shared.phrases import counted, listed, shortened, span
from blackstart.excuses import Excused
from reports.judges.audit import AlertOutcome, Audit, Dependency, Outcome
from reports.judges.checkers.application_writes import all_there, fates_in_words
from reports.judges.words.rehearsals import UNCLEAN_STOP

CONTROLS = "Would a loss have been seen?"
ALERTS, DEPENDENCIES, NOT_TESTED, EXCUSED = "Your alerts", "Dependencies", "Not tested", "Excused"
TIME = "Time"
REASONS_MAX = 3


def matrix(audit: Audit) -> tuple[list[str], list[list[str]]]:
    """The titles and rows of the table of routes by fault."""
    rows = []
    for outcome in under_routes(audit):
        rows.append([outcome.name, *(outcome.routes[route].text for route in audit.routes), outcome.recovery])
    return ["Experiment", *audit.routes, "Recovery"], rows


def under_routes(audit: Audit) -> list[Outcome]:
    """The experiments that were played under the HTTP load."""
    return [
        outcome for outcome in audit.experiments if outcome.routes.keys() == audit.routes.keys() and not outcome.notes
    ]


def notes(audit: Audit) -> Iterator[tuple[str, list[str]]]:
    """The sections after the matrix that have content."""
    sections = {
        CONTROLS: _controls(audit),
        **{outcome.name.capitalize(): outcome.notes for outcome in audit.experiments if outcome.notes},
        "Data stores": _stores(audit),
        "Volumes": _volumes(audit),
        "Journeys": _journeys(audit),
        ALERTS: list(map(_alerts, audit.alerts)),
        DEPENDENCIES: list(map(_dependency, audit.links)),
        "Retries": [line for outcome in audit.experiments for line in outcome.retries],
        "No restart policy": _restart_policies(audit),
        "Unclean stops": _unclean_stops(audit),
        TIME: _times(audit),
        NOT_TESTED: _not_tested(audit),
        EXCUSED: [f"{use.what.rstrip('.')} [{use.excuse}]" for use in _excused(audit)],
    }
    return ((title, lines) for title, lines in sections.items() if lines)


def _controls(audit: Audit) -> list[str]:
    lines = [f"{'Yes' if control.noticed_by else 'No'}: {control.clause}." for control in audit.controls]
    if lines:
        lines.append("To plant a loss, the audit puts a volume of its private copy back to an earlier state.")
    return lines


def _stores(audit: Audit) -> list[str]:
    lines = []
    for outcome in audit.experiments:
        if outcome.writes is not None:
            settings = f" with {listed(outcome.settings)}" if outcome.settings else ""
            lines.append(f"When {outcome.title}{settings}, {outcome.writes.summary}.")
    if lines:
        lines.append("These are the audit's own writes, to a table, keys or a queue of its own.")
    for service in audit.services:
        if service.cache:
            advice = "It may lose data; if it must not, label it blackstart.cache=false."
            lines.append(f"{service.name} counts as {service.purpose or 'a cache'}. {advice}")
        elif service.purpose:
            lines.append(f"{service.name} counts as {service.purpose}.")
    return lines


def _volumes(audit: Audit) -> list[str]:
    lines = []
    checks = Counter(path for outcome in audit.experiments for path in outcome.intact)
    for path, count in checks.items():
        lines.append(f"{path} passed SQLite's integrity check after {counted(count, 'fault')} of its disk.")
    for outcome in audit.experiments:
        if outcome.writes is None and (proof := audit.proof_of(outcome)):
            lines.append(f"In {outcome.name}, {proof}.")
    return lines


def _alerts(outcome: AlertOutcome) -> str:
    return " ".join([outcome.sentence, *(f"{reason}." for reason in outcome.grade.reasons[:REASONS_MAX])])


def _dependency(link: Dependency) -> str:
    uses = {
        "load": f"used by {shortened(link.by) or 'the load'}",
        "jobs": "takes its jobs from there",
        "background": f"only background traffic; {link.advice}",
        "none": f"not used; {link.advice}",
    }
    return f"{link.caller} -> {link.service}: {uses[link.use]}."


def _restart_policies(audit: Audit) -> list[str]:
    manual = [service.name for service in audit.services if not service.restart_policy]
    if not manual:
        return []
    return [f"Docker would not start {listed(manual)} after a crash; the audit does."]


def _unclean_stops(audit: Audit) -> list[str]:
    lines = [f"{name} does not end at its stop signal, so Docker kills it." for name in audit.unclean_stops]
    return [*lines, UNCLEAN_STOP] if lines else []


def _journeys(audit: Audit) -> list[str]:
    counts: Counter[str] = Counter()
    for outcome in audit.experiments:
        counts.update(outcome.journey)
    if not counts["acknowledged"]:
        return []
    source = listed(audit.journeys) or "the locustfile"
    if fates := fates_in_words(counts):
        return [f"Of the {counted(counts['acknowledged'], 'acknowledged write')} of {source}, {fates}."]
    return [f"With {source}, {all_there(counts['acknowledged'], counts)}."]


def _times(audit: Audit) -> list[str]:
    phases = [f"{time.phase} {span(time.seconds)}" for time in audit.times]
    return [f"{span(audit.seconds)} in all: {', '.join(phases)}."] if phases else []


def _not_tested(audit: Audit) -> list[str]:
    lines = []
    for it in audit.untested:
        if not it.blocks:
            lines.append(it.why)
        elif it.id in audit.accepted:
            lines.append(f"{it.why} [{it.id}, accepted]")
        else:
            lines.append(f"{it.why} [{it.id}]")
    if any(gap.id != "untested:rest" for gap in audit.gaps()):
        lines.append("To pass despite a gap, write its label into a file and give that to --accept.")
    return lines


def _excused(audit: Audit) -> list[Excused]:
    uses = [use for outcome in audit.experiments for use in outcome.excused]
    uses += [use for gap in audit.untested for use in gap.excused]
    return list(dict.fromkeys(uses))
