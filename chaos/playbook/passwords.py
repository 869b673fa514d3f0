"""Finds and masks the passwords that are written out in a shell command, such as a step of a backup. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

MASK = "***"
_WORD = r"""(?P<secret>(?:'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s'"\\;&|<>()])+)"""
_SAME_COMMAND = r"\b[^;&|\n]*?\s"
_BEFORE_A_WORD = (
    r"(?i:\b\w*(?:pass(?:word|wd|phrase)?|pwd|secret|token|_key|_auth))=",
    r"(?<!\S)--?(?!no-)(?:\w+-)*(?:pass(?:word|wd|phrase|in|out)?|secret(?:-key)?|token)\s+(?!-)",
    r"(?<!\S)(?:-u\s*|--user[=\s]+)[\w.@-]+:",
    rf"\b(?:mysql|mariadb|mariabackup|xtrabackup|7z)\w*{_SAME_COMMAND}-p",
    rf"\b(?:mongo|sshpass|cqlsh|cypher-shell|mydumper|myloader)\w*{_SAME_COMMAND}-p\s*",
    rf"\b(?:redis|valkey|keydb)-cli{_SAME_COMMAND}-a\s+",
    rf"\b(?:sqlcmd|zip|unzip){_SAME_COMMAND}-P\s*",
    rf"\binflux{_SAME_COMMAND}-t\s+",
    rf"\bopenssl{_SAME_COMMAND}-k\s+",
)
"""A short option counts only after its program, since ``-p`` is also a port, or ``mkdir -p``."""
_PLACES = [
    *(re.compile(before + _WORD) for before in _BEFORE_A_WORD),
    re.compile(r"://[^\s:/@]*:(?P<secret>[^\s/]+)@"),
    re.compile(r"""(?:-u|--user)[=\s]*(['"])[\w.@-]+:(?P<secret>.+?)\1"""),
    re.compile(r"""(?i)\b(?:Bearer|Authorization:\s*\w+)\s+(?P<secret>[^\s'"]+)"""),
    re.compile(r"(?i)\b(?:password|identified\s+by)\s+(?P<secret>'[^']+')"),
]
_VARIABLE = re.compile(r'"?\$(?:\w+|\{\w+\}|\(.*|)"?')


def passwords_in(command: str) -> list[str]:
    """The passwords of a command without their quotes, as its output may repeat them."""
    return [command[start:end].strip("'\"") for start, end in _spans(command)]


def masked(command: str) -> str:
    """A command as it may be shown. A variable in a password's place stays, since it gives nothing away."""
    shown, position = "", 0
    for start, end in sorted(_spans(command)):
        if start >= position:
            shown += command[position:start] + MASK
        position = max(position, end)
    return shown + command[position:]


def _spans(command: str) -> Iterator[tuple[int, int]]:
    for place in _PLACES:
        for found in place.finditer(command):
            if not _VARIABLE.fullmatch(found["secret"]):
                yield found.span("secret")
