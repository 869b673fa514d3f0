"""The alarms about places themselves, and a place's alarm about its monitor. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from blackstart._shared.phrases import shortened, span
from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.watchdog import SILENT, SwitchedAlarm
from canaries.places.membership import Place
from reports.rundir.vocabulary.alarms import Severity

MONITOR_SILENT: Final = "blackstart-monitor-silent"
PLACE_SILENT: Final = "blackstart-place-silent"
DISAGREES: Final = "blackstart-place-disagrees"
SILENT_S: Final = 30.0
"""Time for a place or the monitor to restart."""


class Complaint(NamedTuple):
    """Why an alarm about a place is to be on."""

    place: str
    severity: Severity
    why: str


def rule_of(name: str, place: str, severity: Severity) -> Rule:
    return Rule(name, None, 0.0, labels={"place": place, "severity": severity})


def complaints_of(
    place: Place, disputed: Mapping[str, str], allies: Collection[str], now_s: float, *, is_blind: bool
) -> dict[str, Complaint]:
    """By alarm, what is wrong with a place. ``disputed`` has its errors that most others do not have.

    A monitor ``is_blind`` while no place has told it of an endpoint. No other alarm would then page for their silence.
    """
    complaints = {}
    for alarm in place.alarms:
        severity = "warning" if alarm.name == SILENT else alarm.severity  # the other places still vote
        complaints[f"{alarm.name}-{place.name}"] = Complaint(place.name, severity, alarm.why)
    if place.silent_s(now_s) >= SILENT_S:
        why = f"place {place.name} has not reported for {span(SILENT_S)}, and has no vote"
        complaints[f"{PLACE_SILENT}-{place.name}"] = Complaint(place.name, "critical" if is_blind else "warning", why)
    if disputed:
        names = sorted(disputed)
        where = f"{shortened(names)} from {shortened(sorted({place.name, *allies}), 10)}"
        why = f"probes began to fail for {where} while other places succeeded; the last error: {disputed[names[0]]}"
        complaints[f"{DISAGREES}-{place.name}"] = Complaint(place.name, "warning", why)
    return complaints


class PlaceAlarms:
    """The alarms about places that are on, or have just cleared. They come and go in ``alarms``."""

    def __init__(self, alarms: dict[str, SwitchedAlarm]) -> None:
        self._alarms = alarms

    def resume(self, firing: Iterable[str], places: Collection[str]) -> None:
        """Go on with those of these alarms that are about one of the places."""
        for name in firing:
            about = [place for place in places if name.startswith("blackstart-") and name.endswith(f"-{place}")]
            if about:
                self._alarms[name] = SwitchedAlarm(rule_of(name, max(about, key=len), "warning"))
                self._alarms[name].firing = True

    def follow(self, complaints: Mapping[str, Complaint], unheard: Collection[str], now_s: float) -> list[AlarmChange]:
        """Fire and clear alarms. Those of the places that are ``unheard`` stay on: no data is no recovery."""
        for name in [name for name, alarm in self._alarms.items() if not alarm.firing]:
            del self._alarms[name]
        changes = []
        for name, (place, severity, why) in complaints.items():
            alarm = self._alarms.setdefault(name, SwitchedAlarm(rule_of(name, place, severity)))
            changes += alarm.switch(True, now_s, why)
        for name, alarm in self._alarms.items():
            if name not in complaints and alarm.rule.labels["place"] not in unheard:
                changes += alarm.switch(False, now_s, _why_cleared(name))
        return changes


def _why_cleared(name: str) -> str:
    if name.startswith(PLACE_SILENT):
        return "the place reports again, or is no longer expected"
    return "the place no longer disagrees" if name.startswith(DISAGREES) else "it has cleared at the place"
