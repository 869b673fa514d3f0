"""The model of a fault that a system promises to survive, and that random fault schedules may therefore draw."""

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
        if isinstance(value, str):
            return {"action": value}
        if isinstance(value, dict) and isinstance(name := value.get("action"), str) and name in faults():
            misplaced = sorted(value.keys() & faults()[name].takes.model_fields.keys())
            if misplaced:
                raise ValueError(f"{name}: an option belongs under 'with', as in with: {{{misplaced[0]}: ...}}")
        return value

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

    @property
    def loses_data(self) -> bool:
        """Whether its targets return without data that they had synced."""
        return self.fault.harm() == "lost"
