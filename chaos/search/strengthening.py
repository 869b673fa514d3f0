"""Makes a schedule likelier to fail, within what the system promises to survive: more nodes, time or tries. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import NamedTuple

from blackstart.errors import InputError
from blackstart.nodes import NodeRef, select
from chaos.planning.random_faults import Aim, Drawer, Drawn, FaultSpace
from chaos.playbook.actions import lasts_until_new_leader
from chaos.playbook.model import Budget
from chaos.playbook.survivable import Survivable
from chaos.search.schedules import REST_S, Schedule, Strike, without_idle_time
from chaos.search.tour import START_S, outlasting_s
from reports.rundir import Verdict

LONGER_S, SUBSTITUTE_S = 3.0, 6.0
REPEATING_S = 60.0
"""For so long a play repeats its faults."""


class Limits(NamedTuple):
    """What a target file allows a search to do to the nodes."""

    nodes: Sequence[NodeRef]
    budget: Budget
    space: FaultSpace
    longest_s: float | None = None

    def aims(self, kind: Survivable) -> list[Aim]:
        """Raises :class:`InputError` if there is none."""
        return Drawer(self.nodes, self.nodes, self.budget, self.space, Random(0)).aims(kind)

    def longer(self, strike: Strike, by_s: float = LONGER_S) -> Strike:
        """A fault that barely outlasts a timeout fails only now and then."""
        if not strike.for_s or lasts_until_new_leader(strike.action):
            return strike
        for_s = strike.for_s + by_s
        return strike.but(for_=round(min(for_s, self.longest_s or for_s), 1))

    def wider(self, strike: Strike) -> Strike:
        """The same fault on as many nodes as may have it."""
        if lasts_until_new_leader(strike.action):
            return strike
        count = len(select(strike.targets.select, self.nodes)) if strike.targets.mode == "all" else 1
        aims = [aim for aim in self._aims_like(strike) if len(aim.example) > count]
        if not aims:
            return strike
        return strike._replace(targets=max(aims, key=lambda aim: len(aim.example)).spec)

    def _aims_like(self, strike: Strike) -> Iterator[Aim]:
        """Those of each entry in ``explore.survives`` that covers a fault, with its options and its nodes."""
        options = strike.action.with_.model_dump(by_alias=True, mode="json")
        chosen = strike.action.with_.model_dump(by_alias=True, mode="json", exclude_defaults=True)
        struck = select(strike.targets.select, self.nodes)
        for kind in self.space.survives:
            if kind.action != strike.action.action:
                continue
            fixed = kind.fault.options.model_dump(by_alias=True, mode="json", exclude_unset=True)
            allowed = select(kind.select, self.nodes)
            if not fixed.items() <= options.items() or not all(node in allowed for node in struck):
                continue
            try:
                yield from self.aims(kind.model_copy(update={"with_": chosen}))
            except InputError:
                continue

    def substitutes(self, schedule: Schedule) -> list[Strike]:
        """One fault of each survivable kind that a schedule lacks, at its likeliest target.

        Several faults may have done by luck, and for a moment, what one of another kind does every time. The same holds
        for power cuts in turn, and one of as many nodes as may have it.
        """
        used = {strike.action.action for strike in schedule}
        for_s = min(SUBSTITUTE_S, self.longest_s or SUBSTITUTE_S)
        strikes = []
        for kind in self.space.survives:
            if kind.action not in used and not kind.fault.permanent:
                aim = max(self.aims(kind), key=lambda aim: aim.weight)
            elif kind.action == "power-off" and len(self.nodes) > 1:
                aim = max(self.aims(kind), key=lambda aim: len(aim.example))
            else:
                continue
            strikes.append(Strike(Drawn(kind, aim, 0.0, for_s).as_action(1), aim.spec))
        return strikes

    def repeated(self, causes: Schedule, verdict: Verdict, seed: int = 0) -> Schedule:
        """Faults over and over within one play, each time a little longer or not. ``verdict`` is of a play of them."""
        rng, strikes = Random(seed), list[Strike]()
        timed = without_idle_time([_timed(cause, verdict) for cause in causes])
        if any(cause.action.fault.permanent or cause.action.fault.harm() == "lost" for cause in causes):
            return without_idle_time(causes)  # their damage would add up, and could reach a majority
        rest_s = REST_S + START_S * any(cause.action.fault.ends_process for cause in causes)
        at_s = 0.0
        while at_s < REPEATING_S:
            for cause in timed:
                name = f"{cause.action.action} {len(strikes) + 1}"
                strike = cause.but(name=name, at=round(at_s + cause.action.at, 1))
                strikes.append(self.longer(strike, rng.uniform(0.0, START_S)))
            at_s = max(strike.action.at + strike.for_s for strike in strikes) + rest_s
        return strikes


def _timed(strike: Strike, verdict: Verdict) -> Strike:
    """A fault that waits for a new leader is planned for minutes, so it gets the length that it really needed."""
    if not lasts_until_new_leader(strike.action):
        return strike
    for fault in verdict.faults:
        if fault.name == strike.action.name and fault.injected_s is not None and fault.healed_s is not None:
            return strike.but(until=None, for_=min(strike.for_s, outlasting_s(fault.healed_s - fault.injected_s)))
    return strike
