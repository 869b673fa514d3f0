"""Watches an external system for the moments that actions wait for."""

from __future__ import annotations

import re
from collections.abc import Callable

from blackstart._shared import timekeeping
from blackstart.machine import Machine
from chaos.playbook.moments import Moment
from chaos.systems.file import TargetFile
from chaos.systems.health import TargetHealth
from chaos.systems.load import CustomLoad


def why_unobservable(moment: Moment, targets: TargetFile) -> str:
    """What the target file lacks for a moment to be seen; empty if nothing."""
    if moment.event == "acknowledgement" and not (targets.load and (targets.load.client or targets.load.journey)):
        return "the target file has no load with a client or a journey"
    if moment.event == "election" and not any(role.leader for role in targets.roles.values()):
        return "no role of the target file has a 'leader' probe"
    if moment.log and targets.on_hosts:
        return "the logs of hosts are not read"
    return ""


def observable(targets: TargetFile) -> list[Moment]:
    """The moments that random schedules may use."""
    moments = [Moment(event="acknowledgement"), Moment(event="election"), Moment(event="recovery")]
    moments += [Moment(log=pattern) for pattern in (targets.explore.log_lines if targets.explore else ())]
    return [moment for moment in moments if not why_unobservable(moment, targets)]


class Moments:
    """Tells when a moment that an action waits for has come on an external system."""

    def __init__(self, machine: Machine, health: TargetHealth, load: CustomLoad) -> None:
        self._machine = machine
        self._health = health
        self._load = load

    def watch_for(self, moment: Moment) -> Callable[[], bool]:
        """Returns the function that tells whether the moment has come since this call."""
        if moment.log:
            return self._log_line(re.compile(moment.log, re.MULTILINE))
        watchers = {"acknowledgement": self._acknowledgement, "election": self._election, "recovery": self._recovery}
        return watchers[str(moment.event)]()

    def _acknowledgement(self) -> Callable[[], bool]:
        before = self._load.acknowledged_writes()
        return lambda: self._load.acknowledged_writes() > before

    def _election(self) -> Callable[[], bool]:
        def leaders() -> list[str | None]:
            return [group.leader for group in self._health.view.group_views()]

        before = leaders()
        return lambda: None in before or leaders() != before

    def _recovery(self) -> Callable[[], bool]:
        were_down: set[str] = set()

        def has_come() -> bool:
            down = {node for node in self._machine.nodes if self._machine.process(node) is None}
            were_down.update(down)
            return were_down != down

        return has_come

    def _log_line(self, pattern: re.Pattern[str]) -> Callable[[], bool]:
        since_wall_s = timekeeping.wall_s()

        def matches() -> int:
            outputs = (self._machine.output(node, since_wall_s) for node in self._machine.nodes)
            return sum(len(pattern.findall(output.decode(errors="replace"))) for output in outputs)

        before = matches()  # logs can be asked for only from a whole second on
        return lambda: matches() > before
