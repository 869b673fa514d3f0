"""Checks the load's transactions for strict serializability, using the order that their reads imply.

Transactions of the ``list-append`` load make a graph of dependencies (:mod:`.isolation.lists`) in which a cycle is
an anomaly (:mod:`.isolation.graph`). Those of the ``bank`` load are held to invariants (:mod:`.isolation.bank`).
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from blackstart._shared.phrases import counted
from blackstart.history import Anomaly
from reports.judges.checkers.evidence import Check, History, conclude, finding
from reports.judges.checkers.isolation.bank import violations
from reports.judges.checkers.isolation.dependencies import Step
from reports.judges.checkers.isolation.graph import cycles
from reports.judges.checkers.isolation.lists import ListDependencies
from reports.judges.checkers.isolation.search import search_order
from reports.judges.checkers.search import Exhausted
from reports.rundir import CheckResult, Finding
from reports.rundir.history import TRANSACTIONS, Operation

NAME = "transactions"

COMMITTED_MIN = 10
"""Transactional writes, and reads, that must have succeeded: fewer prove nothing."""

_steps = msgspec.json.Decoder(list[Step])


def check(history: History, *, at_least: int = COMMITTED_MIN) -> CheckResult:
    """Check the load's transactions for strict serializability. Where fewer than ``at_least`` writes or reads
    succeeded, and nothing is wrong with them, the result is unknown."""
    operations = [operation for operation in history.operations if operation.op in TRANSACTIONS]
    if history.complete and not operations:
        return CheckResult(name=NAME, result="skipped", why="the load sent no transactions")
    lists: list[Operation] = []
    accounts: list[Operation] = []
    for operation in operations:
        if any(kind in ("add", "balance") for kind, _, _ in _asked(operation)):
            accounts.append(operation)
        else:
            lists.append(operation)
    anomalies, unsure = _judge_lists(lists)
    findings = [_finding(anomaly, lists, history.start_ns) for anomaly in anomalies]
    findings += [_finding(anomaly, accounts, history.start_ns) for anomaly in violations(accounts, _asked, steps_of)]
    good = [operation.op for operation in operations if operation.outcome == "ok" and not operation.is_earlier]
    writes, reads = good.count("twrite"), good.count("tread")
    if min(writes, reads) < at_least:
        unsure = f"only {writes} transactional writes and {reads} reads succeeded: that proves nothing"
    proved = "are strictly serializable"
    if accounts:
        proved = "kept the total, and every balance within its bounds"
    return conclude(
        NAME,
        history,
        len(good),
        findings,
        unsure=unsure,
        fine=f"{writes} transactional writes and {reads} reads {proved}",
        bad=lambda n: f"{counted(n, 'anomaly', 'anomalies')} between transactions: {findings[0]['what']}",
    )


def steps_of(operation: Operation) -> list[Step]:
    """Decode a transaction's reads and writes: from the response of a successful read, else from the request."""
    if operation.op == "tread" and operation.outcome == "ok":
        return _steps.decode(operation.observed or "[]")
    return _asked(operation)


def _asked(operation: Operation) -> list[Step]:
    return _steps.decode(operation.value or "[]")


def _judge_lists(txns: list[Operation]) -> tuple[list[Anomaly], str]:
    """Find the anomalies of list-append transactions; also return the reason if the search was incomplete."""
    known = ListDependencies(txns, steps_of, _asked)
    known.graph.add_real_time(known.spans())
    anomalies = known.anomalies + [known.explain(cycle) for cycle in cycles(known.graph)]
    repeated = next((key for key in known.keys if key in known.repeating), None)
    if anomalies or repeated is None:
        return anomalies, ""
    outcome = search_order(known)
    if isinstance(outcome, Exhausted):
        return [], f"the search gave up: the same id is appended to {repeated} twice; give each append its own"
    if outcome is None:
        return [], ""
    return [outcome], ""


def _finding(anomaly: Anomaly, txns: Sequence[Operation], start_ns: int) -> Finding:
    first, *others = [txns[number] for number in anomaly.involved]
    kind = anomaly.kind.replace("G2-item", "G2").replace("G-nonadjacent", "G2")  # as stored verdicts call both
    return {**finding(f"{kind}: {anomaly.what}", first, start_ns, others), "anomaly": kind}


CHECK = Check(
    lambda run, history: check(history),
    title="Transactions are strictly serializable",
    meaning=(
        "The lists that were read fit one order of all transactions that respects real time. Accounts keep their "
        "total, and each has a balance that the transfers allow."
    ),
    failure="transactions were not atomic or not strictly serializable",
    proof="no transaction showed an anomaly",
    validates="transaction",
)
