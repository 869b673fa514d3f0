"""Edits of the notify file are put into force, and no saved file ends the monitor."""

import json
import signal
from contextlib import closing
from unittest.mock import patch

import pytest

from canaries.monitor import loop
from canaries.monitor.reloading import Reloader, reloading
from canaries.notify.notifier import Notifier
from reports.rundir import read_events
from tests.helpers.alarms.monitor import Monitor, url
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.receiver import receiving

FIRED, CLEARED = ("cfa-endpoint-a", "fired"), ("cfa-endpoint-a", "cleared")
REFUSED = "blackstart-notify-file-refused"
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


def test_the_start_and_both_reloads_warn_of_pages_that_would_not_arrive(monitor, hook):
    write_receivers(monitor, hook={"webhook": hook.url, "match": {"group": "web"}})
    monitor.start()
    (warning,) = monitor.watch.warnings
    assert "endpoint b:" in warning
    monitor.write(url("a", group="web"), url("b", group="web"))
    monitor.reload()
    assert monitor.watch.warnings == []
    write_receivers(monitor, hook={"webhook": hook.url}, lost={"command": "no-such-siren", "match": {"group": "wbe"}})
    monitor.reload()
    assert [text.split()[:2] for text in monitor.watch.warnings] == [["receiver", "lost"]] * 3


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
    with patch.object(Notifier, "_sender_of", side_effect=RuntimeError(SECRET)):
        monitor.reload()
    monitor.close()
    assert (monitor.run.receivers, hook.taken()) == (before, [(REFUSED, "fired")])
    assert SECRET not in monitor.run.run.events.read_text()


@pytest.mark.parametrize("step", ["board_of", "never_firing", "planned_periods", "Catalog"])
def test_an_exception_refuses_an_edit_of_the_watch_file_and_alarms_go_on(monitor, step):
    monitor.start()
    monitor.play(40, "a")
    before, real = monitor.fleet.endpoints, getattr(loop, step)

    def fails_with_the_edit(*arguments, **settings):
        if monitor.fleet.endpoints != before:
            raise OverflowError(SECRET)
        return real(*arguments, **settings)

    monitor.write("a", "c")
    with patch.object(loop, step, fails_with_the_edit):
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


@pytest.mark.parametrize("is_still_full", [False, True])
def test_an_alarm_that_fired_on_a_full_disk_clears_under_its_id_after_a_crash(monitor, hook, is_still_full):
    write_receivers(monitor, hook={"webhook": hook.url})
    monitor.start()
    wait_until((monitor.records / "outbox.spare").exists)
    with (
        patch("reports.rundir.events.EventLog.write", side_effect=OSError("full")),
        patch("canaries.notify.store._commit", side_effect=OSError("full")),
    ):
        monitor.run.emit("note", text="does not fit")
        monitor.play(10)
        wait_until(hook.taken)
        monitor.close()  # it can store no more than a crash would
        if is_still_full:
            monitor.start()
            monitor.play(10)
            monitor.close()
    monitor.start()
    monitor.play(10)
    monitor.close()
    assert hook.taken() == [("blackstart-disk-full", "fired"), ("blackstart-disk-full", "cleared")]
    assert len({each.body["id"] for each in hook.heard}) == 1
