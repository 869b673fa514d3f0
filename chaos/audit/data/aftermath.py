"""Watches what a game day's own checks do not see after a fault: workers that take no jobs, and services that nothing
will start again."""

from __future__ import annotations

from collections.abc import Callable

from blackstart._shared import timekeeping
from chaos.audit.copy.container import EXITED
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.workers import ASKS_WITHIN_S, LOOK_S, LOOKS_MAX, Workers
from chaos.audit.judging.observation import Services
from chaos.audit.model.layout import Layout, Link
from chaos.systems.troubles import Cause, Trouble
from reports.rundir.clock import boot_s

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
        self._game_over = timekeeping.event()
        self._task: timekeeping.Task | None = None
        self._error: BaseException | None = None

    def begin(self, at_s: float) -> None:
        """``at_s`` is the present time of the game day, whose faults have just been reverted."""
        self._began_s = at_s

        def run() -> None:
            try:
                self._watch()
            except BaseException as error:  # it is raised for whoever waits
                self._error = error

        self._task = timekeeping.start(run, "aftermath")

    def _watch(self) -> None:
        began = boot_s()
        exited: set[str] = set()
        while self._goes_on(boot_s() - began):
            # Twice, so that Docker has had the time to apply a restart policy.
            exited, before = self._exited(), exited
            if exited & before:
                self._is_final = True
                self._give_up()
                return
            if awaited := self._awaited():
                working = self._workers.working(awaited)
                self._watched_s = self._began_s + boot_s() - began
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
        """Only services that the load needs. Beside any other, its routes and workers must have their time."""
        layout = self._layout
        containers = self._sandbox.containers_of(layout.reached() if layout.traffic else layout.services)
        return {container.id for container in containers if container.status == EXITED}

    def abandon(self) -> None:
        """End the watch without a result."""
        self._is_abandoned = True
        self._join()

    def wait(self) -> None:
        """Wait until the workers are at work, or their time is up."""
        self._join()
        if self._error is not None:
            raise self._error

    def _join(self) -> None:
        self._game_over.set()
        if self._task is not None:
            self._task.join()

    def add_to(self, services: Services) -> None:
        """Wait, and add what was seen to the evidence."""
        self.wait()
        if self._task is None:
            return
        services.is_final = self._is_final
        # A finding says for how long a worker was down, which must be true of each.
        services.watched_s = min(self._overdue_since_s.values(), default=self._watched_s)
        for link, since_s in self._working_since_s.items():
            if link not in self._idle:
                services.working_since_s[link] = since_s
        if self._is_final:
            return  # the workers have not had their time
        for worker, queue in sorted(self._idle):
            if queue in services.down:
                continue
            if why := self._workers.unobservable.get(queue):
                services.unobservable = f"it cannot be seen who takes jobs from {queue}: {why}"
            else:
                self._add_idle((worker, queue), services)

    def _add_idle(self, link: Link, services: Services) -> None:
        worker, queue = link
        symptom = f"takes no jobs from {queue}" if link in self._layout.consumers else f"does not poll {queue}"
        missing = self._workers.shortfall(link) if link in self._layout.headcounts else ""
        if missing and self._workers.is_too_busy_to_count(link):
            why = f"{worker} is still busy with jobs, so {missing} may have died unseen; raise --recovery"
            services.uncounted[queue] = why
            return
        text = f"it runs, but {symptom} any more"
        if missing:
            text = f"it runs, but a part of it {symptom} any more ({missing})"
        # A health check that merely takes long may be excused, and must not hide this.
        if worker not in services.down or services.down[worker].cause is Cause.CHECK_TIMES_OUT:
            services.down[worker] = Trouble(Cause.TAKES_NO_JOBS, text)
