"""Puts a monitor together from its files, starts it, and takes it apart again."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple

from rich.console import Console

from blackstart.errors import PlatformError
from canaries.alarms.evaluation import ZONE
from canaries.checks.fleet import CanaryFailed, CanaryFleet
from canaries.checks.orders import ServiceOrders
from canaries.commands.edits import Edits, NotifyEdits
from canaries.commands.game_days import active_faults
from canaries.commands.notify import notifier_of
from canaries.commands.places import Role
from canaries.commands.request import WatchRequest
from canaries.history.series import Series
from canaries.model.config import Endpoint
from canaries.model.counts import Source
from canaries.model.host import THIS_HOST, Host
from canaries.monitor.as_monitor import AsMonitor
from canaries.monitor.canary_run import KEEP_BYTES, CanaryRun, TargetObserver
from canaries.monitor.lineage import take_over_series
from canaries.monitor.local_fleet import LocalFleet
from canaries.monitor.loop import MonitorLoop
from canaries.monitor.mode import Mode
from canaries.monitor.overview import Overview
from canaries.notify.delivery import deliver
from canaries.notify.notifier import Deliver, Notifier
from canaries.places.counts import FromPlaces
from canaries.sources.opening import opened
from canaries.sources.routers import RouterMetrics
from canaries.sources.settings import SecondSource
from loadgen.fleet import on_this_host
from reports.rundir.vocabulary.game_days import Ended

READY_LIMIT_S = 60.0


class Orders(NamedTuple):
    """What the user has asked for. ``again`` is the command that restarts the monitor."""

    edits: Edits
    notify_edits: NotifyEdits
    role: Role
    out: Path
    again: str = ""


class Outside(NamedTuple):
    """All that a monitor meets beside its own files. ``spool`` is a directory for its canaries."""

    console: Console
    spool: Path
    host: Host = THIS_HOST
    local_fleet: Callable[..., CanaryFleet] = LocalFleet
    open_source: Callable[[SecondSource, str, RouterMetrics], Source] = opened
    deliver: Deliver = deliver
    faults_of: Callable[[Path], Sequence[str]] = active_faults
    why_gone: Callable[[], str | None] = lambda: None


class Monitor(NamedTuple):
    """One that runs."""

    loop: MonitorLoop
    orders: Orders
    notifier: Notifier | None

    def apply_edits(self) -> None:
        self.orders.edits.apply(self.loop)
        if self.notifier is not None:
            self.orders.notify_edits.apply(self.loop, self.notifier)


@contextmanager
def started(orders: Orders, outside: Outside) -> Iterator[Monitor]:
    """Start the canaries and open their stores; always clean up on exit."""
    watched, wanted = orders.edits.watched, orders.edits.current.wanted
    canary_run = CanaryRun(watched, orders.out, orders.again, outside.host)
    mode, run = orders.role.mode(canary_run), canary_run.run
    orders.edits.store_objectives(canary_run)
    observer, endpoints = _prepared(canary_run, wanted.table)
    fleet = fleet_on(canary_run, endpoints, wanted, orders.edits.current.writers.orders, outside)
    ended: Ended = "error"
    try:
        if wanted.watch_file:
            canary_run.backlog.write(partial(take_over_series, watched, run))
        with (
            closing(Series(run.canaries / "series.sqlite", outside.host.wall_s)) as series,
            closing(_overview_of(canary_run, endpoints, orders.edits, mode, outside)) as overview,
        ):
            file = orders.notify_edits.current
            notifier = notifier_of(file, canary_run, mode.place, outside.deliver, outside.console)
            fleet.unwell = [one.az for one in endpoints if f"cfa-{watched.each}-{one.az}" in canary_run.firing]
            fleet.launch(watched.launcher)
            fleet.await_ready(READY_LIMIT_S)
            observer.watch(fleet)
            spec, watchlist = wanted.spec, orders.edits.current.watchlist
            loop = MonitorLoop(
                fleet, observer, canary_run, series, spec.window, spec.threshold, watchlist, wanted.probing,
                overview, outside.console, outside.faults_of, mode,
            )  # fmt: skip
            with closing(loop):
                orders.edits.store_objectives(canary_run, len(loop.board.zones))
                if notifier is not None:
                    notifier.start()
                yield Monitor(loop, orders, notifier)
        ended = "completed"
    except CanaryFailed as error:
        raise PlatformError(outside.why_gone() or str(error), hint=f"What was recorded is in {run.path}.") from error
    except sqlite3.Error as error:
        hint = "Make room on the disk, or move a damaged *.sqlite away: it is re-created."
        raise PlatformError(f"windows cannot be stored in {run.canaries}: {error}", hint=hint) from error
    finally:
        fleet.kill()
        observer.close()
        canary_run.close(ended)


def _overview_of(
    canary_run: CanaryRun, endpoints: Sequence[Endpoint], edits: Edits, mode: Mode, outside: Outside
) -> Overview:
    wanted = edits.current.wanted

    def open_source(source: SecondSource, position: str) -> Source:
        if source.from_places and isinstance(mode, AsMonitor):
            return FromPlaces(mode.journal, source.name, position)
        return outside.open_source(source.naming(edits.routes_of(source.name)), position, canary_run.watched.routers)

    directory, write = canary_run.run.canaries, canary_run.backlog.write
    return Overview(directory, endpoints, wanted.table, wanted.sources, write, open_source)


def _prepared(canary_run: CanaryRun, table: str) -> tuple[TargetObserver, Sequence[Endpoint]]:
    """Prepare the canaries' table; on failure, leave nothing behind."""
    observer = canary_run.watched.observer(canary_run)
    try:
        return observer, observer.prepare(table)
    except BaseException:
        observer.close()
        canary_run.discard()
        raise


def fleet_on(
    canary_run: CanaryRun,
    endpoints: Sequence[Endpoint],
    wanted: WatchRequest,
    orders: ServiceOrders | None,
    outside: Outside,
) -> CanaryFleet:
    """Configure the fleet of canary processes without starting it."""
    watched, run = canary_run.watched, canary_run.run
    make: Callable[..., CanaryFleet] = partial(CanaryFleet, run.canaries)
    if watched.launcher is on_this_host:
        make = partial(outside.local_fleet, canary_run, outside.spool)
    return make(
        run.path,
        watched.canaries,
        endpoints,
        watched.credentials,
        table=wanted.table,
        interval_s=wanted.spec.interval,
        timeout_s=wanted.spec.timeout,
        window_s=wanted.spec.window,
        probing=wanted.probing,
        keep_bytes=KEEP_BYTES,
        apart=watched.each != ZONE,
        services=orders,
    )
