"""Masks the secrets in a command that a person has typed, such as a drill's player. In doubt, it masks."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Sequence

from blackstart._shared.masking.known import redacted
from blackstart._shared.masking.position import MASK, credentials_in
from blackstart._shared.masking.values import LENGTH_MIN, masked
from blackstart._shared.phrases import printable, truncated

WORDS_MAX = 50
CHARACTERS_MAX = 500
"""Of each word."""
CLIENTS = ("psql", "mysql", "mysqladmin", "mariadb", "redis-cli", "mongo", "mongosh", "rabbitmqctl", "sqlite3")
_AFTER_AUTH = re.compile(r"(?i)(?<!\S)AUTH(?:\s+\S+)?\s+(\S+)")
_OF_A_REDIS_USER = re.compile(r"(?<!\S)[<>](\S+)")
_ABOUT_A_PASSWORD = re.compile(r"(?is)(?:password|identified|\.auth\().*")
_QUOTED = re.compile(r"""'([^']+)'|"([^"]+)\"""")


def masked_command(words: Sequence[str], values: Collection[str]) -> list[str]:
    """The words of a command without these ``values``, and without what stands in a password's place."""
    secrets = set(values)
    # An argument may be a script with quotes of its own, or a password with a space.
    for text in (*words, " ".join(words), shlex.join(words)):
        secrets.update(credentials_in({}, [text]), _AFTER_AUTH.findall(text))
    for word in words:
        secrets.update(_quoted_after_a_keyword(word))
    if "setuser" in " ".join(words).lower():
        secrets.update(_OF_A_REDIS_USER.findall(" ".join(words).replace("'", " ").replace('"', " ")))
    shown = [_masked_word(word, secrets) for word in words[:WORDS_MAX]]
    # A variable often has a program's name as its value, as in DB_CONNECTION=mysql.
    if words[0].rpartition("/")[2] in CLIENTS:
        shown[0] = words[0]
    return [truncated(printable(word), CHARACTERS_MAX) for word in shown]


def _quoted_after_a_keyword(statement: str) -> list[str]:
    """Each dialect has many ways to set a password, but all quote it."""
    rest = _ABOUT_A_PASSWORD.search(statement)
    return [single or double for single, double in _QUOTED.findall(rest[0])] if rest else []


def _masked_word(word: str, secrets: Collection[str]) -> str:
    word = masked(redacted(word, secrets), {secret: MASK for secret in secrets if 0 < len(secret) < LENGTH_MIN})
    # All of an option's value, which may have spaces.
    return re.sub(rf"^(-p|--[\w-]+=){re.escape(MASK)}.*", rf"\1{MASK}", word, flags=re.DOTALL)
