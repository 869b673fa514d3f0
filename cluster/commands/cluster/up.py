"""``blackstart cluster up``: start a cluster, wait until it serves, and say how it is reached."""

from __future__ import annotations

import json
import signal
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any
from urllib.parse import urlsplit

import typer

from blackstart._shared.aws.signing import sign
from blackstart._shared.command_line.broken_pipe import hangup_interrupts
from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import console, results
from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.commands import remote
from chaos.commands.progress import working
from chaos.faults.fields import duration
from chaos.machines.claims import BY_HAND, FOR
from cluster import runtime as runtimes
from cluster import serving
from cluster.commands.cluster.reach import described, show_reach
from cluster.commands.plants import for_game_days
from cluster.gameday.plants import DIRECTORY
from cluster.runtime import Cluster, Runtime, embedded
from cluster.serve import PROGRAM
from cluster.serve.kept import Kept
from cluster.supervisor.address import address_of
from cluster.supervisor.process import directory_of, end_keeper, keeper_of
from cluster.topology import Topology, load

CALL_TIMEOUT_S = 2.0
SERVING_TIMEOUT_S = 60.0
TO_TRY = (
    "power-off --select az=b --for 1m",
    "api-fault --select az=c,role=router --with '{what: error-before, share: 0.5}' --for 1m",
    "power-off --select role=gac --unsafe --for 1m",
)

DataOption = Annotated[
    Path | None, typer.Option(help="Keep an embedded cluster in this directory, reusing any data there.")
]
AnybodyOption = Annotated[
    bool, typer.Option("--accept-any-credentials", help="Each access key is an account with tables of its own.")
]


def up(
    topology: Annotated[
        str | None, typer.Option(help="A shipped topology, or a file; by default small, or lean for embedded.")
    ] = None,
    runtime: Annotated[
        str | None, typer.Option(help="docker, local, kubernetes or embedded; by default the first that works here.")
    ] = None,
    plant: Annotated[
        str | None, typer.Option(help="Start with this seeded bug (see 'blackstart cluster plants').")
    ] = None,
    data: DataOption = None,
    anybody: AnybodyOption = False,
    observe: Annotated[
        bool,
        typer.Option(
            "--observe", help="Start the shop, canaries, the dashboard and Prometheus beside it, on loopback."
        ),
    ] = False,
    game_day_every: Annotated[
        str | None, typer.Option(help="With --observe: cut the power of random nodes at this interval, such as 5m.")
    ] = None,
    stay: Annotated[bool, typer.Option("--stay", help="Wait for Ctrl-C, and then remove the cluster.")] = False,
    as_json: AsJson = False,
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
    storage_class: remote.StorageClass = None,
) -> None:
    """Start a cluster, wait until it serves, and print how to reach it."""
    if data is not None and runtime not in (None, "embedded"):
        raise InputError("--data is for --runtime embedded", hint="Other clusters keep their disks until they go down.")
    from cluster.supervisor import observers

    kind, chosen = choose(
        "embedded" if data else runtime, topology, remote.flags_of(context, namespace, image, storage_class)
    )
    if game_day_every is not None:
        check_game_days(game_day_every, kind, chosen, observes=observe)
    chosen = replace(chosen, any_credentials=True) if anybody else chosen
    plant_path = directory_of_plant(plant)
    begun = time.monotonic()
    with hangup_interrupts(), working(f"starting {chosen.name} on {kind.kind}") as status:

        def progress(what: str, done: int, total: int) -> None:
            status.update(f"{what}" + (f" {done}/{total}" if total > 1 else ""))

        made = None
        try:
            how: dict[str, Any] = {"plant": plant, "plant_path": plant_path, "labels": {FOR: BY_HAND}}
            if data is not None:
                made = kept_in(data, chosen, how)
            else:
                made = kind.up(chosen, progress=progress, command=PROGRAM if kind.kind == "embedded" else None, **how)
            status.update("waiting until it serves")
            wait_serving(made)
            if (
                observe or stay or made.kind != "embedded"
            ):  # an embedded cluster restarts its own nodes, and has an address
                status.update("starting the observers" if observe else "starting the region's balancer")
                observers.start(made, observes=observe, game_day_every=game_day_every)
        except KeyboardInterrupt as interrupt:
            if made is not None:
                status.update("taking it down again")
                end_keeper(made.id)
                made.down()
            raise Interrupted("interrupted: no cluster was left behind") from interrupt
    with removed_at_the_end(made) if stay else nullcontext():
        for text in observers.left_out() if observe else ():
            console().print(text, markup=False, soft_wrap=True)
        announce(made, time.monotonic() - begun, game_day_every, observes=observe, as_json=as_json)


def check_game_days(every: str, runtime: Runtime, topology: Topology, *, observes: bool) -> None:
    try:
        duration(every, "m", "h")
    except ValueError as error:
        raise InputError(f"--game-day-every: {error}") from None
    if not observes:
        raise InputError("--game-day-every needs the monitor", hint="Add --observe.")
    if runtime.kind == "embedded" or topology.regions:
        raise InputError("--game-day-every needs a cluster of one region, on the runtime docker or local")


def announce(made: Cluster, took_s: float, game_day_every: str | None, *, observes: bool, as_json: bool) -> None:
    if as_json:
        watching = keeper_of(made.id) if observes else None
        more = {"observers": watching.urls} if watching else {}
        print(json.dumps({**described(made), "endpoint": address_of(made), **more}), flush=True)
        return
    results().print(f"[bold green]{made.id}[/] serves after {took_s:.1f} s on {made.kind}: {len(made.nodes)} nodes")
    show_reach(made, address_of(made))
    show_observers(made.id)
    if game_day_every:
        from cluster.supervisor.observers import rounds_of

        said = f"A game day is played in a minute, and then every {game_day_every}: {rounds_of(made)}"
        results().print(said, markup=False, soft_wrap=True)
    if observes:
        faults = (f"  blackstart fault inject {fault} --cluster {made.id}" for fault in TO_TRY)
        results().print("\n".join(["\nTry, and look at the dashboard:", *faults, ""]), markup=False, soft_wrap=True)
    results().print(f"[dim]blackstart cluster status {made.id}    blackstart cluster down {made.id}[/dim]")


@contextmanager
def removed_at_the_end(made: Cluster) -> Iterator[None]:
    """Then wait until Ctrl-C, or until somebody else has removed the cluster."""
    # A script's background jobs start with SIGINT ignored.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        with suppress(KeyboardInterrupt):
            yield
            console().print("Ctrl-C removes the cluster.")
            while made.state_dir.exists():
                time.sleep(0.5)
    finally:
        for number in (signal.SIGINT, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        if made.state_dir.exists():
            end_keeper(made.id)
            runtimes.remove(made.id)
    console().print(f"{made.id} is gone")


def choose(runtime: str | None, topology: str | None, flags: dict[str, str] | None = None) -> tuple[Runtime, Topology]:
    """The requested runtime and topology, or this machine's defaults. Raises :class:`InputError`."""
    if runtime is not None and runtime not in (known := [*runtimes.KINDS, *runtimes.remote_kinds()]):
        raise InputError(f"there is no runtime '{runtime}'", hint=f"The runtimes are {', '.join(known)}.")
    chosen = None if topology is None else load(topology)
    if chosen is not None:
        serving.refuse(serving.lacking(chosen), str(topology))
    kind = runtimes.choose(runtime, chosen or load("small"), flags)
    return kind, chosen or load("lean" if kind.kind == "embedded" else "small")


def kept_in(data: Path, topology: Topology, how: dict[str, Any]) -> Cluster:
    """Start the embedded cluster that lives in ``data``, or a new one there."""
    with closing(Kept(data)) as kept:
        known = kept.known(topology)
        if known is not None:
            how = {**how, "cluster_id": known.id, "settled": known.keys}
            topology = known.grown(topology)
        record = embedded.create(topology, **how)
        kept.keep(record)
    return embedded.EmbeddedRuntime().start(record, [*PROGRAM, str(data.resolve())])


def show_observers(cluster_id: str) -> None:
    """Print the URLs of a cluster's observers, if it has any."""
    if (found := keeper_of(cluster_id)) is None or not found.urls:
        return
    from canaries.commands.dashboard import action_url

    paths = {"canaries": "/metrics"}
    urls = {name: url + paths.get(name, "") for name, url in found.urls.items()}
    if "dashboard" in urls:
        urls["dashboard"] = action_url(urls["dashboard"])
    lines = [f"{name:13} {url}" for name, url in reversed(urls.items())]
    lines.append(f"their settings and logs, and a dashboard for Grafana: {directory_of(cluster_id)}")
    results().print("\n".join(lines), markup=False, highlight=False, soft_wrap=True)


def directory_of_plant(name: str | None) -> Path | None:
    """The directory of a seeded bug. Raises :class:`InputError` if it is unknown."""
    if name is None:
        return None
    for_game_days(name)
    return DIRECTORY


def wait_serving(made: Cluster) -> None:
    """Wait until every zone's router answers ListTables, which needs the control plane. Raises on a timeout."""
    deadline = time.monotonic() + SERVING_TIMEOUT_S
    for az, url in sorted(made.endpoints.items()):
        while (problem := refused(made, url)) is not None:
            if time.monotonic() > deadline:
                raise PlatformError(
                    f"zone {az} at {url} does not serve after {SERVING_TIMEOUT_S:g} s: {problem}",
                    hint=f"It is still up, for you to look: blackstart cluster status {made.id}; "
                    f"the nodes' logs are in {made.state_dir}/events; blackstart cluster down {made.id}.",
                )
            time.sleep(0.1)


def refused(made: Cluster, url: str) -> str | None:
    """The error of a ListTables call to ``url``, or None."""
    from blackstart._shared.web.client import exchange

    headers = {
        "host": urlsplit(url).netloc,
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": "DynamoDB_20120810.ListTables",
    }
    keys = {"access_key": made.access_key, "secret_key": made.secret_key, "region": made.region}
    signed = sign("POST", "/", headers, b"{}", now=time.time(), **keys)
    try:
        with exchange(url, timeout_s=CALL_TIMEOUT_S, method="POST", headers=signed, body=b"{}") as answer:
            text = answer.decode(answer.read())
    except OSError as error:
        return f"{type(error).__name__}: {error}"
    return None if answer.status == 200 else f"{answer.status} {text[:200]}"
