"""Every simulation that a test makes is closed when the test is over, whoever made it and however the test ended.

One keeps some megabytes: disks, databases, tasks that wait for ever. A worker that plays a hundred would keep them all.
"""

from __future__ import annotations

import gc
import weakref
from collections.abc import Iterator
from typing import Any

import pytest

from cluster.node.control.catalog import Record
from cluster.node.control.state import ControlState
from cluster.sim import simulation


@pytest.fixture(autouse=True)
def closed_simulations(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[weakref.ref[simulation.Simulation]]]:
    """The simulations that the test has made so far; weakly, so that a test may see whether one is let go of."""
    made: list[weakref.ref[simulation.Simulation]] = []
    begin = simulation.Simulation.__init__

    def noted(self: simulation.Simulation, *args: Any, **named: Any) -> None:
        begin(self, *args, **named)
        made.append(weakref.ref(self))

    monkeypatch.setattr(simulation.Simulation, "__init__", noted)
    yield made
    _close(made)
    gc.collect()


@pytest.fixture(autouse=True)
def no_record_is_carried_into_the_lock(monkeypatch: pytest.MonkeyPatch) -> None:
    """Fail where the control plane hands ``revise`` or ``alter`` a function that holds a record from before the lock.
    Python cannot forbid that. Such a change belongs in ``commit``, which refuses it if the record is out of date."""

    def checked(method: Any) -> Any:
        def check(state: ControlState, *arguments: Any) -> Any:
            compute = arguments[-1]
            if getattr(compute, "func", compute).__module__.startswith("cluster.node.control"):
                cells = getattr(compute, "__closure__", None) or ()
                held = [*getattr(compute, "args", ()), *(cell.cell_contents for cell in cells)]
                assert not any(isinstance(value, Record) for value in held), f"{compute} holds a record"
            return method(state, *arguments)

        return check

    monkeypatch.setattr(ControlState, "revise", checked(ControlState.revise))
    monkeypatch.setattr(ControlState, "alter", checked(ControlState.alter))


def _close(made: list[weakref.ref[simulation.Simulation]]) -> None:
    for each in made:
        if (left := each()) is not None:
            left.close()  # once more does no harm where the test has done it
