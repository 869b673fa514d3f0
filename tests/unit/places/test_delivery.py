"""A place's records reach the monitor once, the fresh ones first; and its sources' counts add up there."""

import random
import sqlite3
from contextlib import closing
from unittest.mock import patch

import pytest

from canaries.history.series import select
from canaries.model.counts import Counts, Labels, Requests, UnreadableSource
from canaries.places import spool
from canaries.places.report import KEPT_S, RECORDS_MAX, Condition, Slice
from canaries.places.reporter import Unheard
from tests.helpers.alarms.station import VirtualHost

LOSS = Condition("db", "data-lost", "3 writes are gone")


@pytest.fixture
def kept(tmp_path):
    with closing(spool.Spool(tmp_path, VirtualHost(lambda: 0.0))) as opened:
        yield opened


def test_lost_data_and_the_newest_records_go_first(kept):
    kept.add(LOSS, 0.0)
    for minute in range(1, RECORDS_MAX + 10):
        kept.add(Slice(60.0, ["web"], {}), 60.0 * minute)
    first, waiting = kept.batch()
    kept.remove({record.id for record in first})
    minutes = [record.at_s / 60 for record in (*first, *kept.batch()[0])]
    assert (minutes, waiting) == ([0, *range(RECORDS_MAX + 9, 0, -1)], 10)


@pytest.mark.parametrize(("bytes_max", "step_s"), [(1500, 60.0), (spool.BYTES_MAX, KEPT_S / 10)])
def test_beyond_its_limits_a_spool_drops_the_oldest_but_never_lost_data(kept, monkeypatch, bytes_max, step_s):
    monkeypatch.setattr(spool, "BYTES_MAX", bytes_max)
    kept.add(LOSS, 0.0)
    for step in range(1, 41):
        kept.add(Slice(60.0, ["web"], {}), step * step_s)
    loss, *slices = kept.batch()[0]
    assert loss.content == LOSS
    assert 5 <= len(slices) <= 11
    assert [record.at_s / step_s for record in slices] == [40 - age for age in range(len(slices))]


def with_logs(world, **fields):
    """Starts a world in which each place counts requests, and returns the counts of all."""
    total = Counts()

    def count(span):
        counts = Counts()
        counts.add(Labels(route="/cart"), "server_error" if "cart" in world.down else "ok", 20)
        total.add_all(counts)
        return counts

    world.expect(sources=[{"name": "log", "from-places": True, **fields}])
    for place in world.places.values():
        place.write("web", "api", sources=[{"name": "log", "access-log": str(place.home / "access.log"), **fields}])
        place.traffic["log"] = count
    world.start()
    return total


def counted(world):
    """The requests in the monitor's history by zone, once the places have stopped counting."""
    for place in world.places.values():
        place.traffic.clear()
    world.play(60)
    query = "SELECT az, total(ok + server_error) FROM requests JOIN labels USING (id) WHERE source = 'log' GROUP BY 1"
    return dict(select(world.monitor.records / "sources.sqlite", query))


def test_the_counts_of_the_places_page_once(planned):
    total = with_logs(planned, alarms=True)
    planned.play(60)
    assert planned.play(120, "cart") == ["cfa-source-log-/cart fired"]
    assert counted(planned) == dict.fromkeys("abc", total[Labels(route="/cart")].total / 3)


def test_records_count_once_when_answers_are_lost_and_the_monitor_restarts(planned):
    total, chance = with_logs(planned), random.Random(1)
    send = planned["a"].reporter._send

    def losing_answers(report):
        answer = send(report)
        if chance.random() < 0.4:
            raise Unheard("does not answer")
        return answer

    planned["a"].reporter._send = losing_answers
    planned.play(100)
    planned.monitor.stop()
    planned.play(140)
    planned.monitor.start()
    assert sum(counted(planned).values()) == total[Labels(route="/cart")].total
    assert len({planned.delivered()[name] for name in "abc"}) == 1


@pytest.mark.parametrize(("route", "requests", "arrived"), [("/" + "x" * 999, 5, {"a": 5}), ("/", -5, {})])
def test_odd_counts_do_not_get_the_reports_of_a_place_refused(planned, route, requests, arrived):
    with_logs(planned)
    before, odd = counted(planned), [Counts({Labels(route=route): Requests(ok=requests)})]
    planned["a"].traffic["log"] = lambda span: odd.pop() if odd else Counts()
    assert planned.play(40) == []
    assert {az: count - before[az] for az, count in counted(planned).items() if count != before[az]} == arrived


def test_late_counts_of_errors_page_nobody(planned):
    with_logs(planned, alarms=True)
    planned.monitor.stop()
    planned.play(120, "cart")
    planned.play(120)
    planned.monitor.start()
    assert [page for page in planned.play(100) if ": " not in page] == []


def test_a_source_that_one_place_cannot_read_is_named(planned):
    def unreadable(span):
        raise UnreadableSource("has no file")

    with_logs(planned)
    planned["b"].traffic["log"] = unreadable
    assert planned.play(160) == ["blackstart-source-silent-log-b fired"]


def test_a_full_disk_of_the_monitor_stops_no_page_and_loses_no_slice(world):
    full = sqlite3.OperationalError("database or disk is full")
    with patch.object(world.monitor.mode.journal, "_transaction", side_effect=full):
        pages = world.play(60, "web") + world.play(100)
    assert [page for page in pages if "disk-full" not in page] == ["cfa-endpoint-web fired", "cfa-endpoint-web cleared"]
    world.play(70)
    assert world.uptime()[1] == pytest.approx(60, abs=5)
