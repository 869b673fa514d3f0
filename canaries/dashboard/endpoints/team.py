"""What the team has done, as the dashboard lists it. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby, islice
from typing import Final, NamedTuple

from canaries.dashboard.endpoints.tiles import Tile
from canaries.dashboard.state import PageState
from canaries.dashboard.words import local_time
from canaries.history.actions import Action
from canaries.status.notes import standing_notes
from canaries.watch.maintenance import is_chosen
from reports.phrases import shortened

LISTED_MAX: Final = 20


class ActionLine(NamedTuple):
    """One thing that somebody has done, in words."""

    when: str
    who: str
    did: str
    text: str
    standing_note: str | None
    """The subject of a note that can be taken back."""


def action_lines(actions: Sequence[Action], now: float) -> list[ActionLine]:
    """The newest first. Alarms that were acknowledged together share a line."""
    standing = set(standing_notes(actions, now))
    together = groupby(reversed(actions), lambda action: (action.at, action.who, action.kind))
    lines = []
    for _, (action, *others) in islice(together, LISTED_MAX):
        subjects = shortened(sorted(one.subject for one in (action, *others)))
        note = action.subject if action in standing else None
        lines.append(ActionLine(local_time(action.at, now), action.who, _did(action, subjects, now), action.text, note))
    return lines


def actions_on(state: PageState, tile: Tile) -> list[Action]:
    """The actions that concern one endpoint."""

    def concerns(action: Action) -> bool:
        if action.kind == "note":
            return action.subject == tile.name
        if action.kind == "acknowledge":
            alarm = state.alarms.get(action.subject)
            return alarm is not None and alarm.az == tile.name
        return is_chosen([action.subject], tile.name, tile.group)

    return list(filter(concerns, state.actions))


def _did(action: Action, subjects: str, now: float) -> str:
    if action.kind == "silence":
        return f"silenced {subjects} until {local_time(action.until or action.at, now)}"
    if action.kind == "end-silence":
        return f"ended the silence of {subjects}"
    if action.kind == "acknowledge":
        return f"acknowledged {subjects}"
    about = f" about {subjects}" if action.subject else ""
    if action.text:
        return f"wrote to customers{about}"
    return f"took back the notes for customers{about}"
