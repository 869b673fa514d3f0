"""Explains YAML syntax errors in terms of the offending line rather than the grammar."""

from __future__ import annotations

import re

import yaml

_CONFLICT = re.compile(r"(<{7}|>{7}) ")
_COLON = "a value with ': ' in it needs quotation marks"
_ON_THE_LINE = (
    (r"^\s*(```|~~~)", "", "a Markdown code fence: keep only the text inside it"),
    (r"^ *\t", "", "indented with a tab: YAML requires spaces"),
    (r"^[^#]*:[\u00a0\u2007\u202f\u3000]", "", "a no-break space after the colon: write an ordinary one"),
    (r"^\s*(- )?[\w-]+\uff1a", "", "a full-width colon: write ':' and a space"),
    (r"[{\[][^'\"]*\$\{", "", 'inside { } and [ ] a variable needs quotation marks: "${NAME}"'),
    (r"(: |- |[{\[,] ?)[>|][^\s\d+-]", "", "a value that begins with > or | needs quotation marks"),
    (r"(: |- |[{\[,] ?)[@`%]", "", "a value that begins with @, % or ` needs quotation marks"),
    (r"\\", "escape", "in double quotation marks a backslash begins an escape: write /, or use single ones"),
    (r": .*:( |$)", "mapping values", _COLON),
    (r"[{,] ?[\w-]+: [^,'\"{}\[\]]*: ", "',' or", _COLON),
    (r": '[^']*'[^'\s,#}\]]", "expected", "between single quotation marks an apostrophe is written twice"),
    (
        r"\*",
        "undefined alias",
        "no '&' anchor above has this name; a string that begins with * needs quotation marks",
    ),
    (r"", "expected '-' indicator", "indented differently from the entries above it"),
    (r"", "expected <block end>", "indented differently from the lines above it, or a quotation mark too many"),
)
"""What a line may show, a word of what the parser says of it, and the cause."""

ROW_MAX = 300
"""Of a line that is longer, only the beginning is looked at."""


def diagnose(text: str, error: yaml.YAMLError) -> str:
    """Describe a YAML error's line and cause in one sentence; use the parser's message if no common mistake fits."""
    mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
    rows = [row[:ROW_MAX] for row in text.splitlines()]
    position = getattr(error, "position", None)
    if mark is None and position is not None:
        number = len((text[:position] + "|").splitlines())
        return f"line {number}: the character {_code(error)} is not allowed in text: delete it"
    for number, row in enumerate(rows, 1):
        if _CONFLICT.match(row):
            return f"line {number}: an unresolved merge conflict"
    said = getattr(error, "problem", None) or str(error).splitlines()[0]
    at = min(mark.line + 1, max(1, len(rows))) if mark else 1
    # A value that nothing ended is noticed only on the next line.
    for number in (at, at - 1):
        row = rows[number - 1] if 0 < number <= len(rows) else ""
        for pattern, word, why in _ON_THE_LINE:
            if word in said and re.search(pattern, row):
                return f"line {number}: {why}"
    return f"line {at}: not valid YAML: {said}"


def _code(error: yaml.YAMLError) -> str:
    character = getattr(error, "character", "")
    number = character if isinstance(character, int) else ord(character) if len(character) == 1 else 0
    return f"U+{number:04X}"
