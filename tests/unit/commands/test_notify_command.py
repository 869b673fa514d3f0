"""``blackstart canaries --notify``: a test alarm, and alarms of a canary run from its own events."""

from __future__ import annotations

import json
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from canaries.monitor.canary_run import CanaryRun
from canaries.notify.file import load
from chaos import cli
from chaos.commands.watching.canaries import CanaryWatch
from chaos.commands.watching.notify import tell_receivers
from reports.rundir import Plan, read_events
from tests.helpers.servers.receiver import Receiver, receiving

SECRET = "hunter2-hunter2"


def written(tmp_path: Path, *receivers: dict[str, Any]) -> str:
    path = tmp_path / "notify.json"
    path.write_text(json.dumps({"version": 1, "receivers": receivers}))
    return str(path)


def test_a_test_alarm_goes_to_each_receiver_and_secrets_go_nowhere(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HOOK", SECRET)
    with receiving() as well, receiving(answer=lambda number: 403) as ill:
        ill.said = f"nobody knows /{SECRET}"
        hook = {"name": "well", "webhook": well.url + "/${HOOK}"}
        assert cli.run(["canaries", "--test", "--notify", written(tmp_path, hook)]) == 0
        assert capfd.readouterr().out == "ok      well answered 200: ok\n"
        both = written(tmp_path, hook, {"name": "ill", "webhook": ill.url + "/${HOOK}"})
        assert cli.run(["canaries", "--test", "--notify", both]) == 1
        assert capfd.readouterr().out.splitlines()[1] == "FAILED  ill answered 403: nobody knows ***"
        assert [each.path for each in well.heard] == [f"/{SECRET}"] * 2
        assert well.heard[0].body["state"] == "test"


@pytest.mark.parametrize(
    ("argv", "text"),
    [
        (["--test"], "--test needs receivers: name their file with --notify"),
        (["--notify", "gone.yaml"], "gone.yaml: cannot be read: No such file or directory"),
    ],
)
def test_wrong_use_is_said_before_a_cluster_is_looked_for(
    argv: list[str], text: str, capfd: pytest.CaptureFixture[str]
) -> None:
    assert cli.run(["canaries", *argv]) == 2
    assert text in capfd.readouterr().err


def canaries_run(out: Path) -> CanaryRun:
    watched: Any = SimpleNamespace(id="c1", name="cluster c1", each="zone", plan=Plan(playbook="canaries"))
    watched.label = watched.name
    return CanaryRun(watched, out)


def watch(out: Path, file: str, *alarms: tuple[str, str]) -> CanaryRun:
    """Canaries that see these alarms and end."""
    it = canaries_run(out)
    tell_receivers(load(file)[0], it, 30.0)
    for name, state in alarms:
        it.emit("alarm", name=name, state=state, az=None, threshold=0.9, shares=[0.1], window_end_boot=0.0)
    it.close("completed")
    return it


def test_canaries_that_are_started_again_know_who_has_heard_of_what(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HOOK", SECRET)
    receiver: Receiver
    with receiving() as receiver:
        file = written(tmp_path, {"name": "hook", "webhook": receiver.url + "/${HOOK}"})
        first = watch(tmp_path / "runs", file, ("x", "fired"), ("y", "fired"), ("y", "cleared"))
        second = watch(tmp_path / "runs", file, ("x", "cleared"))
        assert second.run.path == first.run.path
        assert receiver.taken() == [("x", "fired"), ("y", "fired"), ("y", "cleared"), ("x", "cleared")]
    monkeypatch.setattr("canaries.notify.notifier.CLOSE_S", 0.5)
    watch(tmp_path / "runs", file, ("z", "fired"))
    events, problems = read_events(first.run.events)
    assert problems == []
    told = [(event["result"], event["notices"][0]["alarm"]) for event in events if event["event"] == "notify"]
    assert told == [*(("told", name) for name in "xyyx"), ("failing", "z"), ("left", "z")]
    assert "hook was not notified: z fired (the canaries have ended)" in capfd.readouterr().err
    assert SECRET not in first.run.events.read_text()


def test_an_alarm_clears_although_the_machine_was_started_again_meanwhile(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its receivers would else wait for the end for ever, or be woken a second time."""
    runs = tmp_path / "runs"
    with receiving() as receiver:
        file = written(tmp_path, {"name": "hook", "webhook": receiver.url})
        first = watch(runs, file, ("over", "fired"), ("x", "fired"), ("over", "cleared"))
        first.run.path.rename(runs / "20200101T000000Z-canaries-c1")
        monkeypatch.setattr("canaries.monitor.canary_run.host_boot_id", lambda: "another")
        assert watch(runs, file).firing == {"x"}
        last = watch(runs, file, ("x", "cleared"))
        assert last.run.path.name != "20200101T000000Z-canaries-c1"
        assert receiver.taken() == [("over", "fired"), ("x", "fired"), ("over", "cleared"), ("x", "cleared")]
        assert receiver.heard[1].body["id"] == receiver.heard[3].body["id"]


@pytest.mark.long
def test_nobody_waits_for_a_receiver_while_canaries_watch(tmp_path: Path) -> None:
    judged = threading.Event()
    with receiving(answer=lambda number: judged.wait(60) and 200) as receiver:
        it = canaries_run(tmp_path)
        tell_receivers(load(written(tmp_path, {"name": "slow", "webhook": receiver.url}))[0], it, 30.0)
        it.emit("alarm", name="x", state="fired", az=None, threshold=0.9, shares=[0.1], window_end_boot=0.0)
        it.judged()
        judged.set()
        it.close("completed")
        assert len(receiver.heard) == 1, "its first attempt was answered, which needs the canaries to have gone on"
        assert receiver.taken() == [("x", "fired")]


@pytest.mark.slow
def test_heartbeats_go_on_as_long_as_canaries_are_judged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever waits for them is to be woken when the judge hangs, although its process is there."""
    monkeypatch.setattr("canaries.notify.notifier.ALIVE_S", 0.5)
    fleet: Any = SimpleNamespace(zones=(), endpoints=(), interval_s=1.0, grace_s=0.0, probes=list, events=[])
    companion: Any = SimpleNamespace(look=lambda probes: None)
    series: Any = SimpleNamespace(since=lambda count, length_s: [], add=lambda window, end: None, watched_until=None)
    with receiving() as receiver:
        it = canaries_run(tmp_path)
        hook = {"name": "hook", "webhook": receiver.url, "heartbeat": 1}
        tell_receivers(load(written(tmp_path, hook))[0], it, 30.0)
        judge = CanaryWatch(fleet, companion, it, series, 60.0, 0.9)
        ends = time.monotonic() + 2.5
        while time.monotonic() < ends:
            judge.look()
            time.sleep(0.1)
        assert len(receiver.heard) >= 2
        time.sleep(0.8)
        count = len(receiver.heard)
        time.sleep(1.5)
        assert len(receiver.heard) == count
        it.close("completed")
