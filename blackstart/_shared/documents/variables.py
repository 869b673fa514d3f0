"""Variable substitution in input files: ``${NAME}`` and ``${NAME:-default}``.

They are put in after the file was parsed, so that a value is always text in the place where it stands: it can add no
field and no action, whatever it contains. ``$${`` stands for ``${``. In prose, such as the instructions of a person, a
name without a value is left as it is written: it may be a shell's.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from blackstart._shared.documents.problems import DocumentError, suggest
from blackstart._shared.masking.known import KNOWN, PASSWORD
from blackstart._shared.masking.position import SECRET_VARIABLE

_NAME = r"[A-Za-z_][A-Za-z0-9_]*"
_USE = re.compile(rf"\$\$\{{|\$\{{({_NAME})(?:(:-)([^}}]*))?(\}})?")


class MissingVariable(Exception):
    """A variable that has no value; the text says what to do."""


class UnclosedVariable(MissingVariable):
    """A ``${`` without its end, which may be part of a password; the text quotes it."""


@dataclass(slots=True)
class Variables:
    """Values for a file's variables: ``given`` on the command line, else the ``environment``, else the default."""

    environment: Mapping[str, str] = field(default_factory=dict)
    given: Mapping[str, str] = field(default_factory=dict)
    used: dict[str, str] = field(default_factory=dict)
    """Each variable that was asked for, and what it was."""
    settable: bool = True
    """The command has an option ``--set``."""
    deferred: bool = False
    """Whether all but numbers and durations keep their variables for later, so that the document holds no secret."""

    @property
    def secrets(self) -> dict[str, str]:
        """Those in use that no refusal may quote. Where there is ``--set``, most are mere parameters."""
        if not self.settable:
            return self.used
        return {name: value for name, value in self.used.items() if SECRET_VARIABLE.search(name)}

    def expand(self, text: str, *, prose: bool = False) -> str:
        """Substitute the variables in ``text``. Raises :class:`MissingVariable`, unless ``prose`` is set."""
        return _USE.sub(self._value_or_name if prose else self._value, text)

    def expand_but(self, text: str, kept: Collection[str]) -> str:
        """Substitute all but the variables that are ``kept``. The result is to be expanded again."""

        def value(use: re.Match[str]) -> str:
            return f"${{{use[1]}}}" if use[1] in kept else escape(self._value_or_name(use))

        return _USE.sub(value, text)

    def in_text(self, text: str) -> dict[str, str]:
        """The values that were put into ``text``."""
        return {name: self.used[name] for name, *_ in _USE.findall(text) if name in self.used}

    def is_set(self, name: str) -> bool:
        return name in self.given or name in self.environment

    def unset_in(self, text: str) -> list[str]:
        """The variables in ``text`` that have neither a value nor a default."""
        names = [name for name, has_default, _, closed in _USE.findall(text) if closed and not has_default]
        return [name for name in names if not self.is_set(name) and _stored_password(name) is None]

    def _value_or_name(self, use: re.Match[str]) -> str:
        try:
            return self._value(use)
        except MissingVariable:
            return use[0]

    def _value(self, use: re.Match[str]) -> str:
        name, has_default, default, closed = use.groups()
        if name is None:
            return "${"
        if closed is None:
            raise UnclosedVariable(f"'{use[0]}' is not understood: write ${{{name}}} or ${{{name}:-default}}")
        value = self.given.get(name, self.environment.get(name, _stored_password(name)))
        if value is None or (value == "" and has_default):
            value = default if has_default else None
        if value is None:
            way = f", or with --set {name}=..." if self.settable else ""
            what = ", which stands for a password that was not stored," if name.startswith(PASSWORD) else ""
            raise MissingVariable(f"{name}{what} has no value: set it in the environment{way}")
        self.used[name] = value
        return value

    def refuse_unused(self, file: str) -> None:
        """Raise :class:`DocumentError` if ``--set`` gave a variable that the file never uses: a misspelt name."""
        unused = [name for name in self.given if name not in self.used]
        if unused:
            there = suggest(unused[0], self.used) or "; it has no variables"
            raise DocumentError(file, [f"there is no ${{{unused[0]}}}, which --set gives a value{there}"])


def _stored_password(name: str) -> str | None:
    """An audit or a search plays the files that it has stored, in which such a variable stands for a password."""
    return KNOWN.variables.get(name) if name.startswith(PASSWORD) else None


def settings(pairs: Iterable[str]) -> dict[str, str]:
    """Parse repeated ``--set NAME=VALUE`` options into a dict. Raises :class:`DocumentError`."""
    found = {}
    for pair in pairs:
        name, equals, value = pair.partition("=")
        if not equals or not re.fullmatch(_NAME, name):
            raise DocumentError(f"--set {pair}", ["write NAME=VALUE; a name has letters, digits and _"])
        found[name] = value
    return found


def escape(text: str) -> str:
    """Escape ``${`` in ``text``, so that :meth:`Variables.expand` returns the original text."""
    return text.replace("${", "$${")
