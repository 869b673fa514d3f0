"""The search for a linearization: an order of steps that respects real time and that a sequential model accepts.

This is Wing and Gong's depth-first search with Lowe's memory of failed positions. A step may come next if it was
invoked before every other remaining step had ended. Only the steps that overlap the earliest end are kept in a
position, so a history that needs no backtracking takes linear time. The problem is NP-complete in general; the search
therefore has a budget, and exhausting it decides nothing.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from operator import attrgetter
from typing import Generic, Protocol, TypeVar

from reports.rundir.history import NEVER_NS

STEPS_MAX = 200_000
"""The default budget. Dead ends use it up; progress is free."""

_WIDTH_FREE = 256
"""A position with this many concurrent steps costs as much as a dead end, which bounds the search's memory."""


class Step(Protocol):
    """The unit that the linearization search orders: one operation, or several known to be consecutive."""

    @property
    def first_end(self) -> int:
        """The earliest end time among the step's operations."""

    @property
    def last_start(self) -> int:
        """The latest invocation time among the step's operations."""

    @property
    def read_only(self) -> bool:
        """Whether the step never changes the model's state."""


StepT = TypeVar("StepT", bound=Step)
StateT = TypeVar("StateT", bound=Hashable)


@dataclass(frozen=True, slots=True)
class Stuck(Generic[StateT, StepT]):
    """Search result if no linearization exists: the best attempt ended in ``state``, with ``step`` next to end."""

    state: StateT
    step: StepT


@dataclass(frozen=True, slots=True)
class Exhausted:
    """Search result when the step budget ran out before a linearization was found or ruled out."""


Position = tuple[int, tuple[int, ...], tuple[int, ...], StateT]
"""How many steps have been opened; those of them that remain; how many of each optional group are used; the state."""


def find_order(
    steps: Sequence[StepT],
    optional: Sequence[Sequence[StepT]],
    initial: StateT,
    apply: Callable[[StateT, StepT], StateT | None],
    budget: int = STEPS_MAX,
) -> Stuck[StateT, StepT] | Exhausted | None:
    """Search for a linearization of ``steps``; None if found. ``apply`` returns the next state, or None to reject.

    ``optional`` are the steps that may have happened, in groups of equal effect, each in order of invocation.
    """
    return _Search(steps, optional, apply).run(initial, budget)


class _Search(Generic[StateT, StepT]):
    """A backtracking search for a linearization of steps, which are numbered in order of their end times."""

    def __init__(
        self,
        steps: Sequence[StepT],
        optional: Sequence[Sequence[StepT]],
        apply: Callable[[StateT, StepT], StateT | None],
    ) -> None:
        self.steps = sorted(steps, key=attrgetter("first_end"))
        self.optional = optional
        self.apply = apply
        self.ends = [step.first_end for step in self.steps]
        self.starts = [step.last_start for step in self.steps]
        self.read_only = [step.read_only for step in self.steps]
        self.opens = list(map(min, self.starts, self.ends))
        self.by_opening = sorted(range(len(steps)), key=self.opens.__getitem__)
        unopened = (self.ends[number] for number in reversed(self.by_opening))
        self.first_unopened_end = list(accumulate(unopened, min, initial=NEVER_NS))[::-1]

    def run(self, initial: StateT, budget: int) -> Stuck[StateT, StepT] | Exhausted | None:
        start = furthest = self._settle(0, [], (0,) * len(self.optional), initial)
        if not start[1]:
            return None
        failed: set[Position[StateT]] = set()
        stack = [(start, self._successors(start))]
        while stack:
            if budget < 0:
                return Exhausted()
            position = next(stack[-1][1], None)
            if position is None:
                failed.add(stack.pop()[0])
                budget -= 1 + len(self.optional)
            elif not position[1]:
                return None
            elif position not in failed:
                stack.append((position, self._successors(position)))
                budget -= len(position[1]) // _WIDTH_FREE
                if position[0] - len(position[1]) > furthest[0] - len(furthest[1]):
                    furthest = position
        return Stuck(furthest[3], self.steps[furthest[1][0]])

    def _successors(self, position: Position[StateT]) -> Iterator[Position[StateT]]:
        """Yield the search positions reached by placing one more step: earliest end first, optional steps last."""
        opened, remaining, used, state = position
        for number in self._eligible(opened, remaining):
            if not self.read_only[number] and (after := self.apply(state, self.steps[number])) is not None:
                yield self._settle(opened, [other for other in remaining if other != number], used, after)
        for index, group in enumerate(self.optional):
            # Steps of equal effect differ only in their invocation, so the earliest serves as well as any.
            if used[index] < len(group) and group[used[index]].last_start <= self.ends[remaining[0]]:
                after = self.apply(state, group[used[index]])
                if after is not None and after != state:
                    yield self._settle(
                        opened, list(remaining), (*used[:index], used[index] + 1, *used[index + 1 :]), after
                    )

    def _eligible(self, opened: int, remaining: Sequence[int]) -> list[int]:
        """The steps that may be linearized next: those invoked before any other remaining step had ended."""
        starts, ends, first = self.starts, self.ends, remaining[0]
        second_end = min(self.first_unopened_end[opened], ends[remaining[1]] if len(remaining) > 1 else NEVER_NS)
        return [number for number in remaining if starts[number] <= (second_end if number == first else ends[first])]

    def _settle(self, opened: int, remaining: list[int], used: tuple[int, ...], state: StateT) -> Position[StateT]:
        """Advance the linearization search: add the steps that overlap the earliest end as candidates, and place the
        read-only ones that ``state`` accepts, since any valid order could have them first."""
        by_opening, opens, ends, read_only = self.by_opening, self.opens, self.ends, self.read_only
        while True:
            while opened < len(ends) and (not remaining or opens[by_opening[opened]] <= ends[remaining[0]]):
                insort(remaining, by_opening[opened])
                opened += 1
            placed = any(map(read_only.__getitem__, remaining)) and {
                number
                for number in self._eligible(opened, remaining)
                if read_only[number] and self.apply(state, self.steps[number]) is not None
            }
            if not placed:
                return opened, tuple(remaining), used, state
            remaining = [number for number in remaining if number not in placed]
