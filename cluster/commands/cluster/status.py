"""``blackstart cluster status``: the state of each node and the leader of each group."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import typer
from rich.console import Console
from rich.markup import escape
from rich.measure import Measurement
from rich.table import Table

from blackstart._shared.command_line.options import AsJson, ClusterOption
from blackstart._shared.command_line.terminal import NO_EDGE, results
from blackstart._shared.phrases import latency, shortened
from chaos.machines.agent.host import HostError
from cluster import runtime
from cluster.commands import ownership
from cluster.commands.cluster import deploy, formats
from cluster.commands.cluster.reach import described
from cluster.commands.cluster.up import show_observers
from cluster.commands.ownership import ClusterId
from cluster.core.archive import SEGMENT_BYTES
from cluster.core.backups import room
from cluster.core.keys import HASH_BYTES
from cluster.gameday.releases.raising import refuse_if_old
from cluster.gameday.watch import placement
from cluster.runtime.control import Control, ControlError
from cluster.runtime.shift import read_shift
from cluster.supervisor.address import address_of
from cluster.supervisor.process import shift_file_of
from cluster.world import ObjectFailed
from reports.rundir.clock import boot_s

CALL_TIMEOUT_S = 2.0
WORKERS = 12
LOW_SPACE = 0.1
"""The free share of the archive's disk below which the status warns."""
REFUSED = "backups, exports and imports fail"
MAKING_ROOM = "'blackstart cluster backup delete' makes room at once, and deleting a table does after 26 hours."
LARGER_DISK = "Its disk cannot grow: a larger one (disks.archive) needs a new cluster."

FIGURES = (
    "uptime_s",
    "rss_bytes",
    "cpu_s",
    "incarnation",
    "format",
    "reads_format",
    "acting",
    "cluster_format",
    "drained",
    "awaits_recovery",
    "archive_trouble",
    "archive_failing",
    "disk_trouble",
    "refusing_writes",
    "disk_free_bytes",
    "disk_bytes",
    "usage",
    "verified",
)
"""The fields of a node's status that ``cluster status --json`` includes."""

TROUBLES = ("disk_trouble", "refusing_writes", "archive_trouble")

COLUMNS = ("zone", "rack", "node", "address", "state", "up", "memory", "groups", "leads", "usage", "latency")
LESS_NEEDED = ("memory", "address", "up", "groups", "leads", "usage", "latency")
"""Columns dropped on a narrow terminal, in order; names are never truncated."""


def status(cluster: ClusterId = None, option: ClusterOption = None, as_json: AsJson = False) -> None:
    """Show zones, racks, nodes and leaders. Exit code 1 if a node is down, or its disk or the archive is failing."""
    asked = ownership.chosen(ownership.one_name(cluster, option))
    made = runtime.attach(asked.id)
    refuse_if_old(made)
    with Control(made.peers, made.key, made.id) as control:
        rows = list(node_rows(made, control))
        parts = partition_rows(placement(control, {row["name"]: row["role"] for row in rows if row.get("acting")}))
        sizes = partition_sizes(control, rows)
    parts = [{**part, "bytes": sizes.get(part["group"])} for part in parts]
    drained = [name for row in rows if row.get("acting") for name in row["drained"] or ()]
    rows = [{**row, "drained": row["name"] in drained} for row in rows]
    if made.topology.regions:
        rows = [{**row, "region": made.topology.region_of(row["az"])} for row in rows]
    failing = any(not row["answers"] or any(map(row.get, TROUBLES)) for row in rows)
    deployed, releases = deploy.in_status(made)
    if as_json:
        told = {
            **described(made),
            "endpoint": address_of(made),
            "format": formats.format_of(rows),
            "nodes": rows,
            "partitions": parts,
            **deployed,
            **asked.to_json(),
        }
        print(json.dumps(told))
    else:
        out = results()
        out.print(f"[bold]{made.id}[/] on {made.kind}, region {made.region}, {made.subnet}")
        out.print(asked.says(), markup=False, soft_wrap=True)
        out.print(formats.describe_format(made.id, rows), markup=False, highlight=False, soft_wrap=True)
        for line in releases:
            out.print(line, markup=False, highlight=False, soft_wrap=True)
        show_status(out, made, rows, parts)
        if address := address_of(made):
            out.print(f"the region's address: {address}", markup=False, highlight=False)
        if (shift := read_shift(shift_file_of(made.id))).left_zone(boot_s()):
            out.print(f"it has left zone {shift.zone}: {shift.why}", style="yellow", markup=False, soft_wrap=True)
        elif shift.returned:
            out.print(f"after its last shift, {shift.why}", markup=False, soft_wrap=True)
        show_observers(made.id)
    if failing:
        raise typer.Exit(1)


def node_rows(made: runtime.Cluster, control: Control) -> Iterator[dict[str, Any]]:
    """Query each node and yield its status row, in zone and rack order; an unresponsive node's row has the reason."""
    pids: dict[str, int | None] = {}

    def ask(name: str) -> dict[str, Any] | str:
        try:
            pids[name] = made.nodes[name].pid()
            if pids[name] is None:
                return "off"
            if made.nodes[name].role == "archive":
                return ask_archive(made, control, name)
            answer: dict[str, Any] = control.call(name, "status", {}, timeout_s=CALL_TIMEOUT_S)
            return answer
        except (ControlError, HostError, runtime.RuntimeFailed) as error:  # the last two: its engine is unreachable
            return str(error)

    with ThreadPoolExecutor(WORKERS) as pool:
        answers = dict(zip(made.nodes, pool.map(ask, made.nodes), strict=True))
    latencies = [one.get("storage_latency_ms", {}) for one in answers.values() if not isinstance(one, str)]
    for node in made.nodes.values():
        answer = answers[node.name]
        row = {"name": node.name, "role": node.role, "az": node.az, "rack": node.rack, "address": node.address}
        if isinstance(answer, str):
            yield {**row, "pid": pids.get(node.name), "answers": False, "problem": answer, "replicas": [], "leads": 0}
            continue
        replicas = answer.get("replicas", [])
        leads = sum(1 for replica in replicas if replica.get("leader"))
        figures = {key: answer.get(key) for key in FIGURES}
        # As the router sees it that waits longest for this node.
        figures["latency_ms"] = max((seen[node.name] for seen in latencies if node.name in seen), default=None)
        yield {**row, "pid": pids.get(node.name), "answers": True, **figures, "replicas": replicas, "leads": leads}


def ask_archive(made: runtime.Cluster, control: Control, name: str) -> dict[str, Any] | str:
    """Probe the archive node with a listing; return its resource usage or an error."""
    from cluster.gameday.evidence.scrub import reader_of

    reader, process = reader_of(made), made.nodes[name].process()
    if process is None:
        return "off"
    status: dict[str, Any] = {}
    try:
        if reader is not None:  # an embedded cluster's is not reachable from outside
            reader.list_now(made.id)
            with suppress(ControlError):  # it serves the archive, even if it is too busy to tell of its disk
                status = control.call(name, "status", {}, timeout_s=CALL_TIMEOUT_S)
        return {**made.figures(name, process), **{key: status.get(key) for key in ("disk_free_bytes", "disk_bytes")}}
    except (ObjectFailed, OSError) as error:
        return str(error)


def show_status(
    out: Console, made: runtime.Cluster, rows: list[dict[str, Any]], parts: Sequence[dict[str, Any]] = ()
) -> None:
    """Print the node table, with as many columns as there is room for."""
    absent = [] if any(row.get("usage") is not None for row in rows) else ["usage"]
    absent += [] if any(row.get("latency_ms") is not None for row in rows) else ["latency"]
    absent += ["address", "memory"] if made.kind == "embedded" else []  # its nodes have none of their own
    columns = [column for column in COLUMNS if column not in absent]
    for needless in [column for column in LESS_NEEDED if column in columns]:
        if width_of(out, table := node_table(rows, columns)) <= out.width:
            break
        columns.remove(needless)
        table = node_table(rows, columns)
    out.print(table)
    regions = {row["az"]: row.get("region", "") for row in rows}
    for region in dict.fromkeys(regions.values()):
        if region:
            out.print(f"[bold]region {region}[/]", highlight=False)
        for az, url in sorted(made.endpoints.items()):
            if regions.get(az, "") == region:
                out.print(f"zone {az}  {url}", highlight=False)
        out.print(who_leads([row for row in rows if regions[row["az"]] == region], parts), highlight=False)
    if any(row.get("awaits_recovery") for row in rows):
        out.print(f"the control plane has lost its disks: blackstart cluster recover {made.id}", soft_wrap=True)
    for why in sorted({row["refusing_writes"] for row in rows if row.get("refusing_writes")}):
        out.print(why, style="yellow", markup=False, highlight=False, soft_wrap=True)
    for row in rows:
        if row.get("disk_trouble"):
            out.print(f"{row['name']} is out of service until its disk works: {row['disk_trouble']}", markup=False)
        elif not row["answers"] and row["role"] == "archive":
            text = f"the archive does not answer ({row['problem']}). New writes cannot be backed up or recovered yet."
            out.print(text, style="yellow", markup=False, highlight=False, soft_wrap=True)
    if warning := lack_of_sound_copies(rows):
        out.print(warning, style="yellow", markup=False, highlight=False, soft_wrap=True)
    warn_of_archive(out, rows)
    if warning := lack_of_archive_room(rows):
        out.print(warning, style="yellow", markup=False, highlight=False, soft_wrap=True)


def lack_of_sound_copies(rows: Sequence[Mapping[str, Any]]) -> str:
    """Name the partitions whose B-trees are damaged on all nodes that answer, and what to do; empty if none is."""
    replicas = [replica for row in rows for replica in row["replicas"]]
    groups = {one["group"] for one in replicas} - {one["group"] for one in replicas if not one.get("damaged")}
    if not groups:
        return ""
    return (
        f"No node that answers has a sound B-tree of {shortened(sorted(groups))}. They are rebuilt from a node that "
        "returns, or from the archive. If the nodes keep logging no-sound-copy, save pages/*.damaged-* from their "
        "disks; then restore a backup, or see what 'blackstart cluster recover --despite-living --dry-run' brings back."
    )


def lack_of_archive_room(rows: Sequence[Mapping[str, Any]]) -> str:
    """Say that the archive is full or nearly so, and what to do; empty while it has room."""
    is_full = any(room.means_full(row.get("archive_trouble") or "") for row in rows)
    nodes = [row for row in rows if row.get("disk_bytes") and row["role"] == "archive"]
    if not nodes:  # a bucket elsewhere, or an archive in memory
        return f"the archive is full: {REFUSED}. {MAKING_ROOM}" if is_full else ""
    free, size = min((node["disk_free_bytes"], node["disk_bytes"]) for node in nodes)
    left = f"the archive has only {free >> 20:,} of {size >> 20:,} MiB free"
    if is_full or free <= room.log_reserve(size) + SEGMENT_BYTES:
        return f"{left}, and is full: {REFUSED}. {MAKING_ROOM} {LARGER_DISK}"
    return f"{left}. {MAKING_ROOM} {LARGER_DISK}" if free < size * LOW_SPACE else ""


def warn_of_archive(out: Console, statuses: Iterable[Mapping[str, Any]]) -> None:
    """Print which nodes cannot archive their log, why, and of which partitions."""
    troubled = [status for status in statuses if status.get("archive_trouble")]
    if not troubled:
        return
    nodes = [status["name"] for status in troubled]
    lines = [f"{shortened(nodes)} cannot write to the archive: {troubled[0]['archive_trouble']}"]
    groups = {group for status in troubled for group in status["archive_failing"]}
    lines.append(f"It fails for {shortened(sorted(groups))}.")
    lines.append("Until it works again, new writes cannot be backed up or recovered.")
    out.print("\n".join(lines), style="yellow", markup=False, highlight=False, soft_wrap=True)


def width_of(out: Console, table: Table) -> int:
    """The table's width without truncation."""
    return Measurement.get(out, out.options.update(width=NO_EDGE), table).maximum


def node_table(rows: list[dict[str, Any]], columns: list[str]) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 1), header_style="bold")
    for column in columns:
        right = column in {"up", "memory", "groups", "leads", "usage", "latency"}
        table.add_column(column, justify="right" if right else "left", no_wrap=True)
    before = ("", "")
    for row in rows:
        place = (row["az"], row["rack"])
        zone, rack = ((row["az"] or "-") if place[0] != before[0] else "", row["rack"] if place != before else "")
        before = place
        if row["answers"]:
            memory = f"{row['rss_bytes'] / (1 << 20):.0f} MiB" if row["rss_bytes"] else ""
            groups = str(len(row["replicas"])) if row["replicas"] else ""
            cells = ["[green]up[/]", f"{row['uptime_s'] or 0:.0f} s", memory, groups, str(row["leads"] or "")]
        else:
            cells = ["[red]off[/]" if row["problem"] == "off" else "[yellow]silent[/]", "", "", "", ""]
        if row.get("drained"):
            cells[0] += " [yellow]drained[/]"
        if row.get("disk_trouble"):
            cells[0] = "[red]aside[/]"
        cells.append("" if row.get("usage") is None else f"{row['usage'] * 100:.0f} %")
        cells.append("" if row.get("latency_ms") is None else latency(row["latency_ms"]))
        told = dict(zip(COLUMNS, (zone, rack, row["name"], row["address"], *cells), strict=True))
        table.add_row(*(told[column] for column in columns))
    return table


def partition_rows(placed: Mapping[str, Any]) -> list[dict[str, Any]]:
    """A record for each partition that the control plane lists, its keys in hex."""
    return [
        {"table": table["name"], "table_status": table.get("status"), **part, "start": part["start"].hex(),
         "end": part["end"].hex()}
        for table in placed.get("tables", ())
        for part in table["partitions"]
    ]  # fmt: skip


def partition_sizes(control: Control, rows: list[dict[str, Any]]) -> dict[str, int]:
    """The size in bytes of each group's largest B-tree."""
    sizes: dict[str, int] = {}
    for name in [row["name"] for row in rows if row["role"] == "storage" and row["replicas"]]:
        with suppress(ControlError):
            for group, size in control.call(name, "sizes", {}, timeout_s=CALL_TIMEOUT_S).items():
                sizes[group] = max(size, sizes.get(group, 0))
    return sizes


def range_of(start: str, end: str) -> str:
    """Describe a range of hex keys. After a split inside an item collection, both ends can have the same hash."""
    if start and start[: 2 * HASH_BYTES] == end[: 2 * HASH_BYTES]:
        return f"part of the item collection at {start[:4]}"
    return f"hashes {start[:4] or '0000'}-{end[:4] or 'ffff'}"


def heat_of(part: Mapping[str, Any]) -> str:
    """Describe a partition's range and size, and any reported load, throttling and action in progress."""
    said = []
    if part.get("table_status") in ("RESTORING", "FILLING"):
        said.append("[yellow]its table is being restored or imported, and does not serve yet[/]")
    if part.get("reads") or part.get("writes"):
        said.append(
            f"{part['reads']:,} read and {part['writes']:,} write units/s, {part['share'] * 100:.0f} % of its cap"
        )
    if part.get("throttled"):
        said.append(f"[red]{part['throttled']:,} more throttled[/]")
    if part.get("doing"):
        said.append(f"[yellow]{part['doing']}[/]")
    size = "" if part.get("bytes") is None else f"  {part['bytes'] / (1 << 20):,.1f} MiB on disk"
    return f"  {range_of(part['start'], part['end'])}{size}" + (f"\n  {'; '.join(said)}" if said else "")


def checks_of(checks: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Describe a partition's background checks: when each passed, and a line for each in trouble."""
    ages = {name: "not yet" if it["age_s"] is None else f"{it['age_s']:,} s ago" for name, it in checks.items()}
    if any(it["age_s"] is not None for it in checks.values()):
        yield f"  verified in the background: {', '.join(f'{name} {age}' for name, age in ages.items())}"
    for name, it in checks.items():
        if it["overdue"] or it["problem"]:
            problem = escape(it["problem"] or "overdue")
            yield f"  [yellow]check of its {name}: {problem}; run blackstart cluster scrub[/]"


def who_leads(rows: list[dict[str, Any]], parts: Sequence[dict[str, Any]] = ()) -> str:
    """Describe each replication group's leader and load, ordered by table and key range."""
    leaders = {r["group"]: row["name"] for row in rows for r in row["replicas"] if r.get("leader")}
    tables = {r["group"]: str(r.get("table") or "") for row in rows for r in row["replicas"]}
    standing = {r["group"]: r.get("log_replicas") for row in rows for r in row["replicas"] if r.get("leader")}
    known = {part["group"]: part for part in parts}
    inactive = {r["group"] for row in rows for r in row["replicas"] if r.get("children") or r.get("unborn")}
    verified = {group: checks for row in rows for group, checks in (row.get("verified") or {}).items()}
    lines = []
    for table, _, name in sorted((table, known.get(name, {}).get("start", ""), name) for name, table in tables.items()):
        if name in inactive and name not in known:
            continue
        of = "" if table in ("", name) else f"  of {escape(table)}"
        lines.append(f"{name}{of}  led by {leaders[name]}" if name in leaders else f"{name}{of}  [red]has no leader[/]")
        if nodes := standing.get(name):
            lines[-1] += f"  [yellow]log replicas on {', '.join(nodes)}[/]"
        if name in known:
            lines[-1] += heat_of(known[name])
        lines += checks_of(verified.get(name, {}))
    return "\n".join(lines)
