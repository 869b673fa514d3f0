"""``search.json``, version 1: what a search has covered and found. It is also what the search goes on from."""

from __future__ import annotations

import math
from collections.abc import Sequence
from pathlib import Path

import msgspec

from blackstart._shared.files import replace_file
from blackstart.errors import InputError
from blackstart.nodes import NodeRef, select
from chaos.playbook.model import parse_mode
from chaos.search.player import Play
from chaos.search.result import Coverage, Result, struck
from chaos.search.schedules import Strike, schedule_of, variant_of
from reports.rundir import Event, read_events
from reports.rundir.events import events_of
from reports.rundir.vocabulary.game_days import NoteEvent

RECORD = "search.json"
SCHEMA = 1
MOMENT_LASTS_S = 1.5
"""A fault that had to wait longer for its target has missed its moment."""


def coverage_of(play: Play) -> Coverage:
    events, _ = read_events(play.run.events)
    load = play.verdict.load
    coverage = Coverage(
        schedules=1,
        elections=_elections(events),
        operations=load.operations,
        acknowledged_writes=load.acknowledged_writes,
        answered_reads=max(0, load.operations - load.failed - load.unknown - load.acknowledged_writes),
    )
    moments_s = {event["moment_of"]: event["t"] for event in events_of(NoteEvent, events) if "moment_of" in event}
    faults = {fault.name: fault for fault in play.verdict.faults}
    for action, targets in schedule_of(play.prepared.playbook):
        what, fault = aim_in_words(Strike(action, targets), play.prepared.plan.nodes), faults.get(action.name)
        if fault is None or fault.effect != "confirmed" or fault.injected_s is None:
            coverage.count_missed(action.action, what)
            continue
        moment = None
        if action.when is not None and fault.injected_s <= moments_s.get(action.name, -math.inf) + MOMENT_LASTS_S:
            moment = action.when.event or "log line"
        coverage.count_fault(action.action, what, moment)
        if fault.was_idle:
            coverage.count_idle(action.action)
    return coverage


def failover_of(play: Play) -> float | None:
    """From a play's first fault until another node led, while the fault lasted."""
    events, _ = read_events(play.run.events)
    fault = play.verdict.faults[0]
    began_s, ended_s = fault.injected_s or 0.0, fault.healed_s or math.inf
    for event in events:
        if (
            event["event"] == "leader"
            and began_s < event["t"] < ended_s
            and event["node"] not in (None, *fault.targets)
        ):
            return round(float(event["t"]) - began_s, 1)
    return None


def _elections(events: Sequence[Event]) -> int:
    """How often a role got another leader than it last had."""
    leaders: dict[str, str] = {}
    changes = 0
    for event in events:
        if event["event"] == "leader" and event["node"]:
            changes += leaders.get(event["group"], event["node"]) != event["node"]
            leaders[event["group"]] = event["node"]
    return changes


def aim_in_words(strike: Strike, nodes: Sequence[NodeRef]) -> str:
    mode, role = parse_mode(strike.targets.mode)
    aim = f"{mode.replace('-', ' ')} {role}" if role else struck(select(strike.targets.select, nodes), nodes)
    return aim + variant_of(strike.action)


class Record(Result, kw_only=True):
    """The content of ``search.json``: a search's result, and the state from which the search can go on."""

    schema: int = SCHEMA
    targets_digest: str
    seed: int
    drawn: int = 0
    """The next schedule has the seed ``seed + drawn``."""
    toured: int = 0
    """How many pairs of a kind of fault and an aim have had their schedule."""
    played_on: str = ""
    """A private copy or the running system, in words."""
    command: str = ""
    """It plays the violation's playbook again."""

    def write(self, directory: Path) -> None:
        replace_file(directory / RECORD, msgspec.json.format(msgspec.json.encode(self)) + b"\n")


def read_record(directory: Path) -> Record:
    """Raises :class:`InputError`."""
    hint = "Name the directory that 'blackstart explore' has printed."
    try:
        record = msgspec.json.decode((directory / RECORD).read_bytes(), type=Record)
    except OSError as error:
        raise InputError(f"cannot read {directory / RECORD}: {error.strerror}", hint=hint) from None
    except msgspec.DecodeError as error:
        raise InputError(f"{directory / RECORD} is damaged: {error}", hint=hint) from None
    if record.schema != SCHEMA:
        raise InputError(f"{directory / RECORD} has version {record.schema}", hint="Install a newer Blackstart.")
    return record
