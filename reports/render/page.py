"""Renders a game day's ``report.html``: the summary at its top, and its sections in order."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from markupsafe import Markup

from blackstart._shared.phrases import capitalised, counted, every
from reports.judges.judge import Evidence
from reports.judges.words import recovery_wording, wording
from reports.render import (
    alerts,
    availability,
    checks,
    customers,
    healing,
    incident,
    ledger,
    locust,
    logs,
    replay_command,
    review,
)
from reports.render.lanes import Timeline
from reports.render.layout import Opening, Section, html, list_section, report, sheets
from reports.render.opening import opening
from reports.render.picture.replay import has_nodes, replay
from reports.render.run import ReportedRun
from reports.rundir import Event, Verdict
from reports.rundir.events import events_of
from reports.rundir.vocabulary.game_days import SectionEvent

EVENTS_MAX = 400
"""Rows of the event log in the page; the file beside it has all."""
FIELD_CHARACTERS = 160
FREQUENT_EVENTS = ("load", "status", "heat", "replicas", "admission")
COMMON_FIELDS = ("t", "boot", "wall", "event")
EFFECTS = {
    "confirmed": ("ok", "effect confirmed"),
    "idle": ("unknown", "hit nothing"),
    "not-confirmed": ("failed", "effect not confirmed"),
    "mismatch": ("failed", "effect mismatch"),
    "planned": ("unknown", "never injected"),
    "skipped": ("unknown", "skipped"),
}
"""The tone and the words of each fault's effect."""


class EventRow(NamedTuple):
    """One row of the report's table of events."""

    t: float
    name: str
    fields: str


def render(evidence: Evidence, verdict: Verdict) -> str:
    run = ReportedRun(evidence, verdict)
    own = evidence.system.sections(run.verdict, run.axis)
    sections = [
        *incident.section(run),
        *checks.check_sections(run),
        *checks.expectations(run),
        *availability.load_section(run),
        *locust.section(run),
        *customers.section(evidence.events),
        *alerts.section(run.verdict),
        *_faults(run),
        *healing.section(run.verdict),
        *own.of_recovery,
        *review.sections(run),
        *availability.canary_section(run),
        *ledger.section(run),
        *own.sections,
        *_plug_in_sections(evidence.events),
        *_logs(run),
        *_limits(run),
        checks.claims_section(run.verdict.claims, run.verdict.why),
        _repetition(run),
    ]
    style = sheets("chain.css", "picture.css", "replay.css") + Markup(own.style)
    if not has_nodes(run):
        return report(opening(run), sections, style)
    top, timeline = _without_overview(opening(run))
    return report(top, sections, style, replay(run, timeline))


def _without_overview(top: Opening) -> tuple[Opening, Timeline | None]:
    """Take the general timeline out of the opening, for the replay's slider. One that shows a violation stays."""
    general = next((timeline for timeline in top.story.timelines if not timeline.title), None)
    if general is None or top.verdict == "failed" or top.story.sentence:
        return top, None
    others = [timeline for timeline in top.story.timelines if timeline is not general]
    return top._replace(story=top.story._replace(timelines=others)), general


def _faults(run: ReportedRun) -> Iterator[Section]:
    faults = run.verdict.faults
    if not faults:
        return
    confirmed = sum(fault.has_struck for fault in faults)
    heading, tone = capitalised(every(len(faults), "fault")) + " had the intended effect", "ok"
    if confirmed < len(faults):
        heading = f"{confirmed} of {counted(len(faults), 'fault')} had the intended effect"
        is_gap = any(claim.blocks and claim.id.startswith("fault") for claim in run.verdict.claims)
        tone = "unknown" if is_gap else ""
    places = {fault.name: wording.place_in(run.plan, fault.targets) for fault in faults}
    body = html(
        "sections/faults", verdict=run.verdict, places=places, effects=EFFECTS, no_harm=recovery_wording.no_harm
    )
    yield Section("faults", "Faults", heading, body, tone)


def _plug_in_sections(events: Sequence[Event]) -> Iterator[Section]:
    own = [event for event in events_of(SectionEvent, events) if event["lines"]]
    for number, event in enumerate(own, 1):
        yield list_section(f"section-{number}", event["title"], event["title"], event["lines"])


def _logs(run: ReportedRun) -> Iterator[Section]:
    excerpts = logs.excerpts(run.unusual_lines, run.verdict)
    if not excerpts:
        return
    panics = sum(logs.PANIC.search(line.text) is not None for line in run.unusual_lines)
    heading, tone = "What the nodes logged around the faults", ""
    if panics:
        heading, tone = f"The nodes logged {counted(panics, 'line')} about a panic or a crash", "unknown"
    yield Section("logs", "Logs", heading, html("sections/logs", excerpts=excerpts), tone)


def _limits(run: ReportedRun) -> Iterator[Section]:
    if lines := [*run.plan.shared, *run.plan.not_tested]:
        yield list_section("limits", "Limits", "What this run cannot show", lines)


def _repetition(run: ReportedRun) -> Section:
    evidence = run.evidence
    body = html(
        "sections/again",
        run=run,
        play_again=replay_command.play_again(evidence.run, run.plan),
        judge_again=replay_command.judge_again(evidence.run),
        events=_event_rows(evidence.events),
    )
    return Section("again", "Run it again", "Run it again", body)


def _event_rows(events: Sequence[Event]) -> list[EventRow]:
    """A long log loses its middle."""
    shown = [event for event in events if event.get("event") not in FREQUENT_EVENTS]
    if len(shown) > EVENTS_MAX:
        del shown[EVENTS_MAX // 2 : -EVENTS_MAX // 2]
    rows = []
    for event in shown:
        fields = [f"{name}={_field(value)}" for name, value in event.items() if name not in COMMON_FIELDS]
        rows.append(EventRow(event["t"], str(event.get("event", "?")), "  ".join(fields)))
    return rows


def _field(value: Any) -> str:
    text = str(value)
    if isinstance(value, list):
        text = ",".join(map(str, value))
    if len(text) > FIELD_CHARACTERS:
        return text[: FIELD_CHARACTERS - 3] + "..."
    return text
