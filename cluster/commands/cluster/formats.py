"""Show and upgrade the format version of a running cluster (:mod:`cluster.core.formats`)."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import results
from blackstart.errors import InputError
from cluster import runtime
from cluster.commands import ownership
from cluster.commands.cluster.deploy import refuse_while_unfinished, say
from cluster.commands.cluster.leader import call_leader
from cluster.commands.ownership import ClusterId
from cluster.core.formats import NEWEST
from cluster.gameday.releases import raising
from cluster.runtime.control import Control, RemoteError


class Activated(NamedTuple):
    """The result of upgrading a cluster's data format. ``pending`` nodes are upgraded once they are reachable."""

    before: int
    format: int
    pending: list[str]


def format_of(rows: Sequence[dict[str, Any]]) -> int | None:
    """The cluster's data format version, as the control plane's leader reports it; None without a leader."""
    return next((row["cluster_format"] for row in rows if row.get("acting")), None)


def describe_format(cluster_id: str, rows: Sequence[dict[str, Any]]) -> str:
    """A status line with the cluster's data format version, and the next step if this release has a newer one."""
    found = format_of(rows)
    if found is None:
        return "format unknown: the control plane has no leader"
    if found >= NEWEST:
        return f"format {found}"
    older = [row["name"] for row in rows if row["role"] != "archive" and (row.get("reads_format") or found) < NEWEST]
    if older:
        more = f" and {len(older) - 1} more" if len(older) > 1 else ""
        return f"format {found}; not known to read format {NEWEST}: {older[0]}{more}"
    return f"format {found}; all nodes read format {NEWEST}, which is due: blackstart cluster activate {cluster_id}"


def raise_format(control: Control, admins: Sequence[str]) -> Activated:
    """Ask the control plane's leader to upgrade the format. Raises :class:`InputError` if nodes are not ready."""
    try:
        return Activated(**call_leader(control, admins, "activate", final=("unready",)))
    except RemoteError as error:
        raise _unready([f"{name} {why}" for name, why in error.detail.items()]) from error


def _unready(reasons: list[str]) -> InputError:
    text = "\n  ".join(["not every node is ready for the newest format:", *reasons])
    return InputError(
        text, hint="Nothing was changed. Start them, or upgrade them: blackstart cluster deploy installed"
    )


def activate(
    cluster: ClusterId = None,
    option: ClusterOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Let a cluster of an older release use the formats of this one. There is no way back to the older release.

    A cluster that is older than the release before is stopped for that, and started with this release.
    """
    asked = ownership.chosen(ownership.one_name(cluster, option))
    ownership.allow(asked, force=force, stays=True)
    made = runtime.attach(asked.id)
    refuse_while_unfinished(made)
    old_format = raising.old_format(made)
    if old_format is not None:
        raising.raise_cluster(made, old_format, say)
    admins = [node.name for node in made.nodes.values() if node.role == "autoadmin"]
    with Control(made.peers, made.key, made.id) as control:
        done = raise_format(control, admins)
    if old_format is not None:
        done = done._replace(before=old_format)
    if done.before == done.format < NEWEST:
        raise _unready([f"the control plane runs a release that knows no format above {done.format}"])
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, **done._asdict()}))
        return
    out = results()
    if done.before == done.format:
        out.print(f"{made.id} already has format {done.format}: nothing was changed")
    else:
        out.print(
            f"{made.id} has format {done.format} now, and had {done.before}. There is no way back: "
            "the older release refuses its disks.", soft_wrap=True,
        )  # fmt: skip
    if done.pending:
        out.print(f"to follow as soon as they answer: {', '.join(done.pending)}", soft_wrap=True)
