"""Turns run events into Grafana annotations for the start and end of game days and faults. Pure."""

from __future__ import annotations

from dataclasses import replace

from canaries.notify.notices import Notice
from reports.rundir import Event


class GameDayMarks:
    """Turns a run's events, in order, into Grafana annotations. ``game_day`` names the playbook, if any."""

    def __init__(self, watched: str, game_day: str = "") -> None:
        self._watched = watched
        self._game_day = game_day
        self._begun: dict[tuple[str, str], Notice] = {}

    def hear(self, event: Event) -> Notice | None:
        """Return an annotation if the event starts or ends a fault or the game day."""
        if event["event"] == "fault":
            if event.get("state") == "injected":
                return self._begin("fault", event["name"], event["wall"])
            if event.get("state") == "healed":
                return self._end("fault", event["name"], event["wall"])
        if event["event"] == "run":
            if event.get("state") == "begin" and self._game_day:
                return self._begin("game-day", self._game_day, event["wall"])
            if event.get("state") == "end":
                return self._end("game-day", self._game_day, event["wall"])
        return None

    def _begin(self, kind: str, name: str, wall_s: float) -> Notice:
        self._begun[kind, name] = Notice(name, "began", self._watched, wall_s, labels={"kind": kind})
        return self._begun[kind, name]

    def _end(self, kind: str, name: str, wall_s: float) -> Notice | None:
        begun = self._begun.pop((kind, name), None)
        return begun and replace(begun, state="ended", cleared_s=wall_s)
