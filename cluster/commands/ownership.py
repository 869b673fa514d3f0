"""Ownership checks for commands that change a cluster.

The default is the one cluster that this user started manually. A cluster that a game day or another user owns or uses
must be named, and the change confirmed at the terminal or with ``--force``.
"""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import Annotated, Any, NamedTuple

import typer

from blackstart._shared.command_line.terminal import at_terminal
from blackstart.errors import InputError
from chaos.machines import claims, state_dir
from chaos.machines.agent.processes import command_line
from chaos.machines.claims import BY_HAND, GAME_DAY, SERVED, WITH_PARENT, Claim, Use
from cluster import runtime
from cluster.gameday.releases.raising import refuse_if_old
from cluster.runtime import state
from cluster.runtime.base import Cluster
from cluster.supervisor.process import keeper_of

ClusterId = Annotated[
    str | None,
    typer.Argument(metavar="[CLUSTER]", help="The cluster's id; by default the one that you started yourself."),
]
UNKNOWN = "owner unknown"
STARTED_BY_HAND = (BY_HAND, SERVED, WITH_PARENT)


class ClusterFacts(NamedTuple):
    """A cluster's runtime, owner and users."""

    id: str
    kind: str
    owner: Claim | None
    """None if there is no record: another installation may have made it."""
    users: tuple[Claim, ...] = ()
    """Its users, other than a game day that owns it."""
    elsewhere: str = ""
    """Without a record: details from its containers or processes."""
    is_supervised: bool = False

    def by_hand(self) -> bool:
        """Whether the current user started the cluster manually."""
        return bool(self.owner and self.owner.what in STARTED_BY_HAND and self.owner.user == claims.current_user())

    def objections(self, *, alone: bool, stays: bool = False) -> list[str]:
        """List the owner and users because of whom changing a cluster needs confirmation. With ``alone``, this user's
        own programs count too. This user's ``serve`` does not count if the cluster ``stays``."""
        if self.owner is None:
            return [self.owned()]
        me = claims.current_user()
        busy = self.owner.active() and not self.is_supervised  # as a game day is, or a cluster that is not up yet
        taken = self.owner.user != me or (busy and not (stays and self.owner.what == SERVED))
        owner = [f"it belongs to {self.owner}"] if taken else []
        return owner + [f"{claim} uses it" for claim in self.users if alone or claim.user != me]

    def says(self) -> str:
        """Describe in one line who owns the cluster and who is using it."""
        return "; ".join([self.owned(), *(f"used by {claim}" for claim in self.users)])

    def owned(self) -> str:
        """Describe the cluster's owner, with its command line if it is a running program."""
        if self.owner is None:
            return f"another installation's: {self.elsewhere}" if self.elsewhere else UNKNOWN
        program = self.owner.what not in (*STARTED_BY_HAND, GAME_DAY) and self.owner.pid and self.owner.active()
        return f"{self.owner}: {command_line(self.owner.pid)}" if program else str(self.owner)

    def to_json(self) -> dict[str, Any]:
        """The cluster's runtime, owner and users, as ``cluster list --json`` prints them."""
        owner = None if self.owner is None else self.owner.to_json()
        return {
            "cluster": self.id,
            "runtime": self.kind,
            "owner": owner,
            "elsewhere": self.elsewhere or None,
            "used_by": [claim.to_json() for claim in self.users],
        }


def standing(cluster_id: str, kind: str) -> ClusterFacts:
    """Look up a cluster's owner and users in this machine's records. Its observers do not count as users."""
    directory = state_dir.clusters() / cluster_id
    if cluster_id not in state_dir.known_ids():
        return ClusterFacts(cluster_id, kind, None, elsewhere=trace_of(cluster_id, kind))
    try:
        record = state.load(cluster_id)
    except state_dir.StateError:
        record = None
    owner = claims.owner_of({} if record is None else record.labels, directory)
    users = [claim for claim in claims.uses(directory) if claim.process != owner.process]
    if (keeper := keeper_of(cluster_id)) is not None:
        users = [claim for claim in users if not keeper.has_started(claim.pid)]
    return ClusterFacts(cluster_id, kind, owner, tuple(users), is_supervised=keeper is not None)


def trace_of(cluster_id: str, kind: str) -> str:
    """Describe a cluster that has no record; empty if nothing is known."""
    try:
        return str(runtime.runtime_of_kind(kind).trace_of(cluster_id)) if kind in runtime.KINDS else ""
    except runtime.RuntimeFailed:
        return ""


def all_standing() -> list[ClusterFacts]:
    """The owner and users of every cluster found on this machine."""
    return [standing(cluster_id, kind) for cluster_id, kind in runtime.list_clusters().items()]


def chosen(named: str | None) -> ClusterFacts:
    """The cluster named, or the one that this user started manually. Raises :class:`InputError`."""
    return existing(named) if named is not None else own(all_standing())


def one_name(argument: str | None, option: str | None) -> str | None:
    """The cluster id from the argument or the option. Raises :class:`InputError` if they differ."""
    if argument is not None and option is not None and argument != option:
        raise InputError(f"which cluster, {argument} or {option}?", hint="Name one, with or without --cluster.")
    return argument if option is None else option


def existing(named: str) -> ClusterFacts:
    """The cluster of that id. Raises :class:`InputError` if there is none."""
    known = runtime.list_clusters()
    if named not in known:
        raise InputError(f"there is no cluster {named} here", hint=f"There are: {', '.join(known) or 'none'}.")
    return standing(named, known[named])


def own(known: list[ClusterFacts]) -> ClusterFacts:
    """The cluster that this user started manually. Raises :class:`InputError` unless there is exactly one."""
    mine = [one for one in known if one.by_hand()]
    if len(mine) == 1:
        return mine[0]
    if not known:
        raise InputError("there is no cluster here", hint="blackstart cluster up starts one.")
    what = f"you started {len(mine)} clusters" if mine else "you started no cluster yourself; there is"
    lines = [f"{one.id}: {one.says()}" for one in mine or known]
    raise InputError(
        "\n  ".join([f"which cluster? {what}:", *lines]),
        hint="Name the one you mean with --cluster ID.",
    )


def allow(asked: ClusterFacts, *, force: bool, alone: bool = False, stays: bool = False) -> None:
    """Require confirmation or ``force`` if others own or use the cluster. Raises :class:`InputError`."""
    objections = asked.objections(alone=alone, stays=stays)
    if not objections or force:
        return
    text = f"cluster {asked.id}: {'; '.join(objections)}"
    if not at_terminal():
        raise InputError(text, hint="Nothing was done to it. Use --force to proceed.")
    if not typer.confirm(f"{text}\nContinue anyway?", err=True):
        raise InputError(f"cluster {asked.id} was left alone")


def use_of(cluster: Cluster | None, what: str) -> AbstractContextManager[Use | None]:
    """A context manager that registers this process as a user of the cluster, for other commands to see."""
    return nullcontext() if cluster is None else Use(cluster.state_dir, what)


def attach(named: str | None) -> Cluster:
    """Attach to the cluster named, or this user's own. Raises :class:`InputError` if it is too old for this release."""
    cluster = runtime.attach(chosen(named).id)
    refuse_if_old(cluster)
    return cluster


def attach_to_change(named: str | None, *, force: bool) -> Cluster:
    """Attach to the cluster that a command is about to change. Raises :class:`InputError` if not allowed."""
    asked = chosen(named)
    allow(asked, force=force, stays=True)
    cluster = runtime.attach(asked.id)
    refuse_if_old(cluster)
    return cluster


def refuse_engines(cluster: Cluster, what: str) -> None:
    """Raise :class:`InputError` if zones are on several engines, for a command that makes new nodes."""
    if cluster.state.on_engines:
        raise InputError(
            f"cluster {cluster.id} is on several engines, and {what} supports only clusters on one machine",
            hint="Start a new cluster from a topology that has what you need.",
        )


def refuse_regions(cluster: Cluster, what: str) -> None:
    """Raise :class:`InputError` if there are several control planes, for a command that speaks to one."""
    if cluster.topology.regions:
        raise InputError(
            f"cluster {cluster.id} has several regions, and {what} supports only clusters of one",
            hint="Nothing was done. blackstart cluster up --topology small starts a cluster of one region.",
        )
