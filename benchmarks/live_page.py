"""What the live page of a 25-node cluster costs: its server's memory and processor, and the browser's longest task.

``blackstart dashboard`` and Chromium are real; the cluster is a script that writes what one would. ``--past`` seconds
go through the running server in fast motion, then ``--seconds`` at their own pace, and only these are timed.
``--past 0 --seconds 3600`` waits the whole hour.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, sync_playwright

from benchmarks.cpu import cpu_s, resident_mb
from canaries.alarms.board import AlarmBoard
from canaries.alarms.events import alarm_of
from canaries.history.series import Series
from loadgen.stats import LoadSecond
from reports.rundir import NodeInfo, Plan, Probe, ProbeLog, RunDir
from reports.rundir.clock import boot_s

ZONES = ("a", "b", "c")
ROLES = ("router", "identity", "memds", "gac", "autoadmin", "storage", "storage", "storage")
NODES = [
    NodeInfo(name="archive", role="archive", az=""),
    *(
        NodeInfo(name=f"{role}-{az}{n}", role=role, az=az, rack=f"{az}{n % 2}")
        for az in ZONES
        for n, role in enumerate(ROLES)
    ),
]
FAST = 60
"""Seconds of the past that are written in one."""
OUTAGE_EVERY_S, OUTAGE_S = 120, 30
THRESHOLD = 0.9


class Script:
    """Three canaries of five probes a second, a load of 240 requests a second, and zone b dark again and again."""

    def __init__(self, path: Path, start_boot_s: float) -> None:
        self.run = run = RunDir(path, start_boot_s)
        run.load.mkdir(parents=True)
        run.write_plan(Plan(playbook="canaries", tags=["canaries"], nodes=NODES))
        self._random = random.Random(1)
        self._events = run.event_log()
        self._probes = {az: ProbeLog(run.canaries / f"{az}.jsonl") for az in ZONES}
        self._series = Series(run.canaries / "series.sqlite")
        self._alarms = AlarmBoard(
            ZONES, start_boot_s, window_s=10, grace_s=0, threshold=THRESHOLD,
            judged=lambda window: self._series.add(window, time.time() - boot_s() + window.end_s),
        )  # fmt: skip
        self._events.append("canaries", boot_s=start_boot_s, state="begin", **self._alarms.described())

    def write(self, second: int) -> None:
        now, within = self.run.start_boot_s + second, second % OUTAGE_EVERY_S
        if state := {0: "injecting", OUTAGE_S: "healed"}.get(within):
            targets = [node.name for node in NODES if node.az == "b"]
            self._events.append("fault", boot_s=now, name="b", fault_kind="power-off", targets=targets, state=state)
        for number, az in enumerate(ZONES):
            through = ZONES[(second + number) % len(ZONES)]
            for op in ("put", "get", "eget", "update", "delete"):
                probe = Probe(
                    boot=now, az=az, endpoint=through, endpoint_az=through, op=op, key="k", ms=self._ms(),
                    outcome="fail" if within < OUTAGE_S and "b" in (az, through) else "ok",
                )  # fmt: skip
                self._probes[az].append(probe)
                self._alarms.take(probe)
            load = LoadSecond(sent=self._random.randint(70, 90))
            for _ in range(load.sent):
                load.complete("get", "ok", round(self._ms() * 1e6))
            with (self.run.load / f"{az}.jsonl").open("a") as file:
                print(json.dumps({"second": second, "boot": now, **load.line()}), file=file)
        for change in self._alarms.tick(now):
            self._events.append("alarm", boot_s=now, **alarm_of(change, THRESHOLD))

    def _ms(self) -> float:
        return self._random.lognormvariate(1.5, 0.7)

    def close(self) -> None:
        self._events.close()
        self._series.close()
        for log in self._probes.values():
            log.close()


def measure(past_s: int, seconds: int) -> dict[str, Any]:
    """MB, per cent of a core, and milliseconds, with one page open at 1920 by 1080."""
    with tempfile.TemporaryDirectory(prefix="blackstart-live-page-") as home, sync_playwright() as playwright:
        command = [sys.executable, "-m", "chaos.cli", "dashboard", "--runs", home, "--port", "0", "--json"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, env=os.environ | {"XDG_STATE_HOME": home}) as server:
            assert server.stdout is not None
            try:
                browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--disable-gpu"])
                page = browser.new_page(viewport={"width": 1920, "height": 1080})
                page.goto(json.loads(server.stdout.readline())["url"])
                with closing(Script(Path(home) / "run", boot_s() + past_s / FAST - past_s)) as script:
                    _play(script, range(past_s), FAST)
                    browser.start_tracing(page=page, categories=["disabled-by-default-devtools.timeline"])
                    figures = _timed(script, range(past_s, past_s + seconds), page, server.pid)
                    return figures | longest_task(json.loads(browser.stop_tracing())["traceEvents"])
            finally:
                server.kill()


def _play(script: Script, seconds: range, speed: int) -> None:
    began = time.monotonic()
    for count, second in enumerate(seconds, 1):
        script.write(second)
        time.sleep(max(0.0, began + count / speed - time.monotonic()))


def _timed(script: Script, seconds: range, page: Page, pid: int) -> dict[str, Any]:
    page.evaluate("window.updates = 0; addEventListener('run', () => window.updates++)")
    before = cpu_s([pid])
    _play(script, seconds, 1)
    return {
        "server_cpu_percent": round((cpu_s([pid]) - before) / len(seconds) * 100, 1),
        "server_memory_mb": round(resident_mb(pid), 1),
        "updates_per_s": round(page.evaluate("window.updates") / len(seconds), 1),
        "nodes_shown": page.locator(".node").count(),
        "machine_load": round(os.getloadavg()[0], 1),
    }


def longest_task(trace: list[dict[str, Any]]) -> dict[str, float]:
    """Of the page's main thread: by the clock, and without the time in which other processes had the processor."""
    main = {(one["pid"], one["tid"]) for one in trace if one.get("args", {}).get("name") == "CrRendererMain"}
    tasks = [one for one in trace if one["name"] == "RunTask" and (one["pid"], one["tid"]) in main]
    return {
        name: round(max(task.get(field, 0) for task in tasks) / 1000, 1)
        for name, field in (("longest_task_ms", "dur"), ("longest_task_cpu_ms", "tdur"))
    }


def main(argv: list[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.live_page", description=__doc__)
    parser.add_argument("--past", type=int, default=3600)
    parser.add_argument("--seconds", type=int, default=OUTAGE_EVERY_S)
    asked = parser.parse_args(argv)
    print(json.dumps(measure(asked.past, max(1, asked.seconds)), indent=1))


if __name__ == "__main__":
    main()
