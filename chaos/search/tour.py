"""Makes a search's first schedules, which try each kind of fault on each target set once, the likeliest first. Pure.

Drawn blindly, eight schedules miss a cut-off follower three times in ten. Here the faults come one at a time, with a
rest after each, and one on a leader outlasts the failover that the very first schedule measures.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import NamedTuple

from blackstart.errors import InputError
from blackstart.nodes import NodeRef, select
from chaos.planning.random_faults import Aim, Drawer, Drawn, FaultSpace
from chaos.playbook.actions import NEW_LEADER
from chaos.playbook.model import Budget, parse_mode
from chaos.playbook.survivable import Survivable
from chaos.search.record import aim_in_words
from chaos.search.schedules import FAILOVER_MAX_S, REST_S, Schedule, Strike

METHOD_S, FAULT_S, START_S = 40.0, 5.0, 2.0
FAILOVER_MARGIN = 1.25
DEPOSING = ("partition", "pause", "crash", "power-off")
"""The faults with which a failover can be measured. A leader that is only cut off may go on taking writes."""
TELLING = 3
"""The weight of a cut-off follower, which may serve stale reads."""
MOST_TELLING = 5
"""That of a power cut of all nodes, after which none has what was not synced."""
JUMPS = (0.1, 0.01)
"""Shares of the largest jump of a clock."""


class Pair(NamedTuple):
    """A kind of fault, with one target set at which it can be aimed."""

    kind: Survivable
    aim: Aim

    @property
    def deposes(self) -> str:
        """The role whose leader it strikes, if any."""
        mode, role = parse_mode(self.aim.spec.mode)
        return role if mode == "leader-of" else ""

    def as_strike(self, number: int, at_s: float, for_s: float) -> Strike:
        return Strike(Drawn(self.kind, self.aim, at_s, for_s).as_action(number), self.aim.spec)


class Tour:
    """Makes the first schedules of a search, which try each kind of fault on each target set, the likeliest first.

    The same seed gives the same order.
    """

    def __init__(self, nodes: Sequence[NodeRef], budget: Budget, space: FaultSpace, seed: int) -> None:
        self._nodes = nodes
        self._rng = Random(f"{seed}/tour")
        self._drawer = Drawer(nodes, nodes, budget, space, self._rng)
        # Each kind has its likeliest aim before any has its second.
        ranked = [entry for kind in space.survives for entry in enumerate(self._pairs_of(kind))]
        ranked.sort(key=lambda entry: (entry[0], -self._weight(entry[1]), self._rng.random()))
        self.pairs = [pair for _, pair in ranked]

    def in_words(self, pair: Pair) -> str:
        return f"{pair.kind.action} of {aim_in_words(pair.as_strike(1, 0.0, FAULT_S), self._nodes)}"

    def failovers(self, longest_s: float | None = None) -> dict[str, Schedule]:
        """By role, the schedule that measures its failover."""
        pairs = [pair for pair in self.pairs if self._forces_an_election(pair)]
        pairs.sort(key=lambda pair: (DEPOSING.index(pair.kind.action), len(pair.kind.with_)))
        schedules: dict[str, Schedule] = {}
        for pair in pairs:
            strike = pair.as_strike(1, 0.0, longest_s or FAILOVER_MAX_S)
            schedules.setdefault(pair.deposes, [strike.but(until=NEW_LEADER)])
        return schedules

    def _forces_an_election(self, pair: Pair) -> bool:
        """A leader that still reaches a peer, in either direction or on an old connection, may rightly stay."""
        if pair.kind.action not in DEPOSING or not pair.deposes or len(pair.aim.voters) < 2:
            return False
        if pair.kind.action != "partition":
            return True
        cut = pair.kind.fault.options
        other_side = select(cut.from_ or ["all"], self._nodes)
        is_total = cut.cut in ("isolate", "isolate-each") and cut.direction == "both" and cut.how != "new"
        return is_total and all(voter in other_side for voter in pair.aim.voters)

    def schedule(self, first: int, failovers_s: Mapping[str, float | None], longest_s: float | None) -> Schedule:
        """As many pairs as fit, from that with the index ``first`` on. ``longest_s`` takes the place of failovers."""
        strikes: list[Strike] = []
        at_s = 0.0
        for pair in self.pairs[first:]:
            if at_s >= METHOD_S:
                break
            for_s = min(FAULT_S, longest_s or FAULT_S)
            if pair.deposes:
                for_s = longest_s or outlasting_s(failovers_s.get(pair.deposes))
            strikes.append(pair.as_strike(len(strikes) + 1, at_s, for_s))
            if pair.kind.loses_data:
                break  # a further fault could strike before the node has caught up
            at_s += strikes[-1].for_s + REST_S + START_S * pair.kind.fault.ends_process
        return strikes

    def _weight(self, pair: Pair) -> int:
        if pair.kind.action == "partition" and pair.aim.voters and not pair.deposes:
            return TELLING
        if pair.kind.action == "power-off" and len(pair.aim.example) == len(self._nodes):
            return MOST_TELLING
        return pair.aim.weight

    def _pairs_of(self, kind: Survivable) -> list[Pair]:
        pairs = [Pair(kind, aim) for aim in self._drawer.aims(kind, in_each_role=True)]
        pairs.sort(key=lambda pair: (-self._weight(pair), self._rng.random()))
        for variant in _variants_of(kind):
            try:
                aims = self._drawer.aims(variant)
            except InputError:  # there are too few nodes for it, or the budget is too small
                continue
            if "cut" not in variant.with_.keys() - kind.with_.keys():
                pairs.append(Pair(variant, max(aims, key=lambda aim: aim.weight)))
            elif len((widest := max(aims, key=lambda aim: len(aim.example))).example) > 2:
                pairs.append(Pair(variant, widest))
        return pairs


def _variants_of(kind: Survivable) -> Iterator[Survivable]:
    """The fault with other values for the options that the target file leaves open."""
    options: list[dict[str, object]] = []
    if kind.action == "partition" and kind.with_.keys().isdisjoint({"cut", "direction"}):
        options += [{"direction": "inbound"}, {"direction": "outbound"}]
        if "from" not in kind.with_:
            options += [{"cut": "bridge"}, {"cut": "majorities-ring"}]
    if kind.action == "clock-skew":
        options += [{"by": kind.fault.options.by * share} for share in JUMPS]
        if "direction" not in kind.with_:
            options.append({"direction": "back"})
    return (kind.model_copy(update={"with_": kind.with_ | more}) for more in options)


def outlasting_s(failover_s: float | None) -> float:
    """The length of a fault that lets a new leader work for a while."""
    return FAULT_S if failover_s is None else round(max(FAULT_S, FAILOVER_MARGIN * failover_s + START_S), 1)
