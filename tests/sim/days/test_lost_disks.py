"""Lost disks in simulated game days: the database repairs each, and the guard adds them up until it has."""

import json

import pytest

from chaos import cli
from chaos.engine.method import Method
from cluster.gameday.watch import Memory
from tests.helpers.database import SimDatabase

NODES = ("storage-a1", "storage-b1", "storage-c1")
"""In the topology ``lean``, each has a replica of every partition."""


def play(tmp_path, *method):
    day = {
        "title": "Lost disks",
        "topology": "lean",
        "load": {"rate": 20, "keys": 10},
        "canaries": {"enabled": False},
        "targets": {it["targets"]: {"select": f"node={it['targets']}"} for it in method},
        "method": [{"action": "disk-lost", "for": "100ms", **action} for action in method],
        "report": {"before": "1s", "after": "5s"},
    }
    (tmp_path / "day.yaml").write_text(json.dumps(day))
    return cli.run(["run", str(tmp_path / "day.yaml"), "--runtime", "simulated", "--seed=1", f"--out={tmp_path}"])


@pytest.mark.slow
def test_every_disk_is_lost_in_turn_and_no_write(tmp_path, capsys):
    assert play(tmp_path, *({"targets": it, "at": f"{at}s", "patience": "30s"} for at, it in enumerate(NODES))) == 0
    assert capsys.readouterr().err.count("1 disk with a new identity") == 3


@pytest.mark.parametrize("kind", ["disk-lost", "power-off"])
def test_a_loss_counts_after_its_fault_has_ended(tmp_path, capsys, kind):
    assert play(tmp_path, {"targets": NODES[0]}, {"targets": NODES[1], "at": "150ms", "action": kind}) != 0
    said = " ".join(capsys.readouterr().err.split())
    assert "would lose their write quorum" in said
    assert f"{kind} 2: injected" not in said


@pytest.mark.parametrize("full", [NODES[1:], NODES])
def test_no_disk_is_destroyed_while_other_members_are_out_of_service(tmp_path, capsys, monkeypatch, full):
    digest, guard = Memory.digest, Method._guard
    latest = []

    def remember(memory, answers, roles):
        latest[:] = answers, roles
        return digest(memory, answers, roles)

    def with_full_disks(method, action, total):
        """As for a command that attaches to such a cluster, and knows nothing of its past."""
        answers, roles = latest
        stopped = {node: {"disk_trouble": "the disk is full"} for node in full}
        method.watch.view = digest(Memory(), {**answers, **stopped}, roles)
        guard(method, action, total)

    monkeypatch.setattr(Memory, "digest", remember)
    monkeypatch.setattr(Method, "_guard", with_full_disks)
    assert play(tmp_path, {"targets": NODES[1]}) != 0
    assert "would lose their write quorum" in " ".join(capsys.readouterr().out.split())


def test_the_view_shows_lost_replicas_until_their_successors_vote():
    db = SimDatabase(1)
    roles = {it.name: it.role for it in db.configs if it.role in ("storage", "autoadmin")}
    memory = Memory()

    def lost(observer):
        answers = {name: db.sim.call(name, "status", {}) for name in roles}
        return {(one.node, one.group) for one in observer.digest(answers, roles).lost}

    db.settle()
    node = db.leaders()[0].group.config.voters[0].node
    held = {(node, replica.spec.group) for replica in db.replicas(node)}
    assert lost(memory) == set()
    db.power_off([node])
    db.power_on([node], wipe=True)
    db.sim.run_until(lambda: db.sim.count("ready", node=node) == 2, 5)
    assert lost(memory) == lost(Memory()) == held
    db.sim.run_until(lambda: db.replicas(node), 20)
    assert lost(memory) == held, "a successor on the same node is no voter yet"
    db.sim.run_until(lambda: db.sim.count("replacement-done") >= len(held), 30)
    db.settle()
    assert lost(memory) == set()
