"""Finds the credentials that a container was given, and removes them from text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

LENGTH_MIN = 4
"""Replacing shorter ones would garble ordinary words."""
NAME = re.compile("PASS|PWD|SECRET|TOKEN|KEY|CREDENTIAL|AUTH$", re.IGNORECASE)
SWITCHES = {"true", "false", "none"}
"""The values of variables such as ALLOW_EMPTY_PASSWORD."""
INSIDE = re.compile(
    r""":([^@\s:/]+)@ | (?:password|pwd|requirepass|masterauth|token)[=\ ]+['"]?([^\s'";&]+) | \s-p['"]?([^\s'"]+)""",
    re.IGNORECASE | re.VERBOSE,
)
UNMISTAKABLE = re.compile(
    r"""(://[^\s:/@]*:)[^@\s/]+(?=@) | ((?:password|secret|token)['"]?(?:=|:\ ?)['"]?|\bBearer\ )[^\s'";&]+""",
    re.IGNORECASE | re.VERBOSE,
)
"""A credential that shows by its place, whatever its value."""


def credentials_in(variables: Mapping[str, str], command_lines: Iterable[str]) -> Iterator[str]:
    for name, value in variables.items():
        if NAME.search(name):
            yield value
        else:
            yield from _inside(value)
    for line in command_lines:
        yield from _inside(line)


def _inside(text: str) -> Iterator[str]:
    """The passwords in a URL or a command line."""
    for groups in INSIDE.findall(text):
        yield "".join(groups)  # one of the alternatives matched


def redacted(text: str, credentials: Iterable[str]) -> str:
    # The longest first, because it may contain a shorter one.
    for credential in sorted(credentials, key=len, reverse=True):
        if len(credential) >= LENGTH_MIN and credential.lower() not in SWITCHES:
            text = text.replace(credential, "***")
    return UNMISTAKABLE.sub(r"\1\2***", text)
