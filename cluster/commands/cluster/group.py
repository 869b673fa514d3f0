"""``blackstart cluster``: a cluster to work with, outside a game day: start, look at, drain and remove it."""

from __future__ import annotations

import json
from typing import Annotated

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import console, results
from blackstart.errors import InputError
from chaos.machines import claims, state_dir
from cluster import runtime as runtimes
from cluster.commands import ownership
from cluster.commands.cluster import deploy, disks, drains, formats, grow, recover, status, up
from cluster.commands.ownership import ClusterId
from cluster.supervisor.process import end_keeper

app = typer.Typer(add_completion=False, help="Start, inspect and stop a cluster.")


def list_all(as_json: AsJson = False) -> None:
    """List the clusters on this machine: owner, purpose, start time and users."""
    found = ownership.all_standing()
    if as_json:
        print(json.dumps({"schema": 1, "clusters": [one.to_json() for one in found]}))
        return
    for one in found:
        results().print(f"{one.id}  {one.kind}  {one.says()}", markup=False, soft_wrap=True)
    if not found:
        console().print("there is no cluster here")


def down(
    cluster: ClusterId = None,
    option: ClusterOption = None,
    everything: Annotated[bool, typer.Option("--all", help="Remove every cluster that only you use.")] = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Remove a cluster and everything it made on this machine, also after its controller was killed."""
    named = ownership.one_name(cluster, option)
    if everything and (force or named is not None):
        raise InputError("--all takes neither a cluster nor --force", hint="Name a cluster that others have, too.")
    left: list[ownership.ClusterFacts] = []
    if everything:
        known = ownership.all_standing()
        left = [one for one in known if one.objections(alone=False)]
        asked = [one for one in known if one not in left]
    else:
        asked = [ownership.chosen(named)]
        ownership.allow(asked[0], force=force, alone=named is None)
    for one in asked:
        take_down(one)
    for one in left:
        console().print(f"{one.id} is left alone: {one.says()}", markup=False, soft_wrap=True)
    if as_json:
        ids = {"removed": [one.id for one in asked], "left": [one.id for one in left]}
        print(json.dumps({"schema": 1, **ids}))
    elif not asked and not left:
        console().print("there is no cluster here")


def take_down(one: ownership.ClusterFacts) -> None:
    """Remove a cluster and notify its users."""
    end_keeper(one.id)
    out = console()
    for claim in one.users:
        out.print(f"{claim} loses its cluster", markup=False, soft_wrap=True)
    claims.tell(state_dir.clusters() / one.id, f"cluster {one.id} was taken down by user {claims.current_user()}")
    runtimes.remove(one.id)
    out.print(f"{one.id} is gone")


# In the order in which --help has them.
app.command()(up.up)
app.command("list")(list_all)
app.command()(status.status)
app.command()(deploy.deploy)
app.command()(formats.activate)
app.command()(grow.grow)
app.command()(drains.drain)
app.command()(drains.undrain)
app.command()(disks.replace_disk)
app.command()(recover.recover)
app.command()(down)
