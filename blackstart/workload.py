"""The interface of a workload: a generator of operations, with the checker of the history that they leave.

A target file selects one with ``load: {workload: NAME}``. A plug-in has an entry point in ``blackstart.workloads``.
"""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from random import Random
from typing import Any, ClassVar, Literal, NamedTuple

from blackstart.client import Client, Invocation
from blackstart.history import Anomaly, Call, Model

WRITES_A_KEY = 200
"""Writes after which a key is replaced, which bounds the size of values and the checkers' search."""
CONTENDED_KEYS = 8
"""In use at a time. Anomalies need contention."""


class WorkloadSettings(NamedTuple):
    """The settings that a game day gives its workload."""

    prefix: str = ""
    """Every key must begin with it: checkers take a key to be absent at first, so no two runs may share one."""
    keys: int = 1
    """The playbook's ``load.keys``."""
    profile: str = "mixed"
    """The playbook's ``load.profile``."""
    supported: Collection[str] = ()
    """Which of the workload's :attr:`~Workload.optional_functions` the client has."""
    timeout_s: float = 5.0
    """After this time the outcome of an operation is unknown."""


class Completion(NamedTuple):
    """The outcome of one operation of a workload (``ok``, ``fail`` or ``unknown``), with its result or error."""

    outcome: Literal["ok", "fail", "unknown"]
    result: Any = None
    """What :meth:`Workload.perform` returned."""
    error: str | None = None


class Workload(ABC):
    """Base class of workloads. Arguments and results must be JSON; only :meth:`perform` has to be thread-safe."""

    name: ClassVar[str]
    """A plug-in's name has the form ``vendor.workload``."""
    functions: ClassVar[Sequence[str]]
    """What the client must support. ``txn`` is reserved for transactions in Elle's form."""
    optional_functions: ClassVar[Sequence[str]] = ()
    reads: ClassVar[Collection[str]] = ("read",)
    """The functions whose results the checker examines. All others count as writes."""
    reads_consume: ClassVar[bool] = False
    """Whether a read removes what it returns. A final read is then repeated until it returns None."""
    models: ClassVar[Collection[str]]
    """The consistency models that :meth:`check` knows, the strongest first."""
    value_types: ClassVar[Mapping[str, Any]] = {}
    """The type of :attr:`Call.value` by function, with which ``blackstart check`` recognises a history."""
    keeps_writes_as: ClassVar[Literal["register", "collection", "queue"] | None] = None
    """Lets the check ``durability`` find each lost write, if the history has the form of that built-in workload."""

    def __init__(self, settings: WorkloadSettings) -> None:
        self.settings = settings
        self._writes: Counter[int] = Counter()
        self._numbers = itertools.count(1)

    # The generator.

    @abstractmethod
    def next(self, random: Random, *, read_only: bool = False) -> Invocation:
        """The next operation. With ``read_only`` it must be a read, and leave the generator's state as it is.

        Draw only from ``random``: the drivers of several zones each generate the whole sequence, and take their share.
        """

    @abstractmethod
    def final_reads(self, write: Invocation) -> Iterable[Invocation]:
        """The reads that show, after the load has ended, whether a write is still there."""

    def perform(self, client: Client, invocation: Invocation) -> Any:
        """Carry out an operation and return its result. Raise :class:`BadClient` for a result of the wrong form."""
        return client.invoke(invocation)

    def learn(self, invocation: Invocation, completion: Completion, now_s: float) -> None:
        """Take note of how an operation ended, if later ones depend on that."""

    def choose_key(self, random: Random, *, writes: bool) -> str:
        """One of a few keys, each of which is replaced after :data:`WRITES_A_KEY` writes."""
        slot = random.randrange(min(self.settings.keys, CONTENDED_KEYS))
        generation = self._writes[slot] // WRITES_A_KEY
        if writes:
            self._writes[slot] += 1
        return f"{self.settings.prefix}key{slot}-{generation}"

    def unique_value(self) -> str:
        """A short text that no other write of the run has."""
        return f"v{next(self._numbers)}"

    # The checker.

    @classmethod
    @abstractmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        """The anomalies that the model forbids among the calls on one key, which are in order of invocation.

        It is called only if one of them :meth:`can_refute` a model. Return none only if the model holds, and raise
        :class:`Undecided` if the history does not tell, or its subclass :class:`GaveUp` if a search was cut short.
        """

    @classmethod
    def can_refute(cls, call: Call) -> bool:
        """Whether a call's result could contradict a model. A history without any such call proves nothing."""
        return call.outcome == "ok" and call.f in cls.reads
