"""``search.json``, version 1: what a search has covered and found. It is also what the search goes on from."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from blackstart.claims import Claim, Stop, Word, as_id, decide
from blackstart.errors import InputError
from blackstart.nodes import NodeRef, select
from chaos.playbook import TargetSpec
from chaos.playbook.model import parse_mode
from chaos.search.player import Play
from chaos.search.schedules import schedule_of
from reports.phrases import counted, listed
from reports.rundir import Event, read_events

RECORD = "search.json"
SCHEMA = 1


class Coverage(msgspec.Struct, kw_only=True):
    """Of the plays that passed or failed. A fault counts only if its effect was confirmed."""

    schedules: int = 0
    faults: dict[str, dict[str, int]] = {}
    """By kind, and then by what was struck: ``leader of etcd``."""
    left_out: int = 0
    """Faults that had no room in the blast radius, no target, or whose moment did not come."""
    moments: dict[str, int] = {}
    elections: int = 0
    operations: int = 0

    def add(self, play: Play) -> None:
        self.schedules += 1
        self.operations += play.verdict.load.operations
        self.elections += _elections(read_events(play.run.events)[0])
        effects = {fault.name: fault.effect for fault in play.verdict.faults}
        for action, targets in schedule_of(play.prepared.playbook):
            if effects.get(action.name) != "confirmed":
                self.left_out += 1
                continue
            _count(self.faults.setdefault(action.action, {}), _struck(targets, play.prepared.plan.nodes))
            if action.when is not None:
                _count(self.moments, action.when.event or "log line")

    @property
    def fault_count(self) -> int:
        return sum(sum(counts.values()) for counts in self.faults.values())


def _count(counts: dict[str, int], name: str) -> None:
    counts[name] = counts.get(name, 0) + 1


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
    roles = [node.role for node in select(targets.select, nodes)]
    if len(roles) == 1:
        return roles[0]
    if len(roles) == len(nodes):
        return "all nodes"
    if len(set(roles)) > 1:
        return "several roles"
    is_majority = 2 * len(roles) > sum(node.role == roles[0] for node in nodes)
    return f"{'majority' if is_majority else 'several'} of {roles[0]}"


class Inconclusive(msgspec.Struct, kw_only=True):
    """A play that has neither passed nor shown a violation."""

    run: str
    why: str


class Violation(msgspec.Struct, kw_only=True):
    kind: str
    """The id of the refuted claim, such as ``durability``."""
    seed: int
    why: str
    first_run: str
    first_faults: int
    playbook: str
    """The smallest so far."""
    faults: list[str]
    run: str
    """A play in which that playbook has failed."""
    played: int = 0
    failed: int = 0
    """Of the plays after the shrinking."""
    is_finished: bool = False


class Record(msgspec.Struct, kw_only=True):
    schema: int = SCHEMA
    verdict: Word = "interrupted"
    why: str = ""
    targets_digest: str
    seed: int
    drawn: int = 0
    """The next schedule has the seed ``seed + drawn``."""
    seconds: float = 0.0
    coverage: Coverage = msgspec.field(default_factory=Coverage)
    inconclusive: list[Inconclusive] = []
    violation: Violation | None = None
    claims: list[Claim] = []

    def conclude(self, survives: Sequence[str], stop: Stop | None) -> None:
        setting = f"in {counted(self.coverage.schedules, 'random schedule')}"
        decision = decide(self._claims(survives), "The system", setting, stop=stop)
        self.verdict, self.why, self.claims = decision.word, decision.sentence, decision.claims

    def _claims(self, survives: Sequence[str]) -> Iterator[Claim]:
        coverage = self.coverage
        if self.violation is not None:
            yield Claim(self.violation.kind, "refuted", self.violation.why, evidence=1)
            return
        if self.inconclusive:
            why = f"{counted(len(self.inconclusive), 'play')} proved nothing: {self.inconclusive[0].why}"
            yield Claim("plays", "untested", why)
        if coverage.schedules:
            met = listed([counted(coverage.fault_count, "fault"), counted(coverage.operations, "operation")])
            yield Claim("promises", "held", f"it kept its promises through {met}", coverage.fault_count)
        for kind in dict.fromkeys(survives):
            if kind not in coverage.faults:
                yield Claim(as_id(f"fault:{kind}"), "untested", "no schedule has played it", excluded=True)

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
