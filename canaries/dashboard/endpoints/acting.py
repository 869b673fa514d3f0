"""Carries out what the team asks for on the dashboard: silences, acknowledgements, and notes for customers."""

from __future__ import annotations

import sqlite3
import time
import unicodedata
from collections.abc import Sequence
from typing import Final

import msgspec

from blackstart._shared.documents.problems import suggest
from canaries.dashboard.access import Refused
from canaries.dashboard.endpoints.tiles import Problem
from canaries.dashboard.source import Follower
from canaries.history.actions import Action, Kind, record_action
from canaries.history.catalog import Catalog
from canaries.monitor.silences import read_silences, set_silence
from canaries.sources.counts import CANARIES
from canaries.watch.maintenance import DURATION_MAX_S, is_chosen

NAME_MAX: Final = 60
SUBJECT_MAX: Final = 500
TEXT_MAX: Final = 1000
FORM: Final = '{"run": NAME, "who": NAME, "kind": KIND, "subject": NAME, "text": TEXT, "seconds": NUMBER}'


class WantedAction(msgspec.Struct, frozen=True):
    """A request for an action. ``run`` is the run that the user saw; the page may have switched since.

    The ``subject`` of an acknowledgement is any alarm of the problem that is meant. From the page of an
    ``endpoint``, it leaves out the other endpoints that have this problem.
    """

    run: str
    who: str
    kind: Kind
    subject: str = ""
    text: str = ""
    seconds: float = 0.0
    endpoint: str = ""


def act(wanted: WantedAction, shown: Follower, problems: Sequence[Problem]) -> None:
    """Carry out an action and record it. Raises :class:`Refused`."""
    subject = _name_for(wanted.subject, shown.state.catalog) if wanted.kind in ("silence", "note") else wanted.subject
    action = Action(time.time(), wanted.who.strip(), wanted.kind, subject, wanted.text.strip())
    _check_words(action)
    actions = [action]
    try:
        if action.kind == "silence":
            actions = [_silence(action, wanted.seconds, shown)]
        elif action.kind == "end-silence":
            _end_silence(action, shown)
        elif action.kind == "acknowledge":
            actions = [action._replace(subject=alarm) for alarm in _unacknowledged(wanted, shown, problems)]
        else:
            _check_note(action, shown.state.catalog)
    except OSError as error:
        raise Refused(500, f"The silence cannot be stored: {error.strerror}. Nothing has changed.") from error
    try:
        record_action(shown.path / "canaries", *actions)
    except (OSError, sqlite3.Error) as error:
        done = "It is in force, but" if action.kind in ("silence", "end-silence") else "It"
        raise Refused(500, f"{done} cannot be recorded: {error}. Check the monitor's disk.") from error


def _name_for(subject: str, catalog: Catalog) -> str:
    """The page shows titles, so people type those. A name or a group comes first."""
    if not subject or any(subject in (entry.name, entry.group) for entry in catalog.endpoints):
        return subject
    names = [entry.name for entry in catalog.endpoints if entry.title.casefold() == subject.strip().casefold()]
    return names[0] if len(names) == 1 else subject


def _check_words(action: Action) -> None:
    if not action.who:
        raise Refused(400, "Give your name: each action is recorded with it.")
    # Names and reasons also go to terminals. Only a note has lines.
    text = action.text.replace("\n", " ") if action.kind == "note" else action.text
    fields = (("name", action.who, NAME_MAX), ("subject", action.subject, SUBJECT_MAX), ("text", text, TEXT_MAX))
    for field, value, length_max in fields:
        if len(value) > length_max:
            raise Refused(400, f"Shorten the {field} to {length_max:,} characters.")
        if any(unicodedata.category(character) == "Cc" for character in value):
            raise Refused(400, f"Remove the tabs and other control characters from the {field}.")


def _silence(action: Action, seconds: float, shown: Follower) -> Action:
    if not action.text:
        raise Refused(400, "Give a reason for the silence.")
    if not 0 < seconds <= DURATION_MAX_S:
        raise Refused(400, "Give the silence a duration, of a year at most.")
    groups = {entry.name: entry.group for entry in shown.state.catalog.endpoints}
    groups.update((reading.source, "") for reading in shown.state.readings if reading.source != CANARIES)
    if not any(is_chosen([action.subject], name, group) for name, group in groups.items()):
        known = sorted({*groups, *groups.values()} - {""})
        raise Refused(400, f"No endpoint or group is called '{action.subject}'{suggest(action.subject, known)}")
    set_silence(shown.out, action.subject, action.at, action.at + seconds, action.text)
    return action._replace(until=action.at + seconds)


def _end_silence(action: Action, shown: Follower) -> None:
    patterns = [silence.endpoints[0] for silence in read_silences(shown.out) if silence.covers(action.at)]
    if action.subject not in patterns:
        raise Refused(409, "This silence has already ended.")
    set_silence(shown.out, action.subject, action.at, action.at, "")


def _unacknowledged(wanted: WantedAction, shown: Follower, problems: Sequence[Problem]) -> list[str]:
    problem = next((problem for problem in problems if wanted.subject in problem.unacknowledged), None)
    if problem is None:
        raise Refused(409, "This alarm has cleared, or somebody has just acknowledged it.")
    if wanted.endpoint and len(problem.endpoints) > 1:
        return [name for name in problem.unacknowledged if shown.state.alarms[name].az == wanted.endpoint]
    return problem.unacknowledged


def _check_note(action: Action, catalog: Catalog) -> None:
    public = {entry.name for entry in catalog.endpoints if entry.public}
    is_taken_back = not action.text
    if action.subject and action.subject not in public and not is_taken_back:
        raise Refused(400, f"Customers do not see '{action.subject}'. Name a public endpoint, or none.")
