"""The scrub from outside over simulated clusters: what is well passes, each planted bug fails the right check."""

from __future__ import annotations

from typing import Any

import apsw
import pytest

from cluster.gameday.checks import archive_agrees, replicas_agree
from cluster.gameday.evidence.scrub import DAMAGE_TOLD, ScrubTarget, partitions, scrub_one
from cluster.gameday.plants import DIRECTORY, catalogue, load_plant
from cluster.gameday.simulated.scrub import SCRUB_S, SimCalls, SimReader
from cluster.gameday.watch import placement
from cluster.sim.deploy import peers
from cluster.store.scratch import ScratchRows
from reports.rundir import CheckResult, Scrub
from tests.helpers.database import SimDatabase
from tests.helpers.programs import slow_except

OURS = ("archive-uncommitted", "drop-segment", "heal-from-damaged", "scrub-skips-range")


class Controller:
    """The controller's way of calling, as :func:`cluster.gameday.watch.placement` wants it."""

    def __init__(self, db: SimDatabase) -> None:
        self.db = db

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        return self.db.sim.call(node, method, params, timeout_s)


def played(seed: int, plant: str | None = None, *, heal: bool = False) -> tuple[SimDatabase, Scrub]:
    """A cluster under load whose zone a is an island for a while, reaching only the archive; then a scrub."""
    install = load_plant(plant, DIRECTORY).module.install if plant is not None else None
    db = SimDatabase(seed, install, nodes=peers(archive=True))
    db.rate = 12.0
    db.sim.run_for(13)
    back = db.sim.partition(db.zone("a"), [*db.zone("b"), *db.zone("c")])
    db.sim.run_for(7)
    back()
    db.sim.run_for(16)
    db.settle()
    return db, scrub(db, heal=heal)


def scrub(db: SimDatabase, *, heal: bool = False) -> Scrub:
    roles = {config.name: config.role for config in db.configs if config.role in ("storage", "autoadmin")}
    zones = {config.name: config.az for config in db.configs}
    target = ScrubTarget(db.configs[0].cluster, roles, zones, SimReader(db.sim), heal=heal)
    parts = partitions(placement(Controller(db), roles))
    groups = [db.sim.run(scrub_one(SimCalls(db.sim), target, part), SCRUB_S) for part in parts]
    told = [event for event in db.sim.events if event["event"] in DAMAGE_TOLD]
    return Scrub(groups=groups, archived=True, background=told)


def judged(done: Scrub) -> dict[str, CheckResult]:
    return {
        "replicas_agree": replicas_agree.check(done),
        "archive_agrees": archive_agrees.check(done, expected=True),
    }


@pytest.mark.parametrize("name", slow_except(OURS, "drop-segment"))
def test_each_plant_fails_the_check_that_its_entry_names(name: str) -> None:
    plant = next(plant for plant in catalogue() if plant.name == name)
    db, done = played(2, name)
    with db.sim:
        check = judged(done)[plant.caught_by]
        assert check.result == "failed", check.why
        assert check.findings


def test_a_scrub_passes_without_a_bug_then_names_a_damaged_item_and_heals_its_replica() -> None:
    db, clean = played(3)
    with db.sim:
        assert {name: check.result for name, check in judged(clean).items()} == dict.fromkeys(judged(clean), "ok")
        assert all(group.reference and group.reference.segments >= 3 for group in clean.groups)
        name, replica = next((n, r) for n in db.sim.running() for r in db.replicas(n) if r.spec.table and not r.leading)
        db.sim.run(replica.rows_all())
        key, _ = replica.tree.scan()[0]
        replica.tree.apply(replica.tree.position, [(key, None)])
        replica.rows.clear(replica.applied)
        done = scrub(db, heal=True)
        assert judged(done)["replicas_agree"].result == "failed"
        (found,) = [r for group in done.groups for r in group.replicas if r.difference]
        assert (found.node, found.key, found.difference) == (name, key.hex(), "missing")
        assert found.healed_s is not None
        again = scrub(db)
        assert {check.result for check in judged(again).values()} == {"ok"}


def test_a_full_temporary_directory_makes_the_archive_check_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    def full(rows: ScratchRows) -> None:
        raise apsw.FullError("database or disk is full")

    db = SimDatabase(1, partitions=1, nodes=peers(archive=True))
    monkeypatch.setattr(ScratchRows, "__iter__", full)
    with db.sim:
        db.sim.run_for(3)
        checked = archive_agrees.check(scrub(db), expected=True)
    assert checked.result == "unknown"
    assert "(TMPDIR): database or disk is full" in checked.why
