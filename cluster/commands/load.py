"""``blackstart cluster load``: drive recorded load at a running cluster, or at any DynamoDB endpoint."""

from __future__ import annotations

import json
import os
import time
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import typer

from blackstart._shared.command_line.broken_pipe import hangup_interrupts
from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption, SecondsOption
from blackstart._shared.command_line.terminal import console as notes
from blackstart.errors import ExitCode, InputError, PlatformError
from chaos.machines.claims import Use
from cluster.commands.ownership import attach_to_change, use_of
from cluster.runtime.base import Cluster
from loadgen.address import Address, on_aws, region_of
from loadgen.dynamodb.aws_credentials import KeyChain
from loadgen.dynamodb.config import ConfigError, LoadConfig
from loadgen.dynamodb.table import Admin, TableFailed, ensure_table
from loadgen.fleet import Credentials, FleetFailed, Launcher, LoadFleet, Zone, on_this_host
from loadgen.profiles import PROFILES, profile_named

app = typer.Typer(add_completion=False)
DRAIN_LIMIT_S = 15.0
READY_LIMIT_S = 90.0


@app.command()
def load(
    cluster: ClusterOption = None,
    endpoint: Annotated[list[str] | None, typer.Option(help="Any DynamoDB endpoint instead, repeatable.")] = None,
    profile: Annotated[str, typer.Option(help="Mix of operations; --profile list shows them.")] = "mixed",
    rate: Annotated[float, typer.Option(min=0, help="Operations offered per second, over all zones.")] = 300.0,
    users: Annotated[int, typer.Option(min=1, help="Most requests in flight, over all zones.")] = 60,
    seconds: SecondsOption = None,
    keys: Annotated[int | None, typer.Option(min=1, help="Keys in use; by default the profile's.")] = None,
    item_bytes: Annotated[int | None, typer.Option(help="Item size; by default the profile's.")] = None,
    table: Annotated[str, typer.Option(help="Table to use; created if missing.")] = "blackstart-load",
    workers: Annotated[int, typer.Option(min=0, help="Worker processes per zone.")] = 0,
    seed: Annotated[int, typer.Option(help="The same seed gives the same operations and arrivals.")] = 1,
    out: Annotated[Path, typer.Option(help="Where histories and statistics go.")] = Path("runs"),
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Generate load against a cluster from every zone, record every operation, and show the results."""
    if profile == "list":
        _list_profiles()
        return
    try:
        chosen = profile_named(profile)
    except ValueError as error:
        raise InputError(str(error)) from error
    shared: dict[str, Any] = {"profile": profile, "rate": rate, "users": users, "table": table, "workers": workers}
    shared |= {"seed": seed, "keys": keys or chosen.keys, "item_bytes": item_bytes or chosen.item_bytes}
    _check(shared)
    target = _target(cluster, endpoint, force=force)
    credentials = target.credentials
    try:
        it = credentials
        admin = Admin(target.reach, it.access_key, it.secret_key, it.region, it.session_token)
    except ValueError as error:
        raise InputError(str(error)) from error
    run = (out / time.strftime("%Y%m%dT%H%M%SZ-load", time.gmtime())).resolve()
    try:
        run.mkdir(parents=True)
    except OSError as error:
        raise InputError(f"cannot make {run}: {error.strerror}", hint="Choose another place with --out.") from error
    fleet = LoadFleet(run, target.zones, credentials, shared)
    with hangup_interrupts(), use_of(target.cluster, "load") as use:
        finished, interrupted = _drive(fleet, target.launcher, admin, seconds, use)
    _summary(run, finished, as_json)
    if interrupted:
        raise typer.Exit(ExitCode.INCONCLUSIVE)


def _check(shared: dict[str, Any]) -> None:
    """Validate the options with the driver's rules before anything is started."""
    try:
        LoadConfig(
            az="a",
            endpoints=("http://x",),
            access_key="x",
            secret_key="x",
            region="x",
            history="x",
            stats="x",
            control="x",
            **shared,
        )
    except ConfigError as error:
        raise InputError(str(error)) from error


def _list_profiles() -> None:
    for name, profile in sorted(PROFILES.items()):
        print(f"{name:12} {profile.about}")


class LoadTarget(NamedTuple):
    """The cluster or endpoints under load."""

    zones: list[Zone]
    credentials: Credentials
    launcher: Launcher
    """Starts the drivers."""
    reach: list[str]
    """Endpoints that are reachable from this process."""
    cluster: Cluster | None = None


def _target(cluster: str | None, endpoints: list[str] | None, *, force: bool) -> LoadTarget:
    if cluster is not None and endpoints:
        raise InputError("give --cluster or --endpoint, not both")
    if not endpoints and cluster is None:
        # A flag over AWS_ENDPOINT_URL_DYNAMODB over AWS_ENDPOINT_URL, as the SDKs have it.
        named = os.environ.get("AWS_ENDPOINT_URL_DYNAMODB") or os.environ.get("AWS_ENDPOINT_URL")
        endpoints = [named] if named else None
    if endpoints:
        return LoadTarget([Zone("host", tuple(endpoints))], _credentials_for(endpoints), on_this_host, endpoints)
    return _cluster_target(cluster, force=force)


def _credentials_for(endpoints: list[str]) -> Credentials:
    """Find credentials as AWS's tools do. Raises :class:`InputError` if there are none."""
    try:
        hosts = [Address.parse(url).host for url in endpoints]
        keys = KeyChain(on_aws=any(map(on_aws, hosts)))
        found = keys.credentials()
    except ValueError as error:
        raise InputError(str(error)) from error
    if keys.throw_away:
        hint = "Set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, or AWS_PROFILE."
        raise InputError("an endpoint needs credentials", hint=hint)
    return replace(found, region=region_of(hosts[0]) or found.region)


def _cluster_target(cluster_id: str | None, *, force: bool) -> LoadTarget:
    it = attach_to_change(cluster_id, force=force)
    home = [az for az in sorted(it.endpoints) if it.topology.region_of(az) == it.region]
    zones = [Zone(az, tuple(it.zone_endpoints(az))) for az in home]
    credentials = Credentials(it.access_key, it.secret_key, it.region)
    return LoadTarget(zones, credentials, it.client, [it.endpoints[az] for az in home], it)


def _drive(
    fleet: LoadFleet, launcher: Launcher, admin: Admin, seconds: float | None, use: Use | None
) -> tuple[dict[str, dict[str, Any]], bool]:
    """Create the table and run the drivers. Returns each zone's final statistics, and whether it was interrupted."""
    interrupted = False
    try:
        fleet.launch(launcher)
        ensure_table(admin, fleet.load["table"], profile=fleet.load["profile"])
        fleet.await_ready(READY_LIMIT_S)
        start = fleet.begin()
        if seconds is not None:
            fleet.stop(start + seconds)
        try:
            _watch(fleet, use)
        except KeyboardInterrupt:
            interrupted = seconds is not None
            fleet.stop()
        return fleet.wait(DRAIN_LIMIT_S), interrupted
    except (FleetFailed, TableFailed) as error:
        gone = use.told() if use is not None else None
        raise PlatformError(f"load: {gone or error}", hint=f"What was recorded is in {fleet.run}.") from error
    finally:
        fleet.kill()


def _watch(fleet: LoadFleet, use: Use | None) -> None:
    """Print the load statistics of all zones to stderr once a second, until the drivers have ended. Raises
    ``FleetFailed`` when the cluster is removed: drivers on this machine would outlive it."""
    console = notes()
    console.print(f"load: {fleet.load['rate']:g} operations/s from zone {', '.join(zone.az for zone in fleet.zones)}")
    pending: dict[int, list[dict[str, Any]]] = {}
    while fleet.running():
        if use is not None and (gone := use.told()):
            raise FleetFailed(gone)
        for _, line in fleet.seconds():
            lines = pending.setdefault(line["second"], [])
            lines.append(line)
            if len(lines) == len(fleet.zones):
                console.print(_shown(line["second"], pending.pop(line["second"])), highlight=False, soft_wrap=True)
        time.sleep(0.1)


def _shown(second: int, lines: list[dict[str, Any]]) -> str:
    def total(name: str) -> int:
        return sum(line[name] for line in lines)

    failed = total("failed") - total("unmet")
    slowest = max((line["p99_ms"] or 0.0 for line in lines), default=0.0)
    trouble = failed + total("unknown") + total("skipped")
    text = (
        f"{second:5d} s  offered {total('offered'):6d}  ok {total('ok'):6d}  unmet {total('unmet'):5d}  "
        f"failed {failed:5d}  unknown {total('unknown'):5d}  skipped {total('skipped'):5d}  p99 {slowest:8.1f} ms"
    )
    return f"[yellow]{text}[/yellow]" if trouble else text


def _summary(run: Path, finished: dict[str, dict[str, Any]], as_json: bool) -> None:
    names = ("offered", "sent", "skipped", "ok", "unmet", "failed", "unknown")
    totals = {name: sum(line["totals"][name] for line in finished.values()) for name in names}
    if as_json:
        print(
            json.dumps(
                {"schema": 1, "run": str(run), **totals, "by_az": {az: line["totals"] for az, line in finished.items()}}
            )
        )
        return
    totals["failed"] -= totals["unmet"]
    print(", ".join(f"{name} {totals[name]}" for name in names))
    if totals["unmet"]:
        print("unmet: correctly rejected because of a failed condition or a transaction conflict")
    print(f"histories and statistics: {run}")
