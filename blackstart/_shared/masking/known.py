"""The secrets that this process knows. Every way out of it passes through them, so no command has to think of it."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Mapping

from blackstart._shared.masking.position import passwords_in, without_passwords
from blackstart._shared.masking.values import hidden, is_ordinary, masked, secrets_of

HANDED_ON = "BLACKSTART_SECRETS"
"""The variable in which a process of ours gets those of the process that starts it."""
PASSWORD = "BLACKSTART_PASSWORD_"
"""With a number, the variable that stands for a password which a file spells out."""
_JSON_STRING = re.compile(r'"((?:[^"\\]|\\.)*)"(\s*:)?')
_OUR_WORD = re.compile(r"[a-z_-]{1,15}")


class Known:
    """Secrets, and the texts that stay readable even if one of them is the same."""

    def __init__(self, handed_on: str = "") -> None:
        variables, candidates = json.loads(handed_on) if handed_on else ({}, {})
        self.variables: dict[str, str] = variables
        self.as_written: dict[str | tuple[str, ...], str] = {}
        """What files say, by the text or the command's words that secret variables have made of it."""
        self._candidates: dict[str, str] = candidates
        self._names: set[str] = set()
        self._words: set[str] = set()
        self._secrets = dict(candidates)

    def add_variable(self, name: str, value: str) -> None:
        self.variables[name] = value
        # Of a value such as a statement in SQL, single words would be masked in every sentence.
        parts = {part: shown for part, shown in secrets_of({name: value}).items() if not is_ordinary(part)}
        self._add(parts | hidden([value, *passwords_in(value)], f"${{{name}}}"))

    def add(self, passwords: Iterable[str]) -> None:
        self._add(hidden(passwords))

    def variable_for(self, password: str) -> str:
        """Take a password that a file spells out, and return the name of a variable that has it."""
        names = [name for name in self.variables if name.startswith(PASSWORD)]
        name = next((name for name in names if self.variables[name] == password), f"{PASSWORD}{len(names) + 1}")
        self.variables[name] = password
        self.add([password, *passwords_in(password)])
        return name

    def keep_readable(self, names: Iterable[str] = (), words: Iterable[str] = ()) -> None:
        """Checkers know nodes and routes by their names. And to mask a word that a file shows would give it away."""
        self._names.update(names)
        self._words.update(words)
        self._add({})

    def _add(self, secrets: Mapping[str, str]) -> None:
        self._candidates = {**secrets, **self._candidates}
        names = "\n".join(list(self._names))
        self._secrets = {
            text: shown for text, shown in self._candidates.items() if text not in self._words and text not in names
        }

    def mask(self, text: str) -> str:
        return masked(text, self._secrets)

    def mask_json(self, text: str) -> str:
        """Programs go by the numbers, the names of fields, and words such as ``passed``. So these stay."""
        if not any(secret in text for secret in self._secrets):
            return text

        def mask(string: re.Match[str]) -> str:
            is_structure = string[2] or _OUR_WORD.fullmatch(string[1])
            return string[0] if is_structure else f'"{self.mask(string[1])}"'

        return _JSON_STRING.sub(mask, text)

    def handed_on(self) -> dict[str, str]:
        """For the environment of another process of ours."""
        return {HANDED_ON: json.dumps([self.variables, self._secrets])}

    def forget(self) -> None:
        self.__dict__ = vars(Known())


KNOWN = Known(os.environ.get(HANDED_ON, ""))


def redacted(text: str, credentials: Iterable[str] = ()) -> str:
    """What another program has said, without known secrets, these ``credentials``, and any password."""
    return without_passwords(masked(KNOWN.mask(text), hidden(credentials)))
