"""Adds people's marks to a drill's timeline, and says what they amount to."""

from __future__ import annotations

import math
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from blackstart._shared.documents.units import format_duration, parse_duration
from blackstart._shared.phrases import truncated
from blackstart.errors import InputError
from reports.rundir import Event, RunDir, read_events
from reports.rundir.entries import Entry, Mark, add_entry, read_entries
from reports.rundir.events import events_of
from reports.rundir.verdict import Grade
from reports.rundir.vocabulary.game_days import FaultEvent, RunEvent

TIMED: Final = ("acknowledged", "cause-found", "close")
GRADES: Final[dict[str, Grade]] = {"cause-right": "right", "cause-wrong": "wrong"}
TOO_EARLY: Final = "This mark does not count: the drill's fault has not begun. Set it again later."
EARLY_HEADER: Final = "X-Too-Early"
"""The response to such a mark has it."""
ADDED_BY_DEFAULT: Final = "5m"
ADDED_MAX_S: Final = 3600.0
QUOTE_MAX: Final = 80


class Diagnosis(NamedTuple):
    """The cause that the players have named last, and the facilitator's grade of it."""

    entry: Entry
    grade: Grade


def enter(run: Path, who: str, mark: Mark, text: str) -> Entry:
    """Add an entry to a drill's timeline. Raises :class:`InputError` or :class:`OSError`."""
    entries = read_entries(run)
    if mark == "hint" and not text.strip():
        text = _next_hint(run, entries)
    if mark == "more-time":
        text = _added_time(text)
    events, _ = read_events(run / "events.jsonl")
    if mark in GRADES:
        text = _graded(counting(entries, events), text)
    if mark == "done":
        text = _named_item(run, entries, text)
    return add_entry(run, who, mark, text, is_early=mark in TIMED and injection_in(events) is None)


def _graded(entries: Sequence[Entry], comment: str) -> str:
    """A grade quotes its diagnosis, which is not the last one if that came too late to count."""
    diagnosis = diagnosis_in(entries)
    if diagnosis is None:
        raise InputError("the players have not named a cause in time")
    return f"“{truncated(diagnosis.entry.text, QUOTE_MAX)}” {comment}".strip()


def injection_in(events: Sequence[Event]) -> FaultEvent | None:
    return next((event for event in events_of(FaultEvent, events) if event.get("state") == "injecting"), None)


def _next_hint(run: Path, entries: Sequence[Entry]) -> str:
    given = {entry.text for entry in entries if entry.mark == "hint"}
    for hint in RunDir.open(run).read_plan().extra["drill"].get("hints", ()):
        if " ".join(hint.split()) not in given:
            return str(hint)
    raise InputError("the playbook has no further hint: write one")


def _added_time(text: str) -> str:
    try:
        added_s = parse_duration(text.strip() or ADDED_BY_DEFAULT, ("m",), ADDED_MAX_S)
    except ValueError:
        added_s = 0.0
    if not 1 <= added_s <= ADDED_MAX_S:
        raise InputError(f"write the time to add like 90s or 5m, and at most {format_duration(ADDED_MAX_S)}")
    return format_duration(added_s)


def _named_item(run: Path, entries: Sequence[Entry], words: str) -> str:
    """The one open action item that has these words."""
    earlier = RunDir.open(run).read_plan().extra["drill"].get("open_items", ())
    items = open_items(earlier, entries)
    matches = [item for item in items if item == words] or [item for item in items if words.lower() in item.lower()]
    if len(matches) != 1:
        raise InputError(f"{len(matches)} open action items have these words; quote a part of exactly one")
    return matches[0]


def open_items(earlier: Sequence[str], entries: Sequence[Entry]) -> list[str]:
    """The action items that nobody has marked as done: those of ``earlier`` drills, and those among the entries."""
    raised = [entry.text for entry in entries if entry.mark == "action-item"]
    done = {entry.text for entry in entries if entry.mark == "done"}
    return [item for item in dict.fromkeys([*earlier, *raised]) if item not in done]


def added_s(entries: Sequence[Entry]) -> float:
    """The time that the facilitator has added."""
    return sum(parse_duration(entry.text) for entry in entries if entry.mark == "more-time")


def counting(entries: Sequence[Entry], events: Sequence[Event]) -> list[Entry]:
    """The entries from the injection until a reveal or the run's end shows the fault, and the later grades."""
    injection = injection_in(events)
    if injection is None:
        return []
    zero_wall = injection["wall"] - injection["t"]
    later = [entry for entry in entries if entry.wall >= injection["wall"]]
    ends_wall = [zero_wall + event["t"] for event in events_of(RunEvent, events) if event["state"] == "end"]
    reveals_wall = [entry.wall for entry in entries if entry.mark == "reveal"]
    until_wall = min([math.inf, *ends_wall, *reveals_wall])
    return [entry for entry in later if entry.wall < until_wall or entry.mark in GRADES]


def diagnosis_in(entries: Sequence[Entry]) -> Diagnosis | None:
    """A later diagnosis replaces an earlier one, so that a quick guess gains nothing."""
    diagnosis = None
    for entry in entries:
        if entry.mark == "cause-found":
            diagnosis = Diagnosis(entry, "")
        elif entry.mark in GRADES and diagnosis is not None:
            diagnosis = diagnosis._replace(grade=GRADES[entry.mark])
    return diagnosis
