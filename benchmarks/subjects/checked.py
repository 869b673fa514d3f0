"""Whether the figures of :mod:`benchmarks.subjects.goals` count: under each of its loads, a zone loses power.

The load is the very closed loop, and is not recorded: that would halve it. The game day's checks judge a light load
beside it, whose writes go through the same routers and logs, and wait for the same syncs.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

import msgspec

from benchmarks.cell import say
from benchmarks.subjects.goals import LOADS, TURN_S, Load, fill, loop_of, make_tables
from benchmarks.targets import Blackstart, Running
from reports.rundir import Verdict

PLAYBOOK = Path(__file__).with_suffix(".yaml")


def game_day_under(load: Load, running: Running) -> str:
    """Its verdict, and the rate of the load's best turn."""
    say(load.name)
    rates = []
    with tempfile.TemporaryDirectory() as out, tempfile.TemporaryFile() as told:
        argv = ["run", str(PLAYBOOK), "--cluster", running.cluster.id, "--force", "--out", out, "--json"]
        with subprocess.Popen([sys.executable, "-m", "blackstart", *argv], stdout=told) as day:
            while day.poll() is None:
                rates.append(loop_of(running, load.operation, load.concurrency, TURN_S).run()["requests"] / TURN_S)
        told.seek(0)
        try:
            verdict = msgspec.json.decode(told.read(), type=Verdict)
        except msgspec.MsgspecError:
            raise RuntimeError(f"the game day under {load.name} ended with {day.returncode} and no verdict") from None
    if verdict.verdict != "passed":
        return f"{verdict.verdict}: {verdict.why[0]}"
    if not any(rates):
        return "invalid: the game day passed, but no request of the load was served"
    return f"passed, at up to {max(rates):,.0f} a second; {verdict.load.acknowledged_writes:,} writes were judged"


def figures(runtime: str | None) -> dict[str, str]:
    with Blackstart(runtime).running() as running:
        make_tables(running)
        fill(running)
        return {f"a zone's power cut under {load.name}": game_day_under(load, running) for load in LOADS}
