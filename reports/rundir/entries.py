"""``entries.jsonl``: what people have entered into a drill's timeline, during the run or after it.

It is apart from ``events.jsonl``, which holds only what was measured.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Final, Literal, get_args

import msgspec

from blackstart.errors import InputError

FILE: Final = "entries.jsonl"
NAME_CHARACTERS: Final = 60
TEXT_CHARACTERS: Final = 2000
FILE_BYTES_MAX: Final = 2 << 20

PlayersMark = Literal["note", "acknowledged", "cause-found", "close", "action-item", "done"]
FacilitatorsMark = Literal["hint", "cause-right", "cause-wrong", "more-time", "reveal"]
Mark = Literal[PlayersMark, FacilitatorsMark]
OF_PLAYERS: Final = get_args(PlayersMark)
OF_FACILITATOR: Final = get_args(FacilitatorsMark)
WITHOUT_TEXT: Final = ("acknowledged", "close", "cause-right", "cause-wrong", "reveal")
"""The marks that need no text."""


class Entry(msgspec.Struct, frozen=True):
    """One entry that a person has added to a drill's timeline.

    ``wall`` is in Unix seconds. The name is as typed, and not verified.
    """

    wall: float
    who: str
    mark: Mark
    text: str = ""
    is_early: bool = False
    """Whether it is a timed mark that was set before the fault, and so does not count."""


_decode = msgspec.json.Decoder(Entry).decode


def add_entry(run: Path, who: str, mark: Mark, text: str, *, is_early: bool = False) -> Entry:
    """Append an entry with the present time. Raises :class:`InputError` or :class:`OSError`."""
    entry = Entry(round(time.time(), 3), _one_line(who), mark, _one_line(text), is_early)
    if not 0 < len(entry.who) <= NAME_CHARACTERS:
        raise InputError(f"give your name, in at most {NAME_CHARACTERS} characters")
    if not entry.text and mark not in WITHOUT_TEXT:
        raise InputError(f"'{mark}' needs a text")
    if len(entry.text) > TEXT_CHARACTERS:
        raise InputError(f"the text has {len(entry.text):,} characters; the limit is {TEXT_CHARACTERS:,}")
    with open(run / FILE, "a+b", buffering=0) as file:
        size = os.fstat(file.fileno()).st_size
        if size > FILE_BYTES_MAX and mark != "reveal":
            raise InputError("the timeline is full")
        is_torn = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"
        file.write(b"\n" * is_torn + msgspec.json.encode(entry) + b"\n")  # one write, so that processes may share it
    return entry


def _one_line(text: str) -> str:
    """Entries reach terminals and junit.xml, which must get no control characters."""
    return " ".join("".join(each if each.isprintable() else " " for each in text).split())


def read_entries(run: Path) -> list[Entry]:
    """All entries by time, without any line that a full disk has torn."""
    entries = []
    with suppress(FileNotFoundError):
        for line in (run / FILE).read_bytes().splitlines():
            with suppress(msgspec.DecodeError):
                entries.append(_decode(line))
    return sorted(entries, key=lambda entry: entry.wall)
