"""Every excuse: a rule by which something that looks like a violation does not refute a claim.

Code that applies one records what it let through, with :meth:`Excuse.of`, and reports show that. Each excuse has a test
of the nearest case that it must not cover, marked ``@pytest.mark.excuse("ITS-ID")``. The manual's list is generated
from this one.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, unique


@dataclass(frozen=True)
class Excused:
    """One use of an excuse, as results store it."""

    excuse: str
    """The id of the :class:`Excuse`."""
    what: str
    """What it let through, as a clause: ``12 writes of the last 0.4 s before a power cut were lost``."""


@unique
class Excuse(Enum):
    """An excuse, with what it ``covers`` and the nearest case that it does not cover, its ``limit``."""

    # Game days.

    BUSY_HOST = (
        "A timing result that failed only while other processes took over a quarter of the CPUs is untested.",
        "A failure that outlasts the busy period, a refused request, or lost data.",
    )

    # Promises of a target file.

    # Blackstart's database.

    # Audits.

    # Sweeps.

    def __init__(self, covers: str, limit: str) -> None:
        self.covers = covers
        self.limit = limit

    @property
    def id(self) -> str:
        return self.name.lower().replace("_", "-")

    def of(self, what: str) -> Excused:
        """Record a use of this excuse."""
        return Excused(self.id, what)
