"""Edits of the notify file are put into force, and no saved file ends the monitor."""

import json
import signal
import sqlite3
from contextlib import closing
from unittest.mock import patch

import pytest

from blackstart._shared.documents.problems import DocumentError
from blackstart.errors import InputError
from canaries.monitor.reloading import Reloader, reloading
from reports.rundir import read_events
from tests.helpers.alarms.monitor import Monitor
from tests.helpers.alarms.station import url
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.receiver import receiving

FIRED, CLEARED = ("cfa-endpoint-a", "fired"), ("cfa-endpoint-a", "cleared")
REFUSED = "blackstart-notify-file-refused"
LOW = {"alert": "low", "availability": {"threshold": "50%"}}
SECRET = "open-sesame-42"


@pytest.fixture
def monitor(tmp_path):
    with closing(Monitor(tmp_path)) as made:
        made.write(url("a", group="web"), "b")
        yield made


@pytest.fixture
def hook():
    with receiving() as receiver:
        yield receiver


def write_receivers(monitor, **receivers):
    listed = [{"name": name, **fields} for name, fields in receivers.items()]
    monitor.notify_file.write_text(json.dumps({"version": 1, "receivers": listed}))


def test_an_edit_corrects_an_address_and_adds_a_receiver_during_an_outage(monitor, hook):
    with receiving(answer=lambda number: 404) as wrong, receiving() as added:
        write_receivers(monitor, hook={"webhook": wrong.url})
        monitor.start()
        monitor.play(40, "a")
        wait_until(lambda: wrong.heard)
        write_receivers(monitor, hook={"webhook": hook.url}, added={"webhook": added.url})
        monitor.reload()
        monitor.play(1000)
        wait_until(lambda: CLEARED in hook.taken() and CLEARED in added.taken())
    for receiver in (hook, added):
        assert [change for change in receiver.taken() if change[0] == FIRED[0]] == [FIRED, CLEARED]


def test_a_receiver_that_a_half_saved_file_lacks_still_gets_its_clearing(monitor, hook):
    both = {"other": {"command": ["true"]}, "hook": {"webhook": hook.url, "match": {"endpoint": "a|b"}}}
    write_receivers(monitor, **both)
    monitor.start()
    monitor.play(40, "a")
    wait_until(hook.taken)
    write_receivers(monitor, other=both["other"])
    monitor.reload()
    monitor.play(700, "b")
    monitor.play(900)
    assert hook.taken() == [FIRED]
    write_receivers(monitor, **both)
    monitor.reload()
    monitor.close()
    assert hook.taken() == [FIRED, CLEARED]


@pytest.mark.parametrize(
    ("receivers", "why"),
    [
        ({"web": {"group": "web"}}, "critical alarms would reach nobody: .*cfa-endpoint-b"),
        ({"all": {}, "web": {"group": "wbe"}}, "receiver web gets no alarm"),
        ({"all": {}, "web": {"endpoint": "a|c"}}, "a value of 'endpoint' that no alarm has"),
        ({"all": {}, "pager": {"severity": "critcal"}}, "misspelt severity"),
    ],
)
def test_receivers_that_would_miss_a_page_are_refused_at_a_reload_and_at_the_start(monitor, hook, receivers, why):
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.start()
    write_receivers(monitor, **{name: {"command": "true", "match": match} for name, match in receivers.items()})
    monitor.reload()
    monitor.play(40, "a")
    monitor.close()
    assert hook.taken() == [(REFUSED, "fired"), FIRED]
    with pytest.raises((InputError, DocumentError), match=why):
        monitor.start()


@pytest.mark.parametrize("step", [1, -1], ids=["watch file first", "notify file first"])
def test_an_endpoint_and_its_receiver_go_in_two_edits(monitor, step):
    others = {"command": "true", "match": {"endpoint": "a|"}}
    write_receivers(monitor, others=others, of_b={"command": "true", "match": {"endpoint": "b"}})
    monitor.start()
    first, second = [lambda: monitor.write("a"), lambda: write_receivers(monitor, others=others)][::step]
    first()
    monitor.reload()
    assert (len(monitor.fleet.endpoints), len(monitor.run.receivers.receivers)) == (2, 2)
    second()
    monitor.reload()
    monitor.reload()
    assert (len(monitor.fleet.endpoints), len(monitor.run.receivers.receivers)) == (1, 1)
    assert monitor.watch.board.firing() == []


@pytest.mark.parametrize(
    ("endpoint", "fields", "why"),
    [
        (url("b", headers={"A": "${NOT_SET_ANYWHERE}"}), {}, "NOT_SET_ANYWHERE has no value"),
        (url("b", expect={"certificate": 21}), {}, "21 is ambiguous: write 21s or 21d"),
        (url("b", latency=100), {}, "100 is ambiguous: write 100s or 100ms"),
        ("b", {"maintenance": {"endpoints": "wbe", "every": "Sun 2am", "end": "3am"}}, "'wbe', which is no endpoint"),
        ("b", {"status-page": {"directory": "status"}}, "the status page is empty"),
        ("c", {}, "'b' is not there"),
    ],
)
def test_a_watch_file_with_a_part_that_cannot_work_is_refused(monitor, endpoint, fields, why):
    rules = {"rules": [LOW | {"az": "b"}]}
    monitor.start(rules)
    monitor.write(endpoint, **fields)
    monitor.reload()
    assert monitor.play(40, "a") == ["blackstart-watch-file-refused fired", "cfa-endpoint-a fired"]
    with pytest.raises(DocumentError, match=why):
        monitor.start(rules)


@pytest.mark.parametrize(
    ("rules", "why"),
    [
        ({"rules": [LOW | {"source": "wbe"}]}, "no source 'wbe'"),
        ({"rules": [LOW | {"for": 5}]}, "5 is ambiguous"),
        ({"rules": [LOW], "disable": ["cfa-endpoint-c"]}, "'cfa-endpoint-c' is none of"),
    ],
)
def test_rules_that_cannot_be_what_was_meant_are_refused(monitor, rules, why):
    with pytest.raises(DocumentError, match=why):
        monitor.start(rules)


@pytest.mark.parametrize(
    "mistake",
    [
        f"{{name: hook, webhook: 'http://h/{SECRET}",
        f"{{name: hook, webhook: 'http://h/', headers: 'Authorization: Bearer {SECRET}'}}",
        f"{{name: hook, webhook: 'http://h/', headers: {{Authorization Bearer {SECRET}}}}}",
        f"{{name: hook, http://h/{SECRET}}}",
        f"{{name: hook, webhook: *{SECRET}}}",
        f"{{name: hook, webhook: !{SECRET} x}}",
        f"{{name: hook, webhook: 'http://h/${{{SECRET}}}'}}",
        f"{{name: hook, webhook: 'http://h/', timeout: 'http://h/{SECRET}'}}",
        f"http://h/{SECRET}",
    ],
)
def test_a_refused_notify_file_leaves_the_receivers_in_force_and_logs_no_secret(monitor, hook, mistake):
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.start()
    monitor.notify_file.write_text(f"version: 1\nreceivers:\n  - {mistake}\n")
    monitor.reload()
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.reload()
    monitor.close()
    assert hook.taken() == [(REFUSED, "fired"), (REFUSED, "cleared")]
    assert "sesame" not in monitor.run.run.events.read_text()


def test_an_exception_refuses_an_edit_of_the_notify_file(monitor, hook):
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.start()
    before = monitor.run.receivers
    write_receivers(monitor, other={"command": ["true"]})
    with patch.object(monitor.notifier, "_sender_of", side_effect=RuntimeError(SECRET)):
        monitor.reload()
    monitor.close()
    assert (monitor.run.receivers, hook.taken()) == (before, [(REFUSED, "fired")])
    assert SECRET not in monitor.run.run.events.read_text()


@pytest.mark.parametrize(
    ("part", "step"),
    [("mode", "view"), ("mode", "adopt"), ("mode", "quiet_periods"), ("_publisher", "publish")],
)
def test_an_exception_refuses_an_edit_of_the_watch_file_and_alarms_go_on(monitor, part, step):
    monitor.start()
    monitor.play(40, "a")
    owner = getattr(monitor.watch, part)
    before, real = monitor.fleet.endpoints, getattr(owner, step)

    def fails_with_the_edit(*arguments, **settings):
        if monitor.fleet.endpoints != before:
            raise OverflowError(SECRET)
        return real(*arguments, **settings)

    monitor.write("a", "c")
    with patch.object(owner, step, fails_with_the_edit):
        monitor.reload()
        assert monitor.play(10, "a") == ["blackstart-watch-file-refused fired"]
    assert monitor.fleet.endpoints == before
    assert "cfa-endpoint-a cleared" in monitor.play(900)
    notes = [event["text"] for event in read_events(monitor.run.run.events)[0] if event["event"] == "note"]
    assert not any("reloaded" in text or SECRET in text for text in notes)


def test_maintenance_beyond_the_calendar_does_not_end_the_monitor(monitor):
    monitor.start()
    monitor.write("a", "b", maintenance=[{"start": "9999-12-31T23:00:00Z", "duration": "48h", "endpoints": ["b"]}])
    monitor.reload()
    assert "cfa-endpoint-a fired" in monitor.play(40, "a")


def test_sighup_reloads_every_file(tmp_path, monkeypatch):
    monkeypatch.setattr("canaries.monitor.reloading.POLL_S", 0.01)
    (tmp_path / "file").touch()
    reloaders = [Reloader(str(tmp_path / "file")) for _ in range(2)]
    before = signal.getsignal(signal.SIGHUP)
    try:
        with reloading(dict.fromkeys(reloaders, lambda: "read")):
            signal.raise_signal(signal.SIGHUP)
            wait_until(lambda: all(list(reloader.results) == ["read"] for reloader in reloaders))
    finally:
        signal.signal(signal.SIGHUP, before)


def set_full(monitor, *, is_full):
    """The outbox does not ask the host for room, so its own file refuses the rows."""
    monitor.host.is_full = is_full
    trigger = "CREATE TRIGGER no_room BEFORE INSERT ON notices BEGIN SELECT RAISE(FAIL, 'disk is full'); END"
    with closing(sqlite3.connect(monitor.records / "outbox.sqlite")) as db:
        db.execute(trigger if is_full else "DROP TRIGGER no_room")


@pytest.mark.parametrize("is_still_full", [False, True])
def test_an_alarm_that_fired_on_a_full_disk_clears_under_its_id_after_a_crash(monitor, hook, is_still_full):
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.start()
    monitor.close()
    set_full(monitor, is_full=True)
    for _ in range(1 + is_still_full):
        monitor.start()
        monitor.play(10)
        monitor.kill()
        assert hook.taken() == [("blackstart-disk-full", "fired")]
    set_full(monitor, is_full=False)
    monitor.start()
    monitor.play(10)
    monitor.close()
    assert hook.taken() == [("blackstart-disk-full", "fired"), ("blackstart-disk-full", "cleared")]
    assert len({each.body["id"] for each in hook.heard}) == 1
