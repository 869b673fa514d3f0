"""The interface of a prober: a kind of check that a watch file's endpoints can have.

The rest is derived: its fields in the watch file and the schema, its history, its alarms, its maintenance, and its
place on the dashboard and the status page.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import ClassVar, Generic, TypeVar

from blackstart.fault import NoOptions
from blackstart.options import Strict

OptionsT = TypeVar("OptionsT", bound=Strict)


class ProbeFailed(Exception):
    """The target is down, or has answered wrongly. The message says how, and reaches receivers."""


class Prober(ABC, Generic[OptionsT]):
    """Probes one target. Users see a subclass's docstring, which says what the target is.

    It is made when the watch file is read, and again by the canary, so the constructor must send nothing. It may raise
    :class:`ValueError` to refuse the target.
    """

    name: ClassVar[str]
    """The field of an endpoint whose value is the target. A plug-in's has the form ``vendor.prober``."""
    takes: ClassVar[type[Strict]] = NoOptions
    """The model of the endpoint's further fields."""
    writes: ClassVar[str] = ""
    """What a probe changes at its target, in words. If anything, it needs ``--allow-writes``."""

    def __init__(self, target: str, options: OptionsT) -> None:
        self.target = target
        self.options = options

    @abstractmethod
    def probe(self, timeout_s: float) -> None:
        """Return if the target is well, or else raise :class:`ProbeFailed` or :class:`OSError`.

        Calls may overlap. One that outlasts ``timeout_s`` counts as failed.
        """
