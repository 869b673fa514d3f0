"""Verifications that run beside a cluster: the scrub in the background and on demand, and the gates of a deployment."""

from __future__ import annotations

import asyncio
import fcntl
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from blackstart.nodes import NodeRef
from canaries.history.whereabouts import announce
from cluster.commands.scrub import judge
from cluster.core.formats import NEWEST
from cluster.gameday.evidence.scrub import ScrubTarget, partitions, scrub_one
from cluster.gameday.releases.decide import Observation
from cluster.gameday.releases.deployer import Deployer, Surroundings
from cluster.gameday.releases.health import Health
from cluster.gameday.releases.ledger import Ledger
from cluster.gameday.releases.plan import Deployment, RollbackLimits, waves_of
from cluster.gameday.releases.watchers import Watchers
from cluster.gameday.simulated.scrub import SimCalls, SimReader
from cluster.gameday.watch import placement
from cluster.node.storage.scrub_service import ScrubService
from cluster.runtime.releases import Release
from cluster.sim.deploy import peers
from reports.rundir import Plan, RunDir, Scrub
from tests.helpers.database import SimDatabase
from tests.helpers.in_process.scrubbing import ScrubbedDatabase

NO_GATES = {"elapsed_s", "order", "under_fault"}
"""What a deployment observes besides the state of the cluster."""


def registered() -> set[str]:
    """The scrub's loops, a deployment's observations, and the comparisons with the archive and on demand."""
    loops = {f"scrub {name.strip('_').removesuffix('_forever')}" for name in vars(ScrubService) if "_forever" in name}
    gates = {f"deployment {name}" for name in Observation._fields if name not in NO_GATES}
    return loops | gates | {"archiver", "scrub on demand"}


def comparison(*, everybody: bool, digest_s: float) -> Callable[[Path], str]:
    def case(directory: Path) -> str:
        db = ScrubbedDatabase()
        with db.sim:
            for node in db.members if everybody else [db.follower]:
                db.slow_digests(node, digest_s)
            db.write_some()
            db.sim.run_until(lambda: db.scrubber.incomplete > 0 or db.scrubber.compared > db.compared_before, 75)
            return "reported" if db.events("scrub-incomplete") and db.scrubber.compared == db.compared_before else "ok"

    return case


def unreadable_disk(directory: Path) -> str:
    db = ScrubbedDatabase()
    with db.sim:
        db.sim.nodes[db.follower].disk.memory.fail_reads = True
        db.sim.run_for(3)
        return "reported" if db.events("disk-trouble") else "ok"


def archiver_without_archive(directory: Path) -> str:
    db = SimDatabase(2, nodes=peers(archive=True), partitions=1)
    with db.sim:
        db.power_off(["archive"])
        db.rate = 2.0
        db.sim.run_for(16)
        return "reported" if db.sim.count("archive-away") else "ok"


class SilentCluster:
    """No node answers."""

    def call(self, *args: Any) -> Any:
        raise TimeoutError


def scrub_without_control_plane(directory: Path) -> str:
    roles, silent = {"admin": "autoadmin"}, SilentCluster()
    target = ScrubTarget("c", roles, {})
    groups = [asyncio.run(scrub_one(silent, target, part)) for part in partitions(placement(silent, roles))]
    return one_word(Scrub(groups=groups, archived=True))


def scrub_without_archive(directory: Path) -> str:
    def no_answer(prefix: str) -> list[str]:
        raise TimeoutError

    db = SimDatabase(2, nodes=peers(archive=True), partitions=1)
    with db.sim:
        roles, reader = {config.name: config.role for config in db.configs}, SimReader(db.sim)
        reader.list_now = no_answer
        target = ScrubTarget(db.configs[0].cluster, roles, {}, reader)
        (part,) = partitions(placement(db.sim, roles))
        return one_word(Scrub(groups=[db.sim.run(scrub_one(SimCalls(db.sim), target, part), 60)], archived=True))


def one_word(scrub: Scrub) -> str:
    return next((check.result for check in judge(scrub) if check.result != "ok"), "ok")


def deployed(directory: Path, silent: str, alarms: Callable[[], list[str]] = list) -> str:
    """A deployment to three routers. While the first has the new release, it does not answer the call ``silent``."""
    nodes = [NodeRef(f"router-{az}", "router", az, f"{az}1", "") for az in "abc"]
    old, new = Release("old", NEWEST), Release("new", NEWEST)
    runs, clock = {node.name: old for node in nodes}, SimpleNamespace(now=0.0)

    def ask(node: str, method: str, *more: Any) -> Any:
        if (node, method, runs[node]) == ("router-a", silent, new):
            return None
        return {"role": "router", "reads_format": NEWEST} if method == "status" else []

    fleet: Any = SimpleNamespace(
        nodes=nodes,
        now=lambda: clock.now,
        ask=ask,
        look=lambda: Health({node: ask(node, "status") for node in runs}),
        running=lambda: {node: release.name for node, release in runs.items()},
        start=runs.update,
        **dict.fromkeys(("pause", "divert", "stop"), lambda _: None),
    )
    ledger = Ledger(directory)
    it = Deployment(
        number=ledger.draw_number(),
        release=new,
        previous=dict(runs),
        waves=waves_of(nodes, {}, "rack", 1, 1),
        limits=RollbackLimits(0.005, 0.25),
        patience_s=3,
    )
    deployer = Deployer(it, fleet, ledger, Surroundings(lambda: alarms() if it.changed else [], tuple, lambda _: None))
    while it.under_way:
        clock.now += deployer.step()
    return "aborted" if it.state == "rolled-back" else it.state


def canaries_end(directory: Path) -> str:
    run = RunDir.create(directory, "canaries", 0)
    run.write_plan(Plan(playbook="canaries"))
    announce(directory, run.path)
    with (run.path / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        watchers = Watchers(directory)
        assert not watchers.firing()
    try:
        return deployed(directory, "", watchers.firing)
    finally:
        watchers.close()


CASES: dict[str, dict[str, Callable[[Path], str]]] = {
    "scrub compare": {
        "late": comparison(everybody=False, digest_s=25.0),
        "unanswered": comparison(everybody=True, digest_s=1e6),
    },
    "scrub read": {"unanswered": unreadable_disk},
    "archiver": {"unanswered": archiver_without_archive},
    "scrub on demand": {"empty": scrub_without_control_plane, "unanswered": scrub_without_archive},
    "deployment health": {"unanswered": lambda directory: deployed(directory, "status")},
    "deployment breach": {"unanswered": lambda directory: deployed(directory, "latency")},
    "deployment alarms": {"crash": canaries_end},
}
