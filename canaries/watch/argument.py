"""Parses an ``--endpoint`` argument that names a service other than DynamoDB into an entry of a watch file. Pure."""

from __future__ import annotations

import re
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from loadgen.clients import SHIPPED
from loadgen.clients.base import PASSWORD_VARIABLE

PAGE: Final = "get:"
_JOURNEY: Final = re.compile(r"(.+?\.(?:ya?ml|json))@(.+)", re.IGNORECASE)
_PLUG_IN: Final = re.compile(r"([^@]+\.py:\w+|[\w-]+\.[\w.-]+)@([^@/]+)")


def split_name(text: str) -> tuple[str, str]:
    """The name, which may be empty, and the rest of ``[NAME=]WHAT``."""
    name, equals, rest = text.partition("=")
    if not equals or "://" in name:
        return "", text
    return name, rest


def entry_of(text: str) -> dict[str, Any] | None:
    """An argument as an entry of a watch file; None for a DynamoDB endpoint. Raises :class:`ValueError`."""
    name, what = split_name(text)
    entry: dict[str, Any] = {"name": name} if name else {}
    if what.lower().startswith(PAGE):
        return entry | {"http": what[len(PAGE) :]}
    scheme, separator, _ = what.partition("://")
    if separator and scheme.isalnum():
        # Before anything that could quote it.
        if re.search(r"://[^/]*:.*@", what):
            raise ValueError(f"others can see a command's arguments: give the password in {PASSWORD_VARIABLE}")
        if scheme == "tcp":
            return entry | {"tcp": what.removeprefix("tcp://")}
        if scheme in SHIPPED:
            return entry | {"client": scheme} | _place(what)
        if scheme not in ("http", "https"):
            raise ValueError(f"there is no client {scheme}; there are {', '.join(SHIPPED)}")
        return None
    if journey := _JOURNEY.fullmatch(what):
        return entry | {"journey": journey[1], "host": journey[2]}
    if plug_in := _PLUG_IN.fullmatch(what):
        return entry | {"client": plug_in[1]} | _place(f"//{plug_in[2]}")
    return None


def _place(url: str) -> dict[str, Any]:
    parts = urlsplit(url)
    if parts.query:
        raise ValueError("a client takes no query; give its 'settings' in a watch file")
    settings = {"port": parts.port, "user": unquote(parts.username or ""), "database": unquote(parts.path[1:])}
    return {"host": parts.hostname, "settings": {name: value for name, value in settings.items() if value}}
