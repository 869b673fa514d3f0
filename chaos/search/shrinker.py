"""Makes a failing case smaller while it fails in the same way, for a user's system and for the simulator."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from typing import ClassVar, Generic, TypeVar

Case = TypeVar("Case")
Action = TypeVar("Action")


class Shrinker(ABC, Generic[Case, Action]):
    """Removes actions by delta debugging (Zeller and Hildebrandt, 2002), then simplifies the setting and each action,
    and begins again until nothing changes or it can afford no more plays."""

    confirmations: ClassVar[int] = 1
    """How often a simplified action must fail. A system that is not deterministic may fail by luck."""

    def __init__(self, first: Case) -> None:
        self.best = first
        self.plays = 0
        self._tried = [first]

    @abstractmethod
    def actions(self) -> Sequence[Action]:
        """Those of the best case."""

    @abstractmethod
    def with_actions(self, actions: list[Action]) -> Case | None:
        """The best case with other actions; None if that cannot be played."""

    @abstractmethod
    def simpler_actions(self, action: Action) -> Iterator[Action]:
        """What to try in an action's place."""

    def simpler_settings(self) -> Iterator[Case]:
        """The best case with something else than its actions simplified. Each is tried before the next is asked for."""
        return iter(())

    @abstractmethod
    def fails(self, case: Case) -> bool:
        """Play a case, and tell whether the violation recurs."""

    @abstractmethod
    def can_afford(self, plays: int) -> bool:
        """Whether so many more plays are within the limit."""

    def adopt(self, case: Case) -> None:
        """Make the case that was played last the best."""
        self.best = case

    def shrink(self) -> None:
        before = None
        while self.best != before:
            before = self.best
            self._remove_needless()
            for case in self.simpler_settings():
                self.keep(case)
            for place in range(len(self.actions())):
                while place < len(self.actions()) and self._simplify(place):
                    pass

    def keep(self, case: Case | None, plays: int = 1) -> bool:
        """Make a case the best if it is new, and fails in each of so many plays."""
        if case is None or case in self._tried or not self.can_afford(plays):
            return False
        self._tried.append(case)
        for _ in range(plays):
            self.plays += 1
            if not self.fails(case):
                return False
        self.adopt(case)
        return True

    def _remove_needless(self) -> None:
        """Try to do without ever shorter runs of actions."""
        size = max(1, len(self.actions()) // 2)
        while size >= 1:
            at = 0
            while at < len(actions := self.actions()):
                if not self.keep(self.with_actions([*actions[:at], *actions[at + size :]])):
                    at += size
            size //= 2

    def _simplify(self, place: int) -> bool:
        actions = self.actions()
        for simpler in self.simpler_actions(actions[place]):
            if self.keep(self.with_actions([*actions[:place], simpler, *actions[place + 1 :]]), self.confirmations):
                return True
        return False
