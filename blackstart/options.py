"""The base model for the options of faults, and for every other block of a YAML file that users write."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict


def dashed(name: str) -> str:
    """The YAML name of a field: ``max_duration`` is written ``max-duration``."""
    return name.rstrip("_").replace("_", "-")


class Strict(BaseModel):
    """Base class of configuration models, which are immutable and reject unknown fields."""

    model_config = ConfigDict(
        extra="forbid", frozen=True, alias_generator=dashed, populate_by_name=True, str_strip_whitespace=True
    )


Options = Strict
"""Its name for plug-ins."""
