"""The faults that random schedules may draw."""

from __future__ import annotations

from typing import Any

from pydantic import Field, ValidationError, field_validator, model_validator

from blackstart._shared.documents.problems import suggest
from blackstart.options import Strict
from chaos.faults.fields import Selectors
from chaos.faults.registry import AnyFault, faults


class Survivable(Strict):
    """A fault that the system promises to survive. Its bare name stands for it on any node, with default options."""

    action: str = Field(description="a fault of 'blackstart fault list'")
    select: Selectors = Field(default=["all"], description="the nodes that may have it")
    with_: dict[str, Any] = Field(default={}, description="its options, as in a playbook")

    @model_validator(mode="before")
    @classmethod
    def by_name(cls, value: Any) -> Any:
        return {"action": value} if isinstance(value, str) else value

    @field_validator("action")
    @classmethod
    def is_a_fault(cls, name: str) -> str:
        if name not in faults():
            raise ValueError(f"there is no fault '{name}'{suggest(name, list(faults()))}")
        return name

    @model_validator(mode="after")
    def has_valid_options(self) -> Survivable:
        try:
            faults()[self.action].takes.model_validate(self.with_)
        except ValidationError as error:
            problem = error.errors()[0]
            place = ".".join(map(str, ("with", *problem["loc"])))
            raise ValueError(f"{self.action}: {place}: {problem['msg'].removeprefix('Value error, ')}") from None
        return self

    @property
    def fault(self) -> AnyFault:
        return faults()[self.action](self.with_)
