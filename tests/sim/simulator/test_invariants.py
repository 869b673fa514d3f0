"""Each invariant is broken by a planted bug and seen to be; without the bug the same play breaks none."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from cluster.core.paxos.ballot import NO_BALLOT
from cluster.core.paxos.quorum import Quorum
from cluster.explore.cluster import ExploredCluster
from cluster.explore.generator import generate
from cluster.explore.plants import planted, scenario_of
from cluster.explore.play import play
from cluster.explore.scenario import LEADER, Action, Scenario
from cluster.gameday.plants import Planted
from cluster.sim import properties
from cluster.sim.properties import PROPERTIES
from tests.helpers.plants import seeds_for

STORAGE = ["storage-a1", "storage-b1", "storage-c1"]
BLINK = Action("power-off", 2.0, 0.2, STORAGE, {"unsynced": "lose"})
CUT = Action("partition", 2.0, 4.0, [LEADER], {"direction": "both", "from": "role=storage"})
DARK = Action("power-off", 2.0, 4.0, ["storage-b1"], {"unsynced": "lose"})
THEN_THE_LEADER = Action("power-off", 5.0, 1.5, [LEADER], {"unsynced": "lose"})
UNHEARD = Action("partition", 2.0, 4.0, [LEADER], {"direction": "outbound", "from": "role=storage"})


def small(*method: Action, **more: Any) -> Scenario:
    return Scenario(seed=1, clients=3, rate=30.0, safety_s=7.0, method=list(method), **more)


def broken(
    scenario: Scenario, plant: Planted | None, prepare: Callable[[ExploredCluster], None] = lambda cluster: None
) -> set[str]:
    """Every property that a scenario breaks."""
    found: set[str] = set()

    def began(cluster: ExploredCluster) -> None:
        cluster.watch.raising = False
        if prepare is not None:
            prepare(cluster)

    play(scenario, plant, on_begin=began, on_end=lambda cluster, faults: found.update(cluster.watch.broken))
    return found


CAUGHT = [
    (properties.SPEECH, "ack-before-fsync", small()),
    (properties.DURABLE, "ack-before-quorum", small()),
    (properties.STATES, "apply-on-two", small()),
    (properties.AMNESIA, "skip-log", small(BLINK)),
    (properties.OVERLAP, "no-joint", small(Action("power-off", 1.0, 0.2, ["storage-c1"], {"wipe": True}))),
    (
        properties.LEASE,
        "answers-at-once",
        small(Action("power-off", 2.0, 0.1, [LEADER], {"others-cut-for": 4.0}), lease_s=4.0),
    ),
    (properties.LEASE, "stale-support", small(UNHEARD)),
    (properties.LOG_ONLY, "log-replica-leads", small(DARK, THEN_THE_LEADER, storage=6)),
    (properties.ASKED, "ask-nobody", small(THEN_THE_LEADER)),
    (properties.RELIEF, "retire-early", small(DARK, THEN_THE_LEADER, storage=6)),
]


@pytest.mark.parametrize(("prop", "name", "scenario"), CAUGHT, ids=[f"{prop}:{name}" for prop, name, _ in CAUGHT])
def test_a_planted_bug_breaks_the_property(prop: str, name: str, scenario: Scenario) -> None:
    assert prop in broken(scenario, planted(name))


@pytest.mark.parametrize("scenario", {repr(scenario): scenario for _, _, scenario in CAUGHT}.values())
def test_without_the_bug_no_property_is_broken(scenario: Scenario) -> None:
    assert broken(scenario, None) == set()


@pytest.mark.slow
def test_counting_an_old_ballot_breaks_durability() -> None:
    """Needs a schedule as rare as the paper's figure: one of the explorer's first seeds has it."""
    unlucky = (scenario_of(seed, "count-old-ballots") for seed in seeds_for("count-old-ballots", 40))
    scenario = next(s for s in unlucky if properties.DURABLE in broken(s, planted("count-old-ballots")))
    assert broken(scenario, None) == set()


def test_one_value_per_slot_and_nothing_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    """A leader decides what it has alone; when it is cut off, others decide otherwise without it."""
    scenario = small(CUT, lease_s=0.9, renewal_s=0.2)
    assert broken(scenario, None) == set()
    monkeypatch.setattr(Quorum, "decided", lambda self, acked: max(acked.values(), default=0))
    assert {properties.ONE_VALUE, properties.NOTHING_LOST} <= broken(scenario, None)


def test_one_leader_per_ballot() -> None:
    """All replicas forget their promises, and the same ballot is led a second time."""

    def hide_amnesia(cluster: ExploredCluster) -> None:
        """What the watch knows of earlier lives' words is taken from it, or it would speak of amnesia first."""
        adopt = cluster.watch._adopt

        def forgetful(replica: Any) -> None:
            for group in cluster.watch._groups.values():
                for truth in group.truths.values():
                    truth.said_promised, truth.said_end = NO_BALLOT, (NO_BALLOT, 0)
            adopt(replica)

        cluster.watch._adopt = forgetful  # type: ignore[method-assign]

    assert properties.ONE_LEADER in broken(small(BLINK), planted("forget-promises"), hide_amnesia)


def test_every_property_has_a_test_here() -> None:
    tested = {prop for prop, _, _ in CAUGHT} | {properties.ONE_VALUE, properties.NOTHING_LOST, properties.ONE_LEADER}
    elsewhere = {properties.ATOMIC, properties.SUCCESSION}  # test_transactions, test_hand_over
    elsewhere.add(properties.ONE_GROUP)  # test_split_plants
    assert tested | elsewhere == set(PROPERTIES)


def test_to_be_watched_changes_nothing() -> None:
    """The same seed gives the same run to the bit, whoever looks on."""
    scenario = generate(2)

    def impatient(cluster: ExploredCluster) -> None:
        cluster.watch.last_write = lambda group: 0  # or the play waits for the archive to hold what the watch has seen

    def blind(cluster: ExploredCluster) -> None:
        cluster.watch.attach = lambda host: None  # type: ignore[method-assign]

    watched = play(scenario, on_begin=impatient)
    unwatched = play(scenario, on_begin=blind)
    assert (unwatched.fingerprint, unwatched.callbacks) == (watched.fingerprint, watched.callbacks)
