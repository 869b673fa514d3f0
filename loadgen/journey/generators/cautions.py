"""Recognises a write that changes more than data: who may sign in, or how the application behaves. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable

from loadgen.journey.generators.logins import PASSWORD

PRIVILEGE = re.compile(r"(is_?)?(site_?)?(admin|superuser|staff|root)", re.IGNORECASE)
_BY_NOUN = {
    r"users?|accounts?|admins?|members?|register|registration|signup|invit\w+": "it creates accounts",
    r"tokens?|keys?|apikeys?|secrets?|credentials?": "it creates keys",
    r"settings?|config\w*|preferences|permissions?|roles?|(web)?hooks?|polic(y|ies)": "it changes settings",
}
_VERBS = ("add", "new", "create", "edit", "update", "set", "save")


def caution_for(name: str, fields: Iterable[str]) -> str:
    """What such a write does, by its path or procedure and the fields of its body; empty if it only stores data."""
    words = re.findall(r"[A-Z]?[a-z]+|[A-Z]+", re.sub(r"\{[^}]*\}|\b\w*\d\w*\b", "", name))
    # Only the last noun says what is created: /users/7/notes creates a note.
    noun = next((word.lower() for word in reversed(words) if word.lower() not in _VERBS), "")
    for nouns, caution in _BY_NOUN.items():
        if re.fullmatch(nouns, noun):
            return caution
    if any(PASSWORD.search(field) or PRIVILEGE.fullmatch(field) for field in fields):
        return "it sets a password or a privilege, and so may create accounts"
    return ""
