"""Masks the secrets in a command that a drill's player has started. Pure."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Sequence

from blackstart._shared.credentials import LENGTH_MIN, credentials_in, redacted
from chaos.audit.copy.project import Project, literal
from chaos.playbook.passwords import MASK, passwords_in
from reports.phrases import printable, truncated

WORDS_MAX = 50
CHARACTERS_MAX = 500
"""Of each word."""
CLIENTS = ("psql", "mysql", "mysqladmin", "mariadb", "redis-cli", "mongo", "mongosh", "rabbitmqctl", "sqlite3")
_AFTER_A_KEYWORD = re.compile(
    r"(?i)(?<!\S)(?:AUTH(?:\s+\S+)?|(?:add_user|authenticate_user|change_password)\s+\S+)\s+(\S+)"
)
"""Passwords that are plain arguments of Redis's and RabbitMQ's commands."""
_OF_A_REDIS_USER = re.compile(r"(?<!\S)[<>](\S+)")
_ABOUT_A_PASSWORD = re.compile(r"(?is)(?:password|identified|\.auth\().*")
_QUOTED = re.compile(r"""'([^']+)'|"([^"]+)\"""")


def values_in(project: Project) -> set[str]:
    """The values of a project's variables, and its other secrets. A service's name stays, or nothing could be read."""
    values = set(project.secrets)
    for service in project.services.values():
        values.update(literal(str(value)) for value in (service.get("environment") or {}).values() if value)
    # Short ones are masked only as whole words, and only if they are credentials: others would be 1, on and the like.
    return {value for value in values if len(value) >= LENGTH_MIN or value in project.secrets} - {"", *project.services}


def masked_command(words: Sequence[str], values: Collection[str]) -> list[str]:
    """The words of a command without the project's ``values``, and without what stands in a password's place."""
    secrets = set(values)
    # An argument may be a script with quotes of its own, or a password with a space.
    for text in (*words, " ".join(words), shlex.join(words)):
        secrets.update(passwords_in(text), credentials_in({}, [text]), _AFTER_A_KEYWORD.findall(text))
    for word in words:
        secrets.update(_quoted_after_a_keyword(word))
    if "setuser" in " ".join(words).lower():
        secrets.update(_OF_A_REDIS_USER.findall(" ".join(words).replace("'", " ").replace('"', " ")))
    masked = [_masked_word(word, secrets) for word in words[:WORDS_MAX]]
    # A variable often has a program's name as its value, as in DB_CONNECTION=mysql.
    if words[0].rpartition("/")[2] in CLIENTS:
        masked[0] = words[0]
    return [truncated(printable(word), CHARACTERS_MAX) for word in masked]


def _quoted_after_a_keyword(statement: str) -> list[str]:
    """Each dialect has many ways to set a password, but all quote it."""
    rest = _ABOUT_A_PASSWORD.search(statement)
    return [single or double for single, double in _QUOTED.findall(rest[0])] if rest else []


def _masked_word(word: str, secrets: Collection[str]) -> str:
    for secret in secrets:
        if 0 < len(secret) < LENGTH_MIN:
            word = re.sub(rf"(?:(?<!\w)|(?<=-p)){re.escape(secret)}(?!\w)", MASK, word)
    word = redacted(word, secrets)
    # All of an option's value, which may have spaces.
    return re.sub(rf"^(-p|--[\w-]+=){re.escape(MASK)}.*", rf"\1{MASK}", word, flags=re.DOTALL)
