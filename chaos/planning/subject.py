"""The system under test as planning knows it, before anything runs."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any, ClassVar

from chaos.planning.random_faults import FaultSpace
from chaos.playbook.model import LoadSpec


class Subject(ABC):
    """What a playbook is planned against: the nodes of a target file, or a topology that a plug-in deploys."""

    noun: ClassVar[str]
    """What a plan calls its file."""
    can_pass_by_luck: ClassVar[bool] = False
    """Whether a run that passes should advise further runs, since nothing else explores its timing."""

    @property
    @abstractmethod
    def name(self) -> str: ...

    @property
    def region(self) -> str:
        return ""

    @property
    def fault_space(self) -> FaultSpace:
        return FaultSpace()

    @property
    @abstractmethod
    def has_history(self) -> bool:
        """Whether its load records operations that can be checked."""

    def facts(self) -> list[tuple[str, str]]:
        """Further lines of a plan about its nodes, each with a heading that may be empty."""
        return []

    @abstractmethod
    def load_text(self, load: LoadSpec, *, on_copy: bool) -> str:
        """The load in a plan's words."""

    @abstractmethod
    def canary_words(self) -> tuple[str, str]:
        """Where its canaries run, and through what they probe."""

    def plan_fields(self) -> dict[str, Any]:
        """What it adds to ``extra`` in ``plan.json``."""
        return {}

    def as_data(self) -> Mapping[str, Any] | None:
        """The content of a file from which it can be read again, if a run is to keep one."""
        return None


def offered_text(load: LoadSpec, mix: str) -> str:
    rate = f"{load.rate:g} operations/s offered{floor_text(load)}"
    return f"{mix}, {rate}, at most {load.users} in flight, {load.keys} keys"


def floor_text(load: LoadSpec) -> str:
    return f" (invalid below {load.floor:g})" if load.floor else ""
