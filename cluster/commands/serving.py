"""The implementation of ``blackstart serve``.

It starts with every test session, so simple command lines are parsed without typer, which loads pydantic. Help and
usage errors are left to :mod:`cluster.commands.serve`.
"""

from __future__ import annotations

import json
import os
import select
import socket
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from blackstart._shared.command_line.addresses import LOOPBACK, only_here
from blackstart.errors import InputError
from blackstart.seed_files import packed_option
from chaos.exits import exit_code_of
from cluster.commands.cluster import reach
from cluster.sim.collector import rare_collections

if TYPE_CHECKING:
    from cluster.runtime.embedded import EmbeddedCluster
    from cluster.serve.kept import Kept
    from cluster.topology import Topology

FIRST_PORT = 8000
PORT_MAX = 65535
NAMED_KEYS = "Name keys with BLACKSTART_ACCESS_KEY and BLACKSTART_SECRET_KEY instead, or leave out --listen."

Port = Annotated[int, msgspec.Meta(ge=0, le=PORT_MAX)]


class ServeOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The options of ``blackstart serve``; each field is encoded under the name of its flag."""

    port: Annotated[int, msgspec.Meta(ge=0, le=PORT_MAX - 2)] = msgspec.field(default=FIRST_PORT, name="--port")
    topology: str | None = msgspec.field(default=None, name="--topology")
    data: str | None = msgspec.field(default=None, name="--data")
    anybody: bool = msgspec.field(default=False, name="--accept-any-credentials")
    listen: str = msgspec.field(default=LOOPBACK, name="--listen")
    region_port: Port = msgspec.field(default=0, name="--region-port")
    control_port: Port | None = msgspec.field(default=None, name="--control-port")
    with_parent: bool = msgspec.field(default=False, name="--with-parent")
    as_json: bool = msgspec.field(default=False, name="--json")
    seeds: tuple[str, ...] = msgspec.field(default=(), name="--seed")


def shortcut(arguments: Sequence[str]) -> int | None:
    """Serve and return the exit code, or return None if the arguments need typer."""
    options = plainly(arguments)
    if options is None:
        return None
    return exit_code_of(lambda: serve(options))


def plainly(arguments: Sequence[str]) -> ServeOptions | None:
    """Parse the options without typer; None if a flag is unknown or a value is invalid."""
    switches = [field.encode_name for field in msgspec.structs.fields(ServeOptions) if field.type is bool]
    given: dict[str, Any] = {}
    words = iter(arguments)
    for flag in words:
        value = True if flag in switches else next(words, "")
        if value in ("", "null"):  # the second is None to msgspec
            return None
        given[flag] = [*given.get(flag, ()), value] if flag == "--seed" else value
    try:
        return msgspec.convert(given, ServeOptions, strict=False)
    except msgspec.ValidationError:
        return None


@rare_collections()  # or a tenth of the start goes into looking for garbage among modules
def serve(options: ServeOptions) -> None:
    """Serve a whole cluster from this process until it is stopped."""
    from chaos.machines.claims import FOR, SERVED, WITH_PARENT
    from cluster.runtime import embedded
    from cluster.serve.kept import Kept
    from cluster.serve.program import serve as serve_record
    from cluster.serve.service import Wishes

    if not only_here(options.listen) and options.anybody:
        raise InputError("--accept-any-credentials would let anybody in who reaches this machine", hint=NAMED_KEYS)
    seeds = [packed_option(each) for each in options.seeds]
    given_token = os.environ.get("BLACKSTART_TOKEN", "")
    kept = None if options.data is None else Kept(Path(options.data))
    chosen = choose(options.topology, kept, options.anybody)
    known = None if kept is None else kept.known(chosen)
    if known is not None:
        chosen = known.grown(chosen)
    ways = endpoints(chosen, options.listen, options.port)
    refuse_more(options.listen, ways, options.region_port, options.control_port or 0)
    settled = {**({} if known is None else known.keys), **given_keys(), "endpoints": ways}
    labels = {FOR: WITH_PARENT if options.with_parent else SERVED}  # a parent, such as pytest, needs it unchanged
    record = embedded.create(chosen, cluster_id=None if known is None else known.id, labels=labels, settled=settled)
    try:
        if kept is not None:
            kept.keep(record)

        def serving() -> None:
            made = embedded.EmbeddedRuntime().attach(record.id)
            if options.as_json:
                print(json.dumps(described(made)), flush=True)
            else:
                show(made, None if options.control_port is None else given_token)

        disks, keep = (None, None) if kept is None else (kept.disks, kept.keep)
        wishes = Wishes(disks, options.listen, options.control_port or 0, options.region_port, given_token, keep, seeds)
        serve_record(record, serving, stdin_closed if options.with_parent else lambda: False, wishes)
    finally:
        record.remove()
        if kept is not None:
            kept.close()


def choose(topology: str | None, kept: Kept | None, anybody: bool) -> Topology:
    """Choose the topology: the one named, else the data directory's, else lean. Raises if it cannot serve requests."""
    from cluster.serving import lacking, refuse
    from cluster.topology import LEAN, load

    chosen = load(topology) if topology else (kept and kept.topology()) or LEAN
    chosen = replace(chosen, any_credentials=True) if anybody else chosen
    refuse(lacking(chosen), topology or chosen.name)
    return chosen


def given_keys() -> dict[str, str]:
    """Credentials from environment variables, for clients whose keys are fixed."""
    names = {"access_key": "BLACKSTART_ACCESS_KEY", "secret_key": "BLACKSTART_SECRET_KEY"}
    return {field: os.environ[name] for field, name in names.items() if os.environ.get(name)}


def endpoints(topology: Topology, address: str, first: int) -> dict[str, str]:
    """The zones' endpoints on consecutive ports. Raises :class:`InputError` if one is taken."""
    zones = sorted({node.az for node in topology.nodes() if node.role == "router"})
    ports = {az: first + at if first else 0 for at, az in enumerate(zones)}
    for port in ports.values():
        refuse_taken(address, port, "Choose others with --port, or --port 0 for any that are free.")
    return {az: f"http://{LOOPBACK}:{port}" for az, port in ports.items()}


def refuse_more(address: str, zones: dict[str, str], region_port: int, control_port: int) -> None:
    """Raise :class:`InputError` if the region or control port is in use or assigned twice."""
    ours = {int(url.rpartition(":")[2]): f"zone {az}" for az, url in zones.items()}
    for option, port in (("--region-port", region_port), ("--control-port", control_port)):
        hint = f"Choose another with {option}, or {option} 0 for any that is free."
        if port and port in ours:
            raise InputError(f"port {port} is the endpoint of {ours[port]}", hint=hint)
        refuse_taken(address, port, hint)
        ours[port] = "the region"


def refuse_taken(address: str, port: int, hint: str) -> None:
    """Raise :class:`InputError` if a port cannot be bound. 0 means any free port."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError as error:
            raise InputError(f"port {port} of {address} cannot be used: {error.strerror}", hint=hint) from None


def described(made: EmbeddedCluster) -> dict[str, object]:
    """Connection details as JSON: those of ``cluster up``, the regional endpoint, the fault API's URL and token."""
    assert made.ways is not None
    control = {"control": f"http://127.0.0.1:{made.ways.desk}", "token": made.ways.token}
    return {**reach.described(made), "endpoint": made.ways.endpoint, **control}


def show(made: EmbeddedCluster, given_token: str | None) -> None:
    """Print the connection details. ``given_token`` is None without a control port, and empty if the token was
    generated, in which case it is printed too."""
    reach.show_reach(made)
    told = described(made)
    lines = [f"region: {told['endpoint']} routes to any zone that is up", f"cluster: {made.id}"]
    if given_token is not None:
        token = "$BLACKSTART_TOKEN" if given_token else told["token"]
        lines.append(f'faults: curl -H "Authorization: Bearer {token}" {told["control"]}/faults')
    print("\n".join(lines), flush=True)


def stdin_closed() -> bool:
    """Whether the other end of stdin is closed. Input is discarded."""
    ready, _, _ = select.select([sys.stdin], [], [], 0)
    return bool(ready) and not os.read(sys.stdin.fileno(), 4096)
