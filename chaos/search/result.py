"""The result of a search, on a user's system or in the simulator: what it has covered, and what it has found. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Literal

import msgspec

from blackstart._shared.phrases import counted, listed, sentence, shortened, span
from blackstart.claims import Claim, Stop, Word, as_id, decide
from blackstart.nodes import NodeRef
from chaos.search.rates import Recurrence, fisher_p

Cause = Literal["faults", "no-fault", "not-established"]
PAIRS_MIN = 5
"""With fewer plays of each sort, no result is significant."""
REPEATS_MAX = 1000
LEADER = "leader of "
"""How coverage names a leader, before its role."""


class Coverage(msgspec.Struct, kw_only=True):
    """Counts of the faults and operations in a search's plays that passed or failed.

    A fault counts only if its effect was confirmed.
    """

    schedules: int = 0
    faults: dict[str, dict[str, int]] = {}
    """By kind, and then by what was struck: ``leader of etcd``."""
    left_out: int = 0
    """Faults that had no room in the blast radius, no target, or whose moment did not come."""
    missed: dict[str, dict[str, int]] = {}
    """Those of a user's system, like ``faults``."""
    idle: dict[str, int] = {}
    """By kind: the network faults among ``faults`` that hit none of the application's traffic."""
    moments: dict[str, int] = {}
    elections: int = 0
    operations: int = 0
    """Those that were sent."""
    acknowledged_writes: int = 0
    answered_reads: int = 0

    def traffic(self) -> list[str]:
        """What the clients have achieved. The simulator and earlier releases count only what was sent."""
        counts = {"acknowledged write": self.acknowledged_writes, "answered read": self.answered_reads}
        achieved = [counted(count, noun) for noun, count in counts.items() if count]
        return achieved or [counted(self.operations, "operation")]

    def count_fault(self, kind: str, what: str, moment: str | None) -> None:
        _add(self.faults.setdefault(kind, {}), {what: 1})
        if moment is not None:
            _add(self.moments, {moment: 1})

    def count_missed(self, kind: str, what: str) -> None:
        self.left_out += 1
        _add(self.missed.setdefault(kind, {}), {what: 1})

    def count_idle(self, kind: str) -> None:
        _add(self.idle, {kind: 1})

    def always_idle(self) -> list[str]:
        """The kinds of fault that were played, but never met the application."""
        return sorted(kind for kind, count in self.idle.items() if count == sum(self.faults[kind].values()))

    def never_played(self) -> Iterator[tuple[str, str]]:
        """Each kind of fault, with what it was to strike, that was drawn but always left out."""
        for kind, counts in sorted(self.missed.items()):
            yield from ((kind, what) for what in sorted(counts) if what not in self.faults.get(kind, {}))

    def spared_leaders(self) -> list[str]:
        """The roles whose leader was drawn for faults, but struck by none."""
        return sorted(_leaders_in(self.missed) - _leaders_in(self.faults))

    def add(self, other: Coverage) -> None:
        self.schedules += other.schedules
        self.left_out += other.left_out
        self.elections += other.elections
        self.operations += other.operations
        self.acknowledged_writes += other.acknowledged_writes
        self.answered_reads += other.answered_reads
        _add(self.moments, other.moments)
        _add(self.idle, other.idle)
        for kind, counts in other.faults.items():
            _add(self.faults.setdefault(kind, {}), counts)
        for kind, counts in other.missed.items():
            _add(self.missed.setdefault(kind, {}), counts)

    @property
    def fault_count(self) -> int:
        return sum(sum(counts.values()) for counts in self.faults.values())


def _leaders_in(faults: Mapping[str, Mapping[str, int]]) -> set[str]:
    """Their roles, without a fault's variant."""
    targets = [target for counts in faults.values() for target in counts if target.startswith(LEADER)]
    return {target.removeprefix(LEADER).split()[0] for target in targets}


def _add(counts: dict[str, int], more: Mapping[str, int]) -> None:
    for name, count in more.items():
        counts[name] = counts.get(name, 0) + count


def struck(targets: Sequence[NodeRef], nodes: Sequence[NodeRef]) -> str:
    """Some of a system's nodes in a few words: ``majority of etcd``."""
    roles = [node.role for node in targets]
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
    """A claim that a search has refuted, with the smallest playbook that shows it and the state of its shrinking."""

    kind: str
    """The id of the refuted claim, such as ``durability``."""
    seed: int
    why: str
    first_why: str = ""
    """What the first schedule has shown. ``why`` follows the shrinking."""
    first_run: str = ""
    first_faults: int = 0
    playbook: str = ""
    """The best so far."""
    faults: list[str] = []
    run: str = ""
    """A play in which that playbook has failed."""
    played: int = 0
    failed: int = 0
    """Of the plays after the shrinking."""
    played_without: int = 0
    failed_without: int = 0
    """Of the plays without any fault, which alternate with those."""
    pairs: int = 0
    """How many plays of each sort were fixed beforehand."""
    pairs_played: int = 0
    cause: Cause = "not-established"
    run_without_faults: str = ""
    """A play in which it has happened without any fault."""
    repeats: int | None = None
    """The ``run --repeat`` with which the playbook fails again; None unless a play after the shrinking has failed."""
    is_chosen: bool = False
    """Whether the shrinking is over."""
    is_finished: bool = False
    age: int = 0
    """How many schedules the copy had been through before the one that failed."""
    recurs: bool | None = None
    """On a fresh copy. None until that is known."""
    shrinking_plays: int = 0
    shrinking_s: float = 0.0
    in_vain: list[str] = []
    """The digests of the candidates that have passed."""

    @property
    def with_faults(self) -> Recurrence:
        return Recurrence(self.failed, self.played)

    @property
    def without_faults(self) -> Recurrence:
        return Recurrence(self.failed_without, self.played_without)

    def happened_without_faults(self, run: str) -> None:
        """Its control may still show that the faults make it likelier."""
        self.cause, self.run_without_faults = "no-fault", run

    def reopen(self, pairs: int) -> None:
        """Before further plays. A control that has begun keeps its size."""
        self.is_finished = False
        if not self.pairs_played:
            # An earlier release may have counted plays, but it chose its playbook by them.
            self.pairs, self.played, self.failed = pairs, 0, 0

    def is_due(self, pairs: int) -> bool:
        """Whether there is more to find out, also about one that was finished without a control."""
        lacks_control = pairs > 0 and not self.pairs and self.recurs is not False
        return lacks_control or not self.is_finished

    def why_it_stays(self) -> str:
        """Empty unless it has not recurred."""
        if self.recurs is not False:
            return ""
        if self.played:
            return f"it has not recurred in the last {counted(self.played, 'run')}, so it is rare"
        if not self.age:
            return "it has not recurred, so it is rare"
        aged = f"it showed on a copy that had been through {counted(self.age, 'schedule')}"
        return f"{aged}, and not on a fresh one, so it is rare or needs the state that has accumulated there"

    def cause_in_words(self) -> str:
        if self.cause == "faults":
            return "its fault is the cause" if len(self.faults) == 1 else "its faults are the cause"
        return "this happens without any fault" if self.cause == "no-fault" else "the cause is not established"

    def evidence_in_words(self) -> str:
        """The counts of the control, or what is missing for one."""
        if not self.pairs_played:
            return "no run with its faults has been compared with one without"
        rate = f"it fails in {self.failed} of {counted(self.played, 'run')}"
        counts = f"{rate}, and in {self.failed_without} of {self.played_without} without any fault"
        if self.pairs_played < self.pairs:
            return f"{counts}, of {self.pairs} each that were planned"
        if self.pairs < PAIRS_MIN:
            return f"{counts}; a cause takes a new search with --repeat {PAIRS_MIN} or more"
        return f"{counts} (p = {fisher_p(self.with_faults, self.without_faults):.2g})"

    def usage_in_words(self) -> str:
        """Empty without a rate."""
        if self.repeats is None:
            return ""
        if self.repeats > REPEATS_MAX:
            return f"it is too rare for a test: one failure would be likely only in {self.repeats:,} runs"
        chance = "at least one run fails with a probability of 95 %"
        return f"play it with --repeat {self.repeats}: while the bug is there, {chance}"

    def findings(self) -> list[str]:
        """What is known of its cause and its rate, as clauses."""
        if why := self.why_it_stays():
            return [f"{self.cause_in_words()}: {why}"]
        return list(filter(None, [f"{self.cause_in_words()}: {self.evidence_in_words()}", self.usage_in_words()]))

    def description(self) -> str:
        """That of its playbook."""
        return " ".join(map(sentence, [f"a search saved this after a run in which {self.why}", *self.findings()]))

    def lines(self, command: str, why_not_shrunk: str = "") -> Iterator[str]:
        """What people read about it. ``command`` plays it again."""
        faults = counted(len(self.faults), "fault")
        if why_not_shrunk:
            yield f"not shrunk: {why_not_shrunk}. The schedule:"
        elif self.recurs is False or (self.is_finished and not self.shrinking_plays):
            yield f"the saved playbook has {len(self.faults)} of the schedule's {counted(self.first_faults, 'fault')}:"
        elif not (self.is_chosen or self.is_finished):
            yield f"shrinking was interrupted; the best playbook so far has {faults}:"
        elif self.first_faults > len(self.faults):
            yield f"shrunk from {self.first_faults} to {faults}:"
        else:
            yield f"the saved playbook has {faults}:"
        yield from (f"  {fault}" for fault in self.faults)
        yield from self.findings()
        yield f"play it again: {command}"
        if self.run_without_faults:
            yield f"report without any fault: {self.run_without_faults}/report.html"
        if self.run != self.run_without_faults:
            yield f"report: {self.run}/report.html"


class Result(msgspec.Struct, kw_only=True):
    """The result of a search: its verdict, its coverage and its violations."""

    verdict: Word = "interrupted"
    why: str = ""
    seconds: float = 0.0
    coverage: Coverage = msgspec.field(default_factory=Coverage)
    inconclusive: list[Inconclusive] = []
    false_starts: list[Inconclusive] = []
    """The plays that never came to their faults, and were played again."""
    violation: Violation | None = None
    others: list[Violation] = []
    """Those that ``violation`` has taken the place of, or that its shrinking came across. They may be other bugs."""
    undrawn: list[str] = []
    """Each kind of fault with each aim that no schedule has played yet."""
    failovers_s: dict[str, float | None] = {}
    """By role, how long it took until another node led; None if none did."""
    claims: list[Claim] = []

    def conclude(self, survives: Sequence[str], stop: Stop | None, known: Sequence[Claim] = ()) -> None:
        """Decide the verdict. Each fault in ``survives`` must have been played; ``known`` claims are added."""
        setting = f"in {counted(self.coverage.schedules, 'schedule')}"
        is_stopped = stop is not None
        claims = [*self._claims(survives, is_stopped), *(replace(claim, stopped=is_stopped) for claim in known)]
        decision = decide(claims, "The system", setting, stop=stop)
        self.verdict, self.why, self.claims = decision.word, decision.sentence, decision.claims

    def _claims(self, survives: Sequence[str], is_stopped: bool) -> Iterator[Claim]:
        coverage = self.coverage
        if self.violation is not None:
            yield Claim(self.violation.kind, "refuted", self.violation.first_why or self.violation.why, evidence=1)
            return
        if self.inconclusive:
            why = f"{counted(len(self.inconclusive), 'run')} proved nothing: {self.inconclusive[0].why}"
            yield Claim("plays", "untested", why)
        if coverage.schedules:
            met = listed([counted(coverage.fault_count, "fault"), *coverage.traffic()])
            yield Claim("promises", "held", f"it kept its promises through {met}", coverage.fault_count)
        for kind in dict.fromkeys(survives):
            if kind not in coverage.faults:
                why = f"no schedule has played {kind}, which it promises to survive"
                yield Claim(as_id(f"fault:{kind}"), "untested", why, stopped=is_stopped)
        for kind in coverage.always_idle():
            yield Claim(as_id(f"fault:{kind}"), "untested", f"no {kind} has hit the application's traffic")
        if self.undrawn:
            why = f"no schedule has played {shortened(self.undrawn)}; go on with --resume"
            yield Claim("tour", "untested", why, excluded=True)  # by --for, as an audit's --budget leaves some out
        for kind, what in coverage.never_played():
            if kind in coverage.faults:
                yield Claim(as_id(f"fault:{kind} of {what}"), "untested", "it was always left out", excluded=True)
        for role in coverage.spared_leaders():
            why = f"every fault on the leader of {role} was left out"
            yield Claim(as_id(f"leader:{role}"), "untested", why, stopped=is_stopped)
        for role, seconds in self.failovers_s.items():
            if seconds is None:
                why = f"no other node of {role} was seen to lead; explore.longest, if set, must outlast a failover"
                yield Claim(as_id(f"failover:{role}"), "untested", why)

    def lines(self) -> Iterator[str]:
        """The verdict's sentence, and what was covered."""
        coverage = self.coverage
        yield self.why
        seen = f"{listed(coverage.traffic())} judged, {counted(coverage.elections, 'election')} seen"
        yield f"{counted(coverage.schedules, 'schedule')} in {span(self.seconds)}, {seen}"
        for kind, counts in sorted(coverage.faults.items()):
            yield f"{kind}: {_tally(counts)}"
        if coverage.moments:
            yield f"at telling moments: {_tally(coverage.moments)}"
        if coverage.left_out:
            yield f"{counted(coverage.left_out, 'fault')} left out, for want of room, a target or a moment"
        for kind, counts in sorted(coverage.missed.items()):
            yield f"  {kind}: {_tally(counts)}"
        yield from self.remarks()
        for play in self.inconclusive:
            yield f"proved nothing: {play.run}: {play.why}"

    def remarks(self) -> Iterator[str]:
        for role, seconds in self.failovers_s.items():
            yield f"failover of {role}: {'none' if seconds is None else f'{seconds:g} s'}"
        if self.undrawn and self.violation is None:
            yield f"never played: {'; '.join(self.undrawn)}"
        if self.violation is not None and len(self.coverage.faults) > 1:
            yield "a violation ends the search, and may hide others: search again after the repair"
        for play in self.false_starts:
            yield f"never began, and was played again: {play.run}: {play.why}"
        for other in self.others:
            yield f"also, perhaps by another bug: {other.why}; {other.cause_in_words()} ({other.playbook})"


def _tally(counts: Mapping[str, int]) -> str:
    commonest_first = sorted(counts.items(), key=lambda item: (-item[1], item[0]))
    return ", ".join(f"{name} {count:,}" for name, count in commonest_first)
