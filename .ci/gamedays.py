"""Play the game days that CI asks for, compare each verdict with what it must be, print where the minutes went.

``.ci/gamedays.py [--runtime NAME]... [--all] [--times N] [--only NAME]``:
0 if each verdict is as it must be.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
BLACKSTART = ROOT / ".venv" / "bin" / "blackstart"
LIMIT_S = 600

EVERYWHERE = ("az-power-off", "region-power-off", "leader-partition")
"""Played on every runtime."""

REAL = ("docker", "local")

ALWAYS = "az-power-off"
"""Every run of CI plays it on both real runtimes, in steps of their own."""

IN_TURN = (
    "hot-partition",
    "random-power-off",
    "bit-rot",
    "rolling-restart",
    "log-replica-heal",
    "gray-leader",
    "two-zone-blackout",
    "disk-full",
    "bit-rot-in-the-log",
    "drain-a-zone",
    "archive-outage",
    "node-added",
    "fat-finger",
    "one-way-cut",
    "indexed-az-power-off",
    "bank-under-partition",
    "identity-and-keys-dark",
)
"""Played on the real runtimes in turn: each shows something of kernel, disks or images that the others do not. CI's
time is limited, so the remaining playbooks are played in one process only, unless all are asked for (``--all``)."""

NEED_A_KERNEL = ("broken-connections", "scarce-resources")
"""Cannot be played in one process. ``blackstart fault selftest`` has their faults."""

SHIPPED = tuple(sorted(path.stem for path in (ROOT / "playbooks").glob("*.yaml")))


Result = tuple[str, list[str], float]
"""The verdict, what is wrong with it, and the seconds it took."""


ON_REAL_DISKS = ("ack-before-fsync",)
"""Planted bugs that lose what a file system had not written yet."""

EMBEDDED_PER_CORE = 2
"""So many are played at once. One needs a quarter of a fast core, and half of a slow one."""

IN_SPARE_TIME = ("chrt", "--idle", "0")
"""A simulated game day comes out the same however slowly it runs, so it takes only what real ones leave of a core."""
SPARE_LIMIT_S = 1200


class Game(NamedTuple):
    """One run and what it must end in: a verdict, and for a planted bug the check that has to fail."""

    playbook: str
    runtime: str
    seed: int | None = None
    plant: str | None = None
    caught_by: str | None = None

    @property
    def name(self) -> str:
        return f"{self.playbook.removeprefix('playbooks/').removesuffix('.yaml')}" + (
            f" with {self.plant}" if self.plant else ""
        )


def games(times: int, everything: bool) -> list[Game]:
    """The playbooks on their runtimes, and all of them in one process; then every planted bug. Each check has to fail
    once on the real clock, and durability on real disks. It finds the other bugs in the simulator, in less time."""
    found = [
        Game(f"playbooks/{playbook}.yaml", runtime)
        for _ in range(times)
        for at, runtime in enumerate(REAL)
        for playbook in (SHIPPED if everything else (*EVERYWHERE, *IN_TURN[at :: len(REAL)]))
    ]
    if times == 1 and not everything:
        found = [game for game in found if game.name != ALWAYS]
    found += [Game(f"playbooks/{playbook}.yaml", "embedded") for playbook in SHIPPED if playbook not in NEED_A_KERNEL]
    listed = subprocess.run([BLACKSTART, "plants", "--json"], cwd=ROOT, check=True, capture_output=True, text=True)
    failed: set[str] = set()
    for plant in json.loads(listed.stdout)["plants"]:
        where = "simulated" if plant["caught_by"] in failed else "embedded"
        if plant["name"] in ON_REAL_DISKS:
            where = "local"
        failed.add(plant["caught_by"])
        found.append(Game(plant["playbook"], where, plant["seed"], plant["name"], plant["caught_by"]))
    return found


def play(game: Game) -> Result:
    """The verdict, what is wrong with it (nothing, one hopes), and how long it took."""
    command = [str(BLACKSTART), "run", game.playbook, "--runtime", game.runtime, "--json", "--no-human"]
    limit_s = LIMIT_S
    if game.runtime == "simulated":
        command, limit_s = [*IN_SPARE_TIME, *command], SPARE_LIMIT_S
    command += ["--seed", str(game.seed)] if game.seed is not None else []
    command += ["--plant", game.plant] if game.plant else []
    began = time.monotonic()
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=limit_s)
    except subprocess.TimeoutExpired:
        return "timed out", [f"did not end within {limit_s} s"], limit_s
    seconds = time.monotonic() - began
    try:
        verdict: dict[str, Any] = json.loads(done.stdout)
    except ValueError:
        return f"exit {done.returncode}", [done.stderr[-3000:]], seconds
    return verdict["verdict"], faults(game, verdict, done), seconds


def played(chosen: list[Game]) -> Iterator[tuple[Game, Result]]:
    """Every game and its result: real clusters one after another with the simulator beside them, then embedded ones."""
    simulated = [game for game in chosen if game.runtime == "simulated"]
    embedded = [game for game in chosen if game.runtime == "embedded"]
    with ThreadPoolExecutor(1) as lane:
        results = lane.map(play, simulated)
        yield from ((game, play(game)) for game in chosen if game not in simulated + embedded)
        yield from zip(simulated, results, strict=True)
    with ThreadPoolExecutor(EMBEDDED_PER_CORE * (os.cpu_count() or 1)) as lanes:
        yield from zip(embedded, lanes.map(play, embedded), strict=True)


def faults(game: Game, verdict: dict[str, Any], done: subprocess.CompletedProcess[str]) -> list[str]:
    """What is wrong with a verdict."""
    checks = {check["name"]: check for check in verdict["checks"]}
    if game.plant is None:
        if verdict["verdict"] == "passed" and done.returncode == 0:
            return []
        return [*verdict["why"], *(f"{n}: {c['result']}: {c['why']}" for n, c in checks.items() if c["result"] != "ok")]
    caught = checks.get(game.caught_by or "", {})
    wrong = []
    if verdict["verdict"] != "failed" or done.returncode != 1:
        wrong.append(f"must fail with exit code 1: {verdict['verdict']}, exit code {done.returncode}")
    if verdict["plant"] != game.plant:
        wrong.append(f"the verdict must name its seeded bug, and names {verdict['plant']}")
    if caught.get("result") != "failed" or not any(finding["what"] for finding in caught["findings"]):
        wrong.append(f"{game.caught_by} must name what it found; it is {caught.get('result')}: {caught.get('why')}")
    return wrong + ([] if not wrong else list(verdict["why"]))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runtime", action="append", choices=[*REAL, "embedded", "simulated"])
    parser.add_argument("--times", type=int, default=1)
    parser.add_argument("--all", action="store_true", help="every playbook on every runtime")
    parser.add_argument("--only", help="play only games whose name contains this")
    arguments = parser.parse_args()
    chosen = games(arguments.times, arguments.all)
    chosen = [game for game in chosen if not arguments.runtime or game.runtime in arguments.runtime]
    chosen = [game for game in chosen if not arguments.only or arguments.only in game.name]
    began = time.monotonic()
    rows = []
    bad = 0
    for game, (verdict, wrong, seconds) in played(chosen):
        bad += bool(wrong)
        rows.append((game, verdict, wrong))
        mark = "ok  " if not wrong else "BAD "
        print(f"{mark} {seconds:6.1f} s  {game.runtime:9} {verdict:10} {game.name}", flush=True)
        for line in wrong:
            print(f"       {line}", flush=True)
    # Once more at the end, which is what people see first of a long output.
    for game, verdict, wrong in rows:
        if wrong:
            print(f"BAD  {game.runtime} {game.name}: {verdict}: {'; '.join(wrong)}"[:2000])
    print(f"{len(rows)} game days in {(time.monotonic() - began) / 60:.1f} minutes, {bad} not as they must be")
    print(f"{len(rows) - bad} passed, {bad} failed")
    return 1 if bad or not rows else 0


if __name__ == "__main__":
    sys.exit(main())
