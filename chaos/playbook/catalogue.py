"""The catalogue of the playbooks that come with Blackstart, by theme."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import yaml

from chaos.playbook.load import PLAYBOOKS

THEMES = {
    "The whole system": ("shop",),
    "Power": ("power",),
    "Networks": ("partition", "network"),
    "Disks and corruption": ("disk", "disks", "corruption"),
    "Processes and resources": ("processes", "resources"),
    "Traffic and capacity": ("capacity",),
    "Transactions, streams and retries": ("transactions", "streams", "api-fault"),
    "Metadata and identity": ("metadata", "identity"),
    "Backups and regions": ("archive", "backups", "regions"),
    "Maintenance and releases": ("maintenance", "deployment"),
}
"""The themes in the catalogue's order, each with its tags."""
OTHER = "Other"


class Entry(NamedTuple):
    """A playbook in the catalogue. ``name`` is what ``blackstart run`` takes."""

    name: str
    title: str


def catalogue(directory: Path = PLAYBOOKS) -> dict[str, list[Entry]]:
    """The playbooks in a directory by theme, without the themes that have none."""
    themes: dict[str, list[Entry]] = {theme: [] for theme in (*THEMES, OTHER)}
    for path in sorted(directory.glob("*.yaml"), key=lambda path: path.stem):
        # Not validated, since that needs the plug-ins of all their actions.
        document = yaml.safe_load(path.read_bytes())
        themes[_theme_of(document.get("tags", ()))].append(Entry(path.stem, document["title"]))
    return {theme: entries for theme, entries in themes.items() if entries}


def _theme_of(tags: Sequence[str]) -> str:
    """The theme of the first tag that has one."""
    for tag in tags:
        for theme, its_tags in THEMES.items():
            if tag in its_tags:
                return theme
    return OTHER
