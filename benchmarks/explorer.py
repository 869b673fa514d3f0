"""Core-seconds until the explorer finds each real bug of ``tests/plants/regressions``: the median of three starts.

Bugs are named by the commits that fixed them, so that whoever tunes the explorer learns nothing of the held-out ones.
"""

from __future__ import annotations

import argparse
import gc
import json
import time
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from statistics import geometric_mean, median

from chaos.explore.generator import generate
from chaos.explore.play import play
from chaos.explore.scenario import Scenario
from chaos.explore.workers import CRASHED, SEEDS_PER_COLLECTION
from chaos.plants import DIRECTORY, Planted, load_plant

STARTS = (1_000_000, 2_000_000, 3_000_000)
HELD_OUT = ("8ba964c", "6075927", "0b0fdac")


def corpus() -> dict[str, str]:
    """The names of the seeded bugs, by the commits that fixed them."""
    catalogues = [json.loads(path.read_text()) for path in sorted((DIRECTORY / "regressions").glob("*.json"))]
    return {bug["fixed_by"]: bug["name"] for one in catalogues for bug in one["plants"] if bug["benchmark"]}


def broken(scenario: Scenario, planted: Planted | None) -> str:
    """The property that a scenario breaks; empty if it passes."""
    try:
        finding = play(scenario, planted).finding
    except Exception:
        return CRASHED
    return finding.prop if finding else ""


def search(planted: Planted, start: int, limit_s: float, results: Path) -> tuple[float, int, str]:
    """Explore until the bug shows or time is up. Return the core-seconds, the last seed and the property, if any."""
    spent_s, seed = 0.0, start - 1
    while spent_s < limit_s:
        began, seed = time.process_time(), seed + 1
        scenario = generate(seed)
        prop = broken(scenario, planted)
        if seed % SEEDS_PER_COLLECTION == 0:
            gc.collect()
        spent_s += time.process_time() - began  # the run without the bug is the benchmark's cost, not the explorer's
        if prop:
            if not (real := broken(scenario, None)):
                return spent_s, seed, prop
            append(results, fails_unseeded=seed, property=real)
    return spent_s, seed, ""


def append(results: Path, **row: object) -> None:
    with results.open("a") as file:
        file.write(json.dumps(row) + "\n")


def seconds(bug: str, start: int, limit_s: float, results: Path) -> float:
    """Core-seconds from one start, at most ``limit_s``. A recorded search that settles this is not repeated."""
    for row in map(json.loads, results.read_text().splitlines()):
        if (row.get("bug"), row.get("start")) == (bug, start) and (row["found"] or row["cpu_s"] >= limit_s):
            return min(float(row["cpu_s"]), limit_s)
    spent_s, seed, prop = search(load_plant(corpus()[bug], DIRECTORY), start, limit_s, results)
    shown = "" if bug in HELD_OUT else prop
    append(results, bug=bug, start=start, cpu_s=spent_s, found=bool(prop), seed=seed, property=shown)
    return min(spent_s, limit_s)


def measure(bug: str, starts: list[int], cap_s: float, results: Path) -> float:
    """The median over the starts. The last of three runs only for as long as it can change that."""
    times: list[float] = []
    for start in starts:
        deciding = len(starts) == 3 and len(times) == 2
        if not (deciding and min(times) >= cap_s):
            times.append(seconds(bug, start, max(times) if deciding else cap_s, results))
    return median(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path, help="JSON-lines file to append to and resume from; one per explorer")
    parser.add_argument("--bugs", nargs="+", choices=list(corpus()), default=list(corpus()), help="commits of fixes")
    parser.add_argument("--starts", nargs="+", type=int, default=list(STARTS), help="first seeds")
    parser.add_argument("--cap", type=float, default=300.0, help="core-seconds for each bug and start")
    parser.add_argument("--jobs", type=int, default=1, help="bugs measured at once")
    args = parser.parse_args()
    args.results.touch()
    medians: dict[str, float] = {}
    print("| Fixed by | Core-seconds |\n| --- | --- |", flush=True)
    with ProcessPoolExecutor(args.jobs) as pool:
        times = pool.map(partial(measure, starts=args.starts, cap_s=args.cap, results=args.results), args.bugs)
        for bug, took_s in zip(args.bugs, times, strict=True):
            medians[bug] = took_s
            print(f"| {bug} | {took_s:.1f}{' (capped)' if took_s >= args.cap else ''} |", flush=True)
    for label, bugs in (("all", medians.keys()), ("held out", medians.keys() & HELD_OUT)):
        if bugs:
            print(f"| geometric mean, {label} ({len(bugs)}) | {geometric_mean(medians[bug] for bug in bugs):.1f} |")
    rows = map(json.loads, args.results.read_text().splitlines())
    for seed, prop in sorted({(row["fails_unseeded"], row["property"]) for row in rows if "fails_unseeded" in row}):
        print(f"Seed {seed} breaks {prop} without a seeded bug.")


if __name__ == "__main__":
    main()
