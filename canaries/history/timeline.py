"""Keeps those of a monitor's events that belong in the timeline of an incident. Alarms and actions have their own."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from canaries.history.incidents import RECOVERY, AlarmLog, Moment
from reports.rundir import Event

CHANGES: Final = {"began": "it is opened", "worse": "it is worse, and pages again", "over": "it is over"}
FAULTS: Final = {"injecting": "begins", "healed": "is healed"}
DELIVERIES: Final = {
    "told": "{} has accepted the message",
    "failing": "{} cannot be reached",
    "given-up": "a message to {} is given up",
    "left": "a message to {} waits for the monitor's next start",
}


def moments_of(event: Event) -> Iterator[Moment]:
    at = event["wall"]
    if event["event"] == "monitor-incident" and event["state"] == "over":
        yield Moment(max(event["recovered"].values(), default=at), event["name"], RECOVERY, "")
    if event["event"] == "monitor-incident" and event["state"] in CHANGES:
        yield Moment(at, event["name"], "incident", CHANGES[event["state"]])
    elif event["event"] == "notify":
        for incident in filter(None, {notice.get("incident") for notice in event["notices"]}):
            yield Moment(at, incident, "message", DELIVERIES[event["result"]].format(event["receiver"]))
    elif event["event"] == "fault" and event["state"] in FAULTS:
        yield Moment(at, "", "fault", f"{event['name']} {FAULTS[event['state']]}")
    elif event["event"] == "alarm" and event.get("game_day") and event.get("incident"):
        yield Moment(event.get("began", at), event["incident"], "fault", f"game day: {event['game_day']}")


def record_moments(directory: Path, moments: Sequence[Moment]) -> None:
    """Raises :class:`sqlite3.Error`. It opens the file anew, since messages are still sent after the alarms' end."""
    with closing(AlarmLog(directory)) as log:
        log.add_moments(moments)
