"""``blackstart canaries``: watch services, DynamoDB endpoints or a cluster, and show availability until Ctrl-C."""

from __future__ import annotations

import json
import socket
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from blackstart._shared.command_line.broken_pipe import hangup_interrupts
from blackstart._shared.command_line.options import ClusterOption, ForceOption, SecondsOption
from blackstart._shared.command_line.terminal import at_terminal, console
from blackstart._shared.phrases import named
from blackstart.errors import InputError, PlatformError
from canaries.commands.breakdown import ByOption, LastOption, ShowOption, show_breakdown
from canaries.commands.dry_run import TestOption, try_everything
from canaries.commands.edits import Edition, Edits, NotifyEdits, plan_for
from canaries.commands.game_days import deployer, has_clusters
from canaries.commands.metrics import ListenOption, MetricsOption, listening, serving
from canaries.commands.notify import NotifyOption, warn
from canaries.commands.output import unblocked_stderr
from canaries.commands.paging import PagingEdits, refuse_lost_pages
from canaries.commands.places import MonitorOption, PlaceOption, collecting, role_of
from canaries.commands.request import WatchRequest, wanted_by
from canaries.commands.restart_command import command_of
from canaries.commands.rules import LocatedRules, RulesOption, rules_of
from canaries.commands.silence import ForOption, ReasonOption, SilenceOption, silence_by_hand
from canaries.commands.start import Orders, Outside, started
from canaries.dynamodb.cost import monthly_usd
from canaries.dynamodb.policy import least_policy
from canaries.model.config import TABLE
from canaries.monitor.canary_run import MonitorTarget
from canaries.monitor.endpoints import endpoints_watched, is_paid
from canaries.monitor.lineage import continued
from canaries.monitor.local_fleet import spool
from canaries.monitor.reloading import Reloader, reloading
from canaries.monitor.summary import summary
from canaries.monitor.writers import Writers
from canaries.notify.file import NO_HEARTBEAT
from canaries.sources.opening import routers_of
from loadgen.dynamodb.aws_credentials import KeyChain, NoCredentials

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
        help="Time between probe rounds. In a cluster each goes to the next zone's endpoint.",
        show_default="10s; 1s in a cluster",
    ),
]
WindowOption = Annotated[
    str | None,
    typer.Option(help="Length of an availability window.", show_default="5m; 10s in a cluster, or with --interval"),
]
TimeoutOption = Annotated[
    str | None,
    typer.Option(help="A probe fails after twice this time, for connecting and answering.", show_default="1.5s"),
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
    seconds: SecondsOption = None,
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
    if cluster is None and _is_of_sources_alone(wanted):
        wanted, read = wanted._replace(stands_alone=True), partial(read, stands_alone=True)
    role = role_of(place, monitor, wanted)
    if cluster is not None and wanted.is_at_endpoints:
        raise InputError(f"give --cluster or {'--endpoint' if endpoint else 'endpoints in the watch file'}, not both")
    if print_policy:
        show_policy(wanted, keep_table=keep_table)
        return
    if delete_writes:
        all_writers(wanted, out=out).delete_all()
        return
    written = rules_of(rules, threshold)
    if test:
        tried = as_if_started(wanted, written, out, cluster, force=force)
        raise typer.Exit(try_everything(notify, tried, role, may_write=allow_writes, as_json=as_json))
    notify_edits = NotifyEdits(notify)
    writers_of = partial(allowed_writers, out=out, allowed=allow_writes)
    writers_of(wanted)  # before any question about costs
    if wanted.is_at_endpoints:
        agree_to_cost(wanted, agreed=yes)
        watched = continued(at_endpoints(wanted, keep_table, role.place), out)
    else:
        watched = at_cluster(cluster, force=force)
    edits = Edits(wanted, watched, written, reloader, read, writers_of)
    refuse_lost_pages(notify_edits.current, edits.current, watched)
    again = command_of(context, None if wanted.is_at_endpoints else watched.id)
    watch_until(seconds, Orders(edits, notify_edits, role, out, again), listening(metrics, listen), as_json=as_json)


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


def _is_of_sources_alone(wanted: WatchRequest) -> bool:
    """Whether a watch file with sources and no endpoints is not meant for a cluster's canaries."""
    if wanted.is_at_endpoints or not wanted.sources:
        return False
    is_of_web = all(source.access_log or source.metric for source in wanted.sources)
    return is_of_web or not has_clusters()


def show_policy(wanted: WatchRequest, *, keep_table: bool) -> None:
    policy = least_policy(wanted.databases, wanted.table, wanted.probing.operations, keep_table=keep_table)
    print(json.dumps(policy, indent=2))


def as_if_started(
    wanted: WatchRequest, written: LocatedRules | None, out: Path, cluster: str | None, *, force: bool
) -> tuple[Edition, MonitorTarget] | None:
    """What the monitor would watch, and by which rules, if the options say that. Nothing is sent or stored."""
    if wanted.is_at_endpoints:
        watched = continued(at_endpoints(wanted, keep_table=False), out)
    elif cluster or written:
        watched = at_cluster(cluster, force=force)
    else:
        return None
    edits = Edits(wanted, watched, written, Reloader(None), lambda: wanted, partial(all_writers, out=out))
    return edits.current, watched


def all_writers(wanted: WatchRequest, *, out: Path) -> Writers:
    return Writers(wanted.services, out, warn)


def allowed_writers(wanted: WatchRequest, *, out: Path, allowed: bool) -> Writers:
    writers = all_writers(wanted, out=out)
    writers.require_consent(allowed=allowed)
    return writers


def watch_until(seconds: float | None, orders: Orders, metrics: socket.socket | None, *, as_json: bool) -> None:
    """Run the canaries for so long, or until Ctrl-C."""
    edits, role = orders.edits, orders.role
    for source in edits.current.wanted.sources:
        routers_of(source, edits.watched.routers)
    edits.current.writers.prepare()
    if orders.notify_edits.current and not orders.notify_edits.current.has_heartbeat and role.link is None:
        warn(NO_HEARTBEAT)
    listener = role.listener()
    with (
        unblocked_stderr(),
        hangup_interrupts(),
        reloading(PagingEdits(edits, orders.notify_edits).loads),
        edits.watched.registered() as use,
        spool() as directory,
        started(orders, Outside(console(), directory, why_gone=use.told if use else lambda: None)) as monitor,
    ):
        loop = monitor.loop
        with serving(loop.meter, metrics), collecting(loop.mode, role, listener):
            end_s = None if seconds is None else loop.host.now_s() + seconds
            loop.until(end_s, use.told if use else lambda: None, monitor.apply_edits)
        problems = loop.fleet.stop()
        loop.finish()
    edits.current.writers.say_what_stays()
    summary(loop, as_json=as_json)
    if problems:
        raise PlatformError("; ".join(problems))


def at_cluster(cluster: str | None, *, force: bool) -> MonitorTarget:
    return deployer("Give --endpoint or --watch.").monitor_target(cluster, force=force)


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
