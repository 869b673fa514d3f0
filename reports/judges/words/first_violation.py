"""Describes a failed run's first violation, such as a lost write, in one sentence, with the faults active then.

A checker's finding names operations by their numbers and argues about orders. This module looks those operations up in
the history, and says what was written through which node, when it was acknowledged, and since when it is missing.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from blackstart._shared.phrases import counted, listed, seconds, sentence, truncated
from reports.judges.checkers import vanishing
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.application_writes import vanishing_of
from reports.judges.checkers.workloads.journey import DUPLICATED, LATE, LOST, NEVER_FINISHED
from reports.judges.judge import Evidence
from reports.judges.violations import answered_at, by_time
from reports.rundir import CheckResult, FaultRecord, Finding, Operation, Verdict
from reports.rundir.history import READS, WRITES

VALUE_CHARACTERS = 48
_ANOMALIES = {
    "G0": "overwrote each other's writes",
    "G1a": "showed a write that had been cancelled",
    "G1b": "showed a write that its own transaction replaced",
    "G1c": "each saw a write of another, in a circle",
    "G-single": "showed an old and a new state at once",
    "G2": "each missed a write of another",
    "G2-item": "each missed a write of another",
    "G-nonadjacent": "each missed a write of another",
    "lost-update": "updated the same value, so that one update was lost",
    "bank": "showed balances that the transfers do not explain",
    "lost": "showed that an acknowledged write is missing",
    "duplicated": "showed one value twice",
    "unexpected": "showed a value that nobody had written",
    "reordered": "delivered messages out of order",
    "stale-read": "showed an outdated state",
}
"""What the operations of each kind of anomaly did."""
_NO_ORDER = "gave answers that no order of them explains"


class Violation(NamedTuple):
    """The earliest violation in a failed run, such as a lost write or a stale read, described in a sentence.

    Times are seconds since the run began.
    """

    check: str
    sentence: str
    at_s: float | None = None
    """When the lost write was acknowledged, or the wrong answer given."""
    last_seen_s: float | None = None
    missing_s: float | None = None
    """When a read first lacked the lost write."""
    is_stale_read: bool = False
    table: str = ""
    key: str = ""


class Circumstances(NamedTuple):
    """The faults that were active when a check was violated, or that came before it.

    If the violation came ``after`` them, none was active.
    """

    faults: list[FaultRecord]
    after: bool = False


def first_violation(evidence: Evidence, verdict: Verdict) -> Violation | None:
    """The earliest finding of the weightiest failed check; None if no check failed."""
    check = next((check for check in verdict.checks if check.result == "failed"), None)
    if check is None:
        return None
    if not check.findings:
        return Violation(check.name, sentence(check.why))
    # A journey's lost write comes before its lesser fates, as in the headline.
    findings = [finding for finding in check.findings if finding.get("fate", LOST) == LOST] or check.findings
    return _Narrator(evidence, check).tell(by_time(check.name, findings)[0])


def circumstances(violation: Violation | None, verdict: Verdict) -> Circumstances:
    """The faults between the last good sight and the first bad one; all faults, if the violation has no time."""
    injected = [fault for fault in verdict.faults if fault.injected_s is not None]
    if violation is None or violation.at_s is None:
        return Circumstances(injected)
    since_s = violation.last_seen_s or violation.at_s
    until_s = violation.missing_s or violation.at_s
    begun = [fault for fault in injected if (fault.injected_s or 0.0) <= until_s]
    active = [fault for fault in begun if fault.healed_s is None or fault.healed_s >= since_s]
    if active or not begun:
        return Circumstances(active)
    latest = max(begun, key=lambda fault: fault.healed_s or 0.0)
    return Circumstances([latest], after=True)


class _Narrator:
    """Turns the findings of one check into sentences."""

    def __init__(self, evidence: Evidence, check: CheckResult) -> None:
        self._evidence = evidence
        self._check = check

    def tell(self, finding: Finding) -> Violation:
        if finding.get("operations"):
            return self._workload_anomaly(finding)
        operation = self._named(finding.get("operation"))
        if operation is not None:
            if self._check.name == JOURNEY:
                return self._journey(finding, operation)
            if "anomaly" in finding:
                return self._transactions(finding)
            if self._check.name == "durability" and operation.outcome == "ok" and not operation.is_final:
                return self._loss(operation)
            if self._check.name in ("linearizability", "eventual_reads"):
                return self._wrong_answer(self._culprit_among(self._involved_in(finding)))
        return Violation(
            self._check.name, sentence(finding.get("what", self._check.why)), answered_at(self._check.name, finding)
        )

    def _loss(self, write: Operation) -> Violation:
        if write.op == "delete":
            subject = f"The deletion of {write.key}"
        else:
            subject = f"The write of {_quoted(write.value)} to {write.key}"
        vanished = vanishing.of_item(write, self._on_item_of(write), self._evidence.plan.promises)
        return self._missing(subject + self._through(write.endpoint), *vanished)

    def _missing(
        self, subject: str, write: Operation, last_seen: Operation | None, miss: Operation | None
    ) -> Violation:
        at_s = self._seconds(write.ended_ns)
        text = f"{subject} was acknowledged at {seconds(at_s)}"
        if write.is_earlier:
            at_s, last_seen, text = 0.0, None, f"{subject} was acknowledged in an earlier run"
        last_seen_s = missing_s = None
        if last_seen is not None:
            last_seen_s = self._seconds(last_seen.invoked_ns)
            text += f" and last seen at {seconds(last_seen_s)}"
        if miss is None:
            text += ", but is missing at the end."
        else:
            missing_s = self._seconds(miss.ended_ns)
            text += f", but has been missing since a read at {seconds(missing_s)}."
        # Without a read that lacks it, any later fault may have lost it.
        until_s = missing_s or self._evidence.seconds
        return Violation(self._check.name, text, at_s, last_seen_s, until_s, table=write.table, key=write.key)

    def _journey(self, finding: Finding, write: Operation) -> Violation:
        subject = f"The write of {_quoted(write.key)} by {finding['request']}{self._entry_of(write)}"
        fate, read_s = finding["fate"], finding["read_s"]
        if fate == LOST:
            return self._missing(subject, *vanishing_of(write, self._on_item_of(write)))
        at_s = answered_at(self._check.name, finding) or 0.0
        outcomes = {
            DUPLICATED: f"was sent once, at {seconds(finding['invoked_s'])}, but a list shows it more than once",
            NEVER_FINISHED: f"was acknowledged at {seconds(at_s)}, but its work was still not done",
            LATE: f"was acknowledged at {seconds(at_s)}, but a read still lacked it",
        }
        return Violation(JOURNEY, f"{subject} {outcomes[fate]} at {seconds(read_s)}.", at_s)

    def _entry_of(self, write: Operation) -> str:
        """A journey's write names no node, but its requests are recorded beside it."""
        for request in self._evidence.load:
            if write.invoked_ns <= request.invoked_ns <= write.answered_ns:
                return self._through(request.endpoint)
        return ""

    def _culprit_among(self, operations: Sequence[Operation]) -> Operation:
        """A stale read, although the checker may have named a write; or else the last answer."""
        answered = sorted(operations, key=lambda operation: operation.answered_ns)
        observations = [operation for operation in answered if operation.observes]
        stale = [read for read in observations if self._replacement_before(read) is not None]
        if stale:
            return stale[0]
        return (observations or answered)[-1]

    def _involved_in(self, finding: Finding) -> list[Operation]:
        operations = [self._named(facts["operation"]) for facts in (finding, *finding.get("related", ()))]
        return [operation for operation in operations if operation is not None]

    def _wrong_answer(self, operation: Operation) -> Violation:
        at_s = self._seconds(operation.answered_ns)
        noun = "write to"
        if operation.op in READS:
            noun = "read of"
        text = f"At {seconds(at_s)}, a {noun} {operation.key}{self._through(operation.endpoint)}"
        violation = Violation(self._check.name, "", at_s, table=operation.table, key=operation.key)
        if not operation.observes:
            return violation._replace(sentence=f"{text} got an answer that the other operations contradict.")
        text += f" found {_quoted(operation.observed)}"
        newer = self._replacement_before(operation)
        if newer is None:
            return violation._replace(sentence=f"{text}, which the acknowledged writes do not explain.")
        change = f"the write of {_quoted(newer.value)}"
        if newer.op == "delete":
            change = "its deletion"
        acknowledged_s = self._seconds(newer.ended_ns)
        text += (
            f", although {change}{self._through(newer.endpoint)} had been acknowledged at {seconds(acknowledged_s)}."
        )
        return violation._replace(sentence=text, is_stale_read=operation.op in READS)

    def _replacement_before(self, read: Operation) -> Operation | None:
        """The first write that had certainly replaced what an operation saw, before that operation began."""
        writes = [write for write in self._on_item_of(read) if write.op in WRITES and write.outcome != "fail"]
        sources = [write for write in writes if write.value == read.observed and write.invoked_ns <= read.ended_ns]
        if read.observed is not None and not sources:
            return None  # the value is not old, but invented
        written_ns = max((source.ended_ns for source in sources), default=0)
        for write in writes:
            if write.ended_ns >= read.invoked_ns or write.value == read.observed:
                continue
            reports_it = read.observed is not None and write.observes and write.observed == read.observed
            if reports_it or write.invoked_ns > written_ns:
                return write
        return None

    def _workload_anomaly(self, finding: Finding) -> Violation:
        """The calls of a workload's finding have no names, so they are looked up by node and time."""
        calls = finding["operations"]
        sent = [operation for operation in map(self._sent_as, calls) if operation is not None]
        if sent and all(operation.op in READS | WRITES for operation in sent):  # on one register
            return self._wrong_answer(self._culprit_among(sent))
        nodes = [call.get("node", "") for call in calls]
        return self._anomaly(finding, counted(len(calls), "operation"), nodes)

    def _transactions(self, finding: Finding) -> Violation:
        nodes = [transaction.endpoint for transaction in self._involved_in(finding)]
        return self._anomaly(finding, counted(len(nodes), "transaction"), nodes)

    def _anomaly(self, finding: Finding, subject: str, endpoints: Sequence[str]) -> Violation:
        at_s, kind = answered_at(self._check.name, finding), finding["anomaly"]
        text = f"{subject}{self._through(*endpoints)} {_ANOMALIES.get(kind, _NO_ORDER)}"
        if at_s is not None:
            text = f"at {seconds(at_s)}, {text}"
        return Violation(self._check.name, sentence(text), at_s, is_stale_read=kind == "stale-read")

    def _sent_as(self, call: dict[str, Any]) -> Operation | None:
        for operation in self._evidence.history.operations:
            if operation.endpoint == call.get("node") and self._seconds(operation.invoked_ns) == call.get("invoked_s"):
                return operation
        return None

    def _named(self, name: str | None) -> Operation | None:
        return next((operation for operation in self._evidence.history.operations if operation.name == name), None)

    def _on_item_of(self, operation: Operation) -> Sequence[Operation]:
        return self._evidence.history.by_item.get((operation.table, operation.key), ())

    def _through(self, *endpoints: str) -> str:
        nodes = dict.fromkeys(self._node_at(endpoint) for endpoint in endpoints if endpoint)
        if not nodes:
            return ""
        return f" through {listed(list(nodes))}"

    def _node_at(self, endpoint: str) -> str:
        """The node that an endpoint leads to. Real gateways are known only by the canaries' probes of them."""
        address = urlsplit(endpoint)
        names = {node.name for node in self._evidence.plan.nodes}
        if address.hostname in names:
            return str(address.hostname)
        gateway = self._evidence.system.traits.gateway
        for probe in self._evidence.probes:
            if gateway and probe.endpoint == endpoint:
                return f"the {gateway} of zone {probe.endpoint_az}"
        return address.netloc or endpoint

    def _seconds(self, ns: int) -> float:
        return round((ns - self._evidence.start_ns) / 1e9, 6)


def _invoked(operation: Operation) -> int:
    return operation.invoked_ns


def _quoted(value: str | None) -> str:
    if value is None:
        return "no item"
    text = value.strip('"')
    return f"“{truncated(text, VALUE_CHARACTERS)}”"
