"""``events.jsonl``: the one timeline of a run, a JSON object a line.

Every line has ``t`` (seconds since the run began, a float), ``boot`` (boot-clock seconds), ``wall`` (Unix seconds) and
``event``. The events readers rely on, and their further fields:

========== =====================================================================================================
run        state: begin | end; at the begin of a hidden drill, hidden: true; at the end: ended: completed | aborted |
           interrupted | error, reason: str
phase      phase: resolve | preflight | deploy | warm-up | steady-before | method | steady-after | rollback |
           quiesce | verify | tear-down | leftovers | report, state: begin | end
fault      name, fault_kind, targets: [node], state: injecting | injected | confirmed | not-confirmed | mismatch |
           healing | healed | skipped | refused | failed, and detail: str (what the confirmation saw); at injected,
           no_path: [az], where canaries have no path until it heals; beside canaries that are left running, entry:
           which one of the journal it is; at the read-back that ends a network fault, hits: the application's own
           packets or requests that it has hit, if they were counted
corruption id, node, file, state: injected | found | repaired | gone, and detail (one line of the ledger as it changes)
redundancy full: bool, groups: int, below: int (groups with fewer than three durable voters),
           whole: bool (no group lacks a storage replica; absent in old runs, where it is ``full``)
copies     group, full, whole: as in ``redundancy``, for one group; behind: bool (all it lacks is that a voter who
           answers has not caught up yet), why: what it lacks
partition  group, table, number, start, end: where the group's partition lies (its number in the table, and its range
           of storage keys in hex; an empty end is that of the key space)
split      group: it has ended, and two others hold its keys
heat       count (of all partitions), hottest: [{group, table, start, end, reads, writes, throttled (units a second),
           share (of the cap), doing (the control plane)}]; no fields while no control plane acts
drained    nodes: all that are drained now
shift      zone: the one that the region has left, or empty; text
admission  asked, admitted: capacity units a second at all routers; alone: {router without GAC: what it admits}
verified   checks: [{check, partitions, passed, overdue, differing, oldest_s}], of the background scrub
leader     group, node (new leader or null), previous (node or null)
replicas   group, voters: [node] with its storage replicas, logs: [node] with its log replicas; none once it has ended
node       node, state: up | down | ready | ..., and detail
load       az, second and the fields of a line of ``load/<az>.jsonl``; source, for Locust's
probe      name, query, value, ok: bool, mode: edge | continuous | during, when: before | during | after,
           no_data: true where there was nothing to measure
canaries   state: begin | end; at the begin what alarms are judged by: begin_boot, window_s, grace_s, threshold, zones,
           watchdog_alarms, outage_s; and what the canaries cannot see: warnings, never_firing, read_only; sources. At a
           game day's end, customers: {until_boot, windows: {table: those in which the load had requests}}
customers  failing: {source: whose requests fail, in words}, whenever that changes
window     begin_boot, end_boot, sent, region, zones: {az: availability, or null where nothing was sent}; the same
           as regions, if there are several
alarm      name, state: fired | cleared, az (or null: the region), threshold, shares: [availability of the last
           windows], window_end_boot: the end of the window that made it fire or clear; why, if no window did; source
           and labels, if it is about customers' requests (az is then null, too). Of
           canaries that are left running: severity, topic, endpoint, title, labels; game_day, lease and withheld if it
           is practice; and held: true if nobody is paged for it; it is then logged again when they are
muted      alarms: those that were paged, and whose endpoints are now silenced or in maintenance
alerts     of the user's Prometheus and of the system's monitor, whose rules have no query. has_all: the run has no
           canaries of its own. state: begin, with rules: [{name, labels, query, for_s, interval_s}] and
           alertmanager: bool, pages: the selector of those that page; unreadable, once a gap has begun; gap, at its
           end, with seconds and why; end, with errors: {rule: why}, and series: {rule: {selector: [[from, to], ...]}}:
           when what a silent rule reads existed
alert      name, labels, state: pending | firing | inactive, for_s, alertmanager: active | silenced | inhibited | "",
           and of a monitor's alarm, monitor: practice | real
notify     receiver, result: told | failing (it is tried again) | given-up | left (the canaries ended first), why,
           notices: [{id, alarm, state: fired | cleared}], empty where it was a heartbeat
deployment name, number, release, state, text, restarting: [node], runs: {node: the release of its process},
           longest_pause_s; once it goes back, cause and why
served     rows: [{source, part, requests, failed, p99_ms}]: customers' requests since the first fault, by the system's
           monitor. An empty part stands for all routes or tables
section    title, lines: [str]: a section that the system adds to the report
summary    headline, chart: {title, unit, across, logarithmic, series: {name: [[Unix seconds, value], ...]}} or null:
           the system's own opening of the report. With across, that figure stands in the place of the time
incident   of a drill. state: harm or mitigated, with since_s: the second from which the load was hurt, or well;
           expired; called-off: its fault was not confirmed; harmless: it has hurt nobody so far; postponed, with why:
           the fault is due, and waits; baseline, with since_s: the load before that was disturbed
pods       of the user's pods. state: begin, with unseen: what the account may not see; end
pod        what Kubernetes has done to one: the fields of ``PodEvent`` in :mod:`reports.rundir.verdict`
lobby      of a drill. state: open, with left_out: {route: the error that it has without a fault}; closed
deadline   of a drill. of: repair | diagnosis, until_s: when the players' time for it ends
step       of a drill on a private copy: what the players have done, as in :mod:`reports.judges.drill.player_steps`
awaited    of a drill, when they change: harmed: [routes], unknown: [routes with too few requests to be judged]
remains    of a drill, when it changes: what is left of the fault although the load is healthy, or ""
restart    of a drill: node, replaced: bool. Somebody or something else than Blackstart has started it again
page       name, url: a page that is served during the run. The terminal prints it
note       text: for the reader of the timeline; moment_of: the name of the fault whose moment has come;
           failover_of: that of a fault that has waited for a new leader, with ok: whether one came
========== =====================================================================================================

Unknown events and fields are kept and shown, never refused: the vocabulary grows.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from blackstart._shared import timekeeping
from blackstart._shared.masking.known import KNOWN
from reports.rundir.clock import boot_ns

Event = dict[str, Any]
Emit = Callable[..., object]
"""``emit(event, **fields)`` writes an event to the run's timeline."""
PHASES = (
    "resolve", "preflight", "deploy", "warm-up", "steady-before", "method", "steady-after",
    "rollback", "quiesce", "verify", "tear-down", "leftovers", "report",
)  # fmt: skip
UNSEEN = "while nobody watched"
"""The detail of a fault that was healed at some time between two runs of canaries."""
_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(Event).decode


def times_of(start_boot_s: float, boot_s: float | None = None, wall_s: float | None = None) -> dict[str, float]:
    """The three times with which an event begins. By default it happens now."""
    now = boot_ns() / 1e9
    boot = now if boot_s is None else boot_s
    wall = timekeeping.wall_s() - (now - boot) if wall_s is None else wall_s
    return {"t": round(boot - start_boot_s, 6), "boot": round(boot, 6), "wall": round(wall, 6)}


class EventLog:
    """Appends events; each is one ``write`` in append mode, so threads and processes may share the file.

    ``start_boot_s`` is the boot-clock second at which the run began (``t`` = 0); :class:`reports.rundir.RunDir` fills
    it in. ``append`` returns the event as written, so that live displays need not read it back.
    """

    def __init__(self, path: str | os.PathLike[str], start_boot_s: float) -> None:
        self.path = Path(path)
        self.start_boot_s = start_boot_s
        self._fd = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        self._unended = False
        size = os.fstat(self._fd).st_size
        if size and os.pread(self._fd, 1, size - 1) != b"\n":
            self._unended = True  # a predecessor was killed in the middle of a line

    def append(self, event: str, *, boot_s: float | None = None, wall_s: float | None = None, **fields: Any) -> Event:
        """Write one event that happened now, or at ``boot_s`` on the boot clock.

        A simulated run gives ``wall_s``, too, so that nothing of this machine's clocks is in its events.
        """
        return self.write({**times_of(self.start_boot_s, boot_s, wall_s), "event": event, **fields})

    def write(self, line: Event) -> Event:
        """Write an event that has its times, without secrets."""
        text = _encode(line).decode()
        if (masked := KNOWN.mask_json(text)) != text:
            line = _decode(masked)
        data = masked.encode() + b"\n"
        if self._unended:
            data = b"\n" + data
        self._unended = os.write(self._fd, data) < len(data)
        if self._unended:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(self.path))
        return line

    def close(self) -> None:
        """Close the file; idempotent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def __enter__(self) -> EventLog:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def read_events(path: str | os.PathLike[str]) -> tuple[list[Event], list[str]]:
    """All events by time, and a sentence for each line that could not be read (a torn last line is one of them).

    A missing file is an empty timeline.
    """
    where = Path(path)
    if not where.exists():
        return [], []
    events: list[Event] = []
    problems: list[str] = []
    for number, line in enumerate(where.read_bytes().split(b"\n"), 1):
        if not line.strip():
            continue
        try:
            events.append(_decode(line))
        except msgspec.DecodeError as error:
            problems.append(f"{where.name} line {number}: {error}")
    events.sort(key=_time_of)
    return events, problems


def _time_of(event: Event) -> float:
    t = event.get("t", event.get("boot", 0.0))
    return float(t) if isinstance(t, int | float) else 0.0
