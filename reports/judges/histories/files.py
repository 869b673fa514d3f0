"""Reads a history file: Jepsen's EDN or JSON, as one vector or a series of operations, or Jepsen's text log."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.documents.source import decode
from blackstart.errors import InputError
from reports.judges.histories import edn
from reports.judges.histories.calls import MISMATCH, Recording, Unreadable, pair_events

BYTES_MAX = 128 << 20

_JSON = re.compile(r'[\s\[]*+\{\s*+"')
_EDN = re.compile(r"[\s,]*+(?:[\[({;#]|\Z)")
_LOGGED = re.compile(r"^(?:.*? jepsen[\w.]*+(?: -|:) )?(\d{1,18})[ \t]+(:(?:invoke|ok|fail|info)\b.*)", re.MULTILINE)
_NEXT = re.compile(r"[^\s,]")
_decode_json = json.JSONDecoder().raw_decode


def read_file(path: Path) -> Recording:
    """Read a history in the format that its content shows. Raises :class:`InputError`."""
    return pair_events(_events(_text(path)))


def _text(path: Path) -> str:
    try:
        with path.open("rb") as file:  # a pipe has no size, so the read is limited too
            if path.stat().st_size > BYTES_MAX or len(data := file.read(BYTES_MAX + 1)) > BYTES_MAX:
                raise InputError(f"larger than {BYTES_MAX >> 20} MiB", hint="Split the history by key.")
    except OSError as error:
        raise InputError(str(error.strerror), hint="Give a history file or a run directory.") from None
    try:
        return decode(data, path.name, BYTES_MAX)
    except DocumentError as error:
        raise InputError(error.problems[0], hint="If the file is compressed, unpack it.") from None


def _events(text: str) -> Iterator[tuple[int, Any]]:
    parse = _json_elements if _JSON.match(text) else edn.elements if _EDN.match(text) else _logged
    line, counted = 1, 0
    try:
        for offset, event in parse(text):
            line, counted = line + text.count("\n", counted, offset), offset
            yield line, event
    except edn.Malformed as error:
        raise Unreadable(text.count("\n", 0, error.offset) + 1, str(error)) from None


def _json_elements(text: str) -> Iterator[tuple[int, Any]]:
    offset, in_array = 0, False
    while found := _NEXT.search(text, offset):
        if found[0] == ("]" if in_array else "["):
            offset, in_array = found.end(), not in_array
            continue
        try:
            value, offset = _decode_json(text, found.start())
            yield found.start(), frozen(value)
        except RecursionError:
            raise edn.Malformed(found.start(), edn.TOO_DEEP) from None
        except ValueError as error:
            raise edn.Malformed(getattr(error, "pos", found.start()), getattr(error, "msg", str(error))) from None
    if in_array:
        raise edn.Malformed(offset, "the array is never closed; is the file cut off?")


def frozen(value: Any, depth: int = 0) -> Any:
    """Convert a JSON value to the hashable types that EDN is read as."""
    if depth > edn.DEPTH_MAX:
        raise ValueError(edn.TOO_DEEP)
    nested = (list, dict)
    if isinstance(value, dict):
        return edn.Map({key: frozen(it, depth + 1) if type(it) in nested else it for key, it in value.items()})
    if isinstance(value, list):
        return tuple([frozen(it, depth + 1) if type(it) in nested else it for it in value])
    return value


def _logged(text: str) -> Iterator[tuple[int, Any]]:
    """Read lines such as ``INFO jepsen.util - 3 :ok :cas [1 2]``, and skip the log's other messages."""
    found = None
    for found in _LOGGED.finditer(text):
        columns = found[2].strip().split("\t", 3)  # the fourth is an error in free text
        try:
            kind, f, value, *error = (item for _, item in edn.elements(f"[{' '.join(columns[:3])}]"))
        except (edn.Malformed, ValueError):
            raise edn.Malformed(found.start(), "expected a process, a type, a function and a value") from None
        event = {"process": int(found[1]), "type": kind, "f": f, "value": value}
        if (kind, f) == ("fail", "cas") and isinstance(value, tuple) and not error and not columns[3:]:
            event["error"] = MISMATCH  # as Porcupine reads these logs
        yield found.start(), event
    if found is None:
        raise edn.Malformed(0, "expected a Jepsen history in EDN or JSON, or the log of a Jepsen test")
