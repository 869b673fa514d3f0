"""Tells the saved scenarios of the database's simulator from playbooks and Compose files."""

from __future__ import annotations

import yaml


def is_scenario(text: str | bytes) -> bool:
    """Whether a document has the top-level key ``explore``, with a version and not with a target file's section."""
    try:
        document = yaml.safe_load(text)
    except (ValueError, RecursionError, yaml.YAMLError):
        return False  # whoever reads it as another kind of file reports the error
    return isinstance(document, dict) and not isinstance(document.get("explore", {}), dict)
