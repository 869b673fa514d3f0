"""``blackstart cluster drain`` and ``undrain`` over a stand-in for a cluster: what they ask, and what they say."""

from __future__ import annotations

import io
import json
from types import SimpleNamespace
from typing import Any

import pytest
from rich.console import Console

import cluster.runtime.control
from chaos.cli import run
from cluster.commands import ownership
from cluster.commands.cluster.status import show_status
from cluster.gameday.faults import drain
from cluster.runtime.control import RemoteError, Unreachable
from cluster.topology import load
from tests.helpers.platform.machines import paper_node

ROLES = {
    "storage-b1": "b1", "storage-b2": "b2", "autoadmin-a": "a2", "autoadmin-b": "b2", "router-b": "b1",
}  # fmt: skip


def told(needed_by: tuple[str, ...] = (), **nodes: tuple[str, str, str]) -> dict[str, Any]:
    """An answer: by node, the groups that it leads, and whose replicas leave or stay."""
    shown = {
        name.replace("_", "-"): {"leads": leads.split(), "leaving": leaving.split(), "staying": staying.split(),
                                 "pause_s": 0.012}
        for name, (leads, leaving, staying) in nodes.items()
    }  # fmt: skip
    return {"drained": shown, "needed_by": list(needed_by)}


class Nodes:
    """Stands in for :class:`~cluster.runtime.control.Control`: the answers, one after the other."""

    def __init__(self, *answers: Any) -> None:
        self.answers = list(answers)
        self.asked: list[dict[str, Any]] = []

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def call(self, node: str, method: str, params: dict[str, Any], timeout_s: float) -> Any:
        assert (node.partition("-")[0], method) == ("autoadmin", "drain")
        self.asked.append(params)
        answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        if isinstance(answer, Exception):
            raise answer
        return answer


def refusal(code: str) -> RemoteError:
    return RemoteError("autoadmin-a", "drain", code, None)


@pytest.fixture
def play(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Plays a command against these answers: its exit code, and what was asked."""

    def play(*command: str, answers: list[Any]) -> tuple[int, list[dict[str, Any]]]:
        nodes = {
            name: paper_node(name, role=name.partition("-")[0], az=rack[0], rack=rack, address="")
            for name, rack in ROLES.items()
        }
        topology = load("small")
        made: Any = SimpleNamespace(topology=topology, id="bs000001", peers={}, key=b"", nodes=nodes, state_dir=None)
        control = Nodes(*answers)
        monkeypatch.setattr(ownership, "attach_to_change", lambda asked, force: made)
        monkeypatch.setattr(cluster.runtime.control, "Control", lambda *args: control)
        monkeypatch.setattr(drain, "POLL_S", 0.001)
        monkeypatch.setattr(drain, "STUCK_S", 0.01)
        monkeypatch.setattr(drain, "ACTING_TIMEOUT_S", 0.01)
        return run(["cluster", *command]), control.asked

    return play


def test_it_waits_until_nothing_more_leaves_and_says_what_is_true(play: Any, capsys: Any) -> None:
    answers = [
        refusal("not-leader"),
        Unreachable("lost"),
        told(storage_b1=("g1 g2", "g1 g2 g3", "")),
        told(storage_b1=("g2", "g1 g2 g3", "")),
        told(storage_b1=("", "g3", "")),
        told(storage_b1=("", "", "")),
    ]
    code, asked = play("drain", "storage-b1", answers=answers)
    said = capsys.readouterr().out
    assert code == 0
    assert asked[0] == {"nodes": ["storage-b1"]}
    assert asked[-1] == {"of": ["storage-b1"]}, "looking changes nothing: somebody else may take the node back"
    assert "storage-b1: 2 leaders and 3 replicas moved away; no partition took longer than 12 ms" in said
    assert "can be stopped now" in said


def test_a_zone_s_replicas_stay_and_it_can_be_stopped_all_the_same(play: Any, capsys: Any) -> None:
    before = told(storage_b1=("g1", "", "g1"), storage_b2=("", "", "g2"), autoadmin_b=("", "", "system"))
    after = told(storage_b1=("", "", "g1"), storage_b2=("", "", "g2"), autoadmin_b=("", "", "system"))
    code, asked = play("drain", "az=B", answers=[before, after])
    said = capsys.readouterr().out
    assert code == 0
    assert asked[0] == {"nodes": ["autoadmin-b", "storage-b1", "storage-b2"]}, "a router holds nothing"
    assert "1 leader and 0 replicas moved away; 3 replicas stayed, as no other node of the zone has room" in said


def test_a_pause_that_the_control_plane_does_not_know_is_not_reported(play: Any, capsys: Any) -> None:
    after = told(storage_b1=("", "", "g1"))
    after["drained"]["storage-b1"]["pause_s"] = 0.0
    play("drain", "storage-b1", answers=[told(storage_b1=("g1", "", "g1")), after])
    said = capsys.readouterr().out
    assert "1 leader and 0 replicas moved away" in said
    assert " ms" not in said


def test_nodes_that_a_group_needs_are_not_to_be_stopped(play: Any, capsys: Any) -> None:
    code, _ = play("drain", "storage-b1", answers=[told(("g1",), storage_b1=("", "", "g1"))])
    assert code == 1
    assert "not to be stopped yet: needed by g1" in capsys.readouterr().out
    code, _ = play("drain", "storage-b1", answers=[told(storage_b1=("g7", "", "g7"))])
    assert code == 1
    said = capsys.readouterr().out
    assert "1 leader found no successor" in said
    assert "needed by g7" in said


def test_json_is_one_object(play: Any, capsys: Any) -> None:
    answer = told(storage_b1=("", "", "g1"))
    assert play("drain", "storage-b1", "--json", answers=[answer])[0] == 0
    assert json.loads(capsys.readouterr().out) == {"schema": 1, "cluster": "bs000001", **answer, "can_stop": True}


def test_nodes_are_taken_back(play: Any, capsys: Any) -> None:
    code, asked = play("undrain", "rack=b2", answers=[told()])
    assert code == 0
    assert asked == [{"nodes": ["autoadmin-b", "storage-b2"], "undo": True}]
    assert "undrained" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("what", "answer", "code", "said"),
    [
        ("nobody", told(), 2, "'nobody' matches no node of cluster bs000001"),
        ("zone=b", told(), 2, "'zone=b' matches no node"),
        ("router-b", told(), 2, "Such a node can be stopped at any time"),
        ("storage-b1", refusal("not-leader"), 4, "the control plane has no leader"),
    ],
)
def test_what_cannot_be_is_refused_in_words(
    play: Any, capsys: Any, what: str, answer: Any, code: int, said: str
) -> None:
    assert play("drain", what, answers=[answer])[0] == code
    assert said in capsys.readouterr().err


def test_status_shows_which_nodes_are_drained() -> None:
    rows = [
        {"name": name, "role": "storage", "az": "b", "rack": "b1", "address": "", "answers": True, "uptime_s": 1.0,
         "rss_bytes": 1 << 20, "replicas": [], "leads": 0, "drained": name == "storage-b1"}
        for name in ("storage-b1", "storage-b2")
    ]  # fmt: skip
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, rows)
    lines = {line.split()[-1 - ("drained" in line)]: line for line in out.getvalue().splitlines() if "storage" in line}
    assert [("drained" in line) for line in lines.values()] == [True, False]
