"""Finds the time series that a PromQL query reads. Pure."""

from __future__ import annotations

import re
from typing import Final

_STRING: Final = r"""(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`[^`]*`)"""
_LABELS: Final = rf"\{{(?:{_STRING}|[^\"'`}}])*\}}"
_TOKEN: Final = re.compile(
    rf"""
    {_STRING} | \[[^\]]*\] | [\d.][\w.]*
    | (?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)
    | [A-Za-z_]\w*(?=\s*(?:\(|(?:by|without)\b))
    | (?P<selector>[A-Za-z_:][\w:]*(?:\s*{_LABELS})? | {_LABELS})
    """,
    re.VERBOSE,
)
"""Texts, ranges, numbers, lists of labels and functions come first, so that no part of them is taken for a metric."""
_KEYWORDS: Final = {"and", "or", "unless", "bool", "offset", "atan2", "group_left", "group_right", "inf", "nan"}


def selectors_in(query: str) -> list[str]:
    found = (token["selector"] for token in _TOKEN.finditer(query))
    return list(dict.fromkeys(selector for selector in found if selector and selector.lower() not in _KEYWORDS))
