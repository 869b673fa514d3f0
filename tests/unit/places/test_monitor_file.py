"""The monitor's file alone decides on places, maintenance and the status page, and can be edited while it runs."""

from datetime import UTC, datetime

import pytest

from canaries.model.catalog import read_catalog
from tests.helpers.alarms.places import token_of
from tests.helpers.alarms.station import url

FIRED, CLEARED = "cfa-endpoint-web fired", "cfa-endpoint-web cleared"


def maintenance(world):
    """Of ``web``, in the second and third minute."""
    start = datetime.fromtimestamp(world.began + 60, UTC).isoformat()
    return [{"start": start, "duration": "2m", "endpoints": ["web"]}]


def test_the_maintenance_of_the_monitor_counts(planned):
    planned.expect(maintenance=maintenance(planned))
    planned.start()
    assert planned.play(50) + planned.play(80, "web") + planned.play(160) == []
    assert planned.uptime() == pytest.approx((planned.uptime("api")[0] - 120, 0), abs=1)
    assert planned.outages() == []


def test_it_counts_for_late_results_too(planned):
    planned.expect(maintenance=maintenance(planned))
    planned.start()
    planned.monitor.stop()
    planned.play(50), planned.play(80, "web"), planned.play(100)
    planned.monitor.start()
    planned.play(100)
    assert (planned.uptime()[1], planned.outages()) == (0, [])


def test_that_of_the_places_does_not(planned):
    for place in planned.places.values():
        place.write("web", "api", maintenance=maintenance(planned))
    planned.start()
    assert planned.play(50) + planned.play(80, "web") + planned.play(160) == [FIRED, CLEARED]
    assert planned.uptime()[1] == pytest.approx(80, abs=5)


def test_only_the_monitor_makes_an_endpoint_public(planned):
    planned.expect(places={"endpoints": [{"name": "api", "title": "Our API", "public": True}]})
    for place in planned.places.values():
        place.write(url("web", title="Shop", public=True), url("api", title="Internal", group="internal"))
    planned.start()
    public = [one for one in read_catalog(planned.monitor.records).endpoints if one.public]
    assert [(one.name, one.title, one.group) for one in public] == [("api", "Our API", "internal")]


def test_the_log_names_an_entry_for_an_endpoint_that_no_place_probes(planned):
    planned.expect(places={"endpoints": [{"name": "web"}, {"name": "blgo"}]})
    planned.start()
    assert planned.monitor.run.run.events.read_text().count("has blgo, which") == 1


def test_a_reload_removes_and_adds_places_during_an_outage(world):
    world["c"].stop()
    assert sorted(world.play(60, "web")) == ["blackstart-place-silent-c fired", FIRED]
    world.expect("ab")
    world.monitor.reload()
    assert world.play(20, "web") == ["blackstart-place-silent-c cleared"]
    assert (list(world.shown()), world.monitor.mode.inbox.place_of(token_of("c"))) == (["a", "b"], None)
    world.expect("abc")
    world.monitor.reload()
    world["c"].start()
    assert world.play(40, "web") + world.play(60) == [CLEARED]
    assert world.shown()["c"].is_reporting


def test_a_reload_changes_how_many_must_agree(world):
    world["a"].failing = {"web"}
    assert world.play(60) == ["blackstart-place-disagrees-a fired"]
    world.expect(places={"agree": 1})
    world.monitor.reload()
    assert FIRED in world.play(60)


@pytest.mark.parametrize(("names", "places"), [("ab", {"listen": "127.0.0.1:1"}), (["a", "monitor"], {})])
def test_a_refused_edit_changes_nothing(world, names, places):
    world.expect(names, places=places)
    world.monitor.reload()
    assert world.play(60, "web") == ["blackstart-watch-file-refused fired", FIRED]
    assert world.monitor.mode.inbox.place_of(token_of("c")) == "c"


def test_the_monitor_follows_the_endpoints_of_its_places(world):
    assert world.play(60, "web") == [FIRED]
    for place in world.places.values():
        place.write("web", "new")
        place.reload()
        assert world.play(20, "web") == []
    assert world.monitor.watch.board.zones == ("new", "web")
    assert world.play(60) + world.play(60, "new") == [CLEARED, "cfa-endpoint-new fired"]


def test_no_token_is_stored(world):
    world.play(60, "web")
    token = token_of("a")
    for mistake in ([token], {"a": token}, [{"a": token}], [{"name": "a", "token": f"{token} x"}]):
        world.expect(places={"expected": mistake})
        world.monitor.reload()
    world.monitor.file.write_text(f"version: 1\nplaces:\n  expected: [{{name: a, token: {token}]\n")
    world.monitor.reload()
    world.close()
    stored = [path for path in world.home.glob("*/runs/**/*") if path.is_file()]
    assert len(stored) > 20
    assert [path for path in stored if token.encode() in path.read_bytes()] == []
