"""Checks for ``blackstart doctor`` that a Kubernetes cluster meets the requirements of a game day."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

import yaml

from blackstart._shared.documents.variables import Variables
from blackstart.errors import InputError
from chaos.kubernetes import permissions
from chaos.kubernetes.api import Api, pinned
from chaos.kubernetes.discovery import discover
from chaos.kubernetes.settings import Kubernetes, from_flags
from chaos.systems import file


def subject(flags: Mapping[str, str]) -> tuple[Kubernetes, permissions.Rules]:
    if "context" in flags and "targets" not in flags:
        rules = permissions.TARGETS if "namespace" in flags and "database" not in flags else permissions.DATABASE
        return from_flags(flags["context"], flags.get("namespace"), "blackstart"), rules  # a trial pod pulls no image
    if flags.keys() != {"targets"}:
        raise InputError("give either --context or --targets", hint="The current context is never assumed.")
    targets = Path(flags["targets"])
    if not (written := file.load(targets, Variables(os.environ, settable=False)).kubernetes):
        raise InputError(f"{targets} has no 'kubernetes'", hint="'blackstart plan' checks other target files.")
    return pinned(written, targets.parent), permissions.TARGETS


def requirements(flags: Mapping[str, str]) -> list[permissions.Requirement]:
    settings, rules = subject(flags)
    found = list(permissions.requirements(Api(settings), settings, rules))
    if "targets" in flags and not any(requirement.problem for requirement in found):
        path = Path(flags["targets"])
        discover(file.load(path, Variables(os.environ, settable=False)), path, "")  # raises for a mistake in the file
        found.append(permissions.Requirement("the pods that the target file names", ""))
    return found


def roles(flags: Mapping[str, str]) -> str:
    """A document for ``kubectl apply`` that grants the least permissions that game days need."""
    objects = permissions.rbac(*subject(flags))
    return str(yaml.safe_dump_all(objects, sort_keys=False, default_flow_style=None))
