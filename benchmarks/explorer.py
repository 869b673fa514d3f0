"""Core-seconds until the explorer finds each real bug of ``tests/plants/regressions``: the median of three starts.

All bugs that are still to be found are seeded at once, so one search serves them all. A failing scenario counts for a
bug only if it also fails with that bug alone, and passes with none; those replays are not timed. Its output names bugs
by the commits that fixed them.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Iterable
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from statistics import geometric_mean, median
from types import ModuleType

from msgspec.structs import replace

from cluster.explore.feedback import Corpus
from cluster.explore.language.file import to_yaml
from cluster.explore.scenario import Scenario
from cluster.explore.workers import MUTANTS, Run, play_safely, runs
from cluster.gameday.plants import DIRECTORY, Planted, load_plant

STARTS = (1_000_000, 2_000_000, 3_000_000)
HELD_OUT = ("8ba964c", "6075927", "0b0fdac")


def names() -> dict[str, str]:
    """The names of the seeded bugs, by the commits that fixed them."""
    catalogues = [json.loads(path.read_text()) for path in sorted((DIRECTORY / "regressions").glob("*.json"))]
    return {bug["fixed_by"]: bug["name"] for one in catalogues for bug in one["plants"] if bug["benchmark"]}


def together(bugs: Iterable[str]) -> Planted:
    modules, pool = [load_plant(names()[bug], DIRECTORY).module for bug in bugs], ModuleType("pool")
    vars(pool)["install"] = lambda node: [module.install(node) for module in modules]
    return Planted("pool", pool)


def culprits(scenario: Scenario, suspects: list[str]) -> list[str]:
    """The bugs that alone make a scenario fail."""
    if finding := play_safely(Run(scenario), together([])).finding:
        print(f"this scenario breaks {finding.prop} without a seeded bug:\n{to_yaml(scenario)}", file=sys.stderr)
        return []
    return [bug for bug in suspects if play_safely(Run(scenario), together([bug])).finding]


def search(start: int, bugs: list[str], cap_s: float, mutants: int, out: Path) -> dict[str, float]:
    """Core-seconds from one start to each bug, at most ``cap_s``. What finds a bug is saved in ``out``."""
    times, left, pool = dict.fromkeys(bugs, cap_s), bugs[:], together(bugs)
    corpus, began = Corpus(start), time.process_time()
    for run in runs(range(start, sys.maxsize), None, (), corpus, mutants):
        outcome = play_safely(run, pool)
        corpus.add(run.scenario, outcome)
        spent_s = time.process_time() - began
        if spent_s >= cap_s or not left:
            break
        if outcome.finding is not None:
            for bug in culprits(run.scenario, left):
                print(f"from {start}: {bug} after {spent_s:.1f} s", file=sys.stderr)
                found = replace(run.scenario, plant=names()[bug])
                (out / f"{found.plant}-{start}.yaml").write_text(to_yaml(found))
                times[bug] = spent_s
                left.remove(bug)
            pool, began = together(left), time.process_time() - spent_s
    return times


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bugs", nargs="+", choices=list(names()), default=list(names()), help="commits of fixes")
    parser.add_argument("--starts", nargs="+", type=int, default=list(STARTS), help="first seeds")
    parser.add_argument("--cap", type=float, default=300.0, help="core-seconds for each start")
    parser.add_argument("--mutants", type=int, default=MUTANTS, help="for each seed")
    parser.add_argument("--jobs", type=int, default=1, help="starts searched at once")
    parser.add_argument("--out", type=Path, default=Path("runs/explore"), help="for the scenarios that find a bug")
    args = parser.parse_args()
    args.out.mkdir(parents=True, exist_ok=True)
    searching = partial(search, bugs=args.bugs, cap_s=args.cap, mutants=args.mutants, out=args.out)
    with ProcessPoolExecutor(args.jobs) as pool:
        found = list(pool.map(searching, args.starts))
    medians = {bug: median(times[bug] for times in found) for bug in args.bugs}
    print("| Fixed by | Core-seconds |\n| --- | --- |")
    for bug, took_s in medians.items():
        print(f"| {bug} | {took_s:.0f}{' (capped)' if took_s >= args.cap else ''} |")
    for label, bugs in (("all", medians.keys()), ("held out", medians.keys() & HELD_OUT)):
        if bugs:
            print(f"| geometric mean, {label} | {geometric_mean(medians[bug] for bug in bugs):.0f} |")


if __name__ == "__main__":
    main()
