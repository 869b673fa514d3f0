"""A game day keeps its order whatever happens: on the smallest system there is."""

from __future__ import annotations

import errno
import threading
from pathlib import Path
from typing import Any

import pytest

from blackstart.errors import PlatformError
from chaos.engine.realtime import RealClock, Threads
from chaos.engine.stop import Stopped, StopRequest
from chaos.engine.system import Work
from cluster.sim.simulation import NodeBug
from cluster.sim.world import SimWorld
from reports.judges.judge import gather, judge
from reports.rundir import is_played
from tests.helpers.platform.smallest_system import PLAYBOOK, Eye, Store, game_day


def states(told: list[dict[str, Any]]) -> list[tuple[str, str]]:
    return [(event["name"], event["state"]) for event in told if event["event"] == "fault"]


def phases(told: list[dict[str, Any]]) -> list[str]:
    return [event["phase"] for event in told if event["event"] == "phase" and event["state"] == "begin"]


def test_a_system_that_is_not_ours_plays_a_whole_game_day(tmp_path: Path) -> None:
    game, system, told = game_day(tmp_path)
    known: list[bool] = []

    def listen(event: dict[str, Any]) -> None:
        told.append(event)
        known.append(is_played(game.run.path))

    game.listener = listen
    verdict = game.play()
    assert all(known), "others see that it is being played, from the first event to the last"
    assert not is_played(game.run.path)
    assert (verdict.verdict, verdict.runtime) == ("passed", "dictionary"), verdict.why
    judged = {check.name: check.result for check in verdict.checks if check.result != "skipped"}
    assert judged == {"durability": "ok", "linearizability": "ok"}, "what the system has evidence for"
    assert [name for name, state in states(told) if state == "injected"] == ["first", "second"]
    assert [name for name, state in states(told) if state == "healed"] == ["second", "first"], "each at its own time"
    assert phases(told) == [
        "resolve", "deploy", "warm-up", "steady-before", "method", "steady-after", "rollback", "quiesce", "verify",
        "tear-down", "report",
    ]  # fmt: skip
    assert (system.store.off, system.downs) == ([], 1)


def test_a_run_that_is_stopped_heals_last_in_first_out_before_it_verifies(tmp_path: Path) -> None:
    game, system, told = game_day(tmp_path)

    def stop_when_both_are_in(event: dict[str, Any]) -> None:
        told.append(event)
        if (event.get("name"), event.get("state")) == ("second", "confirmed"):
            game.stop.request("interrupted", "enough")

    game.listener = stop_when_both_are_in
    assert game.play().verdict == "interrupted"
    assert [name for name, state in states(told) if state == "healed"] == ["second", "first"]
    assert system.store.off == []
    order = [event.get("phase", event.get("name")) for event in told if event["event"] in ("phase", "fault")]
    assert order.index("verify") > max(at for at, name in enumerate(order) if name == "first")


def test_a_fault_that_could_not_be_undone_is_tried_again_and_ends_the_run(tmp_path: Path) -> None:
    game, system, told = game_day(tmp_path)
    set_up = system.set_up

    def set_up_stuck() -> None:
        set_up()
        system.switches.stuck = 1

    system.set_up = set_up_stuck  # type: ignore[method-assign]
    verdict = game.play()
    assert ("second", "failed") in states(told)
    assert system.store.off == []
    assert (verdict.verdict, game.stop.ended) == ("invalid", "error")


def test_a_deployment_that_fails_is_taken_down_and_not_verified(tmp_path: Path) -> None:
    game, system, told = game_day(tmp_path)

    def broken() -> Any:
        raise PlatformError("no table")

    system.warm_up = broken  # type: ignore[method-assign]
    assert game.play().verdict == "invalid"
    assert isinstance(game.failure, PlatformError)
    assert system.downs == 1
    assert "verify" not in phases(told)


def test_a_simulation_whose_code_breaks_off_is_not_verified(tmp_path: Path) -> None:
    game, system, told = game_day(tmp_path)

    async def breaks(world: SimWorld) -> None:
        await world.sleep(3.0)
        raise ValueError("a bug")

    system.sim.add_node("storage-b1", breaks)
    assert game.play().verdict == "invalid"
    assert isinstance(game.failure, NodeBug)
    assert ("first", "healed") in states(told)
    assert "verify" not in phases(told)


def test_a_full_disk_does_not_keep_a_system_up(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    game, system, told = game_day(tmp_path)

    def full(*_: Any, **__: Any) -> Any:
        raise OSError(errno.ENOSPC, "No space left on device")

    def fills_up(store: Store) -> None:
        store.started = True
        monkeypatch.setattr(game.log, "append", full)

    monkeypatch.setattr(Store, "start", fills_up)
    monkeypatch.setattr(Store, "close", full)
    monkeypatch.setattr("reports.conclude.gather", full)
    with pytest.raises(PlatformError, match="cannot be written: No space left") as caught:
        game.play()
    assert "--out" in str(caught.value)
    assert (system.downs, game.stop.ended) == (1, "error")
    last = told[-1]
    assert last["event"] == "phase", "the display is told what could not be written"
    assert last["t"] > 0


def test_in_threads_a_work_that_takes_long_does_not_delay_another() -> None:
    stop = StopRequest()
    clock = RealClock(stop)
    done: list[str] = []

    def slow() -> Work:
        yield clock.now()
        while "quick" not in done:
            clock.sleep(0.001)
        done.append("slow")

    def quick() -> Work:
        yield clock.now() + 0.01
        done.append("quick")

    Threads(clock, stop).carry_out([slow(), quick()])
    assert done == ["quick", "slow"]


def test_in_threads_a_stopped_run_leaves_the_rest_undone() -> None:
    stop = StopRequest()
    clock = RealClock(stop)

    def work() -> Work:
        yield clock.now()
        stop.request("aborted", "enough")
        yield clock.now() + 3600
        raise AssertionError

    Threads(clock, stop).carry_out([work()])
    with pytest.raises(Stopped):
        clock.sleep(3600)


def test_a_monitor_that_fails_ends_the_run() -> None:
    stop = StopRequest()

    def broken() -> None:
        raise ValueError("odd")

    close = Threads(RealClock(stop), stop).keep_looking(broken)
    assert stop.wait(20)
    close()
    assert (stop.ended, stop.reason) == ("error", "the monitor failed: ValueError: odd")


def test_a_listener_that_fails_is_reported_once_and_ends_nothing(tmp_path: Path, capsys) -> None:
    game, _, _ = game_day(tmp_path)
    game.listener = lambda event: {}["webhook"]
    assert game.play().verdict == "passed"
    said = "a listener (the display, or --notify) failed: KeyError: 'webhook'"
    assert (game.run.events.read_text().count(said), capsys.readouterr().err.count(said)) == (1, 1)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_an_observer_whose_thread_crashes_makes_the_run_invalid(tmp_path: Path) -> None:
    game, _, _ = game_day(tmp_path)

    def crash_once_the_method_begins(event: dict) -> None:
        if (event.get("phase"), event.get("state")) == ("method", "begin"):
            thread = threading.Thread(target=lambda: 1 / 0, name="watcher")
            thread.start()
            thread.join()

    game.listener = crash_once_the_method_begins
    verdict = game.play()
    assert (verdict.verdict, "the thread 'watcher' failed: ZeroDivisionError" in verdict.why[0]) == ("invalid", True)


def test_a_timeline_with_a_line_that_cannot_be_read_is_invalid(tmp_path: Path) -> None:
    game, _, _ = game_day(tmp_path)
    assert game.play().verdict == "passed"
    game.run.events.write_text('{"t": 1, "event": "probe", "ok": fa\n' + game.run.events.read_text())
    assert judge(gather(game.run)).verdict == "invalid"


def test_a_continuous_probe_is_evaluated_after_the_method_in_virtual_time_too(tmp_path, monkeypatch):
    probes = "steady-state-hypothesis: {probes: [{name: up, query: redundancy, tolerance: '>= 1', mode: continuous}]}"
    game, system, _ = game_day(tmp_path, PLAYBOOK.replace("after: 1s", "after: 6s") + probes)
    # The method ends at 11 s, and the last edge probe is at 17 s.
    monkeypatch.setattr(Eye, "redundancy", property(lambda _: 0.5 if 13 < system.sim.now < 15 else 1.0))
    assert game.play().verdict == "failed"


@pytest.mark.parametrize(("within", "verdict", "ends_s"), [(60, "passed", 30), (5, "failed", 16)])
def test_the_steady_state_is_awaited_as_long_as_needed_and_allowed(tmp_path, monkeypatch, within, verdict, ends_s):
    probe = "{name: whole, query: redundancy, tolerance: '>= 1'}"
    game, system, _ = game_day(tmp_path, f"{PLAYBOOK}steady-state-hypothesis: {{within: {within}, probes: [{probe}]}}")
    down = property(lambda _: 0.0 if 2 < system.clock.now() < 30 else 1.0)
    monkeypatch.setattr("tests.helpers.platform.smallest_system.Eye.redundancy", down)
    result = game.play()
    assert (result.verdict, result.seconds) == (verdict, pytest.approx(ends_s, abs=1))


def test_a_fault_of_one_node_is_not_announced_as_that_of_its_zone(tmp_path: Path) -> None:
    game, _, told = game_day(tmp_path, PLAYBOOK.replace("az=b", "'az=b,role=router'"))
    game.play()
    assert "'first' disturbs router-b in zone b" in [it.get("text") for it in told]
