"""Runs a game day's canaries from warm-up on, reads their probes live, and writes alarm changes to the timeline.

The canaries write their probes into the run directory; alarms are evaluated from those files.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import TYPE_CHECKING

from blackstart.errors import PlatformError
from canaries.alarms.availability import Window
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import ZONE
from canaries.alarms.events import alarm_of, event_of
from canaries.alarms.sources import WatchedSource
from canaries.alarms.watchdog import SILENCE_MIN_S, Watchdog, silence_limit_s
from canaries.checks.fleet import CanaryFailed, CanaryFleet
from chaos.engine.customers import Customers
from chaos.engine.system import ProbeFollower
from loadgen.fleet import Launcher
from reports.judges.customers import SOURCE
from reports.rundir.clock import boot_s
from reports.rundir.events import Emit

if TYPE_CHECKING:
    from chaos.playbook.model import CanarySpec
READY_LIMIT_S = 90.0
LOOK_S = 0.25


class RealCanaries:
    """Runs one canary process per zone against the load's table, and evaluates alarms on their probes."""

    def __init__(
        self, fleet: CanaryFleet, launcher: Launcher, spec: CanarySpec, emit: Emit, plant: ModuleType | None = None
    ) -> None:
        self.launcher = launcher
        self.spec = spec
        self.emit = emit
        self.plant = plant
        self.stopping = False
        self.failure: str | None = None
        self.customers = Customers(emit)
        self.followers: list[ProbeFollower] = []
        self._fleet = fleet
        self._board: AlarmBoard | None = None
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._run, name="canaries", daemon=True)

    def launch(self) -> None:
        """Start the canary processes without waiting for them to be ready. The load's table must exist."""
        self._fleet.launch(self.launcher)
        self._attend()

    def await_ready(self) -> None:
        """Wait until every canary is sending probes. Raises :class:`PlatformError` if one fails to start."""
        try:
            self._fleet.await_ready(READY_LIMIT_S)
        except CanaryFailed as error:
            raise PlatformError(str(error)) from error

    def start(self) -> None:
        """Start evaluating alarms on the canaries' probes. Probes from the warm-up raise no alarm."""
        zones = sorted({endpoint.az for endpoint in self._fleet.endpoints})
        self._board = open_board(
            self.spec, self._fleet.zones, zones, boot_s(), self._fleet.grace_s, self.emit, self.plant,
            has_load=self.customers.has_load, regions=self._fleet.regions,
        )  # fmt: skip
        self._attend()

    def died(self) -> str | None:
        """Why the canaries failed or exited unexpectedly, or None."""
        if self.stopping:
            return None
        return self.failure or self._fleet.died()

    def firing(self) -> list[str]:
        """The names of the alarms that are currently firing."""
        return [] if self._board is None else self._board.firing()

    def stop(self) -> list[str]:
        """Stop the canaries and return any error messages."""
        if self.stopping:
            return []
        self.stopping = True
        self._close()
        self.emit("canaries", state="end", **self.customers.described())
        problems = self._fleet.stop()
        self._fleet.probes()  # their last lines report their CPU time
        for az, line in sorted(self._fleet.finished.items()):
            self.emit("canary", az=az, sent=line["sent"], good=line["good"], cpu_s=line["cpu_s"])
        return problems

    def close(self) -> None:
        """Stop evaluating alarms and kill any remaining canary processes; idempotent."""
        self.stopping = True
        self._close()
        self._fleet.kill()

    def _close(self) -> None:
        self._closing.set()
        if self._thread.is_alive():
            self._thread.join(5.0)

    def _attend(self) -> None:
        """Start the monitoring thread; idempotent."""
        if self._thread.ident is None:
            self._thread.start()

    def _run(self) -> None:
        while not self._closing.wait(LOOK_S):
            try:
                if self._board is None:
                    self._fleet.beat()  # heartbeat: keeps them alive until evaluation starts
                else:
                    self._look(self._board)
            except Exception as error:
                # Failed alarm evaluation must end the run, not look like an absence of alarms.
                self.failure = f"the canaries' alarms failed: {type(error).__name__}: {error}"
                return

    def _look(self, board: AlarmBoard) -> None:
        now_s = boot_s()  # first: a pause after reading must not close a window whose probes are still unread
        probes = self._fleet.probes()
        for probe in probes:
            board.take(probe)
        for follow in self.followers:
            follow(probes, now_s)
        for change in board.tick(now_s):
            self.emit("alarm", **alarm_of(change, self.spec.threshold))
        self.customers.look(board, now_s)


def open_board(
    spec: CanarySpec,
    canaries: Sequence[str],
    zones: Sequence[str],
    begin_s: float,
    grace_s: float,
    emit: Emit,
    plant: ModuleType | None,
    *,
    has_load: bool,
    regions: Mapping[str, Sequence[str]] | None = None,
) -> AlarmBoard:
    """Create the board that evaluates a game day's alarms, and log its settings and windows to the timeline.

    ``has_load``: whether it will be given the load's requests. ``regions`` has the zones of each, if several.
    """

    def record(window: Window) -> None:
        emit("window", **event_of(window, zones, regions or {}))

    limits_s = dict.fromkeys(zones, silence_limit_s(spec.interval, grace_s))
    watchdog = Watchdog(canaries, limits_s, each=ZONE, sources={SOURCE: SILENCE_MIN_S} if spec.customers else {})
    board = AlarmBoard(
        zones,
        begin_s,
        window_s=spec.window,
        grace_s=grace_s,
        threshold=spec.threshold,
        watchdog=watchdog,
        judged=record,
        regions=regions,
        sources=[WatchedSource(SOURCE, has_alarms=spec.customers)] if has_load else [],
    )
    if plant is not None and hasattr(plant, "install_board"):
        plant.install_board(board)
    emit("canaries", state="begin", **board.described())
    return board
