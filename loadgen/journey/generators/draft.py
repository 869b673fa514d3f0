"""Holds a generated journey with notes for its user, and renders it as the text of a journey file."""

from __future__ import annotations

import itertools
import re
from collections.abc import Container, Mapping, Sequence
from typing import Any, NamedTuple

import yaml

from loadgen.journey import file

SECTIONS = ("caution", "headers", "basic-auth", "setup", "login", "write", "updates", "read", "list", "delete")
SUFFIX = ".journey.yaml"
GENERATED = "Made from"
"""How the first note of each begins."""
Document = dict[str, Any]


def file_name(name: str, taken: Container[str]) -> str:
    """A name for a journey's file that is not taken."""
    stem = re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")[:80] or "app"
    candidates = itertools.chain([stem], (f"{stem}-{number}" for number in itertools.count(2)))
    return next(candidate + SUFFIX for candidate in candidates if candidate + SUFFIX not in taken)


class Draft(NamedTuple):
    """A generated journey, with notes for its user."""

    name: str
    document: Document
    notes: Sequence[str] = ()
    """What its user should know or check."""
    paths: Sequence[str] = ()
    """Those of an OpenAPI file that it reads."""
    left_out: Mapping[str, Sequence[str]] = {}
    """By reason, the requests of a recording that it does not have."""
    origin: str = ""
    """Where the recorded write went."""
    recorded: Mapping[str, str] = {}
    """The values that its variables had in the recording. They are secret, and never part of its text."""

    @property
    def caution(self) -> str:
        return str(self.document.get("caution", ""))

    def variables(self) -> list[str]:
        """What it takes from the environment."""
        return sorted(set(re.findall(r"(?<!\$)\$\{(\w+)\}", self._yaml())))

    def text(self) -> str:
        """Raises :class:`~blackstart._shared.documents.problems.DocumentError` if it is no valid journey."""
        comments = ["".join(filter(str.isprintable, note)) for note in self.notes]
        text = "".join(f"# {comment}\n" for comment in comments) + self._yaml()
        file.parse(text, f"the journey made for {self.name}", dict.fromkeys(self.variables(), "http://localhost"))
        return text

    def _yaml(self) -> str:
        ordered = {section: self.document[section] for section in SECTIONS if self.document.get(section)}
        return yaml.dump(ordered, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=120)


class _Dumper(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True  # users edit one request without wanting to change another
