"""``cluster recover`` looks before it acts: it refuses what would lose more than it brings back."""

from __future__ import annotations

from contextlib import nullcontext
from io import StringIO
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from rich.console import Console

from blackstart.errors import InputError, Interrupted, PlatformError
from cluster.admin import recovery
from cluster.admin.recovery import CONTROL, STORAGE
from cluster.commands.cluster import recover
from cluster.core.archive import ORIGIN, ChainOwner, seal
from cluster.core.cut_short import Torn
from cluster.core.paxos.ballot import Ballot
from cluster.core.paxos.configuration import Configuration, Member, log_replica_id
from cluster.core.paxos.messages import DATA, Entry
from cluster.core.remains import Gap, Remains
from cluster.core.transactions import TablePart
from cluster.node.inventory import FoundGroup, Inventory
from cluster.runtime import RuntimeFailed

GROUPS = {"g-1": "music", "g-2": "music"}
NODES = {"storage-a1": "a", "storage-b1": "b", "storage-c1": "c"}


def as_voter(node: str, voters: list[str]) -> dict[str, Any]:
    members = tuple(Member(number, name, name, "") for number, name in enumerate(voters))
    return {"replica": voters.index(node), "config": msgspec.to_builtins(Configuration(members))}


def answers(*held: tuple[str, str], control: int = 3, **more: Any) -> dict[str, dict[str, Any]]:
    """What nodes say; ``held`` are replicas, by group and node."""
    found: dict[str, dict[str, Any]] = {}
    for name in NODES:
        replicas = [
            {"group": group, "table": GROUPS.get(group, "later"), **as_voter(name, list(NODES))}
            for group, node in held
            if node == name
        ]
        found[name] = {"name": name, "role": STORAGE, "replicas": replicas}
    admins = [f"autoadmin-{az}" for az in "abc"]
    for name in admins:
        own = [{"group": "system", **as_voter(name, admins)}] if name in admins[:control] else []
        found[name] = {"name": name, "role": CONTROL, "replicas": own, **more}
    return found


def everywhere(group: str) -> list[tuple[str, str]]:
    return [(group, node) for node in NODES]


def inventory(*gaps: Gap) -> Inventory:
    place = ChainOwner("bs000001", "music", "g-1", b"", b"")
    manifest, _ = seal(place, ORIGIN, [Entry(1, Ballot(1, 1), DATA, b"x")], 1_000, 61_000)
    found = [FoundGroup("music", "g-1", place, Remains((manifest,), gaps), ())]
    return Inventory("bs000001", 1, [], Remains((manifest,), ()), found, [], [])


def refusal(said: dict[str, dict[str, Any]], found: Inventory | None = None, gaps: str = recovery.REFUSE) -> str:
    with pytest.raises(InputError) as refused:
        recovery.check("bs000001", recovery.judge(said, GROUPS, {}), found or inventory(), gaps=gaps)
    return str(refused.value)


def test_a_cluster_that_lives_is_left_alone() -> None:
    said = answers(*everywhere("g-1"), *everywhere("g-2"))
    assert "bs000001 is not lost: its control plane has a majority, and so have all 2 partitions" in refusal(said)
    given_up = recovery.judge(said, GROUPS, {}).given_up()
    recovery.check("bs000001", given_up, inventory(), gaps=recovery.REFUSE)
    assert given_up.roles == (STORAGE, CONTROL)


def test_a_control_plane_of_one_node_is_its_own_majority() -> None:
    said = answers(*everywhere("g-1"), *everywhere("g-2"), control=1)
    said["autoadmin-a"]["replicas"][0] |= as_voter("autoadmin-a", ["autoadmin-a"])
    assert "bs000001 is not lost" in refusal(said)


A, B, C, D, E = (Member(number, f"node-{number}", f"zone-{number % 3}", "") for number in range(1, 6))
LOG_1, LOG_2 = (Member(log_replica_id(C.replica, number), f"log-{number}", "zone-1", "") for number in (1, 2))
SUCCESSOR_OF_B = B._replace(replica=6)


def members_answer(config: Configuration, *responding: Member) -> dict[str, dict[str, Any]]:
    """What the nodes of some members of group ``g-1`` say."""
    said = {}
    for member in responding:
        status = {"group": "g-1", "replica": member.replica, "config": msgspec.to_builtins(config)}
        if member.log_only:
            said[member.node] = {"name": member.node, "role": STORAGE, "replicas": [], "log_replicas": [status]}
        else:
            said[member.node] = {"name": member.node, "role": STORAGE, "replicas": [status | {"table": "music"}]}
    return said


def lives(said: dict[str, dict[str, Any]]) -> bool:
    standing = recovery.judge(said, {"g-1": "music"}, {})
    assert standing.living | standing.lost == {"music": ["g-1"]}
    return not standing.lost


@pytest.mark.parametrize(
    ("config", "responding", "alive"),
    [
        (Configuration((A, B, LOG_1), learners=(C,)), (A, LOG_1), True),
        (Configuration((A, B, LOG_1), learners=(C,)), (A, C), False),
        (Configuration((A, B, LOG_1, LOG_2), learners=(C,)), (A, B), False),
        (Configuration((A, B, LOG_1, LOG_2), learners=(C,)), (A, LOG_1, LOG_2), True),
        (Configuration((A, LOG_1, LOG_2), learners=(C,)), (LOG_1, LOG_2), False),
        (Configuration((A, LOG_1, LOG_2), learners=(C,)), (C, LOG_1, LOG_2), True),
        (Configuration((A, B, C, D, E)), (A, B), False),
        (Configuration((A, B, C, D, E)), (A, B, E), True),
        (Configuration((A, B, C), incoming=(A, B, D)), (A, C), False),
        (Configuration((A, B, C), incoming=(A, B, D)), (A, D), False),
        (Configuration((A, B, C), incoming=(A, B, D)), (A, C, D), True),
        (Configuration((A, B, C), learners=(SUCCESSOR_OF_B,)), (A, SUCCESSOR_OF_B), False),
    ],
)
def test_a_group_lives_if_its_members_that_respond_are_a_quorum(
    config: Configuration, responding: tuple[Member, ...], alive: bool
) -> None:
    assert lives(members_answer(config, *responding)) is alive


def test_a_group_lives_by_the_configuration_before_a_change_that_only_one_member_has() -> None:
    before, joint = Configuration((A, B, C)), Configuration((A, B, C), incoming=(A, B, D), number=1)
    assert lives(members_answer(joint, A) | members_answer(before, C))


def test_only_the_groups_that_nodes_fail_to_archive_have_a_gap() -> None:
    replicas = [{"group": group, "table": "music", "commit": 9} for group in GROUPS]
    status = {"archive_trouble": "denied", "archive_failing": ["g-2"], "archived": {"g-1": 7, "g-2": 4}}
    said = {"a": {"name": "a", "role": STORAGE, "replicas": replicas, **status}}
    assert [(group, lost.first) for _, group, lost in recovery.failed_uploads(said)] == [("g-2", 5)]


@pytest.mark.parametrize(("interrupted_in", "served"), [("begin_anew", 2), ("ask", 3)])
def test_a_generation_may_have_served_once_it_is_offered_a_catalog(interrupted_in, served, tmp_path, monkeypatch):
    state = SimpleNamespace(directory=tmp_path, generations={CONTROL: 2})

    def step(name: str) -> None:
        if name == interrupted_in:
            raise KeyboardInterrupt

    def begin_anew(roles, generation, **_):
        state.generations = dict.fromkeys(roles, generation)
        step("begin_anew")

    made = SimpleNamespace(id="bs000001", state=state, nodes={}, peers={}, key=b"", begin_anew=begin_anew)
    monkeypatch.setattr(recover, "Control", lambda *_: nullcontext())
    monkeypatch.setattr(recover, "ask", lambda *_: step("ask"))
    assert recover.last_served(state) == 2
    with pytest.raises(Interrupted):
        recover.carry_out(made, recovery.judge({}, GROUPS, {}), inventory(), past_gaps=False, tell=lambda *_: None)
    assert (state.generations[CONTROL], recover.last_served(state)) == (3, served)


@pytest.mark.parametrize(("trouble", "archived", "lost"), [("full", 4, [(5, 9)]), ("full", 9, []), ("", 4, [])])
def test_log_that_nodes_fail_to_archive_is_a_gap(trouble: str, archived: int, lost: list[tuple[int, int]]) -> None:
    said = answers(*everywhere("g-1"), *everywhere("g-2"))
    for name, known in zip(NODES, (-1, archived, 2), strict=True):
        said[name] |= {"archive_trouble": trouble, "archive_failing": GROUPS, "archived": {"g-1": known, "g-2": 9}}
        said[name]["replicas"] = [{**replica, "commit": 9} for replica in said[name]["replicas"]]
    given_up = recovery.judge(said, GROUPS, {}).given_up()
    assert [(it["first"], it["last"]) for it in recovery.lost_writes(inventory(), given_up, past_gaps=False)] == lost
    refused = pytest.raises(InputError, match="music g-1 from position 5 to 9: the nodes fail to archive it")
    with refused if lost else nullcontext() as raised:
        recovery.check("bs000001", given_up, inventory(), gaps=recovery.REFUSE)
    if lost:
        assert "To keep them, repair the archive" in raised.value.hint


def test_partitions_live_that_the_archive_knows_by_an_earlier_name_or_not_yet() -> None:
    """A cluster that was recovered seconds ago: its catalog is not in the archive yet."""
    recovered = answers(*everywhere("g2-g-1"), *everywhere("g2-g-2"))
    assert "is not lost: its control plane has a majority, and so have all 2 partitions" in refusal(recovered)
    assert recovery.judge(recovered, GROUPS, {}).may_go_on
    assert "later: g-3" in refusal(answers(*everywhere("g-3")))


def test_a_table_that_is_too_new_for_the_archive_is_not_given_up_in_silence() -> None:
    given_up = recovery.judge(answers(*everywhere("g-1"), *everywhere("g-3")), GROUPS, {}).given_up()
    with pytest.raises(InputError, match="later g-3 from position 1 on: the archive does not know its table"):
        recovery.check("bs000001", given_up, inventory(), gaps=recovery.REFUSE)
    recovery.check("bs000001", given_up, inventory(), gaps=recovery.STOP)


def test_a_disk_that_is_gone_keeps_no_other_node_from_being_started() -> None:
    class Made:
        """``storage-a1`` has no disk. Nodes that are started with it end some time after that has failed."""

        nodes = dict.fromkeys(NODES)
        running = dict.fromkeys(["storage-c1"], "up")

        def process(self, name: str) -> str | None:
            return self.running.get(name)

        def kill(self, names: list[str]) -> None:
            for name in names:
                self.running.pop(name, None)

        def boot(self, names: list[str]) -> None:
            lost = "storage-a1" in names
            self.running |= {name: "ending" if lost else "up" for name in names if name != "storage-a1"}
            if lost:
                raise RuntimeFailed("storage-a1 cannot be started")

    made: Any = Made()
    assert recover.start_all(made, lambda what, done, total: None) == ["storage-a1"]
    assert made.running == {"storage-b1": "up", "storage-c1": "up"}


@pytest.mark.parametrize(("status", "under_way"), [("RESTORING", True), ("CREATING", False), ("ACTIVE", False)])
def test_a_recovery_is_under_way_while_a_table_is_restored(status: str, under_way: bool) -> None:
    """An interrupted command left it behind: the next one waits for it, rather than begin once more."""

    class Told:
        def call(self, node: str, method: str, params: Any, timeout_s: float) -> dict[str, Any]:
            assert (node, method) == ("autoadmin-b", "recovery")
            return {"awaited": False, "tables": {"idle": "ACTIVE", "music": status}, "groups": []}

    nodes = {name: SimpleNamespace(name=name, role=role) for name, role in (("x", STORAGE), ("autoadmin-b", CONTROL))}
    made: Any = SimpleNamespace(nodes=nodes)
    control: Any = Told()
    assert recover.is_under_way(made, control) is under_way


def test_what_a_node_holds_that_does_not_answer_is_not_taken_for_lost() -> None:
    silent = {"storage-a1": STORAGE, "storage-b1": STORAGE}
    standing = recovery.judge(answers(), GROUPS, silent)
    with pytest.raises(InputError, match="run, but do not answer: storage-a1, storage-b1"):
        recovery.check("bs000001", standing, inventory(), gaps=recovery.REFUSE)
    recovery.check("bs000001", standing.given_up(), inventory(), gaps=recovery.REFUSE)
    living = answers(*everywhere("g-1"), *everywhere("g-2"), control=1)
    recovery.check("bs000001", recovery.judge(living, GROUPS, silent), inventory(), gaps=recovery.REFUSE)


def test_partitions_that_live_are_named_where_others_are_lost() -> None:
    text = refusal(answers(*everywhere("g-1"), ("g-2", "storage-a1")))
    assert "1 partitions of cluster bs000001 still have a majority:\n  music: g-1" in text


@pytest.mark.parametrize("lost", [{"control": 1}, {"control": 3, "awaits_recovery": True}])
def test_storage_that_lives_is_kept_where_only_the_control_plane_is_lost(lost: dict[str, Any]) -> None:
    standing = recovery.judge(answers(*everywhere("g-1"), *everywhere("g-2"), **lost), GROUPS, {})
    assert (standing.control, standing.lost, standing.roles) == (False, {}, (CONTROL,))
    recovery.check("bs000001", standing, inventory(Gap(2, 3, "it is not in the archive")), gaps=recovery.REFUSE)


def test_holes_are_named_and_refused_unless_the_user_says_what_to_do() -> None:
    found = inventory(Gap(2, 3, "it is not in the archive"))
    hole = "music g-1 from position 2 to 3, written after 1970-01-01T00:01:01+00:00: it is not in the archive"
    assert hole in refusal(answers(), found)
    standing = recovery.judge(answers(), GROUPS, {})
    for gaps in (recovery.STOP, recovery.SKIP):
        recovery.check("bs000001", standing, found, gaps=gaps)
        out = Console(file=StringIO(), width=60)
        recover.show(out, found, standing, [], past_gaps=gaps == recovery.SKIP)
        assert f"lost: {hole}\n" in out.file.getvalue()  # type: ignore[attr-defined]


def test_it_says_up_to_when_the_catalog_comes_back_also_where_all_partitions_live() -> None:
    standing = recovery.judge(answers(*everywhere("g-1"), *everywhere("g-2"), control=1), GROUPS, {})
    out = Console(file=StringIO(), width=120)
    recover.show(out, inventory(), standing, [], past_gaps=False)
    assert "The catalog of generation 1 comes back up to 1970-01-01T00:01:01+00:00." in out.file.getvalue()


def test_a_part_of_a_transaction_comes_back_only_if_gaps_are_accepted() -> None:
    found = inventory()._replace(torn=[Torn("r1", 7, (TablePart("music", (b"a",)),))])
    assert "only a part of some transactions:\n  transaction r1" in refusal(answers(), found)
    recovery.check("bs000001", recovery.judge(answers(), GROUPS, {}), found, gaps=recovery.STOP)
    living = answers(*everywhere("g-1"), *everywhere("g-2"), control=1)
    recovery.check("bs000001", recovery.judge(living, GROUPS, {}), found, gaps=recovery.REFUSE)


def test_it_says_up_to_which_second_and_what_may_not_fit_together() -> None:
    assert recovery.ends(inventory(), past_gaps=False) == [
        {"table": "music", "group": "g-1", "position": 1, "upto": "1970-01-01T00:01:01+00:00"}
    ]
    torn = Torn("r1", 7, (TablePart("music", (b"a", b"b")),))
    said = recovery.doubts(inventory()._replace(torn=[torn], unknown=["later"]))
    assert said[0] == "transaction r1 was carried out, but the archive ends before it wrote 2 items of music"
    assert "table later was made after the last archived catalog" in said[1]


@pytest.mark.parametrize(
    ("per_minute", "problem", "stalls"), [(500, "", False), (0, "", True), (500, "a part is missing", True)]
)
def test_a_large_snapshot_is_waited_for_while_it_is_being_written(monkeypatch, per_minute, problem, stalls):
    minutes = []

    def progress(*_):
        group = {"group": "g-1", "upto": 9, "position": 0, "done": False, "problem": problem}
        groups = [group | {"written": per_minute * len(minutes)}]
        return {"awaited": False, "groups": groups, "tables": {"music": "RESTORING" if len(minutes) < 9 else "ACTIVE"}}

    monkeypatch.setattr(recover, "ask", progress)
    monkeypatch.setattr(recover, "time", SimpleNamespace(sleep=minutes.append, monotonic=lambda: 60 * len(minutes)))
    with pytest.raises(PlatformError, match="no further: music") if stalls else nullcontext():
        recover.follow(None, [], lambda *_: None)
    assert len(minutes) == (2 if stalls else 9)


def test_a_leader_that_comes_and_goes_is_no_progress(monkeypatch):
    minutes = []

    def progress(*_):
        group = {"group": "g-1", "upto": 9, "position": 0, "done": False, "problem": ""}
        groups = [group | {"written": 0 if len(minutes) % 2 else 500}]
        return {"awaited": False, "groups": groups, "tables": {"music": "RESTORING" if len(minutes) < 9 else "ACTIVE"}}

    monkeypatch.setattr(recover, "ask", progress)
    monkeypatch.setattr(recover, "time", SimpleNamespace(sleep=minutes.append, monotonic=lambda: 60 * len(minutes)))
    with pytest.raises(PlatformError, match="no further: music"):
        recover.follow(None, [], lambda *_: None)
