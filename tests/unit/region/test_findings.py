"""What the monitor makes of a cluster's polls: its nodes, its copies and its scrub."""

from contextlib import closing

import pytest

from blackstart.nodes import GroupView
from canaries.alarms.findings import Finding, Findings
from canaries.history.silences import set_silence, subjects_in
from canaries.history.whereabouts import announce
from canaries.model.config import Endpoint
from chaos.engine.view import WatchedGroup
from chaos.machines.claims import GAME_DAY, Use
from cluster.gameday.damage import Damage, announce_ledger
from cluster.gameday.releases.watchers import Watchers
from cluster.monitoring import scrub_watch
from cluster.monitoring.ailments import Ailments, rules_of
from reports.rundir.ledger import DamageEntry, append_damage
from tests.helpers.alarms.rig import canary_rig

PLACES = {f"{role}-{az}": (role, "one") for role in ("gac", "autoadmin", "storage") for az in "abc"}
RULES = [*rules_of(role for role, _ in PLACES.values()), *scrub_watch.RULES]


class Cluster:
    def __init__(self):
        self.ailments, self.scrub, self.findings = Ailments(), scrub_watch.ScrubWatch(), Findings(RULES)
        self.now, self.changes = 0, []

    def play(self, seconds, find):
        """Returns the alarms that are on afterwards."""
        for _ in range(seconds):
            self.now += 1
            self.changes += self.findings.take(find(), self.now)
        return {name for name, alarm in self.findings.alarms.items() if alarm.firing}

    def without(self, seconds, *nodes, places=PLACES, status=None):
        said = {name: status if name in nodes else {} for name in places}
        return self.play(seconds, lambda: self.ailments.of_nodes(places, said, self.now))

    def with_copies(self, seconds, why=""):
        group = WatchedGroup(GroupView("g", "orders", (), None), not why, 1, why)
        return self.play(seconds, lambda: self.ailments.of_groups([group], self.now))

    def scrubbed(self, seconds, found=0, tables=(("g", "orders"),), **check):
        verified = {"g": {"replicas": {"age_s": 1, "overdue": False, "problem": "it differs"} | check}}
        said = {"storage-a": {"scrub": {"found": found}, "replicas": [], "verified": verified}}
        return self.play(seconds, lambda: self.scrub.take(said, dict(tables), self.now))


@pytest.mark.parametrize(
    ("down", "alarms"),
    [
        (["gac-a"], {"nodes-down-gac"}),
        (["gac-a", "gac-b"], {"nodes-down-gac"}),
        (["gac-a", "gac-b", "gac-c"], {"nodes-down-gac", "role-lost-gac"}),
        (["autoadmin-a", "autoadmin-b"], {"nodes-down-autoadmin", "role-lost-autoadmin"}),
    ],
)
def test_nodes_that_stay_down_warn_and_a_lost_role_is_critical(down, alarms):
    cluster = Cluster()
    assert [cluster.without(8, *down), cluster.without(1), cluster.without(8, *down)] == [set()] * 3
    assert cluster.without(3, *down) == alarms
    assert {change.began_s for change in cluster.changes} == {10}
    assert cluster.without(1) == set()


def test_a_role_is_lost_if_one_region_has_none_of_it():
    places = {"gac-a": ("gac", "one"), "gac-d": ("gac", "two")}
    assert "role-lost-gac" in Cluster().without(11, "gac-d", places=places)


def test_a_node_whose_disk_has_failed_is_down_and_a_further_node_is_told():
    cluster = Cluster()
    assert cluster.without(11, "storage-a", status={"disk_trouble": "EIO"}) == {"nodes-down-storage"}
    cluster.without(1, "storage-a", "storage-c")
    cluster.without(11, "storage-a", "storage-b")
    fired = [change.why for change in cluster.changes if change.state == "fired"]
    assert fired == ["storage-a is down", "storage-a and storage-b are down"]


def test_a_restarted_monitor_clears_nothing_before_it_knows():
    cluster = Cluster()
    for alarm in cluster.findings.alarms.values():
        alarm.firing = True
    assert cluster.play(1, lambda: cluster.ailments.of_nodes(PLACES, {}, 0)) == set(cluster.findings.alarms)
    assert {"nodes-down-gac", "role-lost-gac"} <= cluster.without(1, "gac-a", "gac-b", "gac-c")
    assert "redundancy-lost" in cluster.with_copies(1, "no leader")
    assert scrub_watch.UNREPAIRED in cluster.play(1, lambda: cluster.scrub.take({"storage-a": None}, {}, 0))
    assert scrub_watch.UNREPAIRED in cluster.scrubbed(1, age_s=None)
    assert scrub_watch.UNREPAIRED not in cluster.scrubbed(1)


def test_a_partition_without_its_copies_warns_and_is_critical_after_five_minutes():
    cluster = Cluster()
    assert cluster.with_copies(10, "no leader") == set()
    assert cluster.with_copies(10, "2 voters") == {"redundancy-low"}
    assert cluster.with_copies(290, "2 voters") == {"redundancy-low", "redundancy-lost"}
    assert cluster.with_copies(1) == set()


def test_a_repair_between_two_polls_still_warns():
    cluster = Cluster()
    assert cluster.scrubbed(1, found=7) == set()
    assert cluster.scrubbed(1, found=8) == {scrub_watch.DIFFERS}
    assert cluster.scrubbed(10, found=8) == set()


def test_a_failed_repair_outlasts_a_new_leader_until_the_check_passes_or_the_table_goes():
    both = {scrub_watch.DIFFERS, scrub_watch.UNREPAIRED}
    for end in ({"age_s": 2}, {"tables": {}}):
        cluster = Cluster()
        assert cluster.scrubbed(1, differences=1) == {scrub_watch.DIFFERS}
        assert cluster.scrubbed(1, differences=2) == both
        assert cluster.scrubbed(30, age_s=None) == cluster.scrubbed(30, age_s=500) == both
        assert cluster.scrub.rows()[0]["differing"] == 1
        assert cluster.scrubbed(1, **end) == set()


def test_an_overdue_scrub_warns():
    cluster = Cluster()
    assert cluster.scrubbed(200, overdue=True) == cluster.scrubbed(1, age_s=None) == set()
    assert cluster.scrubbed(101, overdue=True) == cluster.scrubbed(1, age_s=None) == {scrub_watch.OVERDUE}
    assert cluster.scrubbed(1) == set()


@pytest.mark.parametrize(("pattern", "pages"), [("a", True), ("*", False), ("gac", False)])
def test_a_lost_role_is_silenced_with_its_name_or_all_zones_but_not_with_one(tmp_path, pattern, pages):
    found, zones = {}, [Endpoint(az, "u") for az in "abc"]
    with canary_rig(tmp_path, endpoints=zones, each="zone", findings=RULES, find=lambda now_s: found) as rig:
        set_silence(tmp_path, pattern, rig.host.wall_s(), rig.host.wall_s() + 600, "planned")
        rig.play(20, 200)
        assert "gac" in subjects_in(rig.run.run.canaries)
        found["role-lost-gac"] = Finding("all are down", rig.now)
        rig.play(5, 200)
        assert bool(rig.pages()) == pages


def test_a_lost_role_pages_shows_on_the_dashboard_and_rolls_back_no_deployment(tmp_path):
    found = {}
    zones = [Endpoint(az, "u") for az in "abc"]
    with canary_rig(tmp_path, endpoints=zones, each="zone", findings=RULES, find=lambda now_s: found) as rig:
        announce(tmp_path, rig.run.run.path)
        rig.play(20, 200)
        found["role-lost-gac"] = Finding("all are down", rig.now)
        rig.play(2, 200)
        (notice,) = rig.notices()
        assert (notice.alarm, notice.severity, notice.subject) == ("role-lost-gac", "critical", "gac")
        assert rig.page()["banner"][:3] == ("bad", "Alarm", "The cluster is impaired.")
        with closing(Watchers(tmp_path)) as gate:
            assert gate.firing() == []
            rig.play(20, lambda zone: 500 if zone == "a" else 200)
            assert "cfa-zone-a" in gate.firing()
        assert len({notice.incident for notice in rig.notices()}) == 1


def test_damage_is_an_active_fault_until_it_is_repaired_or_its_game_day_has_ended(tmp_path):
    by_hand, of_day = tmp_path / "own.jsonl", tmp_path / "day" / "corruption.jsonl"
    of_day.parent.mkdir()

    def record(ledger, id_, node, **fields):
        place = {"file": "f", "mode": "bit-flip", "offset": 0, "length": 1, "old": "", "new": "", "injected_s": 0}
        append_damage(ledger, DamageEntry(id=id_, node=node, fault="rot", live=True, **place, **fields))

    record(by_hand, "h0.0", "a", repaired_s=1)
    damage = Damage(tmp_path, by_hand)
    with Use(tmp_path, GAME_DAY, "day"):
        announce_ledger(tmp_path, of_day)
        record(by_hand, "h1.0", "b", repaired_s=1)
        record(of_day, "f1.0", "c")
        record(of_day, "f1.1", "d", repaired_s=1)
        assert list(damage.look().values()) == [["b"], ["c", "d"]]
        assert list(damage.look().values()) == [["c", "d"]]
    assert damage.look() == {}
