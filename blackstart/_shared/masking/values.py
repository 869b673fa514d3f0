"""Replaces the secrets that it is given, whole or in part, and in each of their spellings. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from urllib.parse import quote, quote_plus, unquote

from blackstart._shared.masking.position import MASK

Secrets = Mapping[str, str]
"""Each text that would give a secret away, with what stands in its place."""

LENGTH_MIN = 4
"""Replacing shorter ones would garble ordinary words."""
TOKEN_MIN = 8
"""A text of this length is hardly part of another by chance."""
SWITCHES = {"true", "false", "none"}
"""The values of variables such as ALLOW_EMPTY_PASSWORD."""
URL = re.compile(r"\w[\w+.-]*://(?:(?P<user>[^/?#]*)@)?[^/?#]*/?(?P<path>[^?#]*)(?P<rest>.*)", re.DOTALL)
_SEPARATORS = re.compile(r"""[\s/?#&=:;,@"'{}]+""")
_BEGINNING = r"(?:(?<![^\W_])|(?<=-p)|(?<=%[0-9A-F]{2})|(?<=\\[nrt]))"


def secrets_of(variables: Mapping[str, str], readable: Collection[str] = ()) -> dict[str, str]:
    """Each variable's name stands for its value. What is part of a ``readable`` text, such as a host, is no secret."""
    secrets: dict[str, str] = {}
    for name, value in variables.items():
        parts = [part for part in _parts_of(value) if not any(part in text for text in readable)]
        secrets |= hidden(parts, f"${{{name}}}")
    return secrets


def hidden(values: Iterable[str], stand_in: str = MASK) -> dict[str, str]:
    """The same stands for all of these."""
    telling = [value for value in values if len(value) >= LENGTH_MIN and value.lower() not in SWITCHES]
    return {spelling: stand_in for value in telling for spelling in _spellings_of(value)}


def masked(text: str, secrets: Secrets) -> str:
    found = [secret for secret in secrets if secret in text]
    if not found:
        return text
    # In one pass, the longest first: a secret may contain another, or be part of a variable's name.
    pattern = "|".join(map(_pattern_of, sorted(found, key=len, reverse=True)))
    return re.sub(pattern, lambda secret: secrets[secret[0]], text)


def with_names(text: str, variables: Mapping[str, str]) -> str:
    """Replace the whole values of variables by their names."""
    secrets: dict[str, str] = {}
    for name, value in variables.items():
        secrets |= hidden([value], f"${{{name}}}")
    return masked(text, secrets)


def is_ordinary(text: str) -> bool:
    """Whether a text is a short word or number, which may also stand where no secret does."""
    return len(text) < LENGTH_MIN or (len(text) < TOKEN_MIN and (text.isalpha() or text.isdecimal()))


def _pattern_of(secret: str) -> str:
    """The password 'test' is not in 'untested'."""
    return rf"{_BEGINNING}{re.escape(secret)}(?![^\W_])" if is_ordinary(secret) else re.escape(secret)


def _parts_of(value: str) -> Iterator[str]:
    if url := URL.fullmatch(value.strip()):
        yield url["path"]
        value = f"{url['user'] or ''} {url['path']} {url['rest']}"
    else:
        yield value.strip().lstrip("/")
    yield from _SEPARATORS.split(value)


def _spellings_of(text: str) -> set[str]:
    quoted = {json.dumps(text)[1:-1], repr(text)[1:-1], text.replace("'", "'\"'\"'")}
    return {text, *quoted, quote(text), quote(text, safe=""), quote_plus(text), unquote(text)}
