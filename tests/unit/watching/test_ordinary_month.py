"""What happens to a monitor in an ordinary month: edits, maintenance, silences, game days and a full disk."""

import json
from contextlib import closing
from datetime import UTC, datetime

import pytest

from canaries.history.breakdown import read_breakdown
from canaries.history.incidents import read_alarms, read_failures
from canaries.history.requests import FILE
from canaries.history.silences import set_silence
from canaries.model.catalog import read_catalog
from canaries.watch.maintenance import PlannedPeriod
from reports.rundir import read_events
from tests.helpers.alarms.footprint import footprint_of
from tests.helpers.alarms.monitor import Monitor
from tests.helpers.alarms.station import url

FIRED, CLEARED = ["cfa-endpoint-a fired"], ["cfa-endpoint-a cleared"]
SLOW = {"rules": [{"alert": "slow", "latency": {"within": "1s", "threshold": "90%"}}]}


@pytest.fixture
def monitor(tmp_path):
    with closing(Monitor(tmp_path)) as made:
        made.write("a", "b")
        yield made


def from_now(monitor, seconds, *endpoints):
    start = datetime.fromtimestamp(monitor.now, UTC).isoformat()
    return [{"start": start, "duration": f"{seconds}s", "endpoints": endpoints}]


@pytest.mark.parametrize("how", ["reload", "start"])
def test_an_endpoint_that_is_added_during_an_outage_changes_nothing_else(monitor, how):
    monitor.start()
    monitor.play(310)
    assert monitor.play(40, "a") == FIRED
    monitor.write("a", "b", "c")
    getattr(monitor, how)()
    assert monitor.play(10, "a") == []
    assert monitor.play(900) == CLEARED
    assert monitor.stored()["b"][0] >= monitor.stored()["c"][0] + 30
    assert monitor.run.run.read_plan().extra["watched"] == "endpoints a and b"
    assert [entry.name for entry in read_catalog(monitor.records).endpoints] == ["a", "b", "c"]
    assert [bool(incident.cleared) for incident in read_alarms(monitor.records, "a")] == [True]
    assert len(read_failures(monitor.records, "a")) == 5


def test_a_chat_gets_one_page_and_one_all_clear_for_an_outage_whose_alarms_change_far_apart(monitor):
    monitor.write("a", "b", "c", interval=30, window=120)
    monitor.start()
    for seconds, failing in ((120, ""), (20, "a"), (450, "ab"), (20, "b"), (600, "")):
        monitor.play(seconds, *failing)
    assert [news for news, _ in monitor.chat() if news != "update"] == ["began", "over"]
    assert monitor.messages[0].seen.failing == ("a", "b")
    assert {"a", "b"} <= {notice.subject for notice in monitor.messages[-1].notices}


def test_a_chat_waits_no_longer_than_a_program(monitor):
    monitor.write("a", "b", "c", interval=30, window=120)
    monitor.start()
    assert monitor.play(20, "a") + monitor.chat() == []
    assert (monitor.play(10, "a"), monitor.chat()) == (FIRED, [("began", ["a"])])


def test_an_edit_does_not_delay_a_page(monitor):
    monitor.start()
    monitor.play(20, "a")
    monitor.write("a", "c")
    monitor.reload()
    assert monitor.play(10, "a") == FIRED


def test_a_half_saved_file_clears_no_alarm(monitor):
    monitor.start()
    monitor.play(40, "a")
    for names in ("b", "ab"):
        monitor.write(*names)
        monitor.reload()
        assert monitor.play(10, "a") == []


def test_a_removed_endpoint_ends_its_alarms_and_keeps_its_history(monitor):
    monitor.start()
    monitor.play(310, "a")
    monitor.write("b")
    monitor.reload()
    assert monitor.play(20, "a") == [], "the file may be half saved"
    assert monitor.play(280, "a") == CLEARED
    assert monitor.stored()["a"] == (33, 0)
    assert b'az="a"' not in monitor.watch.meter.text()


@pytest.mark.parametrize(
    ("endpoints", "fields", "why"),
    [
        ([], {}, "endpoints"),
        (["a", url("b", method="POST", body="{}")], {}, "--allow-writes"),
        (["a", {"url": "https://dynamodb.us-east-1.amazonaws.com"}], {}, "DynamoDB endpoints needs a restart"),
        (["a"], {"window": 60}, "'window' needs a restart"),
    ],
)
def test_an_edit_that_is_refused_is_reported_and_leaves_the_old_file_in_force(monitor, endpoints, fields, why):
    monitor.start()
    before = monitor.fleet.endpoints
    monitor.write(*endpoints, **fields)
    monitor.reload()
    assert monitor.play(40, "a") == ["blackstart-watch-file-refused fired", *FIRED]
    assert why in monitor.run.run.events.read_text()
    assert monitor.fleet.endpoints == before
    monitor.write("a", "b")
    monitor.reload()
    assert monitor.play(10) == ["blackstart-watch-file-refused cleared"]


def test_a_refused_edit_logs_no_secret(monitor, monkeypatch):
    monkeypatch.setenv("TOKEN", "open-sesame")
    monitor.start()
    monitor.write(url("a", headers="Bearer ${TOKEN}"))
    monitor.reload()
    assert "headers" in monitor.run.run.events.read_text()
    assert "sesame" not in monitor.run.run.events.read_text()


def test_the_directories_that_an_earlier_release_began_at_each_edit_are_taken_over_once(monitor):
    out = monitor.out
    out.mkdir()
    for names in ("ab", "abc"):
        monitor.write(*names)
        monitor.out = monitor.home / names
        monitor.start()
        monitor.play(310)
        monitor.close()
        plan = json.loads(monitor.run.run.plan.read_text())
        del plan["extra"]["fingerprint"]
        monitor.run.run.plan.write_text(json.dumps(plan))
        monitor.run.run.path.rename(out / monitor.run.run.path.name)
    monitor.out = out
    for names in ("abc", "abcd", "ab"):
        monitor.write(*names)
        monitor.start()
        assert monitor.stored() == {"a": (60, 60), "b": (60, 60), "c": (30, 30)}
        assert read_breakdown(monitor.records / FILE, [], 0)[0].requests.ok == 150


@pytest.mark.parametrize(("disabled", "pages"), [([], FIRED), (["cfa-endpoint-b"], FIRED), (["cfa-*"], [])])
def test_the_fast_alarm_stays_beside_rules_unless_it_is_turned_off(monitor, disabled, pages):
    monitor.start(SLOW | {"disable": disabled})
    assert monitor.play(40, "a") == pages


def test_an_endpoint_has_its_own_objective_and_labels(monitor):
    monitor.write(url("a", latency="100ms", group="shop", labels={"team": "x"}), url("b", latency="1s"))
    monitor.start()
    assert monitor.play(610, ms=500) == ["slow-a fired"]
    assert (monitor.latest[0].severity, monitor.latest[0].labels) == ("warning", {"group": "shop", "team": "x"})
    assert "slow-b fired" not in monitor.play(900, "b")


@pytest.mark.parametrize(("kind", "failures"), [("maintenance", 0), ("silences", 119)])
def test_what_recovers_just_before_the_end_pages_nobody(monitor, kind, failures):
    monitor.write("a", "b", **{kind: from_now(monitor, 1200, "a")})
    monitor.start()
    assert monitor.play(1190, "a") + monitor.play(1800) == []
    sent, good = monitor.stored()["a"]
    assert sent - good == failures


@pytest.mark.parametrize("kind", ["maintenance", "silences"])
def test_what_still_fails_at_the_end_pages_then_and_others_page_meanwhile(monitor, kind):
    monitor.write(url("a", group="shop"), "b", **{kind: from_now(monitor, 1205, "shop")})
    monitor.start()
    assert monitor.play(900, "a") == []
    monitor.start()
    assert monitor.play(30, "a", "b") == ["cfa-endpoint-b fired"]
    assert monitor.play(270, "a") == ["cfa-endpoint-b cleared"]
    assert FIRED[0] in monitor.play(10, "a")


def test_a_silence_by_hand_holds_back_all_but_lost_data(monitor):
    monitor.write({"name": "a", "client": "redis", "host": "127.0.0.1"})
    monitor.start(may_write=True)
    set_silence(monitor.out, "*", monitor.now, monitor.now + 600, "a move")
    monitor.fleet.events.append({"event": "condition", "endpoint": "a", "kind": "data-lost", "why": "gone"})
    assert monitor.play(60, "a") == ["data-lost-a fired"]
    set_silence(monitor.out, "*", monitor.now, monitor.now, "")
    assert monitor.play(10, "a") == FIRED


@pytest.mark.parametrize(
    ("now", "begin"),
    [("03-20T12:00", "03-21T22:30"), ("03-22T00:29", "03-21T22:30"), ("03-22T00:30", "03-28T21:30")],
)
def test_weekly_maintenance_follows_its_time_zone_across_midnight_and_into_summer(now, begin):
    period = PlannedPeriod.model_validate({"every": "sun 23:30", "duration": "2h", "time-zone": "Europe/Berlin"})
    now, begin = (datetime.fromisoformat(f"2027-{text}Z").timestamp() for text in (now, begin))
    assert period.next_span(now).begin == begin


@pytest.mark.parametrize("start", ["2027-03-14 2:00", "2027-03-14 01:00:00 UTC", "2027-03-14T03:00+02:00"])
def test_a_start_may_have_a_time_zone_of_its_own(start):
    period = PlannedPeriod.model_validate({"start": start, "duration": 60, "time-zone": "Europe/Berlin"})
    assert period.next_span(0).begin == datetime(2027, 3, 14, 1, tzinfo=UTC).timestamp()


def test_only_what_a_game_day_explains_is_labelled_as_practice(monitor):
    monitor.write(url("a", targets=str(monitor.file)), "b")
    monitor.start()
    monitor.faults = ["power cut"]
    monitor.play(610, "a")
    assert [notice.game_day for notice in monitor.latest] == ["power cut", "power cut"]
    monitor.play(40, "a", "b")
    assert [notice.game_day for notice in monitor.latest] == [""]
    monitor.faults = []
    monitor.play(1500)
    monitor.play(40, "a")
    assert [notice.game_day for notice in monitor.latest] == [""]


def test_beside_a_full_disk_it_pages_and_later_records_what_it_has_kept(monitor):
    monitor.start()
    monitor.host.is_full = True
    assert monitor.play(310, "a") == ["blackstart-disk-full fired", *FIRED]
    assert monitor.stored() == {}
    assert monitor.page()["banner"].word == "Disk full"
    monitor.host.is_full = False
    assert monitor.play(10) == ["blackstart-disk-full cleared"]
    assert monitor.page()["banner"].word == "Recovering"
    assert monitor.stored() == {"a": (30, 0), "b": (30, 30)}
    assert sum(event["event"] == "alarm" for event in read_events(monitor.run.run.events)[0]) == 3


def test_a_reboot_that_cannot_copy_the_history_goes_on_in_the_old_directory(monitor):
    monitor.start()
    monitor.play(40, "a")
    monitor.close()
    old = monitor.run.run.path.rename(monitor.out / f"20200101T000000Z-canaries-{monitor.run.watched.id}")
    monitor.host.booted = monitor.now
    (old / "canaries/endpoints.json").mkdir()  # to copy it fails, as on a full disk
    monitor.start()
    assert monitor.play(610) == CLEARED
    assert list(monitor.out.iterdir()) == [old]


def test_the_outbox_forgets_an_alarm_a_month_after_it_has_cleared(monitor):
    monitor.now -= 40 * 86400
    monitor.start()
    is_kept = []
    for failing in "baa":
        monitor.play(40, failing)
        monitor.play(900)
        is_kept.append("cfa-endpoint-b" in monitor.notifier._cleared)
        monitor.look(monitor.now + 16 * 86400)
    assert is_kept == [True, True, False]


@pytest.mark.slow
@pytest.mark.deterministic
@pytest.mark.timeout(1800)
def test_memory_and_disk_level_off_over_60_days_with_an_edit_and_six_outages_a_day(monitor):
    monitor.now -= 60 * 86400
    monitor.start()
    used = {}
    for day in range(1, 61):
        monitor.write("a", "b", f"of-day-{day:02}")
        monitor.reload()
        for _ in range(6):
            assert FIRED[0] in monitor.play(1200, "a", f"of-day-{day:02}", every_s=300)
            monitor.play(13200, every_s=300)
        monitor.chat()  # or the test would keep every message
        used[day] = footprint_of(monitor.records)
    print({day: used[day] for day in (10, 20, 40, 50, 60)})
    assert used[60].row_bytes < used[40].row_bytes + 2000
    assert used[60].file_bytes < used[40].file_bytes * 1.02
    assert used[60].objects < used[40].objects + 1000
