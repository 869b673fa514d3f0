"""Reads the alarms of the system's own monitor, as those of a Prometheus are read."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec

from blackstart._shared.timekeeping import wall_s
from canaries.model.practice import STANDING_FILE, FiringAlarm, OpenIncident, Standing
from chaos.alerts.servers import Alert, State, Unreadable, refuse_unknown
from chaos.planning.monitor import SystemMonitor
from chaos.planning.prepare import alerts_of, refuse_alerts
from chaos.playbook import Playbook
from reports.judges.alerts.timeline import Rule

FRESH_S: Final = 10.0
DISABLED: Final = "the monitor's rules file disables it"


class StandingReader:
    """What a monitor says of one system to the game day with the lease ``key``."""

    def __init__(self, monitor: SystemMonitor, key: str) -> None:
        self._monitor, self._key = monitor, key
        self.latest = Standing(at=0.0, attending=())

    def read(self) -> bool:
        """Whether :attr:`latest` is fresh now."""
        with suppress(OSError, msgspec.DecodeError):
            standing = msgspec.json.decode((self._monitor.records / STANDING_FILE).read_bytes(), type=Standing)
            if self._key in standing.attending:
                self.latest = standing
        return wall_s() - self.latest.at <= FRESH_S

    @property
    def alarms(self) -> list[FiringAlarm]:
        return [alarm for alarm in self.latest.alarms if self._monitor.is_mine(alarm.systems)]

    @property
    def incidents(self) -> list[OpenIncident]:
        return [incident for incident in self.latest.incidents if self._monitor.is_mine(incident.systems)]

    def rules(self) -> tuple[list[Rule], dict[str, str]]:
        return rules_of(self._monitor)

    def states(self) -> dict[Alert, State]:
        if not self.read():
            raise Unreadable("the monitor does not answer")
        return {Alert(alarm.name, tuple(sorted(alarm.labels.items()))): self._state_of(alarm) for alarm in self.alarms}

    def _state_of(self, alarm: FiringAlarm) -> State:
        return State("firing", "silenced" if alarm.is_held else "active", "practice" if alarm.lease else "real")


def rules_of(monitor: SystemMonitor) -> tuple[list[Rule], dict[str, str]]:
    """The monitor's alarms on its system, and why some cannot fire. A disabled one is to fail its game day."""
    entries = [entry for entry in monitor.catalog.alarms if monitor.is_mine(entry.systems)]
    rules = [Rule(entry.name, entry.labels, "", 0.0, 0.0) for entry in entries]
    rules += [Rule(pattern, {}, "", 0.0, 0.0) for pattern in monitor.catalog.disabled]
    flaws = {entry.name: entry.flaw for entry in entries if entry.flaw}
    return rules, flaws | dict.fromkeys(monitor.catalog.disabled, DISABLED)


def check_against(playbook: Playbook, monitor: SystemMonitor | None) -> None:
    """Raise :class:`InputError` for an alarm that neither its own canaries nor the monitor can raise."""
    if monitor is None:
        refuse_alerts(playbook)
    else:
        refuse_unknown(alerts_of(playbook), rules_of(monitor)[0])
