"""``search.json``, version 1: what a search has covered and found. It is also what the search goes on from."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from blackstart.errors import InputError
from blackstart.nodes import NodeRef, select
from chaos.playbook import TargetSpec
from chaos.playbook.model import parse_mode
from chaos.search.player import Play
from chaos.search.result import Coverage, Result, struck
from chaos.search.schedules import schedule_of
from reports.rundir import Event, read_events

RECORD = "search.json"
SCHEMA = 1


def coverage_of(play: Play) -> Coverage:
    events, _ = read_events(play.run.events)
    coverage = Coverage(schedules=1, operations=play.verdict.load.operations, elections=_elections(events))
    at_their_moment = {event.get("moment_of") for event in events}
    effects = {fault.name: fault.effect for fault in play.verdict.faults}
    for action, targets in schedule_of(play.prepared.playbook):
        what = _struck(targets, play.prepared.plan.nodes)
        if effects.get(action.name) != "confirmed":
            coverage.count_missed(action.action, what)
            continue
        moment = None
        if action.when is not None and action.name in at_their_moment:
            moment = action.when.event or "log line"
        coverage.count_fault(action.action, what, moment)
    return coverage


def _elections(events: Sequence[Event]) -> int:
    """How often a role got another leader than it last had."""
    leaders: dict[str, str] = {}
    changes = 0
    for event in events:
        if event["event"] == "leader" and event["node"]:
            changes += leaders.get(event["group"], event["node"]) != event["node"]
            leaders[event["group"]] = event["node"]
    return changes


def _struck(targets: TargetSpec, nodes: Sequence[NodeRef]) -> str:
    mode, role = parse_mode(targets.mode)
    if role:
        return f"{mode.replace('-', ' ')} {role}"
    return struck(select(targets.select, nodes), nodes)


class Record(Result, kw_only=True):
    schema: int = SCHEMA
    targets_digest: str
    seed: int
    drawn: int = 0
    """The next schedule has the seed ``seed + drawn``."""

    def write(self, directory: Path) -> None:
        aside = directory / f".{RECORD}"
        aside.write_bytes(msgspec.json.format(msgspec.json.encode(self)) + b"\n")
        aside.replace(directory / RECORD)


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
