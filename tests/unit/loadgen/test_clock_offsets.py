"""Histories from machines whose clocks differ are judged as if they came from one."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from blackstart.history import NEVER_NS
from chaos.machines.agent.clock_offset import Measurement, measure
from loadgen.fleet import Credentials, LoadFleet, Zone, on_this_host
from reports.judges.checkers import durability, linearizability
from reports.judges.checkers.evidence import History
from reports.rundir import clock
from reports.rundir.clock import Offset
from reports.rundir.history import HistoryWriter
from tests.helpers.servers.load import standin

MS = 1_000_000
DAY_S = 86_400
A_DAY_AHEAD = ["unshare", "--time", "--boottime", str(DAY_S)]
TELLS_THE_TIME = "import sys, time\nfor _ in sys.stdin: print(time.clock_gettime_ns(time.CLOCK_BOOTTIME), flush=True)"


def test_the_quickest_round_trip_gives_the_offset() -> None:
    theirs, ours = iter([1099, 1101, 1111]), iter([0, 100, 100, 110, 110, 150])
    assert measure(theirs.__next__, ours.__next__, rounds=3) == Measurement(measured_ns=105, ahead_ns=996, error_ns=5)


@pytest.mark.parametrize(
    ("offset", "result"),
    [
        (None, "failed"),
        (Offset(0, 7, error_ns=4 * MS), "failed"),
        (Offset(0, 7, error_ns=6 * MS), "ok"),
        (Offset(-10_000 * MS, 7, error_ns=4 * MS), "ok"),  # ten seconds of drift
    ],
)
def test_a_read_is_stale_only_beyond_the_error(tmp_path: Path, offset: Offset | None, result: str) -> None:
    with HistoryWriter(tmp_path / "a.log", "a") as here:
        here.complete(here.invoke("put", "t", "k", "a.1", t_ns=10 * MS), "ok", t_ns=11 * MS)
        here.complete(here.invoke("put", "t", "k", "a.2", t_ns=19 * MS), "ok", value="a.1", t_ns=20 * MS)
    with HistoryWriter(tmp_path / "b.log", "b", offset=offset) as there:
        there.complete(there.invoke("get", "t", "k", t_ns=25 * MS), "ok", value="a.1", t_ns=26 * MS)
        there.invoke("get", "t", "k", t_ns=40 * MS)
    history = History.read(tmp_path)
    assert linearizability.check(history).result == result
    read, unanswered = (it for it in history.operations if it.writer == "b")
    assert read.answered_ns - read.intended_ns == MS  # its latency is not widened
    assert unanswered.ended_ns == NEVER_NS


def measured() -> Measurement:
    command = [*A_DAY_AHEAD, sys.executable, "-c", TELLS_THE_TIME]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as other:
        return measure(lambda: other.stdin.write(b"\n") and int(other.stdout.readline()), clock.boot_ns)


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.parametrize(("wrong_ms", "owned_ms", "sound"), [(0, 0, True), (200, 200, True), (200, 0, False)])
def test_a_driver_in_a_time_namespace(tmp_path: Path, wrong_ms: int, owned_ms: int, sound: bool) -> None:
    """The verdict stays, even with a wrong offset, as long as the error owns up to it."""
    found = measured()
    assert abs(found.ahead_ns - DAY_S * 10**9) <= found.error_ns
    offset = found._replace(ahead_ns=found.ahead_ns + wrong_ms * MS, error_ns=found.error_ns + owned_ms * MS)

    def launch(az, argv, **rest):
        if az == "b":
            argv = [*A_DAY_AHEAD, "env", *map("=".join, offset.environment().items()), sys.executable, *argv[1:]]
        return on_this_host(az, argv, **rest)

    load = {"profile": "mixed", "rate": 200, "users": 6, "keys": 4, "table": "load"}
    with standin() as port:
        where = (tmp_path, [Zone(az, (f"http://127.0.0.1:{port}",)) for az in "ab"], Credentials("A", "S", "local-1"))
        fleet, sweep = LoadFleet(*where, load), LoadFleet(*where, load | {"mode": "sweep"})
        fleet.launch(launch)
        fleet.await_ready(60)
        fleet.stop(fleet.begin() + 1.5)
        fleet.wait(60)
        sweep.launch(launch)
        sweep.wait(60)
    history = History.read(tmp_path / "history")
    assert {it.writer for it in history.operations} == {"load-a", "load-b", "sweep-a", "sweep-b"}
    assert linearizability.check(history).result == ("ok" if sound else "failed")
    assert not sound or durability.check(history).result == "ok"
