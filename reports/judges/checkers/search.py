"""The search for a linearization: an order of steps that respects real time and that a sequential model accepts.

This is Wing and Gong's depth-first search with Lowe's memory of visited positions. A step may come next if it was
invoked before every other remaining step had ended. Only the steps that overlap the earliest end are kept in a
position, so a history that needs no backtracking takes linear time. The problem is NP-complete in general; the search
therefore has a budget, and exhausting it decides nothing.

Unanswered steps multiply the positions, so a position is skipped if it was already reached with fewer of them used up.
If the budget runs out all the same, two more searches are tried. One lets each of them take effect any number of times:
that has few positions, and if it finds no order, there is none. The other is thrifty: it first explores the positions
that have used the fewest, which is slow to find an order but quick to rule all out.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import accumulate, count
from operator import attrgetter, le
from typing import Generic, NamedTuple, Protocol, TypeVar

from blackstart.history import NEVER_NS

STEPS_MAX = 200_000
"""The default budget. Dead ends use it up; progress is free."""

_POSITIONS_MAX = 300_000
"""Beyond one for each step, whatever the budget."""

_WIDTH_FREE = 256
"""A position with this many concurrent steps costs as much as a dead end, which bounds the search's memory."""

_COMPARISONS_FREE = 4
"""So do this many comparisons with earlier positions, which bounds its time."""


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


class Candidate(NamedTuple):
    """A single operation for the linearization search to order: its position in the history, and its start and end."""

    number: int
    last_start: int
    first_end: int
    read_only: bool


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
    *,
    few_states: bool = False,
) -> Stuck[StateT, StepT] | Exhausted | None:
    """Search for a linearization of ``steps``; None if found. ``apply`` returns the next state, or None to reject.

    ``optional`` are the steps that may have happened, in groups of equal effect, each in order of invocation.
    ``few_states`` promises that repeating them leads to no new states, as with a register but not with a counter.
    """
    outcome = _Search(steps, optional, apply, budget).run(initial)
    if not (few_states and optional and isinstance(outcome, Exhausted)):
        return outcome
    outcome = _Search(steps, optional, apply, budget, reuse=True).run(initial)
    if isinstance(outcome, Stuck):
        return outcome
    return _Search(steps, optional, apply, budget).run(initial, thrifty=True)


def find_order_at_any_time(
    steps: Sequence[Candidate],
    optional: Sequence[Sequence[Candidate]],
    initial: StateT,
    apply: Callable[[StateT, Candidate], StateT | None],
    budget: int,
) -> Stuck[StateT, Candidate] | Exhausted | None:
    """Like :func:`find_order`, but the order need not respect real time. That is feasible only for few steps."""
    if len(steps) > _WIDTH_FREE:
        return Exhausted()
    steps, *optional = [[step._replace(last_start=-NEVER_NS) for step in group] for group in (steps, *optional)]
    return find_order(steps, optional, initial, apply, budget // len(steps))


def _placed(position: Position[StateT]) -> int:
    opened, remaining, _, _ = position
    return opened - len(remaining)


class _Search(Generic[StateT, StepT]):
    """A backtracking search for a linearization of steps, which are numbered in order of their end times."""

    def __init__(
        self,
        steps: Sequence[StepT],
        optional: Sequence[Sequence[StepT]],
        apply: Callable[[StateT, StepT], StateT | None],
        budget: int,
        *,
        reuse: bool = False,
    ) -> None:
        self.budget = budget
        self.reuse = reuse
        self.visited: dict[tuple[int, tuple[int, ...], StateT], list[tuple[int, ...]]] = {}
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

    def run(self, initial: StateT, *, thrifty: bool = False) -> Stuck[StateT, StepT] | Exhausted | None:
        start = furthest = self._settle(0, [], (0,) * len(self.optional), initial)
        if _placed(start) == len(self.steps):
            return None
        newest = count(0, -1)  # among equals the heap is a stack
        heap = [(0, next(newest), self._successors(start))]
        while heap:
            if self.budget < 0 or len(self.visited) > len(self.steps) + _POSITIONS_MAX:
                return Exhausted()
            _, _, successors = heap[0]
            position = next(successors, None)
            if position is None:  # a dead end
                heappop(heap)
                self.budget -= 1 + len(self.optional)
                continue
            _, remaining, used, _ = position
            if not remaining:
                return None
            priority = sum(used) if thrifty else 0
            heappush(heap, (priority, next(newest), self._successors(position)))
            self.budget -= len(remaining) // _WIDTH_FREE
            if _placed(position) > _placed(furthest):
                furthest = position
        _, remaining, _, state = furthest
        return Stuck(state, self.steps[remaining[0]])

    def _successors(self, position: Position[StateT]) -> Iterator[Position[StateT]]:
        """Yield the new positions reached by placing one more step: earliest end first, optional steps last."""
        opened, remaining, used, state = position
        for number in self._eligible(opened, remaining):
            if not self.read_only[number] and (after := self.apply(state, self.steps[number])) is not None:
                following = self._settle(opened, [other for other in remaining if other != number], used, after)
                if self._visit(following):
                    yield following
        # All are marked before any is explored, or each would first be reached by way of the others, using them up.
        yield from sorted(filter(self._visit, self._after_optional(position)), key=_placed, reverse=True)

    def _after_optional(self, position: Position[StateT]) -> Iterator[Position[StateT]]:
        opened, remaining, used, state = position
        for index, group in enumerate(self.optional):
            # Steps of equal effect differ only in their invocation, so the earliest serves as well as any.
            if used[index] < len(group) and group[used[index]].last_start <= self.ends[remaining[0]]:
                after = self.apply(state, group[used[index]])
                if after is not None and after != state:
                    more = used if self.reuse else (*used[:index], used[index] + 1, *used[index + 1 :])
                    yield self._settle(opened, list(remaining), more, after)

    def _visit(self, position: Position[StateT]) -> bool:
        """Mark a position as visited; return whether it offers anything that the earlier ones did not."""
        opened, remaining, used, state = position
        earlier = self.visited.setdefault((opened, remaining, state), [])
        for other in reversed(earlier):
            if all(map(le, other, used)):
                return False
        self.budget -= len(earlier) // _COMPARISONS_FREE
        earlier.append(used)
        return True

    def _eligible(self, opened: int, remaining: Sequence[int]) -> list[int]:
        """The steps that may be linearized next: those invoked before any other remaining step had ended."""
        starts = self.starts
        first, *others = remaining
        first_end = self.ends[first]
        eligible = [number for number in others if starts[number] <= first_end]
        # A fragment may begin its last operation after its own first end, which does not hold it back.
        second_end = self.first_unopened_end[opened]
        if others:
            second_end = min(second_end, self.ends[others[0]])
        if starts[first] <= second_end:
            eligible.insert(0, first)
        return eligible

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
