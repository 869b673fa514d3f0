"""Canaries that run for weeks, on a clock of the test's: disk, memory, reboots, sleep, and time without data."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from canaries.alarms.availability import Count, Window
from canaries.alarms.watchdog import SILENT
from canaries.checks.fleet import LOG_BYTES_MAX, CanaryFleet
from canaries.dashboard import view
from canaries.dashboard.state import PageState
from canaries.history.breakdown import read_breakdown
from canaries.history.requests import FILE, read_newest
from canaries.history.series import BLOCKS_KEPT, Series
from canaries.model.config import Endpoint, Probing
from canaries.model.counts import Requests
from canaries.monitor.canary_run import EVENTS_BYTES, CanaryRun
from canaries.monitor.loop import MonitorLoop
from canaries.monitor.overview import Overview
from canaries.notify.bodies import summary
from canaries.notify.notices import Episodes
from canaries.rules.budget import store_objectives
from loadgen.fleet import Credentials
from reports.rundir import Plan, Probe, read_events
from tests.helpers.alarms.footprint import Footprint, footprint_of
from tests.helpers.alarms.station import SILENT_CONSOLE, VirtualHost

WATCHED: Any = SimpleNamespace(
    id="c1", name="endpoint a", label="it", each="endpoint", plan=Plan(playbook="canaries"), findings=()
)
ENDPOINTS = [Endpoint("a", "u")]
ALARMS = ["cfa-availability", "cfa-endpoint-a"]


class Rig:
    """All of the command but the canary's process. Its clock begins seventy days ago."""

    def __init__(self, out: Path) -> None:
        self.out, self.now, self.probes = out, time.time() // 300 * 300 - 70 * 86400, list[Probe]()
        self.host = VirtualHost(lambda: self.now)
        self.start()

    def start(self, each: str = "endpoint") -> None:
        watched: Any = SimpleNamespace(**vars(WATCHED) | {"each": each})
        self.run = CanaryRun(watched, self.out, host=self.host)
        store_objectives(self.run.run.path)
        self.files = self.run.run.canaries
        self.series = Series(self.files / "series.sqlite", lambda: self.now)
        self.overview = Overview(self.files, ENDPOINTS, "t")
        fleet: Any = SimpleNamespace(
            zones=("here",), endpoints=ENDPOINTS, interval_s=1.0, grace_s=0.0, events=[], probes=lambda: self.probes,
            ready_s=None,
        )  # fmt: skip
        nobody: Any = SimpleNamespace(look=lambda probes: None, faults=tuple)
        self.watch = MonitorLoop(
            fleet, nobody, self.run, self.series, 300.0, 0.9, probing=Probing(excusing=True), overview=self.overview
        )

    def play(self, *statuses: int | None, each_s: float = 300.0) -> None:
        """A window for each, with one probe or none."""
        for status in statuses:
            probe = Probe(
                boot=self.now + 1, az="here", endpoint="u", endpoint_az="a", op="put", key="k", ms=1.0,
                outcome="ok" if status == 200 else "fail", status=status or 0, excused=status == 400,
                phases_ms={"answer": self.now % 7},
            )  # fmt: skip
            self.probes, self.now = [probe] if status else [], self.now + each_s
            self.watch.look()
            self.host.work()
        self.probes = []

    def close(self) -> None:
        self.watch.close()
        self.overview.close()
        self.series.close()
        self.run.close("completed")


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    with closing(Rig(tmp_path)) as it:
        yield it


def silence_after_an_outage(rig: Rig) -> None:
    rig.play(503, 503, None, None, None)
    assert rig.watch.board.firing() == [*rig.watch.board.built_in, SILENT], "no data ended an alarm"
    assert read_newest(rig.files / FILE)[0].requests.availability is None, "no data is shown as available"
    assert {budget.availability for budget in rig.watch.accounts.budgets} == {0.0}, "no data filled a budget"


def test_no_data_is_no_success(rig: Rig) -> None:
    silence_after_an_outage(rig)


@pytest.mark.parametrize(
    ("owner", "name"),
    [(Count, "share"), (Window, "of_zone"), (Requests, "availability")],
    ids=["all", "zone", "source"],
)
def test_a_window_that_counts_no_data_as_success_is_caught(
    rig: Rig, monkeypatch: pytest.MonkeyPatch, owner: type, name: str
) -> None:
    sound = getattr(owner, name)
    rig.close()
    rig.start("zone")

    def planted(*arguments: Any) -> float:
        share = getattr(sound, "fget", sound)(*arguments)
        return 1.0 if share is None else share

    monkeypatch.setattr(owner, name, property(planted) if isinstance(sound, property) else planted)
    with pytest.raises(AssertionError, match=r"^no data"):
        silence_after_an_outage(rig)


def test_refusals_spend_no_budget_and_a_restart_does_not_clear_their_alarm(rig: Rig) -> None:
    rig.play(400, 400, 400)
    rig.close()
    rig.start()
    rig.play(400)
    assert rig.watch.board.firing() == ["canaries-refused-a"]
    assert {budget.left for budget in rig.watch.accounts.budgets} == {1.0}


def test_a_reboot_keeps_the_budget_the_alarms_and_the_tables(rig: Rig) -> None:
    rig.play(200, 503, 503)
    (rig.files / "endpoints.json").write_text("made")
    rig.close()
    rig.run.run.path.rename(rig.out / "20200101T000000Z-canaries-c1")
    rig.host.boot_id = lambda: "another"
    rig.start()
    rig.play(503)
    assert (rig.run.fresh, rig.run.first) == (True, False)
    assert rig.watch.board.firing() == ALARMS
    assert rig.watch.accounts.budgets[0].availability == read_breakdown(rig.files / FILE, [], 0)[0].availability == 0.25
    assert (rig.files / "endpoints.json").read_text() == "made"


def test_a_week_of_sleep_is_no_data_and_an_unfinished_window_is_kept(rig: Rig) -> None:
    rig.play(503, 503)
    rig.play(None, each_s=7 * 86400)
    assert rig.watch.board.firing() == ALARMS
    rig.play(200, 200, 200)
    assert rig.watch.board.firing() == []
    rig.play(200, each_s=10)
    rig.watch.finish()
    rig.host.work()
    assert read_breakdown(rig.files / FILE, [], 0)[0].requests == Requests(ok=4, server_error=2)


@pytest.mark.slow
@pytest.mark.deterministic
@pytest.mark.timeout(1800)
def test_disk_and_memory_stop_growing_while_alarms_flap(rig: Rig) -> None:
    rig.watch.terminal.console = SILENT_CONSOLE

    def used_after(windows: int) -> Footprint:
        rig.play(*[503, 503, 200, 200, 200] * (windows // 5))
        return footprint_of(rig.files)

    used, later = used_after(BLOCKS_KEPT + 600), used_after(2400)
    print(used, later)
    assert later.row_bytes < used.row_bytes + 2400
    assert later.file_bytes < used.file_bytes * 1.02
    assert later.objects < used.objects + 1200, "something is kept of every window"
    assert [path.stat().st_size < 1.01 * EVENTS_BYTES for path in rig.out.rglob("events*")] == [True, True]


def test_a_full_event_log_keeps_what_still_holds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("canaries.monitor.canary_run.EVENTS_BYTES", 3000)
    first = CanaryRun(WATCHED, tmp_path)
    first.emit("canaries", state="begin")
    first.emit("node", node="n1", state="down")
    first.emit("alarm", name="long", state="fired")
    first.emit("notify", receiver="hook", result="told", notices=[{"id": "1", "alarm": "long", "state": "fired"}])
    first.emit("fault", name="in", state="injecting", fault_kind="k", targets=[])
    held = read_events(first.run.events)[0]
    for number in range(100):
        first.emit("fault", name=str(number), state="healed", fault_kind="k", targets=[])
    first.close("completed")
    assert first.run.events.stat().st_size < 3300
    assert read_events(first.run.events)[0][: len(held)] == held
    second = CanaryRun(WATCHED, tmp_path)
    second.close("completed")
    assert second.firing == {"long"}


@pytest.mark.parametrize("keep_bytes", [0, 1000])
def test_what_a_canary_says_is_bounded_unless_it_is_evidence(tmp_path: Path, keep_bytes: int) -> None:
    (log := tmp_path / "a.log").write_text("x" * LOG_BYTES_MAX + "last words\n")
    settings: Any = {"table": "t", "interval_s": 1, "timeout_s": 1, "keep_bytes": keep_bytes}
    CanaryFleet(tmp_path, tmp_path, "a", ENDPOINTS, Credentials("AK", "SK", "r"), **settings).probes()
    assert log.read_text().endswith("last words\n")
    assert (log.stat().st_size < 1000) == bool(keep_bytes)


def told(rig: Rig) -> list[str]:
    notices = map(Episodes("it").hear, read_events(rig.run.run.events)[0])
    return [summary(notice) for notice in notices if notice]


def test_the_only_endpoint_pages_once(rig: Rig) -> None:
    rig.play(503, 503, 200, 200, 200)
    assert [text.partition(" on ")[0] for text in told(rig)] == ["cfa-endpoint-a fired", "cfa-endpoint-a cleared"]


def test_refusals_are_called_by_their_name(rig: Rig, capsys: pytest.CaptureFixture[str]) -> None:
    rig.close()
    rig.start()
    state = PageState("canaries")
    for event in read_events(rig.run.run.events)[0]:
        state.take_event(event)
    assert "canaries-refused-a" in state.alarm_zones("endpoint", "a")
    rig.play(400, 400)
    assert told(rig) == ["canaries-refused-a fired on a: probes are refused with HTTP 400"]
    said = capsys.readouterr().err
    assert "endpoint a all refused" in said
    assert "endpoint a refused 100 % of the probes: HTTP 400" in said


def test_a_dead_endpoint_is_named_before_a_window_ends(rig: Rig, capsys: pytest.CaptureFixture[str]) -> None:
    rig.close()
    rig.start()
    state = PageState("canaries")
    for t, status in ((1, 200), (24, 0), (25, 0), (26, 500)):
        probe = Probe(
            boot=rig.now + t, az="here", endpoint="u", endpoint_az="a", op="put", key="k", ms=1.0,
            outcome="ok" if status == 200 else "fail", status=status,
        )  # fmt: skip
        rig.probes = [probe]
        rig.watch.look()
        state.take_probe(probe, rig.now)
        banner = view.page(state, view.FileSigns(t, 0.1, True, 0))["banner"]
        assert (f"a has not answered for {t - 1} s" in banner.sentence) == (not status)
    said = [line.split(maxsplit=1)[1] for line in capsys.readouterr().err.splitlines()]
    assert said[:2] == ["endpoint a has not answered for 23 s", "endpoint a answers again"]
