"""Masks what came from a watch file's variables, whole or in part. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping
from urllib.parse import quote, quote_plus, unquote

from blackstart._shared.credentials import LENGTH_MIN, SWITCHES

_URL = re.compile(r"\w[\w+.-]*://(?:(?P<user>[^/?#]*)@)?[^/?#]*/?(?P<path>[^?#]*)(?P<rest>.*)", re.DOTALL)
_SEPARATORS = re.compile(r"""[\s/?#&=:;,@"'{}]+""")


def secrets_of(variables: Mapping[str, str], readable: Collection[str] = ()) -> dict[str, str]:
    """Each text that would give a variable away, with what stands in its place.

    What is part of a ``readable`` text, such as a host or a name, is no secret.
    """
    secrets: dict[str, str] = {}
    for name, value in variables.items():
        for part in _parts_of(value):
            is_plain = len(part) < LENGTH_MIN or part.lower() in SWITCHES
            if not is_plain and not any(part in text for text in readable):
                secrets |= dict.fromkeys(_spellings_of(part), f"${{{name}}}")
    return secrets


def _parts_of(value: str) -> Iterator[str]:
    if url := _URL.fullmatch(value.strip()):
        yield url["path"]
        value = f"{url['user'] or ''} {url['path']} {url['rest']}"
    else:
        yield value.strip().lstrip("/")
    yield from _SEPARATORS.split(value)


def _spellings_of(text: str) -> set[str]:
    return {text, json.dumps(text)[1:-1], repr(text)[1:-1], quote(text, safe=""), quote_plus(text), unquote(text)}


def masked(text: str, secrets: Mapping[str, str]) -> str:
    found = [secret for secret in secrets if secret in text]
    if not found:
        return text
    # In one pass, the longest first: a secret may contain another, or be part of a variable's name.
    pattern = "|".join(map(re.escape, sorted(found, key=len, reverse=True)))
    return re.sub(pattern, lambda secret: secrets[secret[0]], text)
