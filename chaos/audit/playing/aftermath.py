"""Watches what a game day's own checks do not see after a fault: workers that take no jobs, and services that nothing
will start again."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future

from chaos.audit.data.workers import ASKS_WITHIN_S, LOOK_S, LOOKS_MAX, Workers
from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.audit.judging.routes import Observation
from chaos.audit.model.layout import Layout, Link

POLL_S = 1.0
STEADY_S = 3.5
"""A worker has recovered if it is still at work so long after it was first seen. Some greet their peers through the
queue when they have reconnected, and then never ask for a job."""


class Aftermath:
    """Watches a private copy after one play's faults, for idle workers and services that nothing will start again.

    The watch lasts ``recovery_s``, and a little longer for a worker that, or whose queue, came back late. ``give_up``
    is called once waiting for recovery is pointless.
    """

    def __init__(self, sandbox: Sandbox, layout: Layout, recovery_s: float, give_up: Callable[[], None]) -> None:
        self._sandbox = sandbox
        self._layout = layout
        self._recovery_s = recovery_s
        self._give_up = give_up
        self._workers = Workers(sandbox, layout)
        self._idle = layout.consumers | layout.pollers
        self._overdue_since_s: dict[Link, float] = {}
        """When the watch of each idle worker has ended, because its own time was up."""
        self._working_since_s: dict[Link, float] = {}
        self._answering_since_s: dict[str, float] = {}
        """When each queue was first seen to answer again."""
        self._is_final = self._is_abandoned = False
        self._began_s = self._watched_s = 0.0
        self._game_over = threading.Event()
        self._done: Future[None] | None = None

    def begin(self, at_s: float) -> None:
        """``at_s`` is the present time of the game day, whose faults have just been reverted."""
        self._began_s = at_s
        done = self._done = Future()

        def run() -> None:
            try:
                self._watch()
                done.set_result(None)
            except BaseException as error:
                done.set_exception(error)

        threading.Thread(target=run, name="aftermath", daemon=True).start()

    def _watch(self) -> None:
        began = time.monotonic()
        exited: set[str] = set()
        while self._goes_on(time.monotonic() - began):
            # Twice, so that Docker has had the time to apply a restart policy.
            exited, before = self._exited(), exited
            if exited & before:
                self._is_final = True
                self._give_up()
                return
            if awaited := self._awaited():
                working = self._workers.working(awaited)
                self._watched_s = self._began_s + time.monotonic() - began
                self._note(working)
            else:
                self._game_over.wait(POLL_S)

    def _goes_on(self, waited_s: float) -> bool:
        if self._is_abandoned:
            return False
        if self._awaited():
            return True
        return waited_s < self._recovery_s and not self._game_over.is_set()

    def _awaited(self) -> set[Link]:
        return self._idle - self._overdue_since_s.keys()

    def _deadline_s(self, link: Link) -> float:
        """The time of the game day until which an idle worker is watched."""
        deadline_s = self._began_s + self._recovery_s
        _, queue = link
        if queue in self._answering_since_s:
            # It is not to blame for the queue's slow start, but gains no more time than that has cost it.
            reconnect_s = min(ASKS_WITHIN_S, self._recovery_s)
            deadline_s = max(deadline_s, self._answering_since_s[queue] + reconnect_s)
        if link in self._working_since_s:
            # One that has come back just in time gets the time to show that it stays.
            deadline_s = max(deadline_s, self._working_since_s[link]) + LOOKS_MAX * LOOK_S
        return deadline_s

    def _note(self, working: set[Link]) -> None:
        now_s = self._watched_s
        for _, queue in self._idle:
            if queue not in self._workers.unobservable:
                self._answering_since_s.setdefault(queue, now_s)
        for link in working:
            if now_s >= self._working_since_s.setdefault(link, now_s) + STEADY_S:
                self._idle.remove(link)
        for link in self._awaited():
            if now_s >= self._deadline_s(link):
                self._overdue_since_s[link] = now_s

    def _exited(self) -> set[str]:
        containers = each_container(self._sandbox.containers())
        return {
            one["Id"]
            for name, one in containers
            if name in self._layout.services and one["State"]["Status"] == "exited"
        }

    def abandon(self) -> None:
        """End the watch without a result."""
        self._is_abandoned = True
        self._game_over.set()
        if self._done is not None:
            self._done.exception()

    def wait(self) -> None:
        """Wait until the workers are at work, or their time is up."""
        self._game_over.set()
        if self._done is not None:
            self._done.result()

    def add_to(self, seen: Observation) -> None:
        """Wait, and add what was seen to the game day's evidence."""
        self.wait()
        if self._done is None:
            return
        seen.is_final = self._is_final
        # A finding says for how long a worker was down, which must be true of each.
        seen.watched_s = min(self._overdue_since_s.values(), default=self._watched_s)
        if not self._idle:
            seen.healthy_s = max([seen.healthy_s, *self._working_since_s.values()])
        if self._is_final:
            return  # the workers have not had their time
        for worker, queue in sorted(self._idle):
            if queue in seen.down:
                continue
            if why := self._workers.unobservable.get(queue):
                seen.trouble = f"it cannot be seen who takes jobs from {queue}: {why}"
            else:
                self._add_idle((worker, queue), seen)

    def _add_idle(self, link: Link, seen: Observation) -> None:
        worker, queue = link
        symptom = f"takes no jobs from {queue}" if link in self._layout.consumers else f"does not poll {queue}"
        missing = self._workers.shortfall(link) if link in self._layout.headcounts else ""
        if not missing:
            seen.down.setdefault(worker, f"it runs, but {symptom} any more")
        elif self._workers.is_too_busy_to_count(link):
            why = f"{worker} is still busy with jobs, so {missing} may have died unseen; raise --recovery"
            seen.doubts[f"workers:{queue}"] = why
        else:
            seen.down.setdefault(worker, f"it runs, but a part of it {symptom} any more ({missing})")
