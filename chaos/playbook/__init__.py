"""Playbooks: validated definitions of game days.

:func:`load` reads a file and reports every mistake in it at once, each with its line; :func:`json_schema` is what
editors use. Nothing here touches a cluster.
"""

from __future__ import annotations

from chaos.playbook.actions import Action, HumanAction
from chaos.playbook.load import find, load, parse
from chaos.playbook.model import Playbook, TargetSpec
from chaos.playbook.schema import json_schema

__all__ = [
    "Action",
    "HumanAction",
    "Playbook",
    "TargetSpec",
    "find",
    "json_schema",
    "load",
    "parse",
]
