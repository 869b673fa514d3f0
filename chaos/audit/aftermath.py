"""Watches what a game day's own checks do not see after a fault: workers that take no jobs, and services that nothing
will start again."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future

from chaos.audit.copy.sandbox import Sandbox, each_container
from chaos.audit.data.workers import Workers
from chaos.audit.model import Layout
from chaos.audit.routes import Observation

POLL_S = 1.0


class Aftermath:
    """One play's watch, for at most ``recovery_s``. ``give_up`` is called once waiting for recovery is pointless."""

    def __init__(self, sandbox: Sandbox, layout: Layout, recovery_s: float, give_up: Callable[[], None]) -> None:
        self._sandbox = sandbox
        self._layout = layout
        self._recovery_s = recovery_s
        self._give_up = give_up
        self._workers = Workers(sandbox, layout)
        self._idle = layout.consumers | layout.pollers
        self._is_final = False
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
        while time.monotonic() < began + self._recovery_s and (self._idle or not self._game_over.is_set()):
            # Twice, so that Docker has had the time to apply a restart policy.
            exited, before = self._exited(), exited
            if exited & before:
                self._is_final = True
                self._give_up()
                return
            if self._idle:
                self._idle -= self._workers.working(self._idle)
                self._watched_s = self._began_s + time.monotonic() - began
            else:
                self._game_over.wait(POLL_S)

    def _exited(self) -> set[str]:
        containers = each_container(self._sandbox.containers())
        return {
            one["Id"]
            for name, one in containers
            if name in self._layout.services and one["State"]["Status"] == "exited"
        }

    def abandon(self) -> None:
        """End the watch without a result."""
        self._recovery_s = 0.0
        self._game_over.set()
        if self._done is not None:
            self._done.exception()

    def add_to(self, seen: Observation) -> None:
        """Wait until the workers are at work or their time is up, and add what was seen to the game day's evidence."""
        self._game_over.set()
        if self._done is None:
            return
        self._done.result()
        seen.is_final = self._is_final
        seen.watched_s = self._watched_s
        if not self._idle:
            seen.healthy_s = max(seen.healthy_s, self._watched_s)
        if self._is_final:
            return  # the workers have not had their time
        for worker, queue in sorted(self._idle):
            if queue in seen.down:
                continue
            if why := self._workers.unobservable.get(queue):
                seen.trouble = f"it cannot be seen who takes jobs from {queue}: {why}"
            elif (worker, queue) in self._layout.consumers:
                seen.down.setdefault(worker, f"it runs, but takes no jobs from {queue} any more")
            else:
                seen.down.setdefault(worker, f"it runs, but does not poll {queue} any more")
