"""``blackstart cluster recover``: restore a cluster from its archive after the loss of its disks.

Inspection comes first: stopped nodes are started, since their disks may be intact, and every archived object is read.
If :mod:`cluster.admin.recovery` agrees, the disks are replaced, the archived catalog is loaded, and the control
plane does the rest (:mod:`cluster.node.control.restoration`).
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Annotated, Any

import typer
from rich.console import Console
from rich.markup import escape
from rich.table import Table

from blackstart._shared.command_line.broken_pipe import hangup_interrupts
from blackstart._shared.command_line.options import AsJson, ForceOption
from blackstart._shared.command_line.terminal import results
from blackstart._shared.home import write_private
from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.commands.progress import working
from chaos.machines.agent.host import HostError
from cluster import runtime
from cluster.admin.recovery import (
    CONTROL,
    GAPS,
    REFUSE,
    SKIP,
    STORAGE,
    Answers,
    Survivors,
    catalog_end,
    check,
    doubts,
    ends,
    expected,
    in_words,
    judge,
    lost_writes,
)
from cluster.commands import ownership
from cluster.commands.cluster.leader import call_leader
from cluster.commands.cluster.status import warn_of_archive
from cluster.commands.cluster.up import wait_serving
from cluster.core.formats import OLDEST
from cluster.runtime.control import Control, ControlError, RemoteError
from cluster.runtime.state import ClusterState
from cluster.world import ObjectFailed

if TYPE_CHECKING:
    from cluster.node.inventory import Inventory

ASK_TIMEOUT_S = 5.0
STALLED_S = 60.0
"""A restore without progress for this long has failed."""
POLL_S = 0.5
UNSERVED = "unserved.json"
"""A file in the cluster's state directory: the generations that were begun, but never given a catalog."""

Tell = Callable[[str, int, int], None]


def show(out: Console, found: Inventory, standing: Survivors, lost: list[str], *, past_gaps: bool) -> None:
    """Print the losses, recovery points and possible inconsistencies."""
    if lost:
        out.print(f"cannot be started, their disks are presumed lost: {', '.join(lost)}", soft_wrap=True)
    for writes in lost_writes(found, standing, past_gaps=past_gaps):
        out.print(f"[yellow]lost: {escape(in_words(writes))}[/]", soft_wrap=True, highlight=False)
    catalog = catalog_end(found, past_gaps=past_gaps)
    out.print(f"The catalog of generation {found.generation} comes back up to {catalog['upto']}.", highlight=False)
    if not standing.lost:
        out.print("All partitions live. The control plane comes back from the archive and finds them again.")
        return
    table = Table(box=None, pad_edge=False, padding=(0, 1), header_style="bold")
    for column in ("table", "partition", "comes back up to"):
        table.add_column(column, no_wrap=True)
    for row in ends(found, past_gaps=past_gaps):
        table.add_row(escape(row["table"]), row["group"], row["upto"] or "[yellow]nothing archived[/]")
    out.print(table)
    out.print(
        "Each time is that of the last archived log entry. Later writes are lost, and the archive cannot tell whether "
        "there were any: an idle partition may be complete with an old time."
    )
    for doubt in doubts(found):
        out.print(f"[yellow]{escape(doubt)}[/]", soft_wrap=True)


# --- inspection ---


def start_all(made: runtime.Cluster, tell: Tell) -> list[str]:
    """Start every stopped node; return those that fail, whose disks count as lost."""
    off = [name for name in made.nodes if made.process(name) is None]
    if not off:
        return []
    tell("starting what is off", 0, 1)
    try:
        made.boot(off)
        return []
    except (runtime.RuntimeFailed, HostError):
        made.kill(off)  # one failure may have aborted other nodes, which may still be exiting
    lost = []
    for at, name in enumerate(off):
        tell("starting one by one", at, len(off))
        try:
            made.boot([name])
        except (runtime.RuntimeFailed, HostError):
            lost.append(name)
    return lost


def statuses(made: runtime.Cluster, control: Control) -> tuple[Answers, dict[str, str]]:
    """Query the running storage and control plane nodes; return their statuses, and the unresponsive ones' roles."""
    found, silent = {}, {}
    for node in made.nodes.values():
        if node.role in (CONTROL, STORAGE) and made.process(node.name) is not None:
            try:
                found[node.name] = control.call(node.name, "status", {}, timeout_s=ASK_TIMEOUT_S)
            except ControlError:
                silent[node.name] = node.role
    return found, silent


def unserved(state: ClusterState) -> list[int]:
    """The generations that cannot have taken a write, since their recovery ended before the catalog was handed over."""
    path = state.directory / UNSERVED
    return list(json.loads(path.read_bytes())) if path.exists() else []


def last_served(state: ClusterState) -> int:
    """The newest generation that may have taken writes."""
    begun = range(1, max(state.generations.values(), default=1) + 1)
    return max(set(begun) - set(unserved(state)))


def look(made: runtime.Cluster, *, past_gaps: bool, tell: Tell) -> Inventory:
    """List what can be recovered from the archive. Raises :class:`InputError` (no catalog), :class:`PlatformError`."""
    from cluster.gameday.evidence.scrub import reader_of
    from cluster.node.inventory import NothingArchived, take_inventory
    from cluster.store.objects import RECOVERING, InThreads

    reader = reader_of(made, RECOVERING)
    if reader is None:
        raise InputError(
            f"cluster {made.id} has no archive that can be read", hint="There is nothing to recover it from."
        )
    with Control(made.peers, made.key, made.id) as control:
        # Asked first, or what nodes upload while the archive is read would seem to be missing.
        known = expected(statuses(made, control)[0], last_served(made.state))
    try:
        return asyncio.run(take_inventory(InThreads(reader), made.id, expected=known, past_gaps=past_gaps, tell=tell))
    except NothingArchived as error:
        hint = (
            "Nothing was changed. If the catalog is damaged, --gaps skip reads what follows the damage. Nothing can be "
            "recovered of a cluster whose release did not archive the control plane's log."
        )
        raise InputError(str(error), hint=hint) from error
    except ObjectFailed as error:
        raise PlatformError(f"the archive cannot be read: {error}", hint="Nothing was changed.") from error


# --- recovery ---


def carry_out(made: runtime.Cluster, standing: Survivors, found: Inventory, *, past_gaps: bool, tell: Tell) -> None:
    """Replace the disks and restore until every table serves. Raises :class:`PlatformError`."""
    from cluster.node.control.catalog import Catalog

    generation = max(found.generation, *made.state.generations.values(), 1) + 1
    sources = found.sources(past_gaps=past_gaps) if standing.lost else None
    format = max(Catalog(found.catalog_rows).format, OLDEST)
    admins = admins_of(made)
    earlier = [number for number in unserved(made.state) if number != generation]
    try:
        # So that the next command does not take the empty archive of an interrupted recovery for a gap.
        write_private(made.state.directory / UNSERVED, json.dumps([*earlier, generation]).encode())
        made.begin_anew(standing.roles, generation, format=format, progress=tell)
        with Control(made.peers, made.key, made.id) as control:
            tell("handing over the catalog", 0, 1)
            write_private(made.state.directory / UNSERVED, json.dumps(earlier).encode())
            ask(control, admins, "recover", (found.catalog_rows, sources))
            follow(control, admins, tell)
    except KeyboardInterrupt as interrupt:
        hint = f"The archive is as it was. To go on: blackstart cluster recover {made.id}"
        raise Interrupted("interrupted before all tables were back", hint=hint) from interrupt


def admins_of(made: runtime.Cluster) -> list[str]:
    return [node.name for node in made.nodes.values() if node.role == CONTROL]


def is_under_way(made: runtime.Cluster, control: Control) -> bool:
    """Whether the control plane is still restoring tables, since an earlier command was interrupted or gave up."""
    from cluster.core.routing import RESTORING

    return RESTORING in ask(control, admins_of(made), "recovery")["tables"].values()


def ask(control: Control, admins: Sequence[str], method: str, params: Any = None) -> Any:
    """Call a method on the control plane's leader, with retries. Raises :class:`PlatformError` on a timeout."""
    try:
        return call_leader(control, admins, method, params, final=("has-catalog", "unknown-groups"))
    except RemoteError as error:
        if error.code == "has-catalog":  # the answer to an earlier request was lost
            return None
        raise PlatformError(
            f"storage has partitions that the archived catalog does not know: {', '.join(error.detail)}",
            hint="The control plane waits, and nothing on the storage nodes was touched. Run the command "
            "again with --despite-living to go back to what is archived.",
        ) from error


def follow(control: Control, admins: Sequence[str], tell: Tell) -> None:
    """Wait until all tables serve. Raises :class:`PlatformError` if the restore stalls."""
    before, moved_at, batches = None, time.monotonic(), dict[str, int]()
    while True:
        told = ask(control, admins, "recovery")
        groups, tables = told["groups"], told["tables"]
        waiting = [name for name, status in tables.items() if status in ("RESTORING", "CREATING")]
        if not told["awaited"] and not waiting:
            return
        done = sum(group["position"] for group in groups)
        # A snapshot is one step in the archived log, and may take minutes.
        for group in groups:
            if not group["done"] and not group["problem"]:  # the most seen, since a group may lack a leader
                batches[group["group"]] = max(batches.get(group["group"], 0), group["written"])
        written = sum(batches.values())
        upto = sum(group["upto"] for group in groups)
        tell(f"restoring: {written:,} batches written, log position" if upto > 1 else "restoring", done, upto)
        if (done, written, waiting) != before:
            before, moved_at = (done, written, waiting), time.monotonic()
        elif time.monotonic() - moved_at > STALLED_S:
            problems = [f"{group['group']}: {group['problem']}" for group in groups if group["problem"]]
            raise PlatformError(
                "\n  ".join([f"these tables get no further: {', '.join(waiting)}", *problems]),
                hint="The restore goes on by itself once the archive has what is missing. To do without, run the "
                "command again with --despite-living --gaps stop.",
            )
        time.sleep(POLL_S)


# --- the command ---


def recover(
    cluster: Annotated[str | None, typer.Argument(help="The cluster's id, which must be given.")] = None,
    option: Annotated[str | None, typer.Option("--cluster", help="Same as the argument.")] = None,
    gaps: Annotated[
        str, typer.Option(help="On a gap in the archived log: refuse, stop before it, or skip it.")
    ] = REFUSE,
    despite_living: Annotated[
        bool, typer.Option("--despite-living", help="Also overwrite live partitions; unarchived data is lost.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what would be recovered.")] = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Bring a cluster that lost its disks back from its archive."""
    if gaps not in GAPS:
        raise InputError(f"--gaps {gaps} is none of {', '.join(GAPS)}")
    named = ownership.one_name(cluster, option)
    if named is None:
        raise InputError("which cluster? Name the one that lost its disks", hint="blackstart cluster list has them.")
    made = ownership.attach(named) if dry_run else ownership.attach_to_change(named, force=force)
    ownership.refuse_regions(made, "recover")
    ownership.refuse_engines(made, "recover")
    if made.kind not in runtime.ON_MACHINES:
        raise InputError(
            f"cluster {made.id} is {made.kind}: it lives and ends with its one process, not with its disks"
        )
    past, begun = gaps == SKIP, time.monotonic()
    out = results(beside_json=as_json)
    with hangup_interrupts(), working(f"looking at {made.id}") as status:

        def tell(what: str, done: int, total: int) -> None:
            status.update(what + (f" {done}/{total}" if total > 1 else ""))

        lost = [] if dry_run else start_all(made, tell)
        found = look(made, past_gaps=past, tell=tell)
        with Control(made.peers, made.key, made.id) as control:
            answers, silent = statuses(made, control)
            warn_of_archive(out, answers.values())
            standing = judge(answers, {one.group: one.table for one in found.found}, silent)
            goes_on = not despite_living and standing.may_go_on and is_under_way(made, control)
            if goes_on:
                out.print(f"{made.id} is being recovered since an earlier command")
                if not dry_run:
                    follow(control, admins_of(made), tell)
        if not goes_on:
            standing = standing.given_up() if despite_living else standing
            check(made.id, standing, found, gaps=gaps)
            show(out, found, standing, lost, past_gaps=past)
            if not dry_run:
                carry_out(made, standing, found, past_gaps=past, tell=tell)
        if not dry_run:
            status.update("waiting until it serves")
            wait_serving(made)
            with Control(made.peers, made.key, made.id) as control:
                warn_of_archive(out, statuses(made, control)[0].values())
    seconds = time.monotonic() - begun
    if as_json:
        told = {
            "renewed": [] if dry_run or goes_on else standing.roles,
            "catalog": catalog_end(found, past_gaps=past),
            "partitions": ends(found, past_gaps=past) if standing.lost else [],
            "lost": [] if goes_on else lost_writes(found, standing, past_gaps=past),
            "doubts": doubts(found) if standing.lost else [],
        }
        print(json.dumps({"schema": 1, "cluster": made.id, "seconds": round(seconds, 1), **told}))
    elif dry_run:
        out.print("Nothing was changed.")
    else:
        out.print(f"[bold green]{made.id}[/] serves again after {seconds:.1f} s")
