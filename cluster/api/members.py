"""The definition of a request member, and the handling of tables given by name or by ARN."""

from __future__ import annotations

import re
from typing import NamedTuple

TABLE_NAME_PATTERN = "[a-zA-Z0-9_.-]+"
ARN = re.compile(rf"arn:[a-z-]+:dynamodb:[a-z0-9-]*:([0-9]*):table/({TABLE_NAME_PATTERN})")
"""A table's: the account, if it is given, and the name."""


class Field(NamedTuple):
    """One member of a request. ``kind`` is ``str bool int float time list map struct item value`` (``value``: an
    attribute value, ``item``: a map of them; both are checked by the operation). Lengths are of text, lists or maps;
    values are inclusive."""

    name: str
    kind: str
    required: bool = False
    enum: tuple[str, ...] = ()
    pattern: str | None = None
    length: tuple[int, int] | None = None
    value: tuple[int, int] | None = None
    element: Field | None = None
    """What a list or map holds."""
    members: tuple[Field, ...] = ()
    """What a struct holds."""
    table: bool = False
    """It names a table, or has that table's ARN; of a map, its keys do."""
    alone: bool = False
    """A violation here is reported by itself, before later members are looked at."""
    first: bool = False
    """Of several constraints that a table's name breaks only one is told: its length before its characters."""
    terse: bool = False
    """A lone violation of a bound names the member as the request does, and leaves its value out."""
    words: str = ""
    """What the service says of a value that is not in ``enum``, where that is not its usual sentence."""
    shape: str = ""
    """The service's name of a struct, which its messages print; of an integer, ``Long`` where it is no ``Integer``."""


def table_name(given: str) -> str:
    """The name of a table that is given by its name or its ARN. Whose table that is, only the router can tell
    (:mod:`cluster.api.accounts`), so that a checked request still has what was given."""
    if not given.startswith("arn:"):
        return given
    found = ARN.fullmatch(given)
    return found[2] if found is not None else given
