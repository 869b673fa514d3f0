"""Converts windows and the changes of alarms to events of a run's timeline. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import AlarmChange
from reports.rundir.vocabulary.alarms import AlarmEvent, WindowEvent


def event_of(window: Window, zones: Iterable[str], regions: Mapping[str, Sequence[str]]) -> WindowEvent:
    """Convert a window of probe counts to a timeline event; an availability is None if no probe was sent."""
    event: WindowEvent = {
        "begin_boot": round(window.begin_s, 3),
        "end_boot": round(window.end_s, 3),
        "sent": window.sent,
        "region": rounded(window.overall()),
        "zones": {zone: rounded(window.of_zone(zone)) for zone in zones},
    }
    if regions:
        event["regions"] = {name: rounded(window.only(own, ()).overall()) for name, own in regions.items()}
    return event


def alarm_of(change: AlarmChange, threshold: float) -> AlarmEvent:
    """An alarm change as a timeline event; ``window_end_boot`` identifies the window that caused it."""
    event: AlarmEvent = {
        "name": change.name,
        "state": change.state,
        "az": change.zone,
        "threshold": None if change.why and not change.shares else threshold,
        "shares": [rounded(share) for share in change.shares],
        "window_end_boot": round(change.at_s, 3),
    }
    if change.why:
        event["why"] = change.why
    if selection := change.rule.selection:
        event["source"], event["labels"] = selection.source, dict(change.rule.labels)
    return event


def own_alarm_of(change: AlarmChange) -> AlarmEvent:
    """Convert a custom alarm's state change to a timeline event: :func:`alarm_of` plus the rule's extra fields."""
    rule = change.rule
    event = alarm_of(change, rule.threshold)
    if not change.shares:
        event["threshold"] = None
    event["labels"], event["annotations"] = dict(rule.labels), dict(rule.annotations)
    return event


def rounded(share: float | None) -> float | None:
    return None if share is None else round(share, 4)
