"""Runs a scenario from deployment to verdict.

*Safety phase*: load and faults, with invariants checked at every step. *Liveness phase*: all faults end at once (one
zone may go down, since a quorum is enough), and the cluster must acknowledge writes and lead every group within
:data:`PROGRESS_S`; then everything is back, and within :data:`SETTLE_S` every group must have all its voters.
*Judgement*: every key is read, the history goes to the checkers that judge real runs, and the replicas' digests are
compared. Some scenarios then end in a :mod:`~cluster.explore.disaster`, or in a long outage
(:mod:`~cluster.explore.subjects.endurance`).
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from blackstart._shared.documents.problems import nearest
from chaos.search.result import Coverage
from cluster.core.paxos.errors import ProtocolBroken
from cluster.explore import features, tables
from cluster.explore.cluster import ExploredCluster
from cluster.explore.coverage import CallCoverage, known_probes
from cluster.explore.disaster import unrecovered
from cluster.explore.faults import ExploredFaults
from cluster.explore.injections import injection_of
from cluster.explore.scenario import ANY_STEP, BOOTSTRAP_S, Action, Scenario
from cluster.explore.settled import scrubbed, unfinished
from cluster.explore.subjects import endurance, interference, leaks, releases, repair
from cluster.gameday.checks import archive_agrees, indexes
from cluster.gameday.evidence.index_dump import Dumper
from cluster.gameday.plants import Planted
from cluster.node.rpc import RpcError
from cluster.sim.collector import rare_collections
from cluster.sim.invariants import Violation
from cluster.sim.loop import Livelock, Stalled
from cluster.sim.probes import Buggify
from cluster.sim.simulation import ConditionNotMet, NodeBug
from reports.judges.checkers import durability, eventual_reads, linearizability, transactions
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult
from reports.rundir.history import WRITES

PROGRESS_S: Final = 15.0
PROGRESS_ROUNDS_MAX, ATTEMPTS_MIN = 8, 4
KINDS_OF_WRITE: Final = {"write": WRITES, "transaction": frozenset({"twrite"})}
SETTLE_S: Final = 40.0
ANSWER_S: Final = 3.0
"""The longest that a client waits for an answer, with room to spare."""

GLANCE_S: Final = 0.05
"""Polling interval for group recovery."""
LOOK_S: Final = 0.25
"""Polling interval for unfinished work."""
LEAK_LOOK_S: Final = 1.7
"""Out of step with periodic work, whose tasks would otherwise seem never to end."""

PROGRESS, RECOVERY, QUIET, BUG, ASSERTION, LIVELOCK, AGREE, TABLES, EXPIRY, RESTORED, UNDECIDED = (
    "progress", "recovery", "quiet", "node-bug", "protocol-assertion", "livelock", "replicas-agree", "tables",
    "expiry", "restored", "undecided",
)  # fmt: skip

PROPERTIES: Final[dict[str, str]] = {
    PROGRESS: f"a healed quorum leads every group and acknowledges writes, transactions too, within {PROGRESS_S:g} s",
    RECOVERY: f"a healed cluster has all voters of every group within {SETTLE_S:g} s, and its moves come to an end",
    QUIET: f"a healed cluster has finished its transactions, tables, indexes and drains within {SETTLE_S:g} s",
    BUG: "no exception escapes a node's code",
    ASSERTION: "the protocol's own assertions hold",
    LIVELOCK: "virtual time passes",
    AGREE: "all replicas of a group have the same digest at the same position",
    TABLES: "tables that were acknowledged are there, and those whose deletion was are not",
    EXPIRY: "items that have expired go, and only those",
    RESTORED: "a table that is recovered from the archive has its latest items, or the gap was reported first",
    "durability": "every acknowledged write is there, or was rightly superseded",
    "linearizability": "writes and strong reads of a key have an order in which each sees the one before",
    "eventual_reads": "an eventual read sees something that was written",
    "transactions": "transactions are as if one at a time, in the order that people saw",
    "indexes": "every index is exactly the projection of its table's items",
    "archive_agrees": "what the archived log gives is what the replicas hold",
    "restores": "a restored table holds exactly what had been acknowledged at its moment",
    "stream": "a stream has every acknowledged change once, those of an item in order",
    "regions": "the regions of a global table end equal, each item with its last write",
    "api": "every answer to a data operation agrees with a model of the table",
    "secrecy": "no item is proposed in plain text, no nonce is used twice, and a disabled key serves nobody",
    "false-damage": "a node gives up only data that a fault has damaged",
    "one-copy": "a replica that has installed a snapshot catches up from the log, also under load",
    "archive-lag": f"the archive of a recovered cluster catches up, and never stalls for {repair.STALL_S:g} s",
    "scrub-rate": "the background scrub compares a group no more often than its rate allows",
    "leaks": f"an idle node releases finished tasks and removed replicas within {SETTLE_S:g} s",
    "interference": "reads of a healthy table are not slowed by unrelated faults and changes",
    endurance.PROPERTY: "while disks fill and an outage lasts, no node stops, and repair, reads and deletes go on",
    releases.PROPERTY: "no node is sent what its release cannot read",
    UNDECIDED: "the checkers come to an answer",
}
"""The properties checked besides the invariants."""


class Finding(msgspec.Struct, frozen=True):
    """A property that a run broke, and when (seconds of virtual time since the beginning)."""

    prop: str
    text: str
    at_s: float
    group: str = ""
    done_s: float | None = None
    """For findings of history checkers: the end time of the last conflicting operation."""


class ScenarioOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one scenario. ``seen`` has coverage counts by section (faults, skipped, events, roles)."""

    seed: int
    finding: Finding | None
    virtual_s: float
    cpu_s: float
    operations: int
    acknowledged: int
    fingerprint: int
    seen: dict[str, dict[str, int]]
    drawn: dict[str, int] = {}
    played: dict[str, int] = {}
    """The actions of the method by kind, and those of them that were carried out."""
    covered: Coverage = msgspec.field(default_factory=Coverage)
    """As the search of any system counts it."""
    calls: list[str] | None = None
    """Functions of the cluster that were entered, if recorded."""
    callbacks: int = 0
    """Number of event loop callbacks; deterministic for a given Python release."""
    messages: int = 0
    """Messages sent: a measure of the run's cost that is the same on every machine."""
    reached: list[tuple[str, str, float]] = []
    """Pairs of a probe and an active fault, with their first time in seconds since the load began."""
    unplayed: list[str] = []
    """A sentence for each action of the method that was not carried out."""
    missed_probe: bool = False
    """Whether one of those named a probe that it waited for. A run that found nothing then proves nothing."""
    without_probe: list[int] = []
    """The numbers of the actions that were carried out although their probe had not come."""
    mutant: Scenario | None = None
    """The scenario, unless the seed alone generates it."""


@rare_collections()
def play(
    scenario: Scenario,
    planted: Planted | None = None,
    *,
    calls: CallCoverage | None = None,
    on_begin: Callable[[ExploredCluster], None] | None = None,
    on_end: Callable[[ExploredCluster, ExploredFaults], None] | None = None,
) -> ScenarioOutcome:
    """Run a scenario. ``on_begin`` may inspect the cluster before anything runs, and ``on_end`` before teardown."""
    began = time.process_time()
    with ExploredCluster(scenario, planted) as cluster:
        faults = ExploredFaults(cluster, injection_of)
        if on_begin is not None:
            on_begin(cluster)
        if calls is not None:
            calls.start()
        try:
            finding = _judged(cluster, faults)
            if early := releases.sent_too_early(cluster):  # whatever else went wrong may follow from it
                finding = Finding(releases.PROPERTY, *early)
        finally:
            if calls is not None:
                calls.stop()
        if on_end is not None:
            on_end(cluster, faults)
        done = {number for number, *_ in faults.done}
        left = {number: action for number, action in enumerate(scenario.method, 1) if number not in done}
        return ScenarioOutcome(
            unplayed=[
                f"action {number} ({it.action}) was not played: {_why_not(it, faults)}" for number, it in left.items()
            ],
            missed_probe=any(it.when and it.when.probe != ANY_STEP for it in left.values()),
            without_probe=sorted(faults.without_probe & done),
            seed=scenario.seed,
            finding=finding,
            virtual_s=cluster.sim.now,
            cpu_s=time.process_time() - began,
            operations=len(cluster.history),
            acknowledged=cluster.acknowledged(),
            fingerprint=cluster.sim.fingerprint,
            seen=_seen(cluster, faults),
            drawn=Counter(action.kind for action in scenario.method),
            played=Counter(scenario.method[number - 1].kind for number in done),
            covered=_covered(cluster, faults, len(left)),
            calls=calls.names() if calls is not None else None,
            callbacks=cluster.sim.loop.callbacks,
            messages=cluster.sim.network.counters.sent,
            reached=[(*pair, at - faults.began_s) for pair, at in faults.triggers.reached.items()],
        )


def _covered(cluster: ExploredCluster, faults: ExploredFaults, left_out: int) -> Coverage:
    elections = [entry for entry in cluster.sim.events if entry["event"] == "leader-elected"]
    later = sum(entry["t"] > faults.began_s for entry in elections)
    counts = {"schedules": 1, "left_out": left_out, "elections": later, "operations": len(cluster.history)}
    return msgspec.structs.replace(faults.covered, **counts)


def _why_not(action: Action, faults: ExploredFaults) -> str:
    if action.at > faults.cluster.scenario.safety_s:
        return "it is due after safety_s"
    if action.when is None:
        return "it had no target, or was impossible when it was due"
    if (probe := action.when.probe) in (ANY_STEP, *faults.triggers.hits):
        return f"after it was due, '{probe}' was not hit often enough, or by no node that can have it"
    near = nearest(probe, [*known_probes(), *faults.triggers.hits])
    if near and near != probe:
        return f"'{probe}' was never hit; did you mean '{near}'?"
    return f"'{probe}' was never hit"


def _judged(cluster: ExploredCluster, faults: ExploredFaults) -> Finding | None:
    sim = cluster.sim
    try:
        return _play(cluster, faults)
    except Violation as broken:
        return Finding(broken.prop, broken.text, broken.at_s, broken.group)
    except NodeBug as bug:
        # An earlier invariant violation takes precedence over the node's assertion.
        if (first := cluster.watch.violation) is not None:
            return Finding(first.prop, first.text, first.at_s, first.group)
        assertion = isinstance(bug.__cause__, ProtocolBroken)
        return Finding(ASSERTION if assertion else BUG, str(bug).partition(" (seed ")[0], sim.now)
    except (Livelock, Stalled) as error:
        return Finding(LIVELOCK, str(error), sim.now)


def _play(cluster: ExploredCluster, faults: ExploredFaults) -> Finding | None:
    scenario, sim = cluster.scenario, cluster.sim
    try:
        cluster.deploy(lambda: faults.play_aside(scenario.bootstrap, BOOTSTRAP_S) if scenario.bootstrap else None)
    except ConditionNotMet as late:
        return Finding(PROGRESS, f"the cluster was not deployed: {late}", sim.now)
    faults.began_s = sim.now
    cluster.probes.buggify = Buggify(scenario.seed, scenario.buggify) if scenario.buggify else None
    cluster.set_load()
    faults.play(scenario.method, scenario.safety_s, scenario.retries, scenario.overtime_s)
    cluster.set_load()
    finding = _progress(cluster, faults) or _recovery(cluster, faults) or _judge(cluster) or _costs(cluster, faults)
    if finding is None and scenario.archive and scenario.disaster and (text := unrecovered(cluster)):
        return Finding(RESTORED, text, sim.now)
    if finding is None and scenario.ballast is not None and (text := endurance.unendured(faults, scenario.ballast)):
        return Finding(endurance.PROPERTY, text, sim.now)
    return finding


def _progress(cluster: ExploredCluster, faults: ExploredFaults) -> Finding | None:
    """End the faults, except that a minority may be down, and wait for writes to succeed."""
    sim, before, healed_s, healed_ns = cluster.sim, Counter(cluster.succeeded), cluster.sim.now, cluster.now_ns()
    faults.heal(cluster.scenario.dark)
    for _ in range(PROGRESS_ROUNDS_MAX):
        with suppress(ConditionNotMet):
            sim.run_until(lambda: _serves(cluster) and not _missing(cluster, before), PROGRESS_S, every_s=GLANCE_S)
            return None
        # A light load may hardly have tried the kind of write that is missing. Only the operations that
        # _missing() waits for count as attempts, and so not the conditional puts of pairs.
        sent = Counter(op.op for op in cluster.history if op.invoked_ns >= healed_ns and op.op in cluster.scenario.ops)
        rare = {name for name, kinds in KINDS_OF_WRITE.items() if sum(sent[op] for op in kinds) < ATTEMPTS_MIN}
        if not (_serves(cluster) and rare.issuperset(_missing(cluster, before))):
            break
    return Finding(PROGRESS, f"{sim.now - healed_s:.0f} s after the healing: {_standstill(cluster, before)}", sim.now)


def _recovery(cluster: ExploredCluster, faults: ExploredFaults) -> Finding | None:
    """Bring all nodes back, wait until all work is finished, and read every key."""
    scenario, sim, healed_s = cluster.scenario, cluster.sim, cluster.sim.now
    faults.heal()
    releases.upgrade_the_rest(faults)
    short = ""
    try:
        if scenario.steady_load:
            repair.wait_until_whole(cluster, SETTLE_S, GLANCE_S, under_load=True)
        cluster.set_load(0)
        repair.wait_until_whole(cluster, SETTLE_S, GLANCE_S)
    except ConditionNotMet:
        load = ", under load" if cluster.rate else ""
        short = f"{sim.now - healed_s:.0f} s after the healing{load}: {_shortfall(cluster)}"
    if text := repair.repeated_copies(cluster, healed_s):
        return Finding("one-copy", text, sim.now)
    if short:
        return Finding(RECOVERY, short, sim.now)
    archived = cluster.promised() if scenario.archive else []
    slots = {group: cluster.watch.last_write(group) for group in archived}
    sim.run_for(ANSWER_S)
    if text := repair.stalled_archive(cluster, slots, sim.now - ANSWER_S):
        return Finding("archive-lag", text, sim.now)
    if left := _left_unfinished(cluster):
        return Finding(QUIET, f"{SETTLE_S:g} s after the recovery: {left}", sim.now)
    try:
        cluster.sweep(SETTLE_S)
    except ConditionNotMet:
        return Finding(RECOVERY, f"not every key could be read within {SETTLE_S:g} s", sim.now)
    try:
        if faults.rotten:  # or the final digests would be the first to read a rotten page, and end without a result
            sim.call(faults.rotten, "scrub-disk", None, SETTLE_S)
            sim.run_until(cluster.whole, SETTLE_S, every_s=GLANCE_S)
    except (ConditionNotMet, RpcError):
        return Finding(RECOVERY, f"{faults.rotten} was not scrubbed and repaired: {_shortfall(cluster)}", sim.now)
    return None


def _costs(cluster: ExploredCluster, faults: ExploredFaults) -> Finding | None:
    sim = cluster.sim
    if text := repair.false_damage(faults):
        return Finding("false-damage", text, sim.now)
    if text := cluster.scrub_rate.violation:
        return Finding("scrub-rate", text, sim.now)
    deadline, held = sim.now + SETTLE_S, leaks.leaked(cluster) if cluster.scenario.leak_check else set()
    while held and sim.now < deadline:
        sim.run_for(LEAK_LOOK_S)
        held &= leaks.leaked(cluster)
    if held:
        return Finding("leaks", f"after {SETTLE_S:g} idle seconds, {min(held)}", sim.now)
    if cluster.scenario.unrelated and (text := interference.slowed(faults)):
        return Finding("interference", text, sim.now)
    return None


def _serves(cluster: ExploredCluster) -> bool:
    groups = cluster.promised()
    return bool(groups) and all(cluster.leader_of(group) for group in groups)


def _missing(cluster: ExploredCluster, before: Counter[str]) -> list[str]:
    """The kinds of write in the load with no acknowledgement since ``before``."""
    missing = []
    for name, kinds in KINDS_OF_WRITE.items():
        sent = [op for op in cluster.scenario.ops if op in kinds]
        if sent and all(cluster.succeeded[op] <= before[op] for op in sent):
            missing.append(name)
    if cluster.api is not None and not cluster.api.answered:
        missing.append("HTTP request")
    return missing


def _standstill(cluster: ExploredCluster, before: Counter[str]) -> str:
    groups = cluster.promised()
    idle = [group for group in groups if cluster.leader_of(group) is None]
    said = [f"{len(idle)} of {len(groups)} groups without a leader"]
    return ", ".join(said + [f"no {kind} acknowledged" for kind in _missing(cluster, before)])


def _left_unfinished(cluster: ExploredCluster) -> str:
    """Wait for pending work; on timeout, describe what remains."""
    deadline = cluster.sim.now + SETTLE_S
    while True:
        try:
            left = unfinished(cluster)
        except RpcError as error:
            left = f"a node does not answer: {error}"
        if not left or cluster.sim.now > deadline:
            return left
        cluster.sim.run_for(LOOK_S)


def _shortfall(cluster: ExploredCluster) -> str:
    said = []
    for host in cluster.hosts():
        for name, replica in sorted(host.replicas.items()):
            config = replica.group.config
            voters = ",".join(str(m.replica) for m in config.voters) + ("+joint" if config.joint else "")
            role = "serving" if replica.serving else replica.group.role.value
            said.append(f"{name}/{replica.spec.replica}@{host.name} {role} {replica.applied} [{voters}]")
    return "; ".join(said)[:1500]


def _judge(cluster: ExploredCluster) -> Finding | None:
    now = cluster.sim.now
    if text := tables.broken(cluster.requests, tables.others(cluster)):
        return Finding(TABLES, text, now)
    if cluster.secrecy is not None and (text := cluster.secrecy.wrong()):
        return Finding("secrecy", text, now)
    if cluster.expiring is not None and (text := cluster.expiring.wrong(SETTLE_S)):
        return Finding(EXPIRY, text, cluster.sim.now)
    if cluster.api is not None and (text := cluster.api.wrong()):
        return Finding("api", text, cluster.sim.now)
    history = History(sorted(cluster.history, key=lambda op: op.invoked_ns))
    results: list[CheckResult] = []
    if any(op in WRITES for op in cluster.scenario.ops):
        results += [check.check(history) for check in (durability, linearizability)]
    # Of the few eventual reads of a small load it may be that none was answered: nothing to judge, and no finding.
    if any(op.op == "eget" and op.outcome == "ok" for op in cluster.history):
        results.append(eventual_reads.check(history))
    if cluster.scenario.transactions:
        results.append(transactions.check(history, at_least=0))
    if cluster.scenario.indexed:
        cluster.index_rows = Dumper(cluster.sim, cluster.roles(), cluster.sim.run_for).dump()
        results.append(indexes.check(cluster.index_rows))
    if cluster.second_region is not None:
        results += cluster.second_region.judge()
    if cluster.restores is not None:
        results += cluster.restores.judge(history)
    if cluster.streaming is not None:
        results += cluster.streaming.judge(history)
    if cluster.scenario.archive:
        cluster.scrub = scrubbed(cluster)
        results.append(archive_agrees.check(cluster.scrub, expected=True))
    for wanted, prop in (("failed", ""), ("unknown", UNDECIDED)):
        for result in results:
            if result.result == wanted:
                first = msgspec.to_builtins(result.findings[0]) if result.findings else {}
                text = f"{result.why} {first or ''}".strip()
                return Finding(prop or result.name, text, now, done_s=_done_s(results))
    try:
        found = cluster.digests()
    except RpcError as error:
        return Finding(RECOVERY, f"a replica of a healed cluster could not be digested: {error}", now)
    for group, digests in found.items():
        if len({digest["digest"] for digest in digests}) > 1:
            items = ", ".join(str(digest["items"]) for digest in digests)
            return Finding(AGREE, f"the replicas of {group} have {items} items and different digests", now, group)
    return None


def _done_s(results: Sequence[CheckResult]) -> float | None:
    """The end time of the first conflicting operations; None if only the final reads show the violation.

    Durability findings are ignored: they name the lost write, not the later operation that lost it.
    """
    found = next((r.findings[0] for r in results if r.findings and r.name in ("linearizability", "transactions")), None)
    operations = [] if found is None else [found, *found.get("related", ())]
    ends = [op.get("ended_s") for op in operations if op.get("op") != "final"]
    return max((end for end in ends if end is not None), default=None)


def _seen(cluster: ExploredCluster, faults: ExploredFaults) -> dict[str, dict[str, int]]:
    events = Counter(entry["event"] for entry in cluster.sim.events if entry["node"] != "simulation")
    outcomes: Counter[str] = Counter(f"{op.op} {op.outcome}" for op in cluster.history)
    outcomes.update(cluster.api.answers if cluster.api is not None else {})
    counted: dict[str, Any] = {
        "faults": faults.applied, "skipped": faults.skipped, "events": events, "roles": cluster.watch.transitions,
        "answers": outcomes, "features": Counter(features.of(cluster.scenario)),
        "probes": {probe: hits for probe, hits in faults.triggers.hits.items() if ":" not in probe},
    }  # fmt: skip
    return {section: dict(sorted(counts.items())) for section, counts in counted.items()}
