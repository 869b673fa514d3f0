"""Many seeds on all cores: every worker is a process that plays one seed after the other.

Results come back in whatever order; what is reported is in the order of seeds. A worker that dies takes one seed with
it, which is then a finding of its own: nothing is dropped in silence.
"""

from __future__ import annotations

import gc
import multiprocessing
import signal
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from concurrent.futures.process import BrokenProcessPool
from itertools import islice, takewhile
from typing import Final, NamedTuple

import msgspec

from cluster.explore.coverage import EVERY, CallCoverage
from cluster.explore.feedback import Corpus
from cluster.explore.plants import planted, scenario_of
from cluster.explore.play import Finding, ScenarioOutcome, play
from cluster.explore.scenario import Scenario
from cluster.gameday.plants import Planted

CRASHED: Final = "explorer-crashed"
SEEDS_PER_COLLECTION: Final = 20
MUTANTS: Final = 1
"""For each seed of a soak."""


class Run(NamedTuple):
    """A scenario to play, and whether it is a mutant, not the one that its seed generates."""

    scenario: Scenario
    mutant: bool = False


def explore_one(seed: int, plant: str | None = None, wanted: Collection[str] = ()) -> ScenarioOutcome:
    """Play one seed, with the features ``wanted`` in it."""
    return play_safely(Run(scenario_of(seed, plant, wanted)))


def play_safely(run: Run, bug: Planted | None = None) -> ScenarioOutcome:
    """Play a scenario, with its own seeded bug or else ``bug``. An exception of our own becomes a finding, so that the
    other seeds go on."""
    scenario, plant = run.scenario, run.scenario.plant
    calls = CallCoverage() if not (plant or bug or run.mutant) and scenario.seed % EVERY == 0 else None
    try:
        return play(scenario, planted(plant) if plant is not None else bug, calls=calls)
    except Exception as error:
        return broken(scenario.seed, f"{type(error).__name__}: {error}")
    finally:
        if not run.mutant and scenario.seed % SEEDS_PER_COLLECTION == 0:
            gc.collect()


def broken(seed: int, text: str) -> ScenarioOutcome:
    """The outcome of a seed whose exploration itself failed."""
    finding = Finding(CRASHED, text, 0.0)
    return ScenarioOutcome(
        seed=seed, finding=finding, virtual_s=0.0, cpu_s=0.0, operations=0, acknowledged=0, fingerprint=0, seen={}
    )


def runs(seeds: range, plant: str | None, wanted: Collection[str], corpus: Corpus, mutants: int) -> Iterator[Run]:
    """Yield each seed's scenario, followed by mutants of whatever the corpus holds by then."""
    for seed in seeds:
        yield Run(scenario_of(seed, plant, wanted))
        yield from (Run(corpus.mutant(), mutant=True) for _ in range(mutants) if corpus)


def explore(
    seeds: range,
    plant: str | None,
    jobs: int,
    stop: Callable[[], bool] = lambda: False,
    wanted: Collection[str] = (),
    mutants: int = 0,
) -> Iterator[ScenarioOutcome]:
    """Run seeds, each followed by so many ``mutants`` of earlier runs, and yield outcomes as they finish. No more are
    started once ``stop`` returns true."""
    corpus = Corpus(seeds.start)
    waiting = takewhile(lambda _: not stop(), runs(seeds, plant, wanted, corpus, mutants))
    for run, outcome in ((run, play_safely(run)) for run in waiting) if jobs == 1 else _in_parallel(waiting, jobs):
        if mutants:
            corpus.add(run.scenario, outcome)
        yield msgspec.structs.replace(outcome, reached=[], mutant=run.scenario if run.mutant else None)


def _in_parallel(waiting: Iterator[Run], jobs: int) -> Iterator[tuple[Run, ScenarioOutcome]]:
    context = multiprocessing.get_context("forkserver")
    with ProcessPoolExecutor(jobs, mp_context=context, initializer=_ignore_interrupts) as pool:
        running: dict[Future[ScenarioOutcome], Run] = {}
        while True:
            for run in islice(waiting, 2 * jobs - len(running)):
                running[pool.submit(play_safely, run)] = run
            if not running:
                return
            done, _ = wait(running, timeout=0.5, return_when=FIRST_COMPLETED)
            for future in [future for future in running if future in done]:
                run = running.pop(future)
                try:
                    yield run, future.result()
                except BrokenProcessPool as error:
                    yield run, broken(run.scenario.seed, f"the worker process died: {error}")
                    return


def _ignore_interrupts() -> None:
    """Ignore SIGINT in a worker, so that it finishes its current seed while the parent handles Ctrl-C."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
