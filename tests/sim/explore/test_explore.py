"""``blackstart explore``: what a seed means, that it means it every time, and that it finds what was planted."""

from __future__ import annotations

import gc
import json
import re
import weakref
from pathlib import Path
from xml.etree import ElementTree

import apsw
import msgspec
import pytest

from blackstart.errors import InputError
from chaos import cli
from cluster.commands.explore import _played_by_kind
from cluster.explore import coverage, workers
from cluster.explore.cluster import ExploredCluster
from cluster.explore.faults import ExploredFaults
from cluster.explore.generator import generate
from cluster.explore.language.file import from_yaml, to_yaml
from cluster.explore.picture import draw
from cluster.explore.plants import catalogue, planted
from cluster.explore.play import PROGRESS_S, PROPERTIES, _judge, play
from cluster.explore.scenario import ARCHIVE, FAULTS, LEADER, NODES_MAX, OPERATIONS, Action, Scenario
from cluster.explore.shrink import shrink
from cluster.gameday import plants
from cluster.node.replicas.incarnation import incarnation_of
from cluster.sim import properties
from cluster.sim.simulation import Simulation
from tests.helpers.plants import SEED_TABLE, seeds_for
from tests.helpers.programs import slow_except

FOUND_EARLY = ("ack-before-fsync", "ack-before-quorum", "apply-on-two", "dirty-answers", "forget-promises", "skip-log")
"""Plants that one of the first seeds finds; SEED_TABLE has all, and in how many."""
EARLY = 24


def test_seeds_draw_everything_there_is_within_the_limits() -> None:
    scenarios = [generate(seed) for seed in range(300)]
    assert {action.kind for scenario in scenarios for action in scenario.method} == {*FAULTS, *OPERATIONS}
    for scenario in scenarios:
        names = [name for name, role, _, _ in scenario.nodes() if role not in (ARCHIVE, "identity", "gac")]
        assert len(names) <= NODES_MAX
        assert len(set(names)) == len(names)
        assert all(0 <= action.at <= scenario.safety_s for action in scenario.method)
        assert scenario == generate(scenario.seed)
    assert len({msgspec.json.encode(scenario) for scenario in scenarios}) == len(scenarios)


@pytest.mark.parametrize("name", slow_except(FOUND_EARLY, "ack-before-fsync", "apply-on-two"))
def test_a_planted_bug_is_found(name: str) -> None:
    outcomes = (workers.explore_one(seed, name) for seed in seeds_for(name, EARLY))
    found = next((outcome.finding for outcome in outcomes if outcome.finding is not None), None)
    assert found is not None
    assert found.prop in {*PROPERTIES, *properties.PROPERTIES}


def test_nothing_of_a_simulation_that_was_played_stays_in_memory() -> None:
    # SQLite holds open files where the collector cannot see it: of nodes that crashed, lost their disk, or just ended.
    method = [
        Action("power-off", 0.3, 0.3, ["storage-b1"], {"wipe": True}),
        Action("power-off", 1.0, 0.3, ["storage-a1"]),
    ]
    simulations: list[weakref.ref[Simulation]] = []
    gc.collect()
    before = len(apsw.connections()), len(apsw.vfs_names())
    for seed in range(2):
        scenario = Scenario(seed=seed, safety_s=1.5, method=method)
        outcome = play(scenario, on_begin=lambda cluster: simulations.append(weakref.ref(cluster.sim)))
        assert outcome.seen["faults"] == {"power-off:wipe": 1, "power-off": 1}
    gc.collect()
    assert [ref() for ref in simulations] == [None] * 2
    assert (len(apsw.connections()), len(apsw.vfs_names())) == before


def test_what_is_meant_for_nodes_that_a_smaller_cluster_lacks_is_skipped() -> None:
    """Shrinking takes nodes away; their actions must then do nothing rather than break."""
    gone = [
        Action("power-off", 0.5, 0.5, ["storage-c2"]),
        Action("partition", 1.0, 0.5, [LEADER], {"from": "node=storage-b2"}),
    ]
    outcome = play(Scenario(seed=1, safety_s=2.0, method=gone))
    assert outcome.finding is None
    assert outcome.seen["skipped"] == {"partition": 1, "power-off": 1}


def test_the_catalogue_names_properties_that_exist() -> None:
    known = {*PROPERTIES, *properties.PROPERTIES, "replicas_agree"}
    assert len(catalogue()) >= 10
    assert {plant.caught_by for plant in catalogue()} <= known
    own = json.loads((plants.DIRECTORY / plants.EXPLORED / plants.CATALOGUE).read_text())["plants"]
    assert {plant["name"] for plant in own} <= {plant.name for plant in catalogue()}


def test_the_seed_table_has_every_plant_and_no_other() -> None:
    text = SEED_TABLE.read_text()
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in text.splitlines() if "|" in line][2:]
    assert [row[0] for row in rows] == [plant.name for plant in catalogue()]
    for name, seeds, prop in rows:
        assert 1 <= int(seeds) <= 2000, name
        assert prop in {*PROPERTIES, *properties.PROPERTIES}, name


def test_an_unknown_plant_is_refused_with_a_suggestion() -> None:
    with pytest.raises(InputError, match="no-fsink"):
        planted("no-fsink")


@pytest.mark.slow
def test_shrinking_leaves_little_that_fails_the_same_way_and_can_be_drawn() -> None:
    plant = planted("count-old-ballots")
    failing = (generate(seed) for seed in seeds_for("count-old-ballots", 40))
    before = next(scenario for scenario in failing if play(scenario, plant).finding is not None)
    found = shrink(before, plant, lambda text: None, tries_max=30)
    assert found is not None
    assert found.finding.prop == properties.DURABLE
    assert len(found.scenario.method) < len(before.method)
    again = from_yaml(to_yaml(found.scenario), "x.yaml")
    assert play(again, plant).finding == found.finding
    picture = draw(again, plant)
    root = ElementTree.fromstring(picture)
    words = "".join(root.itertext())
    assert found.finding.prop in words
    assert "accept" in words
    assert "http" not in picture.replace("http://www.w3.org/2000/svg", "")  # opens offline


def test_shrinking_ends_when_nothing_gets_simpler_and_not_with_its_tries() -> None:
    found = shrink(generate(0), planted("ack-before-fsync"), lambda text: None, tries_max=60)
    assert found is not None
    assert found.tries < 60
    assert (found.scenario.keys, found.scenario.rate, found.scenario.ops) == (1, 2.0, {"put": 1.0})
    assert found.scenario.safety_s < 1.0  # shortened to the finding, at last


def test_the_picture_of_a_broken_control_plane_shows_the_nodes_that_it_is_on() -> None:
    rot = {"place": "log", "mode": "bit-flip", "count": 1, "then": "restart", "seed": 914413033}
    lost = Action("bit-rot", 0.5, 0.1, ["autoadmin-c"], rot)
    scenario = Scenario(seed=1, admins=3, clients=1, rate=2.0, keys=1, safety_s=1.0, method=[lost])
    plant = planted("no-joint")
    finding = play(scenario, plant).finding
    assert finding is not None
    assert finding.prop == properties.OVERLAP
    words = "".join(ElementTree.fromstring(draw(scenario, plant)).itertext())
    assert "autoadmin-a" in words
    assert "accepted" in words
    assert "storage-a1" not in words


def test_the_picture_of_a_history_ends_with_the_operations_that_contradict() -> None:
    """Not with the messages of the closing reads, seconds later, by which the checkers judge."""
    fsync = Action("disk-error", 7.9, 0.1, [LEADER], {"fails": "syncs"}, group=1)
    scenario = Scenario(seed=2, clients=1, partitions=1, rate=2.0, keys=1, ops={"put": 1.0}, lease_s=1.5,
                        renewal_s=0.3, delay_s=0.0003, jitter_s=0.0005, sync_s=(0.0005, 0.002), safety_s=9.59,
                        method=[fsync])  # fmt: skip
    plant = planted("retry-writes")
    finding = play(scenario, plant).finding
    assert finding is not None
    assert finding.prop == "durability"
    assert finding.done_s is not None
    assert 8.0 < finding.done_s < finding.at_s - 2.0  # after the fault that made it, before the end
    words = [text for text in ElementTree.fromstring(draw(scenario, plant)).itertext() if text.strip()]
    times = [float(word) for word in words if re.fullmatch(r"\d+\.\d{4}", word)]
    assert times[-1] <= finding.done_s
    assert "disk-error" in "".join(words)
    told = " ".join(words[-3:])
    assert f"{finding.done_s:.4f} durability" in " ".join(told.split())
    assert "{'what'" not in told


def test_a_load_whose_few_eventual_reads_all_failed_is_no_finding() -> None:
    again: list[object] = []

    def over(cluster: ExploredCluster, faults: ExploredFaults) -> None:
        reads = [op for op in cluster.history if op.op == "eget"]
        assert reads
        refused = {id(op): msgspec.structs.replace(op, outcome="fail") for op in reads}
        cluster.history[:] = [refused.get(id(op), op) for op in cluster.history]
        again.append(_judge(cluster))

    assert play(Scenario(seed=5, clients=1, safety_s=2.0), on_end=over).finding is None
    assert again == [None]


def test_a_seed_that_does_not_fail_is_not_shrunk() -> None:
    assert shrink(Scenario(seed=1, safety_s=1.0), None, lambda text: None) is None


def test_an_exception_of_our_own_is_a_finding(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(*args: object, **more: object) -> None:
        raise ZeroDivisionError("ours")

    monkeypatch.setattr(workers, "play", broken)
    finding = workers.explore_one(1).finding
    assert finding is not None
    assert (finding.prop, finding.text) == (workers.CRASHED, "ZeroDivisionError: ours")


def test_coverage_knows_what_there_is_and_names_what_was_never_met() -> None:
    assert {"leader-elected", "replacement-done", "snapshot-installed"} <= set(coverage.known_events())
    assert "core/paxos/group.py:Group.step" in coverage.known_functions()
    total = coverage.Coverage()
    outcome = workers.explore_one(0)
    assert outcome.calls
    total.add(outcome.seen, outcome.calls)
    never = total.never()
    assert "leader-elected" not in never["events"]
    assert "core/paxos/group.py:Group.step" not in never["functions"]
    assert "move" in never["faults"] or total.count("faults", "move")


@pytest.mark.parametrize("seed", [2, 3])
def test_progress_waits_for_a_write_that_pairs_have_crowded_out(seed: int) -> None:
    load = {"clients": 1, "rate": 2.0, "ops": {"put": 1.0}, "pairs": 0.95, "transactions": "list-append"}
    outcome = play(Scenario(seed=seed, safety_s=0.3, **load))
    assert outcome.finding is None
    assert outcome.virtual_s > PROGRESS_S, "no put was sent in the first period"


def test_the_summary_counts_the_kinds_that_were_not_always_played() -> None:
    total = coverage.Coverage()
    total.drawn.update({"move": 4, "pause": 3, "crash": 3})
    total.played.update({"move": 3, "pause": 3, "crash": 3})
    expected = "played 9 of 10 actions in the safety phases (90 %): move 75 % (3 of 4), 2 kinds 100 %"
    assert _played_by_kind(total) == expected


@pytest.mark.parametrize("option", ["--seed", "--replay"])
def test_a_guess_at_playing_one_seed_is_told_the_options(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["explore", option, "7"]) == 2
    assert "--start 7 --seeds 1" in capsys.readouterr().err


def test_a_feature_that_a_saved_scenario_would_not_play_is_refused(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["explore", "--replay", "saved.yaml", "--with", "streams"]) == 2
    assert "--with cannot change a saved scenario" in capsys.readouterr().err


@pytest.mark.slow
def test_the_command(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    assert cli.run(["explore", "--seeds", "2", "--start", "3", "--jobs", "1", "--json"]) == 0
    summary = json.loads(capsys.readouterr().out)
    assert (summary["played"], summary["failures"]) == (2, [])
    for seeds, same in (("2", True), ("1", False)):
        assert cli.run(["explore", "--seeds", seeds, "--start", "3", "--jobs", "2"]) == 0
        assert (summary["fingerprint"] in capsys.readouterr().out) == same
    assert cli.run(["explore", "--seeds", "9", "--jobs", "2", "--plant", "ack-before-quorum"]) == 0
    said = capsys.readouterr().err
    assert "again:  blackstart explore --start" in said
    assert cli.run(["explore", "--replay", str(tmp_path / "none.yaml")]) == 2


def test_a_disk_lost_in_the_second_of_its_making_has_a_successor_of_its_own(monkeypatch: pytest.MonkeyPatch) -> None:
    """Or the followers of a leader that was on it take the new life for the old one, and wait for it for ever."""
    lives: list[int] = []

    def noted(world, superblock):
        value = incarnation_of(world, superblock)
        if superblock.node == "storage-c1":
            lives.append(value)
        return value

    monkeypatch.setattr("cluster.node.replicas.host.incarnation_of", noted)
    lost = Action("power-off", 0.05, 0.02, ["storage-c1"], {"wipe": True})
    for seed in range(4):
        lives.clear()
        assert play(Scenario(seed=seed, clients=1, rate=10.0, safety_s=0.3, method=[lost])).finding is None
        first, second = lives
        assert first < second
