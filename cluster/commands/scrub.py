"""``blackstart cluster scrub``: read every disk, compare each replica with its peers and the archive, repair it."""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Annotated, Any

import msgspec
import typer
from rich.console import Console

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import results
from blackstart._shared.phrases import counted
from blackstart.errors import ExitCode, PlatformError
from chaos.commands.progress import working
from chaos.engine.view import EMPTY
from chaos.machines.claims import Use
from cluster.commands.ownership import attach_to_change
from cluster.gameday.checks import archive_agrees, replicas_agree
from cluster.gameday.evidence.compare_regions import RegionScrub
from cluster.gameday.evidence.scrub import FULL_SPEED, GIVING_WAY, scrub_reader_of
from cluster.gameday.evidence.scrub import scrub as run_scrub
from cluster.gameday.watch import WATCHED
from cluster.runtime.base import Cluster
from cluster.runtime.control import Control
from reports.rundir import CheckResult, Scrub, ScrubDisk, ScrubGroup

app = typer.Typer(add_completion=False)

ON_DISK = ("log-damage", "tree-damage")
"""Events with which a node reports damage to its files."""
TOLD = "scrubbed.json"
"""In the cluster's state directory: how far each node's event log was read by the last scrub."""


@app.command()
def scrub(
    cluster: ClusterOption = None,
    heal: Annotated[bool, typer.Option(help="Rebuild replicas that differ from those that agree.")] = True,
    disks: Annotated[bool, typer.Option(help="Also read every disk, bypassing caches.")] = True,
    fast: Annotated[bool, typer.Option("--fast", help="Work at full speed, although that slows clients.")] = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Compare the replicas of every partition at one log position. Exit code 1 for damage, 3 for no result.

    A partition's rows are its items and its system keys, so their number differs from region to region.
    """
    it = attach_to_change(cluster, force=force)
    told: list[dict[str, Any]] = []
    roles = {node.name: node.role for node in it.nodes.values() if node.role in WATCHED}
    reader = scrub_reader_of(it)
    pace = FULL_SPEED if fast else GIVING_WAY
    with (
        Use(it.state_dir, "scrub") as use,
        Control(it.peers, it.key, it.id) as control,
        working(f"scrubbing cluster {it.id}") as line,
    ):

        def tell(event: str, /, **fields: Any) -> None:
            told.append({"event": event} | fields)
            line.say(f"{event}: " + ", ".join(f"{k} {v}" for k, v in fields.items() if v not in (None, "")))

        def check() -> None:
            if gone := use.told():
                raise PlatformError(gone)

        done = run_scrub(
            it,
            control,
            EMPTY,
            roles,
            check,
            reader=reader,
            heal=heal,
            disks=disks,
            pace=pace,
            tell=tell,
            progress=line.update,
        )
        compared = []
        if it.topology.regions:
            line.update("comparing regions")
            compared = RegionScrub(control, roles, time.sleep).compare()
        check()
    told += (found := damage_since_last(it))
    checks = judge(done) + [table.as_check() for table in compared]
    bad = sum(disk.bad for disk in done.disks)
    if as_json:
        body = {"schema": 1, "cluster": it.id, "scrub": msgspec.to_builtins(done), "events": told}
        body["checks"] = [msgspec.to_builtins(check) for check in checks]
        print(json.dumps(body))
    else:
        show(results(), done, checks, found, it.topology.region_of if it.topology.regions else None)
    if bad or found or any(check.result == "failed" for check in checks):
        raise typer.Exit(ExitCode.FAILED)
    if any(check.result == "unknown" for check in checks) or any(disk.error is not None for disk in done.disks):
        raise typer.Exit(ExitCode.INCONCLUSIVE)


def judge(done: Scrub) -> list[CheckResult]:
    """Run the replica and archive checks on a scrub; none if there is no table yet."""
    if not done.groups:
        return []
    return [replicas_agree.check(done), archive_agrees.check(done, expected=done.archived)]


def damage_since_last(it: Cluster) -> list[dict[str, Any]]:
    """The damage events that nodes logged since the last scrub. Nodes scan their disks continuously, so the damage may
    already be repaired."""
    path = it.state_dir / TOLD
    marks: dict[str, int] = json.loads(path.read_bytes()) if path.exists() else {}
    found = []
    for node in it.nodes.values():
        if node.disk is None or not node.events.exists():
            continue
        with node.events.open("rb") as file:
            file.seek(marks.get(node.name, 0))
            lines = file.read().splitlines(keepends=True)
        whole = [line for line in lines if line.endswith(b"\n")]
        marks[node.name] = marks.get(node.name, 0) + sum(map(len, whole))
        events = [json.loads(line) for line in whole if any(name.encode() in line for name in ON_DISK)]
        found += [event for event in events if event["event"] in ON_DISK]
    path.write_text(json.dumps(marks))
    return found


def in_words(damage: dict[str, Any]) -> str:
    """Describe a disk damage event in one line: node, file, offset and problem."""
    where = damage.get("file") or f"the B-tree of {damage.get('group')}"
    at = f" at byte {damage['offset']}" if damage.get("offset") is not None else ""
    return f"{damage['node']}: {where}{at}: {damage.get('detail') or damage.get('what')}"


def state_of(group: ScrubGroup, damaged: Sequence[str]) -> str:
    """Describe a partition's scrub result. Disk damage is reported even if the replicas' rows are equal."""
    if group.error:
        return group.error
    said = {replica.digest for replica in group.replicas if replica.digest is not None}
    copy = group.reference
    if not said:
        return "no replica answered"
    if len(said) != 1 or (copy is not None and copy.digest not in {None, *said}):
        return "DIFFERENT"
    if damaged:
        return f"equal rows, but DAMAGED on the disk of {', '.join(damaged)}"
    silent = [replica.node for replica in group.replicas if replica.digest is None]
    return f"not known of {', '.join(silent)}; the others are equal" if silent else "equal"


def damaged_below(group: ScrubGroup, done: Scrub, found: Sequence[dict[str, Any]]) -> list[str]:
    """List the nodes of a replication group that have disk damage which may affect the group's data."""
    elsewhere = {one["node"] for one in found if one.get("group", group.group) != group.group}
    here = {one["node"] for one in found if one.get("group", group.group) == group.group}
    bad = {disk.node for disk in done.disks if disk.bad} - (elsewhere - here)
    return sorted({replica.node for replica in group.replicas} & (bad | here))


def disks_in_words(disks: Sequence[ScrubDisk], found: Sequence[dict[str, Any]]) -> str:
    """Summarise the bytes read and the damage, including any that nodes ``found`` earlier. A node logs all damage that
    it finds, even if it could not answer the scrub."""
    told = Counter(damage["node"] for damage in found)
    bad = {node: most for node, most in ((told | Counter({d.node: d.bad for d in disks})).items()) if most}
    read, seconds = sum(disk.bytes for disk in disks), sum(disk.seconds for disk in disks)
    rate = f", {read / seconds / 1e6:.0f} MB/s" if seconds else ""
    on = f" on {', '.join(sorted(bad))}" if bad else ""
    unread = "".join(f"; {disk.node} was not read to the end: {disk.error}" for disk in disks if disk.error is not None)
    places = counted(sum(bad.values()), "bad place")
    return f"disks: {read / 1e6:.1f} MB read past the caches{rate}, {places}{on}{unread}"


def show(
    out: Console,
    done: Scrub,
    checks: list[CheckResult],
    found: Sequence[dict[str, Any]] = (),
    region_of: Callable[[str], str] | None = None,
) -> None:
    """Print each partition, then the disk and check results. ``region_of`` maps zones to regions, if several."""
    for group in sorted((it for it in done.groups if it.table), key=lambda it: (it.table, it.partition)):
        region = f" in {region_of(group.replicas[0].az)}" if region_of and group.replicas else ""
        if group.reference is None:
            archived = "no archive"
        elif group.reference.digest is None:
            archived = "archive not read"
        else:
            archived = f"{group.reference.segments} segments"
        items = max((replica.items for replica in group.replicas), default=0)
        out.print(
            f"{group.table}/{group.partition}{region}  slot {group.slot}  {len(group.replicas)} replicas  "
            f"{items} rows  {archived}  {state_of(group, damaged_below(group, done, found))}",
            markup=False,
        )
    if done.disks:
        out.print(disks_in_words(done.disks, found), markup=False, soft_wrap=True)
    for damage in found:
        out.print(f"  {in_words(damage)}", markup=False)
    if found:
        out.print("  The nodes repair this by themselves; the next scrub shows whether they did.")
    for check in checks:
        out.print(f"{check.name}: {check.result}: {check.why}", markup=False)
    if not done.groups:
        out.print("there is no table yet: nothing to compare")
