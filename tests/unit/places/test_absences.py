"""Somebody is paged, and nothing is lost, while the monitor, a place or the link between them is away."""

import pytest

from canaries.history.incidents import read_alarms
from tests.helpers.alarms.places import DATABASE

FIRED, CLEARED = "cfa-endpoint-web fired", "cfa-endpoint-web cleared"


def of_monitor(pages):
    """Those that the monitor sends, but for its warnings of silent places."""
    return [page for page in pages if ": " not in page and "place-silent" not in page]


def of_place(name, pages):
    return [page.removeprefix(f"{name}: ") for page in pages if page.startswith(f"{name}: ")]


def cut_off(world, names, is_cut_off=True):
    for name in names:
        world[name].is_cut_off = is_cut_off


def test_the_monitor_and_a_place_lose_power_and_meanwhile_the_service_dies(world):
    assert world.play(60) == []
    world.monitor.lose_power()
    world["c"].lose_power()
    pages = world.play(20) + world.play(60, "web") + world.play(40)
    assert of_place("a", pages) == of_place("b", pages) == ["blackstart-monitor-silent fired", FIRED, CLEARED]
    assert {(one.labels["place"], one.severity) for one in world.latest} == {("a", "critical"), ("b", "critical")}
    world.monitor.start()
    world["c"].start()
    assert world.play(200) == ["a: blackstart-monitor-silent cleared", "b: blackstart-monitor-silent cleared"]
    assert world.outages() == [pytest.approx((105, 165), abs=7)]
    assert world.uptime()[1] == pytest.approx(60, abs=7)
    assert world.uptime()[0] > world.elapsed_s - 130


def test_an_outage_that_still_lasts_pages_and_keeps_its_beginning(world):
    world.monitor.stop()
    world.play(120, "web")
    world.monitor.start()
    assert of_monitor(world.play(140, "web")) == [FIRED]
    pages = world.play(160)
    assert of_monitor(pages) == of_place("a", pages) == [CLEARED]
    assert world.outages() == [pytest.approx((25, 285), abs=7)]


def test_an_outage_that_ends_while_the_monitor_is_away_keeps_its_end(world):
    assert world.play(60, "web") == [FIRED]
    world.monitor.stop()
    world.play(30, "web")
    world.play(120)
    world.monitor.start()
    assert of_monitor(world.play(200)) == [CLEARED]
    assert world.outages() == [pytest.approx((25, 115), abs=7)]


def test_late_results_that_overrule_the_only_voter_give_back_the_uptime_and_leave_its_alarm(world):
    cut_off(world, "bc")
    world["a"].failing = {"web"}
    pages = world.play(80)
    world["a"].failing = set()
    assert of_monitor(pages + world.play(140)) == [FIRED, CLEARED]
    assert world.uptime()[1] > 60
    (told,) = world.outages()
    cut_off(world, "bc", False)
    assert of_monitor(world.play(140)) == []
    assert (world.uptime()[1], world.outages()) == (0, [told])


def test_late_results_show_an_outage_and_page_nobody(world):
    cut_off(world, "bc")
    world["b"].failing = world["c"].failing = {"web"}
    world.play(80)
    world["b"].failing = world["c"].failing = set()
    world.play(140)
    cut_off(world, "bc", False)
    assert of_monitor(world.play(140)) == []
    assert world.outages() == [pytest.approx((25, 105), abs=7)]
    assert world.uptime()[1] == pytest.approx(77, abs=5)


def test_places_page_while_the_loop_of_the_monitor_hangs(world):
    world.monitor.hangs = True
    assert of_place("a", world.play(60)) == ["blackstart-monitor-silent fired"]
    world.monitor.hangs = False
    assert world.play(60) == [f"{name}: blackstart-monitor-silent cleared" for name in "abc"]


@pytest.mark.parametrize("name", ["monitor", "a"])
@pytest.mark.parametrize("down", [(), ("web",)])
def test_a_restart_pages_nobody(world, name, down):
    host = world.places.get(name, world.monitor)
    assert world.play(60, *down) == [FIRED] * len(down)
    host.stop()
    pages = world.play(10, *down)
    host.start()
    assert pages + world.play(60, *down) == []
    assert world.play(160) == [CLEARED] * len(down)
    assert world.outages() == [pytest.approx((25, 155), abs=7)] * len(down)
    assert world.uptime()[1] == pytest.approx(130 * len(down), abs=5)


def test_the_alarms_of_a_monitors_own_endpoints_go_on_before_any_report(planned):
    planned.expect(own=["web", "api"])
    alarms = ["cfa-availability", "cfa-endpoint-api", "cfa-endpoint-web"]
    planned.monitor.start()
    assert sorted(of_monitor(planned.play(100, "web", "api"))) == [f"{name} fired" for name in alarms]
    planned.monitor.stop()
    planned.monitor.mode.journal.path.unlink()  # as if it had stood alone so far
    planned.monitor.start()
    assert of_monitor(planned.play(40, "web", "api")) == []
    assert sorted(of_monitor(planned.play(60))) == [f"{name} cleared" for name in alarms]


def test_a_restart_of_the_monitor_keeps_its_warnings(world):
    world["c"].stop()
    world["b"].failing = {"web"}
    assert sorted(world.play(80)) == ["blackstart-place-disagrees-b fired", "blackstart-place-silent-c fired"]
    world.monitor.start()
    assert world.play(80) == []
    world["c"].start()
    world["b"].failing = set()
    assert sorted(world.play(60)) == ["blackstart-place-disagrees-b cleared", "blackstart-place-silent-c cleared"]


def test_a_place_keeps_its_records_across_a_power_cut(world):
    world.monitor.stop()
    world.play(60, "web")
    world.play(100)
    for place in world.places.values():
        place.lose_power()
    world.play(20)
    for host in world.hosts:
        host.start()
    assert of_monitor(world.play(160)) == []
    assert world.outages() == [pytest.approx((25, 85), abs=7)]


def test_a_place_reports_its_own_alarms(world):
    world["a"].file.write_text("{")
    world["a"].reload()
    assert world.play(10) == ["blackstart-watch-file-refused-a fired"]
    assert world.latest[0].labels["place"] == "a"
    world["a"].write("web", "api")
    world["a"].reload()
    assert world.play(10) == ["blackstart-watch-file-refused-a cleared"]


class TestLostData:
    @pytest.fixture
    def world(self, planned):
        for place in planned.places.values():
            place.write(DATABASE)
        planned.start()
        return planned

    def test_it_pages_once_from_any_place(self, world):
        world["b"].find("db", "data-lost", "3 writes are gone")
        assert world.play(10) == ["data-lost-db fired"]
        world["a"].find("db", "data-lost", "2 writes are gone")
        assert world.play(10) == []
        for host in (world.monitor, world["b"]):
            host.start()
            assert world.play(20) == []
        world["a"].find("db", "data-lost", "")
        assert world.play(10) == []
        world["b"].find("db", "data-lost", "")
        assert world.play(10) == ["data-lost-db cleared"]

    @pytest.mark.parametrize("restarts", [False, True])
    @pytest.mark.parametrize("comes_back", [False, True])
    def test_it_holds_while_its_place_is_silent(self, world, restarts, comes_back):
        world["b"].find("db", "data-lost", "3 writes are gone")
        assert world.play(10) == ["data-lost-db fired"]
        world["b"].is_cut_off = True
        world["b"].find("db", "data-lost", "")
        if restarts:
            world.monitor.start()
        assert of_monitor(world.play(60 if restarts else 960)) == []
        if comes_back:
            world["b"].is_cut_off = False
        else:
            world.expect("ac")
            world.monitor.reload()
        assert of_monitor(world.play(10)) == ["data-lost-db cleared"]

    def test_it_pages_however_late_it_is_delivered(self, world):
        world.monitor.stop()
        world["b"].find("db", "data-lost", "3 writes are gone")
        assert "b: data-lost-db fired" in world.play(40)
        world["b"].find("db", "data-lost", "")
        world.play(10)
        world.monitor.start()
        assert of_monitor(world.play(30)) == ["data-lost-db fired", "data-lost-db cleared"]
        assert [one.topic for one in read_alarms(world.monitor.records, "db")] == ["data"]


def test_a_link_that_comes_and_goes_makes_no_outage_of_one_failure(planned):
    for place in planned.places.values():
        place.write(DATABASE, interval=300)
    planned.start()
    pages = planned.play(270) + planned.play(20, "db")
    for _ in range(8):
        cut_off(planned, "abc")
        pages += planned.play(2)
        cut_off(planned, "abc", False)
        pages += planned.play(12)
    assert pages == []
