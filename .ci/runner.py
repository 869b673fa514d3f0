"""Run the steps of CI.

Without arguments this is a landing, the check that a commit must pass to reach main: the steps that always run, and as
many of the due ones as fit into 70 minutes. A step is due if a file that it uses has changed since its recorded pass.
"""

from __future__ import annotations

import argparse
import shlex
import signal
import sys
import time
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from job import Job
from passes import Passes
from steps import PHASES, PYTEST, STEPS, Lane, Step

ROOT = Path(__file__).resolve().parents[1]
BUDGET_MINUTES = 70
"""A landing starts a due step only if it is expected to end by then, at the pace of the steps so far."""
DEADLINE_MINUTES = 85
"""A landing stops what still runs by then: the CI service would end it at 90 minutes, without a table. The time beyond
the budget is for cold caches, and for steps that hang."""
REPLAY_MINUTES = 3
"""The expected time of one deferred test."""
POLL_S = 0.2

PASSED, FAILED, KEPT, NOT_RUN, DUE = "passed", "FAILED", "kept", "NOT RUN", "due"
INTERRUPTED = "interrupted"
Lanes = Mapping[Lane, Sequence[Step]]


class Result(NamedTuple):
    word: str
    note: str
    seconds: float = 0.0


class Run:
    """Runs steps in their lanes, and collects the results."""

    def __init__(self, lanes: Lanes, root: Path, *, is_landing: bool, are_named: bool = False) -> None:
        self._lanes, self._root, self._is_landing = lanes, root, is_landing
        self._passes = Passes(root)
        self._began = time.monotonic()
        self._jobs: dict[Lane, Job] = {}
        self._deferred: dict[Step, list[str]] = {}
        self._uncommitted: dict[str, list[str]] = {}
        """By step, its files that had uncommitted changes when it started."""
        self._stopped_because = ""
        self.results: dict[str, Result] = {}
        self._queue: list[tuple[Lane, Step]] = []
        """The steps to run, the most urgent first."""
        for lane, steps in lanes.items():
            for step in steps:
                why = "it is named" if are_named and lane is not Lane.SET_UP else self._why_run(lane, step)
                if why:
                    self._queue.append((lane, step))
                    self.results[step.name] = Result(DUE, why)
                else:
                    self.results[step.name] = Result(KEPT, "what it uses is unchanged since it passed")
        if is_landing:
            always = [(lane, step) for lane, step in self._queue if step.always]
            others = [(lane, step) for lane, step in self._queue if not step.always]
            self._queue = always + sorted(others, key=lambda entry: self._passes.turn(entry[1]))

    def _why_run(self, lane: Lane, step: Step) -> str:
        if lane is Lane.SET_UP or (step.always and self._is_landing):
            return "it always runs"
        return self._passes.why_due(step)

    @property
    def minutes(self) -> float:
        return (time.monotonic() - self._began) / 60

    def run(self) -> bool:
        """Returns whether nothing has failed or was stopped."""
        for lanes in PHASES:
            self._run_lanes(lanes)
            if Lane.SET_UP in lanes and self._names(FAILED):
                self.stop("the set-up failed")
        for step, tests in self._deferred.items():
            self._replay(step, tests)
        return not (self._names(FAILED) or self._stopped_because)

    def stop(self, why: str) -> None:
        self._stopped_because = self._stopped_because or why

    def _run_lanes(self, lanes: Sequence[Lane]) -> None:
        while self._jobs or any(lane in lanes for lane, _ in self._queue):
            for lane, step in list(self._queue):
                if lane not in lanes or lane in self._jobs:
                    continue
                if why := self._why_not_start(lane, step):
                    self.results[step.name] = Result(NOT_RUN, f"{why}; due because {self.results[step.name].note}")
                else:
                    self._uncommitted[step.name] = self._passes.uncommitted(step)
                    self._start(lane, step)
                self._queue.remove((lane, step))
            self._watch()

    def _why_not_start(self, lane: Lane, step: Step) -> str:
        if self._stopped_because:
            return self._stopped_because
        if step.always or not self._is_landing:
            return ""
        needed = step.minutes + self._minutes_of_rivals(lane) + self._minutes_alone_before(lane, step)
        return "no time left" if self.minutes + self._slowness() * needed > BUDGET_MINUTES else ""

    def _slowness(self) -> float:
        """How many times longer than expected the steps have taken on this machine; at least 1.

        The set-up's time depends on caches, and the background's on what runs beside it.
        """
        timed = [steps for lane, steps in self._lanes.items() if lane not in (Lane.SET_UP, Lane.BACKGROUND)]
        ended = [step for steps in timed for step in steps if self.results[step.name].seconds]
        expected_s = 60 * sum(step.minutes for step in ended)
        taken_s = sum(self.results[step.name].seconds for step in ended)
        return max(1, taken_s / expected_s) if expected_s else 1

    def _minutes_of_rivals(self, lane: Lane) -> float:
        """At worst, the background gets no processor until the steps beside it have ended. Their times then add up."""
        if lane is Lane.BACKGROUND:
            return max((job.step.minutes for job in self._jobs.values()), default=0)
        background = self._jobs.get(Lane.BACKGROUND)
        return background.step.minutes if background else 0

    def _minutes_alone_before(self, lane: Lane, step: Step) -> float:
        """The time of what runs alone at the end, but is more urgent than this step."""
        more_urgent = self._queue[: self._queue.index((lane, step))]
        steps = sum(other.minutes for its_lane, other in more_urgent if its_lane is Lane.ALONE)
        return steps + REPLAY_MINUTES * sum(map(len, self._deferred.values()))

    def _start(self, lane: Lane, step: Step, *, is_replay: bool = False) -> None:
        job = Job(step, self._root, in_background=lane is Lane.BACKGROUND, is_replay=is_replay)
        self._jobs[lane] = job
        self._say(f"{step.name} starts, with its output in {job.log.relative_to(self._root)}: {step.command}")

    def _watch(self) -> None:
        time.sleep(POLL_S)
        if self._is_landing and self.minutes > DEADLINE_MINUTES:
            self.stop(f"the landing took {DEADLINE_MINUTES} minutes")
        if Lane.BACKGROUND in self._jobs and len(self._jobs) > 1:
            self._jobs[Lane.BACKGROUND].allow_more(POLL_S)  # it waits for a processor, and does not hang
        for lane, job in list(self._jobs.items()):
            if self._stopped_because:
                job.stop(self._stopped_because)
            if job.has_ended():
                del self._jobs[lane]
                self._conclude(lane, job)

    def _conclude(self, lane: Lane, job: Job) -> None:
        step, before = job.step, self.results[job.step.name]
        seconds = before.seconds + job.seconds
        if not job.has_passed:
            result = Result(FAILED, job.stopped_because or f"see {job.log.relative_to(self._root)}", seconds)
            if job.stopped_because != INTERRUPTED:
                self._passes.forget(step)
        elif tests := job.deferred_tests():
            result = Result(NOT_RUN, f"a busy host has made it play {len(tests)} of its tests again, alone", seconds)
            self._deferred[step] = tests
        elif lane is Lane.SET_UP:
            result = Result(PASSED, before.note, seconds)
        elif files := self._uncommitted[step.name] or self._passes.uncommitted(self._step_named(step.name)):
            result = Result(PASSED, f"not recorded, since {files[0]} is not committed", seconds)
        else:
            result = Result(PASSED, before.note, seconds)
            self._passes.record(self._step_named(step.name), seconds)
        self.results[step.name] = result
        print(job.log.read_text(errors="replace"), end="")
        self._say(f"{step.name}: {result.word} after {clock(job.seconds)} ({result.note})")

    def _replay(self, step: Step, tests: Sequence[str]) -> None:
        replay = step._replace(command=f"{PYTEST} {shlex.join(tests)}", minutes=REPLAY_MINUTES * len(tests))
        if not self._stopped_because:
            self._start(Lane.ALONE, replay, is_replay=True)
            self._run_lanes([Lane.ALONE])

    def _step_named(self, name: str) -> Step:
        return next(step for steps in self._lanes.values() for step in steps if step.name == name)

    def _names(self, word: str) -> list[str]:
        return [name for name, result in self.results.items() if result.word == word]

    def _say(self, text: str) -> None:
        print(f"=== {clock(60 * self.minutes)} {text}", flush=True)

    def print_table(self) -> None:
        if self._stopped_because:
            print(f"=== stopped: {self._stopped_because}")
        if left := self._names(NOT_RUN):
            print(f"=== due, but not run: .ci/run {' '.join(left)}")
        row = "{:20} {:10} {:7} {:>6} {:>8}  {}".format
        print(row("step", "lane", "result", "time", "expected", "why"))
        for lane, steps in self._lanes.items():
            for step in steps:
                word, note, seconds = self.results[step.name]
                taken = clock(seconds) if seconds else ""
                print(row(step.name, lane.name.lower(), word, taken, clock(60 * step.minutes), note))
        words = Counter(result.word for result in self.results.values())
        counts = [f"{count} {word}" for word, count in words.most_common()]
        print(row("all", "", "", clock(60 * self.minutes), "", ", ".join(counts)), flush=True)


def clock(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes}:{rest:02}"


def main() -> int:
    names = [step.name for steps in STEPS.values() for step in steps]
    parser = argparse.ArgumentParser(".ci/run", description=__doc__)
    parser.add_argument("--all", action="store_true", help="every step that is due, however long it takes")
    parser.add_argument("--dry", action="store_true", help="run nothing; list the steps, and why they would run")
    parser.add_argument("names", nargs="*", metavar="STEP", help="only these steps, due or not; --dry lists them")
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(names)):
        parser.error(f"there is no step {', '.join(unknown)}; --dry lists them")
    lanes = dict(STEPS)
    if arguments.names:
        for lane in set(lanes) - {Lane.SET_UP}:
            lanes[lane] = [step for step in lanes[lane] if step.name in arguments.names]
    run = Run(lanes, ROOT, is_landing=not (arguments.all or arguments.names), are_named=bool(arguments.names))
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: run.stop(INTERRUPTED))
    has_passed = arguments.dry or run.run()
    run.print_table()
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
