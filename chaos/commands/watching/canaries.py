"""``blackstart canaries``: watch services, DynamoDB endpoints or a cluster, and show availability until Ctrl-C."""

from __future__ import annotations

import json
import socket
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from functools import partial
from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from blackstart.errors import InputError, PlatformError
from canaries.alarms.evaluation import ZONE
from canaries.config import TABLE, Endpoint
from canaries.dynamodb.cost import monthly_usd
from canaries.dynamodb.policy import least_policy
from canaries.fleet import CanaryFailed, CanaryFleet
from canaries.history.overview import Overview
from canaries.history.series import Series
from canaries.monitor.canary_run import KEEP_BYTES, CanaryRun, Companion, MonitorTarget
from canaries.monitor.endpoints import endpoints_watched, is_paid
from canaries.monitor.lineage import continued, take_over_series
from canaries.monitor.local_fleet import LocalFleet, spool
from canaries.monitor.loop import CanaryWatch
from canaries.monitor.reloading import Reloader, reloading
from canaries.monitor.summary import summary
from canaries.monitor.vantage import Vantage
from canaries.monitor.writers import Writers
from canaries.notify.file import NotifyFile, load
from canaries.orders import ServiceOrders
from canaries.places.as_monitor import AsMonitor
from canaries.places.counts import FromPlaces
from canaries.sources.counts import Source
from canaries.sources.opening import opened, routers_of
from canaries.watch.source import SecondSource
from chaos.broken_pipe import hangup_interrupts
from chaos.commands.deployer import deployer
from chaos.commands.options import ClusterOption, ForceOption
from chaos.commands.terminal import at_terminal, console
from chaos.commands.watching.breakdown import ByOption, LastOption, ShowOption, show_breakdown
from chaos.commands.watching.edits import Edition, Edits, NotifyEdits, active_faults, plan_for
from chaos.commands.watching.metrics import ListenOption, MetricsOption, listening, serving
from chaos.commands.watching.notify import NotifyOption, tell_receivers, warn
from chaos.commands.watching.output import unblocked_stderr
from chaos.commands.watching.places import MonitorOption, PlaceOption, Role, collecting, role_of
from chaos.commands.watching.request import WatchRequest, wanted_by
from chaos.commands.watching.restart_command import command_of
from chaos.commands.watching.rules import LocatedRules, RulesOption, rules_of
from chaos.commands.watching.silence import ForOption, ReasonOption, SilenceOption, silence_by_hand
from chaos.commands.watching.trial import TestOption, try_everything
from chaos.machines.claims import Use
from loadgen.dynamodb.aws_credentials import KeyChain, NoCredentials
from loadgen.fleet import on_this_host
from reports.phrases import named
from reports.rundir.clock import boot_s

app = typer.Typer(add_completion=False)
EndpointOption = Annotated[
    list[str] | None,
    typer.Option(
        "--endpoint",
        metavar="[NAME=]WHAT",
        help="What to probe, repeatable: get:URL, tcp://HOST:PORT, JOURNEY.yaml@URL, a client such as "
        "postgresql://USER@HOST/DB or FILE.py:CLASS@HOST, or the plain URL of a DynamoDB endpoint.",
    ),
]
WatchOption = Annotated[
    str | None,
    typer.Option("--watch", metavar="FILE", help="What to watch; see 'blackstart schema watch --example'."),
]
IntervalOption = Annotated[
    str | None,
    typer.Option(
        help="Time between probe rounds. In a cluster each goes to the next zone's endpoint.", show_default="1s"
    ),
]
WindowOption = Annotated[
    str | None, typer.Option(help="Length of an availability window.", show_default="10s; 5m with --watch")
]
TimeoutOption = Annotated[
    str | None, typer.Option(help="Connect timeout and response timeout of a probe.", show_default="1.5s")
]
ThresholdOption = Annotated[
    float | None, typer.Option(help="Availability below which a window is bad.", show_default="0.9")
]
KeepTableOption = Annotated[
    bool, typer.Option("--keep-table", help="Leave tables that were made at endpoints; else they are removed.")
]
PolicyOption = Annotated[
    bool, typer.Option("--print-policy", help="Print the least IAM policy for these options, and send nothing.")
]
AllowWritesOption = Annotated[
    bool, typer.Option("--allow-writes", help="Let journeys, clients and requests such as POST write.")
]
WriteLimitOption = Annotated[
    int | None, typer.Option(min=1, help="How many writes of each journey may stay for good; needed without 'delete'.")
]
DeleteWritesOption = Annotated[
    bool, typer.Option("--delete-writes", help="Delete what the journeys have left to be read again, and exit.")
]
READY_LIMIT_S = 60.0
OF = 3
"""The number of windows an alarm evaluates."""


@app.command()
def canaries(
    context: typer.Context,
    cluster: ClusterOption = None,
    endpoint: EndpointOption = None,
    watch_file: WatchOption = None,
    interval: IntervalOption = None,
    window: WindowOption = None,
    timeout: TimeoutOption = None,
    threshold: ThresholdOption = None,
    seconds: Annotated[float | None, typer.Option(min=0.1, help="How long; by default until Ctrl-C.")] = None,
    table: Annotated[str | None, typer.Option(help="Table to use; created if missing.", show_default=TABLE)] = None,
    keep_table: KeepTableOption = False,
    print_policy: PolicyOption = False,
    allow_writes: AllowWritesOption = False,
    write_limit: WriteLimitOption = None,
    delete_writes: DeleteWritesOption = False,
    yes: Annotated[bool, typer.Option("--yes", help="Accept the cost of requests to AWS.")] = False,
    out: Annotated[Path, typer.Option(help="Where every probe and alarm is recorded.")] = Path("runs"),
    place: PlaceOption = None,
    monitor: MonitorOption = None,
    rules: RulesOption = None,
    notify: NotifyOption = None,
    test: TestOption = False,
    metrics: MetricsOption = None,
    listen: ListenOption = None,
    show: ShowOption = None,
    by: ByOption = None,
    last: LastOption = None,
    silence: SilenceOption = None,
    duration: ForOption = None,
    reason: ReasonOption = None,
    force: ForceOption = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print one JSON object on stdout at the end.")] = False,
) -> None:
    """Watch URLs, journeys, data stores, logs or a cluster, and raise alarms for outages, latency and lost data."""
    if _only_shows_or_silences(show, by, last, (silence, duration, reason), out, as_json=as_json):
        return
    asked = {"interval": interval, "window": window, "timeout": timeout, "threshold": threshold}
    given = {name: value for name, value in asked.items() if value is not None}
    reloader: Reloader[Edition] = Reloader(watch_file)
    read = partial(wanted_by, watch_file, endpoint or (), table, given, write_limit, is_place=monitor is not None)
    wanted = read()
    role = role_of(place, monitor, wanted)
    if cluster is not None and wanted.is_at_endpoints:
        raise InputError(f"give --cluster or {'--endpoint' if endpoint else 'endpoints in the watch file'}, not both")
    if print_policy:
        show_policy(wanted, keep_table=keep_table)
        return
    if delete_writes:
        all_writers(wanted, out=out).delete_all()
        return
    if test:
        started = as_if_started(wanted, rules_of(rules, threshold), out) if wanted.is_at_endpoints else None
        raise typer.Exit(try_everything(notify, started, role, may_write=allow_writes, as_json=as_json))
    notify_edits = NotifyEdits(notify)
    receivers = None if notify is None else load(notify)[0]
    written = rules_of(rules, threshold)
    writers_of = partial(allowed_writers, out=out, allowed=allow_writes)
    writers_of(wanted)  # before any question about costs
    if wanted.is_at_endpoints:
        agree_to_cost(wanted, agreed=yes)
        watched = continued(at_endpoints(wanted, keep_table, role.place), out)
    else:
        watched = deployer("Give --endpoint or --watch.").monitor_target(cluster, force=force)
    again = command_of(context, None if wanted.is_at_endpoints else watched.id)
    reporting = Reporting(out, receivers, notify_edits, listening(metrics, listen), as_json, role)
    watch_until(seconds, Edits(wanted, watched, written, reloader, read, writers_of), reporting, again)


def _only_shows_or_silences(
    show: str | None,
    by: str | None,
    last: str | None,
    silence: tuple[str | None, str | None, str | None],
    out: Path,
    *,
    as_json: bool,
) -> bool:
    """Do what needs no canaries, if that is what the options ask for. Returns whether they do."""
    if show is not None:
        show_breakdown(show, out, by, last, as_json=as_json)
        return True
    if by or last:
        raise InputError("--by and --last are for --show", hint="blackstart canaries --show latest --by operation")
    if silence != (None, None, None):
        silence_by_hand(*silence, out)
        return True
    return False


def show_policy(wanted: WatchRequest, *, keep_table: bool) -> None:
    policy = least_policy(wanted.databases, wanted.table, wanted.probing.operations, keep_table=keep_table)
    print(json.dumps(policy, indent=2))


def as_if_started(wanted: WatchRequest, written: LocatedRules | None, out: Path) -> tuple[Edition, MonitorTarget]:
    """What the monitor would watch, and by which rules. Nothing is sent or stored."""
    watched = continued(at_endpoints(wanted, keep_table=False), out)
    edits = Edits(wanted, watched, written, Reloader(None), lambda: wanted, partial(all_writers, out=out))
    return edits.current, watched


def all_writers(wanted: WatchRequest, *, out: Path) -> Writers:
    return Writers(wanted.services, out, warn)


def allowed_writers(wanted: WatchRequest, *, out: Path, allowed: bool) -> Writers:
    writers = all_writers(wanted, out=out)
    writers.require_consent(allowed=allowed)
    return writers


class Reporting(NamedTuple):
    """The destinations of the canaries' results: a directory, receivers, a socket for metrics, and a monitor."""

    out: Path
    receivers: NotifyFile | None
    notify_edits: NotifyEdits
    metrics: socket.socket | None
    as_json: bool
    role: Role = Role()


def watch_until(seconds: float | None, edits: Edits, reporting: Reporting, again: str) -> None:
    """Run the canaries for so long, or until Ctrl-C. ``again`` is the command that restarts them."""
    wanted, writers, watchlist = edits.current
    spec, notify_edits = wanted.spec, reporting.notify_edits
    for source in wanted.sources:
        routers_of(source, edits.watched.routers)
    writers.prepare()
    listener = reporting.role.listener()
    canary_run = CanaryRun(edits.watched, reporting.out, again)
    vantage = reporting.role.vantage(canary_run)
    edits.store_objectives(canary_run)
    with (
        unblocked_stderr(),
        hangup_interrupts(),
        reloading({edits.reloader: edits.load, notify_edits.reloader: notify_edits.load}),
        registered(edits.watched) as use,
        spool() as directory,
        running(canary_run, wanted, writers.orders, use, directory, vantage) as (fleet, companion, series, overview),
    ):
        notifier = tell_receivers(reporting.receivers, canary_run, (OF + 1) * spec.window, vantage.place)
        watch = CanaryWatch(
            fleet,
            companion,
            canary_run,
            series,
            spec.window,
            spec.threshold,
            watchlist,
            probing=wanted.probing,
            overview=overview,
            console=console(),
            faults_of=active_faults,
            vantage=vantage,
        )
        edits.store_objectives(canary_run, len(watch.board.zones))

        def apply_edits() -> None:
            edits.apply(watch)
            if notifier is not None:
                notify_edits.apply(watch, notifier)

        with closing(watch):
            with serving(watch.meter, reporting.metrics), collecting(vantage, reporting.role, listener):
                end_s = None if seconds is None else boot_s() + seconds
                watch.until(end_s, use.told if use else lambda: None, apply_edits)
            problems = fleet.stop()
            watch.finish()
    edits.current.writers.say_what_stays()
    summary(canary_run.run.path, fleet, watch, overview, reporting.as_json)
    if problems:
        raise PlatformError("; ".join(problems))


def registered(watched: MonitorTarget) -> AbstractContextManager[Use | None]:
    """Register this process as a user of a cluster, for other commands to see."""
    return nullcontext() if watched.state_dir is None else Use(watched.state_dir, "canaries")


@contextmanager
def running(
    canary_run: CanaryRun,
    wanted: WatchRequest,
    orders: ServiceOrders | None,
    use: Use | None,
    spool_directory: Path,
    vantage: Vantage,
) -> Iterator[tuple[CanaryFleet, Companion, Series, Overview]]:
    """Start the canaries and open their stores; always clean up on exit."""
    watched, run, backlog = canary_run.watched, canary_run.run, canary_run.backlog
    companion, endpoints = prepared(watched, canary_run, wanted.table)
    fleet = fleet_on(canary_run, endpoints, wanted, orders, spool_directory)
    ended = "error"
    try:
        if wanted.watch_file:
            backlog.write(partial(take_over_series, watched, run))
        with (
            closing(Series(run.canaries / "series.sqlite")) as series,
            closing(overview_of(canary_run, endpoints, wanted, vantage)) as overview,
        ):
            fleet.launch(watched.launcher)
            fleet.await_ready(READY_LIMIT_S)
            companion.watch(fleet)
            yield fleet, companion, series, overview
        ended = "completed"
    except CanaryFailed as error:
        why = (use.told() if use is not None else None) or str(error)
        raise PlatformError(why, hint=f"What was recorded is in {run.path}.") from error
    except sqlite3.Error as error:
        hint = "Make room on the disk, or move a damaged *.sqlite away: it is re-created."
        raise PlatformError(f"windows cannot be stored in {run.canaries}: {error}", hint=hint) from error
    finally:
        fleet.kill()
        companion.close()
        canary_run.close(ended)


def overview_of(
    canary_run: CanaryRun, endpoints: Sequence[Endpoint], wanted: WatchRequest, vantage: Vantage
) -> Overview:
    def open_source(source: SecondSource, position: str) -> Source:
        if source.from_places and isinstance(vantage, AsMonitor):
            return FromPlaces(vantage.journal, source.name, position)
        return opened(source, position, canary_run.watched.routers)

    directory, write = canary_run.run.canaries, canary_run.backlog.write
    return Overview(directory, endpoints, wanted.table, wanted.sources, write, open_source)


def prepared(watched: MonitorTarget, canary_run: CanaryRun, table: str) -> tuple[Companion, Sequence[Endpoint]]:
    """Prepare the canaries' table; on failure, leave nothing behind."""
    companion = watched.companion(canary_run)
    try:
        return companion, companion.prepare(table)
    except BaseException:
        companion.close()
        canary_run.discard()
        raise


def at_endpoints(wanted: WatchRequest, keep_table: bool, place: str = "") -> MonitorTarget:
    """Build the canaries' target from endpoints; sends nothing. Raises :class:`InputError`."""
    try:
        keys = KeyChain(on_aws=any(map(is_paid, wanted.databases))) if wanted.databases else None
        return endpoints_watched(
            wanted.endpoints,
            keys,
            keep_table=keep_table,
            say=warn,
            operations=wanted.probing.operations,
            plan=plan_for(wanted, place),
        )
    except NoCredentials as error:
        raise InputError(str(error)) from error


def agree_to_cost(wanted: WatchRequest, *, agreed: bool) -> None:
    """Print the estimated AWS cost of the probes and require confirmation. Raises :class:`InputError`."""
    paid = {one.az: one.interval_s or wanted.spec.interval for one in wanted.databases if is_paid(one)}
    if not paid:
        return
    usd = sum(monthly_usd(interval_s, wanted.probing.operations) for interval_s in paid.values())
    intervals = " or ".join(f"{interval_s:g}" for interval_s in sorted(set(paid.values())))
    text = (
        f"{named('endpoint', list(paid))}: requests cost about {usd:.2f} US dollars a month "
        f"at the prices of us-east-1, one round every {intervals} s"
    )
    console().print(text, soft_wrap=True)
    if agreed:
        return
    if not at_terminal():
        raise InputError("the cost was not accepted", hint="Use --yes; a longer --interval costs less.")
    if not typer.confirm("Go on?", err=True):
        raise InputError("nothing was sent")


def fleet_on(
    canary_run: CanaryRun,
    endpoints: Sequence[Endpoint],
    wanted: WatchRequest,
    orders: ServiceOrders | None,
    spool_directory: Path,
) -> CanaryFleet:
    """Configure the fleet of canary processes without starting it."""
    watched, run = canary_run.watched, canary_run.run
    make: Callable[..., CanaryFleet] = partial(CanaryFleet, run.canaries)
    if watched.launcher is on_this_host:
        make = partial(LocalFleet, canary_run, spool_directory)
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
