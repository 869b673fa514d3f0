"""Finds the user's name and the password in the path of a recorded login, as in ``/login/ada/hunter2``. Pure.

A path has no field names. So if a login sends its password nowhere else, all that follows the word for the login counts
as typed, unless it is known not to be.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from itertools import pairwise
from urllib.parse import unquote

from loadgen.journey.generators.recording import Exchange

PASSWORD_PARAMETER = re.compile(r"(?i)(?<![a-z])(?:pass(?:word|wd)?|pwd?)=([^;&/]+)")
"""Within a segment, as in ``/login;password=hunter2``."""
_LOGIN = re.compile(r"(?i)(?<![a-z])((log|sign)[-_]?(in|on)|auth(enticate)?|sessions?|tokens?)(?![a-z])")
_PASSWORD_NAME = re.compile(r"(?i)pass(word|wd)|pwd")
_OF_THE_PROTOCOL = re.compile(
    r"(?i)|v?\d(\.\d)?|.+\.(php|html?|aspx?|jsp|do|cgi|json)|(log|sign)[-_]?(in|on|out|up)|auth(enticate|orize)?|oauth2?"
    r"|oidc|saml|sso|ldap|local|basic|callback|user(name)?s?|e-?mail|identifier|password|passwd|pwd|credentials"
    r"|(access|refresh)?[-_]?tokens?|refresh|api[-_]?key|sessions?|[cx]srf|providers|me|current|status|new|create|start"
    r"|submit|check|verify|confirm|challenge|reset|change|forgot|guest|anonymous|t?otp|[m2]fa|two[-_]?factor"
)


def names_a_password(path: str) -> bool:
    """Whether a path says that it has a password, as ``/user/ada/password/hunter2`` does."""
    return bool(_named_passwords(path.split("/"))) or PASSWORD_PARAMETER.search(path) is not None


def typed_segments(exchange: Exchange, earlier: Sequence[Exchange], passwords: Collection[str]) -> dict[int, str]:
    """By their index, the roles of the segments that a person has typed: ``password``, ``user`` or ``login``.

    ``passwords`` are those that the recording's login sends in its query or body.
    """
    segments = [unquote(segment) for segment in exchange.path.split("/")]
    if any(_has_supplied(source, exchange) for source in earlier):
        return {}
    roles = dict.fromkeys(_named_passwords(segments), "password")
    start = next((index for index, segment in enumerate(segments) if _LOGIN.search(segment)), len(segments))
    unknown = [index for index in range(start + 1, len(segments)) if not _OF_THE_PROTOCOL.fullmatch(segments[index])]
    if passwords:
        return roles | {index: "password" for index in unknown if segments[index] in passwords}
    unknown = [index for index in unknown if index not in roles and not PASSWORD_PARAMETER.search(segments[index])]
    if unknown and not names_a_password(exchange.path):
        roles[unknown.pop()] = "password"
    if unknown:
        roles[unknown.pop()] = "user"
    return roles | dict.fromkeys(unknown, "login")


def _named_passwords(segments: Sequence[str]) -> list[int]:
    """The indexes of the segments that follow a word for password."""
    indexes = []
    for index, (name, value) in enumerate(pairwise(segments), 1):
        if _PASSWORD_NAME.fullmatch(name) and not _OF_THE_PROTOCOL.fullmatch(value):
            indexes.append(index)
    return indexes


def _has_supplied(source: Exchange, exchange: Exchange) -> bool:
    """Whether a response has the path of a later request, in a link, a form or a redirect."""
    is_same_request = source.path == exchange.path  # an error page may quote it
    return not is_same_request and (exchange.path in source.answer.location or exchange.path in source.answer.text)
