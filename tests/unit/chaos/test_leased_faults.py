"""Faults on real clusters, with a cluster that exists on paper: the journal comes first, and leases are renewed."""

from __future__ import annotations

import threading
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaos.engine.by_hand import inject_by_hand
from chaos.errors import InputError, PlatformError
from chaos.faults.base import Changed, Effect, Spec
from chaos.nemesis import reaper
from chaos.nemesis.forms import FAULTS
from chaos.nemesis.journal import Journal, JournalEntry
from chaos.nemesis.nemesis import LeasedFaults
from chaos.nemesis.one_fault import one_action_playbook
from chaos.planning.guard import BeyondBudget
from chaos.playbook import parse
from reports.rundir.clock import boot_s

SPEC = Spec("a restart", ("router-a",), {})
VOTERS = ["storage-a", "storage-b", "storage-c"]
BY_HAND = """
title: by hand
targets: {{who: {{select: {}}}}}
safety: {{lease: 9s}}
method: [{{action: restart, targets: who, for: 9s}}]
"""


class Paper:
    """A fault that is written down and nothing else."""

    kind = "restart"

    def __init__(self, journal: Journal) -> None:
        self.journal = journal
        self.seen: list[list[str]] = []
        """The journal at each injection."""
        self.renewed = threading.Event()
        self.error: Exception | None = None

    def preflight(self, cluster: Any, spec: Spec) -> None: ...

    def undo_record(self, cluster: Any, entry_id: str, spec: Spec) -> dict[str, Any]:
        return {"nodes": list(spec.targets)}

    def inject(self, cluster: Any, entry: JournalEntry, spec: Spec) -> str:
        self.seen.append([known.id for known in self.journal.entries()])
        if self.error is not None:
            raise self.error
        return "done"

    def verify(self, cluster: Any, entry: JournalEntry, spec: Spec) -> Effect:
        return Effect("confirmed", "it is down")

    def renew(self, cluster: Any, entry: JournalEntry) -> None:
        self.renewed.set()

    def heal(self, cluster: Any, entry: JournalEntry) -> Effect | None:
        if self.error is not None:
            raise self.error
        return None


@pytest.fixture
def cluster(tmp_path: Path) -> Any:
    places = [("router-a", "router"), *((name, "storage") for name in VOTERS)]
    nodes = {name: SimpleNamespace(name=name, role=role, az=name[-1], rack="", address="") for name, role in places}
    where = {"state": SimpleNamespace(on_engines=False), "topology": SimpleNamespace(region_of=lambda az: "local-1")}
    return SimpleNamespace(id="bs123456", kind="local", key=b"", peers={}, nodes=nodes, state_dir=tmp_path, **where)


@pytest.fixture
def paper(cluster: Any, monkeypatch: pytest.MonkeyPatch) -> Paper:
    made = Paper(Journal(cluster.state_dir))
    monkeypatch.setitem(FAULTS, "restart", made)
    return made


def test_a_fault_is_in_the_journal_before_it_is_in_and_until_it_is_undone(cluster: Any, paper: Paper) -> None:
    fault = LeasedFaults(cluster, 15.0).prepare("restart", "f0", SPEC)
    assert paper.journal.entries() == []
    assert fault.inject() == "done"
    assert paper.seen == [["f0"]]
    paper.error = OSError("stuck")
    with pytest.raises(PlatformError, match="stuck"):
        fault.heal()
    assert [entry.id for entry in paper.journal.entries()] == ["f0"], "the reaper goes on trying"
    paper.error = None
    fault.heal()
    fault.heal()
    assert paper.journal.entries() == []


def test_nothing_is_left_of_a_fault_whose_target_had_changed(cluster: Any, paper: Paper) -> None:
    faults = LeasedFaults(cluster, 15.0)
    paper.error = Changed("rewritten")
    with pytest.raises(Changed):
        faults.prepare("restart", "f0", SPEC).inject()
    assert (paper.journal.entries(), faults.held) == ([], {})


def test_leases_are_renewed_until_that_is_over(cluster: Any, paper: Paper) -> None:
    faults = LeasedFaults(cluster, 0.03)
    faults.prepare("restart", "f0", SPEC).inject()
    (before,) = paper.journal.entries()
    faults.hold(lambda text: pytest.fail(text))
    try:
        assert paper.renewed.wait(20)
    finally:
        faults.close()
    (after,) = paper.journal.entries()
    assert after.expires_boot_s > before.expires_boot_s


class Control:
    """Every storage node has a replica of one group."""

    def __init__(self, *_: object) -> None: ...

    def __enter__(self) -> Control:
        return self

    def __exit__(self, *_: object) -> None: ...

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        replica = {"group": "g", "leader": node == VOTERS[0], "ballot": [1, 1], "commit": 1, "voters": VOTERS}
        return {"replicas": [replica]} if method == "status" else {}


@pytest.fixture
def inject(cluster: Any, paper: Paper, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Injects an ad hoc fault of any kind. Every node goes on answering, as it does behind a partition."""
    monkeypatch.setattr("cluster.runtime.control.Control", Control)
    monkeypatch.setattr(reaper, "start", lambda *_: None)
    monkeypatch.setattr("chaos.nemesis.forms._form_of", lambda *_: paper)

    def inject(kind: str, select: str, *, unsafe: bool = False) -> object:
        return inject_by_hand(cluster, one_action_playbook(kind, [select], "all", "9s", "{}", unsafe=unsafe), 1)

    return inject


@pytest.mark.parametrize("first", ["partition", "connection-reset", "pause", "disk-full", "power-off"])
def test_the_guard_counts_the_ad_hoc_faults_that_are_active(inject: Any, paper: Paper, first: str) -> None:
    inject(first, "az=a")
    with pytest.raises(BeyondBudget, match=r"2 zones \(a, b\).*write quorum"):
        inject("partition", "az=b")
    inject("partition", "az=b", unsafe=True)
    for entry in paper.journal.entries():
        paper.journal.remove(entry.id)
    inject("partition", "az=c")


def test_an_active_fault_that_takes_no_node_away_leaves_the_budget_alone(inject: Any) -> None:
    inject("latency", "az=a")
    inject("partition", "az=b")


def test_the_targets_of_an_older_releases_fault_count_as_down(inject: Any, paper: Paper) -> None:
    inject("partition", "az=a")
    paper.journal.write(replace(paper.journal.entries()[0], undo={}))
    with pytest.raises(BeyondBudget, match=r"2 zones \(a, b\).*write quorum"):
        inject("partition", "az=b")


@pytest.mark.usefixtures("inject")
def test_by_hand_each_fault_has_an_id_of_its_own_and_the_budget_holds(cluster: Any, paper: Paper) -> None:
    for name in ("h0", "h1"):
        done = inject_by_hand(cluster, parse(BY_HAND.format("node=storage-b"), "x"), 1)
        assert done == (name, ("storage-b",), Effect("confirmed", "it is down"))
    assert paper.seen == [["h0"], ["h0", "h1"]]
    assert 0 < paper.journal.entries()[0].expires_boot_s - boot_s() <= 9
    with pytest.raises(InputError, match="write quorum"):
        inject_by_hand(cluster, parse(BY_HAND.format("role=storage"), "x"), 1)
    assert len(paper.seen) == 2
