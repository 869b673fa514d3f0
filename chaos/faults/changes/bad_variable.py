"""The ``bad-variable`` fault: services are deployed with a wrong value in one variable."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from blackstart.options import Strict
from chaos.faults.changes.rollout import Rollout, escaped, services_of
from chaos.faults.fields import VARIABLE_PATTERN
from chaos.machines.docker.compose import Document
from chaos.machines.redeployable import Redeployable


class BadVariableOptions(Strict):
    """Options of the ``bad-variable`` fault: the variable, and what it becomes."""

    name: str = Field(pattern=VARIABLE_PATTERN, description="of the variable")
    value: str = Field(description="the wrong value")
    replace: str | None = Field(
        default=None, min_length=1, description="the part that 'value' replaces, such as a URL's host; by default all"
    )


class BadVariable(Rollout[BadVariableOptions]):
    """The targets' services are deployed with a wrong value in a variable."""

    name = "bad-variable"
    takes = BadVariableOptions
    verb = "was deployed with a wrong variable"
    example: ClassVar = {"name": "DB_HOST", "value": "db-old"}

    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        name, value, part = self.options.name, escaped(self.options.value), self.options.replace
        for service, settings in services_of(document, machine, spec).items():
            variables = settings["environment"] = settings.get("environment") or {}
            if not isinstance(variables, dict):
                raise FaultRefused(f"the variables of {service} are no longer a mapping")
            if part is None:
                variables[name] = value
            elif escaped(part) in str(variables.get(name, "")):
                variables[name] = str(variables[name]).replace(escaped(part), value, 1)
            else:
                raise FaultRefused(f"the variable {name} of {service} does not contain what 'replace' names")
