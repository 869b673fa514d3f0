"""Shrinks a failing scenario: fewer and shorter actions, a smaller cluster, a reliable network.

Each is kept only if the scenario still breaks the same property. Scenarios are deterministic, so each try is one run.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from chaos.search.shrinker import Shrinker
from cluster.explore import features
from cluster.explore.play import Finding, play
from cluster.explore.scenario import Action, Scenario
from cluster.gameday.plants import Planted

TRIES_MAX: Final = 400

CALM: Final[tuple[dict[str, Any], ...]] = (
    {"bootstrap": []}, {"buggify": 0.0}, {"scrub_bytes_per_s": 0}, {"leak_check": False}, {"steady_load": False},
    {"preloaded": False},
    {"dark": ""}, {"small_limits": False}, {"loss": 0.0}, {"duplicate": 0.0}, {"reorder": 0.0}, {"stall": 0.0},
    {"partitions": 1}, {"clients": 1}, {"admins": 1}, {"storage": 3}, {"keys": 2}, {"keys": 1},
    {"delay_s": 0.0003, "jitter_s": 0.0005}, {"sync_s": [0.0005, 0.002]}, {"lease_s": 1.5, "renewal_s": 0.3},
    {"ops": {"put": 1.0, "get": 1.0}}, {"ops": {"put": 1.0}}, {"rate": 5.0}, {"rate": 2.0},
)  # fmt: skip
"""Simplifications, least significant first."""


class Shrunk(NamedTuple):
    """A shrunk scenario, its finding, and the number of tries."""

    scenario: Scenario
    finding: Finding
    before: int
    """Original action count."""
    tries: int


class ScenarioShrinker(Shrinker[Scenario, Action]):
    def __init__(
        self, first: Scenario, finding: Finding, planted: Planted | None, told: Callable[[str], None], plays_max: int
    ) -> None:
        super().__init__(first)
        self._plays_max = plays_max
        self.finding = finding
        """Of the best scenario."""
        self._planted = planted
        self._told = told

    def can_afford(self, plays: int) -> bool:
        return self.plays + plays <= self._plays_max

    def actions(self) -> Sequence[Action]:
        return self.best.method

    def with_actions(self, actions: list[Action]) -> Scenario:
        return msgspec.structs.replace(self.best, method=actions)

    def simpler_actions(self, action: Action) -> Iterator[Action]:
        if action.for_ > 0.1:
            yield msgspec.structs.replace(action, for_=round(action.for_ / 2, 2))
        if len(action.targets) > 1:
            yield msgspec.structs.replace(action, targets=action.targets[:-1])
        yield msgspec.structs.replace(action, at=round(action.at, 1), for_=round(action.for_, 1) or action.for_)

    def simpler_settings(self) -> Iterator[Scenario]:
        yield from _plainer(self)
        yield from _calmer(self)

    def fails(self, case: Scenario) -> bool:
        self._told(f"try {self.plays + 1}, {len(self.best.method)} actions, {self.finding.prop}")
        finding = play(case, self._planted).finding
        if finding is None or finding.prop != self.finding.prop:
            return False
        self.finding = finding
        return True


def shrink(
    scenario: Scenario, planted: Planted | None, told: Callable[[str], None], tries_max: int = TRIES_MAX
) -> Shrunk | None:
    """Reduce a scenario in at most ``tries_max`` runs; None if it does not fail. ``told`` receives progress."""
    finding = play(scenario, planted).finding
    if finding is None:
        return None
    search = ScenarioShrinker(scenario, finding, planted, told, tries_max - 1)
    search.shrink()
    end = search.finding.at_s  # includes the deployment time, which leaves a margin
    search.keep(msgspec.structs.replace(search.best, safety_s=round(min(search.best.safety_s, end), 2)))
    title = f"Seed {scenario.seed}, reduced: {search.finding.prop}"
    best = msgspec.structs.replace(search.best, title=title, fails=search.finding.prop)
    return Shrunk(best, search.finding, len(scenario.method), search.plays + 1)


def _plainer(search: ScenarioShrinker) -> Iterator[Scenario]:
    """Yield variants with one feature or knob removed, or with only transactions."""
    if search.best.pairs:
        yield msgspec.structs.replace(search.best, pairs=0.0)
    if search.best.transactions and not search.best.pairs:  # which only routers can send
        yield msgspec.structs.replace(search.best, transactions="", ops={"put": 1.0, "get": 1.0})
    if search.best.disaster:
        yield msgspec.structs.replace(search.best, disaster="", earlier_disasters=0, archive_damage="")
    if search.best.earlier_disasters:
        yield msgspec.structs.replace(search.best, earlier_disasters=search.best.earlier_disasters - 1)
    if search.best.archive_damage:
        yield msgspec.structs.replace(search.best, archive_damage="")
    plain = Scenario(seed=0)
    for name in reversed(features.of(search.best)):
        if name not in ("pairs", "transactions"):
            field = features.FIELDS.get(name, name)
            yield msgspec.structs.replace(search.best, **{field: getattr(plain, field)})
    yield msgspec.structs.replace(search.best, knobs={})
    for knob in list(search.best.knobs):
        yield msgspec.structs.replace(search.best, knobs={k: v for k, v in search.best.knobs.items() if k != knob})
    for ops in ({"twrite": 1.0, "tread": 1.0}, {"twrite": 1.0}):
        if search.best.transactions and not search.best.pairs and ops.keys() < search.best.ops.keys():
            yield msgspec.structs.replace(search.best, ops=ops)


def _calmer(search: ScenarioShrinker) -> Iterator[Scenario]:
    """Yield each simplification of the best scenario, unless a stronger one already applies. Otherwise the search would
    alternate between one and two keys until it ran out of tries."""
    for at, calm in enumerate(CALM):
        simpler = [later for later in CALM[at + 1 :] if later.keys() == calm.keys()]
        if not any(msgspec.structs.replace(search.best, **later) == search.best for later in simpler):
            yield msgspec.structs.replace(search.best, **calm)
