"""Recognises a password by its place: in a field, a URL, a command or a container's variable. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

MASK = "***"
SECRET_VARIABLE = re.compile("PASS|PWD|SECRET|TOKEN|KEY|CREDENTIAL|AUTH$|(?:^|_)(?:PW|PIN)$", re.IGNORECASE)
SECRET_WORD = (
    r"pass(?:word|wd|phrase)?|pwd|secret|token|auth|authorization|cookie|(?:api|access|private|secret)[-_ ]?key"
)
SECRET_GROUP = re.compile(r"headers?|cookies|credentials|basic[-_]?auth", re.IGNORECASE)
"""The name of a mapping in which any value may be a secret."""
_SECRET_FIELD = re.compile(rf"(?:{SECRET_WORD}|{SECRET_GROUP.pattern})$", re.IGNORECASE)

_QUOTED = r"""'[^'\n]*'|"(?:[^"\\\n]|\\.)*\""""
_SHELL_WORD = rf"""(?P<secret>(?:{_QUOTED})?(?:(?=['"]\w)(?:{_QUOTED})|\\.|[^\s'"\\;&|<>()])*)"""
"""A quotation mark before a comma or a space ends the text that has the command, such as a line of a log in JSON."""
_SAME_COMMAND = r"\b[^;&|\n]{0,1000}?\s"
_BEFORE_A_WORD = (
    r"(?:(?i:pass(?:word|wd|phrase)?|pwd|secret|token|(?:api|access|private|secret)[-_]?key|_auth)|_KEY)=",
    r"(?<!\S)--?(?!no-)(?:\w+-)*(?:pass(?:word|wd|phrase|in|out)?|secret(?:-key)?|token)\s+(?!-)",
    r"\b(?:requirepass|masterauth)[=\s]+",
    r"(?<!\S)(?:-u\s*|--user[=\s]+)[\w.@-]+:",
    rf"\b(?:mysql|mariadb|mariabackup|xtrabackup|7z)\w*{_SAME_COMMAND}-p",
    rf"\b(?:mongo|sshpass|cqlsh|cypher-shell|mydumper|myloader)\w*{_SAME_COMMAND}-p\s*",
    rf"\b(?:redis|valkey|keydb)-cli{_SAME_COMMAND}(?:-a|--pass)\s+",
    rf"\b(?:sqlcmd|zip|unzip){_SAME_COMMAND}-P\s*",
    rf"\binflux{_SAME_COMMAND}-t\s+",
    rf"\bopenssl{_SAME_COMMAND}-k\s+",
    r"\b(?:add_user|authenticate_user|change_password)\s+\S+\s+",
)
"""A short option counts only after its program, since ``-p`` is also a port, or ``mkdir -p``."""
_PLACES = [
    *(re.compile(before + _SHELL_WORD) for before in _BEFORE_A_WORD),
    re.compile(r"://[^\s:/@]*:(?P<secret>[^\s/]+)@"),
    re.compile(r"""(?:-u|--user)[=\s]*(['"])[\w.@-]+:(?P<secret>.+?)\1"""),
    re.compile(r"""(?i)\b(?:Bearer|Authorization:\s*\w+)\s+(?P<secret>[^\s'"]+)"""),
    re.compile(r"(?i)\b(?:password|identified\s+by)\s+(?P<secret>'[^']+')"),
    re.compile(r"""(?i)(?:password|secret|token)['"]?: ?['"]?(?P<secret>[^\s'";&]+)"""),
]
_IN_DOUBT = re.compile(r"""(?i):([^@\s:/]+)@|(?:password|pwd|token) +['"]?([^\s'";&]+)|\s-p['"]?([^\s'"]+)""")
"""Often a password, and masking it in what a container prints does no harm."""
_VARIABLE = re.compile(r'"?\$(?:\w+|\$?\{\w+\}|\(.*|)"?')


def is_secret(path: Sequence[str | int]) -> bool:
    """Whether the field at ``path`` is meant for a secret."""
    names = [part for part in path if isinstance(part, str)]
    if len(names) > 1 and SECRET_GROUP.fullmatch(names[-2]):
        return True
    return bool(names and _SECRET_FIELD.search(names[-1]))


def passwords_in(text: str) -> list[str]:
    """The passwords in a command or a URL, without their quotes, as other texts may repeat them."""
    return [text[start:end].strip("'\"") for start, end in _spans(text)]


def credentials_in(variables: Mapping[str, str], command_lines: Iterable[str]) -> Iterator[str]:
    """The secrets that a container was given."""
    yield from (value for name, value in variables.items() if SECRET_VARIABLE.search(name))
    for text in (*variables.values(), *command_lines):
        yield from passwords_in(text)
        yield from map("".join, _IN_DOUBT.findall(text))  # one of the alternatives matched


def without_passwords(text: str, stand_in: Callable[[str], str] = lambda password: MASK) -> str:
    """Replace each password. A variable in a password's place stays, since it gives nothing away."""
    shown, position = "", 0
    for start, end in sorted(_spans(text), key=lambda span: (span[0], -span[1])):
        if start >= position:
            shown += text[position:start] + stand_in(text[start:end])
        position = max(position, end)
    return shown + text[position:]


def _spans(text: str) -> Iterator[tuple[int, int]]:
    for place in _PLACES:
        for found in place.finditer(text):
            if found["secret"] and not _VARIABLE.fullmatch(found["secret"].strip("'")):
                yield found.span("secret")
