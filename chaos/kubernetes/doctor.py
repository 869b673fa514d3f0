"""What ``blackstart doctor`` looks at in a Kubernetes cluster."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import yaml

from blackstart.errors import InputError
from chaos.kubernetes import permissions
from chaos.kubernetes.api import Api, pinned
from chaos.kubernetes.settings import from_flags
from chaos.systems.external import file
from cluster.documents.variables import Variables

ADVICE = "\nWith --print-rbac, this command prints the namespaces, accounts and roles for an administrator to apply."


class Examination:
    def __init__(self, context: str | None, namespace: str | None, targets: Path | None, *, database: bool) -> None:
        self._rules = permissions.TARGETS if targets or (namespace and not database) else permissions.DATABASE
        if context and not targets:
            self._settings = from_flags(context, namespace, "blackstart")  # a trial pod pulls no image
        elif not targets or context or namespace or database:
            raise InputError("give either --context or --targets", hint="The current context is never assumed.")
        elif written := file.load(targets, Variables(os.environ, settable=False)).kubernetes:
            self._settings = pinned(written, targets.parent)
        else:
            raise InputError(f"{targets} has no 'kubernetes'", hint="'blackstart plan' checks other target files.")

    def requirements(self) -> Iterator[permissions.Requirement]:
        return permissions.requirements(Api(self._settings), self._settings, self._rules)

    def rbac(self) -> str:
        return str(
            yaml.safe_dump_all(permissions.rbac(self._settings, self._rules), sort_keys=False, default_flow_style=None)
        )
