"""``blackstart cluster activate``, and what ``cluster status`` says of formats, over a stand-in for a cluster."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaos.cli import run
from cluster.commands import ownership
from cluster.commands.cluster.formats import describe_format, format_of
from cluster.core.formats import OLDEST
from cluster.runtime.control import RemoteError, Unreachable
from tests.helpers.next_format import NEXT, bring_next_format

ADMINS = ("autoadmin-a", "autoadmin-b")


@pytest.fixture(autouse=True)
def _a_release_with_the_next_format(monkeypatch: pytest.MonkeyPatch) -> None:
    bring_next_format(monkeypatch)


def node(name: str, reads: int | None = NEXT, **told: Any) -> dict[str, Any]:
    return {"name": name, "role": name.partition("-")[0], "reads_format": reads, **told}


def acting(format: int | None, reads: int | None = NEXT) -> dict[str, Any]:
    return node("autoadmin-b", reads, acting=True, cluster_format=format)


@pytest.mark.parametrize(
    ("rows", "said"),
    [
        ([acting(NEXT), node("storage-a1")], f"format {NEXT}"),
        ([acting(OLDEST), node("archive", None)], f"format {OLDEST}; all nodes read format {NEXT}, which is due: "
         "blackstart cluster activate bs000001"),
        ([acting(OLDEST, OLDEST), node("storage-a1", None), node("storage-b1")],
         f"format {OLDEST}; not known to read format {NEXT}: autoadmin-b and 1 more"),
        ([node("autoadmin-b", acting=False)], "format unknown: the control plane has no leader"),
    ],
)  # fmt: skip
def test_status_says_when_an_activation_is_due(rows: list[dict[str, Any]], said: str) -> None:
    assert describe_format("bs000001", rows) == said
    assert format_of(rows) == (int(said.split()[1].rstrip(";")) if "unknown" not in said else None)


class Nodes:
    """Stands in for :class:`~cluster.runtime.control.Control`: what each node says, one after the other."""

    def __init__(self, **said: Any) -> None:
        self.said = {name.replace("_", "-"): answers for name, answers in said.items()}

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def call(self, name: str, method: str, params: Any, timeout_s: float) -> Any:
        assert method == "activate"
        answers = self.said[name]
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        if isinstance(answer, Exception):
            raise answer
        return answer


def refusal(code: str, detail: Any = None) -> RemoteError:
    return RemoteError("autoadmin-a", "activate", code, detail)


@pytest.fixture
def activate(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Any:
    """Plays the command against nodes that say this; its exit code."""

    def play(*flags: str, **said: Any) -> int:
        made: Any = SimpleNamespace(
            id="bs000001",
            state_dir=tmp_path,
            peers={},
            key=b"",
            nodes={n: SimpleNamespace(name=n, role="autoadmin") for n in ADMINS},
        )
        monkeypatch.setattr(ownership, "chosen", lambda named: made)
        monkeypatch.setattr(ownership, "allow", lambda *asked, **how: None)
        monkeypatch.setattr("cluster.runtime.attach", lambda cluster_id: made)
        monkeypatch.setattr("cluster.gameday.releases.raising.old_format", lambda cluster: None)
        monkeypatch.setattr("cluster.commands.cluster.formats.Control", lambda *args: Nodes(**said))
        monkeypatch.setattr("cluster.commands.cluster.leader.RETRY_S", 0.0)
        monkeypatch.setattr("cluster.commands.cluster.leader.ELECTION_TIMEOUT_S", 0.05)
        return run(["cluster", "activate", *flags])

    return play


def test_it_finds_who_acts_and_says_that_there_is_no_way_back(activate: Any, capsys: Any) -> None:
    done = {"before": 1, "format": 2, "pending": ["storage-a1"]}
    lost = Unreachable("autoadmin-b: activate: no answer in time")
    assert activate(autoadmin_a=[refusal("not-leader")], autoadmin_b=[lost, refusal("deposed"), done]) == 0
    said = capsys.readouterr().out
    assert "bs000001 has format 2 now, and had 1. There is no way back: the older release refuses its disks." in said
    assert "to follow as soon as they answer: storage-a1" in said


def test_an_older_release_at_its_own_newest_format_is_told_to_upgrade(activate: Any, capsys: Any) -> None:
    assert activate(autoadmin_a=[{"before": 2, "format": 2, "pending": []}]) == 2
    assert "knows no format above 2" in capsys.readouterr().err


def test_a_second_time_says_that_nothing_was_changed(activate: Any, capsys: Any) -> None:
    done = {"before": NEXT, "format": NEXT, "pending": []}
    assert activate(autoadmin_a=[done]) == 0
    assert capsys.readouterr().out == f"bs000001 already has format {NEXT}: nothing was changed\n"
    assert activate("--json", autoadmin_a=[done]) == 0
    assert json.loads(capsys.readouterr().out) == {"schema": 1, "cluster": "bs000001", **done}


def test_nodes_that_are_not_ready_are_named(activate: Any, capsys: Any) -> None:
    unready = refusal("unready", {"storage-a1": "does not answer", "memds-a": "reads formats up to 1"})
    assert activate(autoadmin_a=[unready]) == 2
    said = capsys.readouterr().err
    assert "storage-a1 does not answer\n" in said
    assert "memds-a reads formats up to 1\n" in said
    assert "Nothing was changed" in said


def test_a_control_plane_that_nobody_leads_is_no_fault_of_the_user_s(activate: Any, capsys: Any) -> None:
    assert activate(autoadmin_a=[refusal("not-leader")], autoadmin_b=[refusal("not-leader")]) == 4
    assert "the control plane has no leader" in capsys.readouterr().err
