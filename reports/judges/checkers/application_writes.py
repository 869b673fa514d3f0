"""Checks that every write that an application has acknowledged is there afterwards, exactly once.

The fate of each value is decided in :mod:`reports.judges.checkers.workloads.journey`. This module asks whether the
reads can be believed, and says of each bad fate which request and which fault it belongs to.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, NamedTuple

from msgspec.structs import replace

from blackstart._shared.phrases import counted, every, listed, shortened
from blackstart.excuses import Excuse, Excused
from blackstart.history import Anomaly, Call, Undecided
from reports.judges.checkers import vanishing
from reports.judges.checkers.evidence import FINDINGS_MAX, Check, History, conclude, seconds
from reports.judges.checkers.promises.strikes import Strike, strikes_of
from reports.judges.checkers.replaced_writes import ValueHistory, with_replacements
from reports.judges.checkers.vanishing import Vanishing, is_past_caches
from reports.judges.checkers.workloads import journey
from reports.judges.checkers.workloads.journey import DUPLICATED, FATES, LATE, LOST, NEVER_FINISHED, NOT_LOOKED_UP
from reports.judges.words.rehearsals import RESTORE_BACKUP
from reports.rundir import CheckResult, Event, Finding, RunDir, read_events
from reports.rundir.history import CHANGE, JOURNEYS, QUERY, Operation
from reports.rundir.records import Cache

NAME = "journey"
UNLISTED = "not-listed"
"""The count of acknowledged writes that were not tested for duplicates."""
REPLACED = "replaced"
"""The count of acknowledged updates that a later one has replaced. Left out if 0."""
AFTER_THE_BACKUP = "after-the-backup"
"""The count of acknowledged writes that a restore has lost, and that its backup could not have. Left out if 0."""
DOUBTS = "doubts"
"""The count of reasons for which a check that has failed may have missed more. It is left out if there are none."""
DISAGREEING = "disagreeing"
"""The count of journeys of which some final reads succeed, while others fail or contradict them. Left out if 0."""
BY_REPAIR = "by_repair"
"""In the finding of a write that a drill's players have lost: the two times of :func:`_lost_by_repair`."""
_DESTRUCTIVE = ("power-off", "crash", "disk-lost", "disk-error", "bit-rot")
"""The faults that can lose earlier writes by themselves."""
_KEEPING = frozenset({
    "latency", "bandwidth", "packet-duplication", "response-lost", "slow-disk", "cpu-pressure", "clock-skew",
    "clock-drift", "node-cordon", "surge",
})  # fmt: skip
"""The faults under which every node runs, and every write reaches its store. Any other can lose data."""
READ_PAST_CACHES = "also after a restart of the callers and caches"
_WORDS = {
    LOST: ("was lost", "were lost"),
    DUPLICATED: ("was duplicated", "were duplicated"),
    NEVER_FINISHED: ("was never finished", "were never finished"),
    LATE: ("was late", "were late"),
}


class Case(NamedTuple):
    """A write with an anomaly, such as a loss or a duplicate, and the operation that has shown it."""

    anomaly: Anomaly
    write: Operation
    terms: Mapping[str, Any]
    shown_by: Operation
    evident_ns: int
    """When a read first showed that something was wrong with it."""
    vanished: Vanishing | None
    """Of a write that is gone."""


@dataclass
class WriteCounts:
    """The counts, anomalies and doubts from the operations of one journey, or of one class of Locust users."""

    acknowledged: int = 0
    replaced: int = 0
    after_the_backup: int = 0
    unlisted: int = 0
    has_list: bool = False
    was_listed: bool = False
    was_seen: bool = False
    was_seen_at_last: bool = False
    cases: list[Case] = field(default_factory=list)
    doubts: Counter[str] = field(default_factory=Counter)
    last_error: str = ""
    last_error_ns: int = 0


def check_run(run: RunDir, history: History) -> CheckResult:
    events = read_events(run.events)[0]

    def last_ns(found: Sequence[Event]) -> int:
        return history.start_ns + round(found[-1]["t"] * 1e9) if found else 0

    steps = [event for event in events if event["event"] in ("step", "restart")]
    mitigations = [event for event in events if event["event"] == "incident" and event["state"] == "mitigated"]
    strikes = strikes_of(run, history.start_ns)
    return check(history, strikes, last_ns(steps), last_ns(mitigations), caches=run.read_plan().caches)


def check(
    history: History,
    strikes: Sequence[Strike],
    last_step_ns: int = 0,
    mitigated_ns: int = 0,
    *,
    caches: Sequence[Cache] = (),
) -> CheckResult:
    """The times are a drill's: when its players have last done something, and when its incident was over."""
    tallies = _tallies(history.operations, [strike for strike in strikes if strike.kind == RESTORE_BACKUP])
    cases, doubts = [], []
    disagreeing = 0
    for source, tally in tallies.items():
        # A proxy without its application says "not found" of everything.
        believed = [case for case in tally.cases if tally.was_seen_at_last or case.anomaly.kind == DUPLICATED]
        cases += believed
        own_doubts = list(_doubts(tally, disbelieved=len(tally.cases) - len(believed)))
        doubts += [f"{source}: {doubt}" for doubt in own_doubts]
        disagreeing += bool(own_doubts) and tally.was_seen_at_last
    second_reading = list(filter(is_past_caches, history.operations))
    for control in filter(_is_control, second_reading):
        doubts.append(f"a cache may hide a loss, since the writes were not read again after a restart: {control.error}")
    doubts += _hidden_losses(caches, strikes)
    if why := _why_unproven(history.operations, tallies):
        cases, doubts = [], [why]
    fates = Counter(case.anomaly.kind for case in cases)
    counts = {fate: fates[fate] for fate in FATES} | {UNLISTED: sum(tally.unlisted for tally in tallies.values())}
    acknowledged = sum(tally.acknowledged for tally in tallies.values())
    cases = [case for case in cases if not _was_held_up(case, strikes, mitigated_ns)]
    findings = [_finding(case, strikes, history.start_ns) for case in cases]
    if period_ns := _lost_by_repair(cases, history.operations, strikes, last_step_ns):
        for finding in findings:
            if finding["fate"] == LOST:
                finding[BY_REPAIR] = [seconds(at_ns, history.start_ns) for at_ns in period_ns]
    if replaced := sum(tally.replaced for tally in tallies.values()):
        counts[REPLACED] = replaced
    if gone := sum(tally.after_the_backup for tally in tallies.values()):
        counts[AFTER_THE_BACKUP] = gone
    excused = list(_excuses(gone, held_up=fates.total() - len(cases)))
    if disagreeing:
        counts[DISAGREEING] = disagreeing
    if findings and doubts:
        counts[DOUBTS] = len(doubts)
    fine = all_there(acknowledged, counts)
    if second_reading:
        fine += f", {READ_PAST_CACHES}"
    bad = _by_cause(cases, findings, strikes, history.start_ns)
    result = conclude(NAME, history, acknowledged, findings, unsure=shortened(doubts), fine=fine, bad=lambda _: bad)
    carried = []
    for fate in FATES:
        carried += [finding for finding in findings if finding["fate"] == fate][:FINDINGS_MAX]
    return replace(result, findings=carried, counts=counts, excused=[*result.excused, *excused])


def _hidden_losses(caches: Sequence[Cache], strikes: Sequence[Strike]) -> Iterator[str]:
    """A cache that is filled on writing shows every read what a fault has taken from another node."""
    for cache in caches:
        for strike in strikes:
            is_on_the_cache = bool(strike.targets) and set(strike.targets) <= set(cache.nodes)
            if strike.kind not in _KEEPING and not is_on_the_cache:
                yield f"the cache {cache.name} may hide writes that '{strike.name}' has lost: {cache.remedy}"
                break


def _was_held_up(case: Case, strikes: Sequence[Strike], mitigated_ns: int) -> bool:
    """Whether a write was late because of a drill's incident, whose harm that is."""
    if case.anomaly.kind != LATE or not (strikes and case.terms.get("within_s")):
        return False
    return strikes[0].began_ns <= case.shown_by.invoked_ns <= mitigated_ns


def _excuses(after_the_backup: int, held_up: int) -> Iterator[Excused]:
    if after_the_backup:
        gone = counted(after_the_backup, "write is", "writes are")
        yield Excuse.AFTER_THE_BACKUP.of(f"{gone} gone that came after the backup")
    if held_up:
        yield Excuse.HELD_UP.of(f"{_in_words(LATE, held_up)} during the incident")


def why_unproven(operations: Sequence[Operation]) -> str:
    """Why the reads so far do not show that they can tell a written value from another; empty if they do."""
    return _why_unproven(operations, _tallies(operations))


def _why_unproven(operations: Sequence[Operation], tallies: Mapping[str, WriteCounts]) -> str:
    if not any(tally.acknowledged for tally in tallies.values()):
        return "no write was acknowledged"
    for source, tally in tallies.items():
        if tally.acknowledged and not tally.was_seen:
            cause = f" ({tally.last_error})" if tally.last_error else ""
            return f"{source}: no read, which has a session of its own, has shown a written value{cause}"
    controls = [operation for operation in operations if _is_control(operation) and operation.outcome == "ok"]
    if any(control.observed != "0" for control in controls):
        return "a read shows a value that was never written: it may only echo its request"
    return "" if controls else "no read has been tried with a value that was never written"


def _is_control(operation: Operation) -> bool:
    """Their numbers begin with 0, and those of written values never do."""
    return operation.table == JOURNEYS and operation.key[-10:].startswith("0")


def _tallies(operations: Sequence[Operation], restores: Sequence[Strike] = ()) -> dict[str, WriteCounts]:
    was_read_again = any(is_past_caches(operation) and not _is_control(operation) for operation in operations)
    by_value: defaultdict[str, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.table == JOURNEYS:
            by_value[operation.key].append(operation)
    by_source: defaultdict[str, list[ValueHistory]] = defaultdict(list)
    for of_value in by_value.values():
        write = next((operation for operation in of_value if operation.op == CHANGE), None)
        if write is not None:
            source = _terms(write.value)["source"]
            by_source[source].append(ValueHistory(write, _without_misses_while_starting(of_value)))
    tallies = {}
    for source, histories in by_source.items():
        is_update = _terms(histories[0].write.value).get("updates", False)
        # The miss of an update is recorded only if its read has shown another value.
        tallies[source] = WriteCounts(was_seen_at_last=is_update)
        for history in with_replacements(histories) if is_update else histories:
            _add(tallies[source], history, was_read_again, restores)
    return tallies


def _without_misses_while_starting(operations: Sequence[Operation]) -> list[Operation]:
    """An application that shows a write only some time after Blackstart's own restart is not late."""
    sightings = [operation for operation in operations if operation.op != CHANGE and int(operation.observed or 0)]
    last_seen_ns = max((operation.invoked_ns for operation in sightings), default=0)
    kept = []
    for operation in operations:
        is_early_miss = operation.observed == "0" and operation.invoked_ns < last_seen_ns
        if not (is_early_miss and is_past_caches(operation)):
            kept.append(operation)
    return kept


def _add(tally: WriteCounts, history: ValueHistory, was_read_again: bool, restores: Sequence[Strike]) -> None:
    write, operations, is_replaced = history
    terms = _terms(write.value)
    calls = [_call(number, operation, was_read_again, is_replaced) for number, operation in enumerate(operations)]
    sightings = [call for call in calls if call.f != "write" and call.value]
    tally.was_seen |= bool(sightings)
    tally.was_seen_at_last |= any(call.final and call.f == "read" for call in sightings)
    tally.has_list |= terms.get("listed", False)
    tally.was_listed |= any(call.f == "list" and call.final and call.value in (0, 1) for call in calls)
    for operation in operations:
        if operation.error and operation is not write and operation.invoked_ns >= tally.last_error_ns:
            tally.last_error, tally.last_error_ns = operation.error, operation.invoked_ns
    may_be_gone = any(_missed_the_backup(write, terms, restore) for restore in restores)
    try:
        anomalies = journey.check(calls)
        if not anomalies and _is_only_listed(write, calls):
            raise Undecided("a list shows it, but no final read of it succeeded")
    except Undecided as why:
        anomalies = []
        if not (is_replaced or may_be_gone):  # an unanswered update may have replaced it before any read
            tally.doubts[str(why)] += 1
    if may_be_gone:
        anomalies = [anomaly for anomaly in anomalies if anomaly.kind == DUPLICATED]
        if not any(call.final for call in sightings):
            tally.after_the_backup += 1
            return
    for anomaly in anomalies:
        shown_by = operations[anomaly.involved[-1]]
        evident_ns = shown_by.ended_ns
        if anomaly.kind != DUPLICATED and not sightings:
            evident_ns = _first_miss_ns(calls, write.ended_ns + round(terms.get("within_s", 0) * 1e9))
        vanished = vanishing_of(write, operations) if anomaly.kind == LOST else None
        tally.cases.append(Case(anomaly, write, terms, shown_by, evident_ns, vanished))
    if write.outcome == "ok":
        tally.acknowledged += 1
        tally.replaced += is_replaced
        is_gone = any(anomaly.kind in (LOST, NEVER_FINISHED) for anomaly in anomalies)
        can_be_duplicated = not (is_gone or terms.get("updates"))
        tally.unlisted += can_be_duplicated and not any(call.f == "list" for call in sightings)


def vanishing_of(write: Operation, on_value: Sequence[Operation]) -> Vanishing:
    return vanishing.of_value(write, on_value, _terms(write.value).get("within_s", 0))


def _is_only_listed(write: Operation, calls: Sequence[Call]) -> bool:
    """Whether an acknowledged write has no final read, although its id is known. A list may show a mere row."""
    if write.outcome != "ok" or NOT_LOOKED_UP in json.loads(write.observed or "{}"):
        return False
    return not any(call.f == "read" and call.final and call.outcome == "ok" for call in calls)


def _missed_the_backup(write: Operation, terms: Mapping[str, Any], restore: Strike) -> bool:
    """Whether an acknowledged write need not be in the backup, and was sent before the restore's last step ended."""
    due_ns = write.ended_ns + round(terms.get("within_s", 0) * 1e9)
    return write.outcome == "ok" and due_ns >= restore.began_ns and write.invoked_ns <= restore.healed_ns


def _first_miss_ns(calls: Sequence[Call], due_ns: int) -> int:
    return min(call.ended_ns for call in calls if call.f == "read" and call.value == 0 and call.invoked_ns >= due_ns)


@lru_cache(maxsize=256)
def _terms(recorded: str) -> Mapping[str, Any]:
    _, terms = json.loads(recorded)
    return dict(terms)


def _call(number: int, operation: Operation, was_read_again: bool, is_replaced: bool) -> Call:
    """As :func:`reports.judges.histories.runs.calls_of` reads it, without the indexes that only an export needs."""
    value: Any = None
    if operation.op == CHANGE:
        function, value = "write", _terms(operation.value)
    else:
        function = "list" if operation.op == QUERY else "read"
        if operation.observed is not None:
            value = int(operation.observed)
    is_final = operation.is_final
    is_miss = function == "read" and value == 0
    if was_read_again and not is_miss:  # what the first reading has shown may have come from a cache
        is_final = is_past_caches(operation)
    is_final |= is_replaced
    times = (operation.invoked_ns, operation.ended_ns)
    return Call(number, number, number, function, value, *times, operation.outcome, operation.key, is_final)


def _doubts(tally: WriteCounts, disbelieved: int) -> Iterator[str]:
    cause = f" (the last error: {tally.last_error})" if tally.last_error else ""
    if unread := tally.doubts.total():
        yield f"{counted(unread, 'acknowledged write has', 'acknowledged writes have')} no final read{cause}"
    if disbelieved:
        missing = counted(disbelieved, "write is", "writes are")
        yield f"{missing} missing, but the final reads show no value at all, not even a new one"
    if tally.has_list and tally.acknowledged and not tally.was_listed and not unread:
        yield f"the list could not be read{cause}"


def _finding(case: Case, strikes: Sequence[Strike], start_ns: int) -> Finding:
    anomaly, write, terms, shown_by, _, vanished = case
    sent_s = (write.invoked_ns - start_ns) / 1e9
    is_before_faults = bool(strikes) and case.evident_ns < strikes[0].began_ns
    strike, when = _blamed(write, () if is_before_faults else strikes)
    answer = "was acknowledged" if write.outcome == "ok" else "got no acknowledgement"
    what = f"{terms['request']} of {write.key} at {sent_s:.2f} s, {when}, {answer}; {anomaly.what}"
    if vanished is not None:
        sent = "in an earlier run" if write.is_earlier else f"at {sent_s:.2f} s"
        what = f"{terms['request']} of {write.key} {sent} {answer}; {anomaly.what}"
        what += f" ({vanishing.period([vanished], start_ns)}, {vanishing.blame(vanished, strikes)})"
        between = vanishing.faults_between(vanished, strikes)
        strike = between[-1] if strike and between else strike
    finding: Finding = {
        "what": what,
        "fate": anomaly.kind,
        "request": terms["request"],
        "value": write.key,
        "fault": strike.name if strike else None,
        "invoked_s": seconds(write.invoked_ns, start_ns),
        "ended_s": seconds(write.ended_ns, start_ns),
        "read_s": seconds(shown_by.invoked_ns, start_ns),
        "operation": write.name,
    }
    if shown_by.error:  # a lasting refusal
        finding["what"] += f": its read keeps failing ({shown_by.error}), while those of new writes succeed"
        finding["read"] = terms["read"]
        finding["error"] = shown_by.error
    return finding


def _lost_by_repair(
    cases: Sequence[Case], operations: Sequence[Operation], strikes: Sequence[Strike], last_step_ns: int
) -> tuple[int, int] | None:
    """If a drill's players have lost writes: when all of them were last known to be there, and when the next write was
    acknowledged that has stayed."""
    lost = {case.write.key: case.write for case in cases if case.anomaly.kind == LOST}
    if not (lost and strikes and last_step_ns):
        return None
    (fault, *_) = strikes
    sightings = [one for one in operations if one.key in lost and one.op != CHANGE and int(one.observed or 0)]
    last_seen_ns = max((sighting.invoked_ns for sighting in sightings if not sighting.is_final), default=0)
    if last_seen_ns < fault.injected_ns:
        # Without a later sighting, the fault itself may have lost them, or may have kept them from being stored.
        is_older = any(write.ended_ns < fault.began_ns for write in lost.values())
        if fault.kind in _DESTRUCTIVE or not is_older:
            return None
    last_there_ns = max(last_seen_ns, *(write.invoked_ns for write in lost.values()))
    if last_step_ns < last_there_ns:
        return None
    writes = [one for one in operations if one.table == JOURNEYS and one.op == CHANGE and one.outcome == "ok"]
    kept_ns = [write.ended_ns for write in writes if write.invoked_ns > last_there_ns]
    return last_there_ns, min(kept_ns, default=last_step_ns)


def _blamed(write: Operation, strikes: Sequence[Strike]) -> tuple[Strike | None, str]:
    """The fault that was active during a write, or else the next one, or else the last; and that in words."""
    for strike in strikes:
        if strike.began_ns <= write.answered_ns and write.invoked_ns <= strike.healed_ns:
            return strike, f"during '{strike.name}'"
    for strike in strikes:
        if strike.began_ns > write.invoked_ns:
            return strike, f"{(strike.began_ns - write.invoked_ns) / 1e9:.2f} s before '{strike.name}'"
    if strikes:
        return strikes[-1], f"{(write.invoked_ns - strikes[-1].healed_ns) / 1e9:.2f} s after '{strikes[-1].name}'"
    return None, "without any fault"


def _by_cause(cases: Sequence[Case], findings: Sequence[Finding], strikes: Sequence[Strike], start_ns: int) -> str:
    """All findings in a few clauses, one for each fate, request and set of faults."""
    groups: defaultdict[tuple[str, str, str], list[tuple[Case, Finding]]] = defaultdict(list)
    for case, finding in zip(cases, findings, strict=True):
        groups[finding["fate"], finding["request"], _cause(case, finding, strikes)].append((case, finding))
    clauses = []
    for (fate, request, cause), own in sorted(groups.items(), key=lambda group: FATES.index(group[0][0])):
        sent_s = [finding["invoked_s"] for _, finding in own]
        first, last = f"{min(sent_s):.1f} s", f"{max(sent_s):.1f} s"
        details = [request, f"sent at {first}" if first == last else f"sent from {first} to {last}"]
        if earlier := sum(case.write.is_earlier for case, _ in own):
            details[1] = f"{'sent' if earlier == len(own) else f'{earlier:,} of them sent'} in an earlier run"
        if vanished := [case.vanished for case, _ in own if case.vanished]:
            details.append(f"gone {vanishing.period(vanished, start_ns)}")
        details.append(cause)
        if errors := [finding["error"] for _, finding in own if "error" in finding]:
            details.append(f"read with the error {errors[-1]}")
        clauses.append(f"{_in_words(fate, len(own))} ({', '.join(details)})")
    return "; ".join(clauses)


def _cause(case: Case, finding: Finding, strikes: Sequence[Strike]) -> str:
    if BY_REPAIR in finding:
        return "by the repair"
    if case.vanished is not None:
        return vanishing.blame(case.vanished, strikes)
    return f"around '{finding['fault']}'" if finding["fault"] else "without any fault"


def _in_words(fate: str, count: int) -> str:
    one, many = _WORDS[fate]
    return counted(count, f"write {one}", f"writes {many}")


def fates_in_words(counts: Mapping[str, int]) -> str:
    """Such as ``3 writes were lost and 1 write was late``."""
    return listed([_in_words(fate, counts[fate]) for fate in FATES if counts.get(fate)])


def all_there(acknowledged: int, counts: Mapping[str, int]) -> str:
    """The clause for a history without findings."""
    there = f"{every(acknowledged, 'acknowledged write is', 'acknowledged writes are')} there"
    if replaced := counts.get(REPLACED):
        there += f" ({replaced:,} of them until an update replaced them)"
    if late := counts.get(LATE):
        there += f" ({late:,} of them late)"
    if gone := counts.get(AFTER_THE_BACKUP):
        there = f"except for {counted(gone, 'write')} that came after the backup, {there}"
    if counts[UNLISTED] == acknowledged:
        return f"{there} (they were not checked for duplicates)"
    if counts[UNLISTED]:
        advice = "give each journey a 'list' with all its pages"
        return f"{there} (no list has {counts[UNLISTED]:,} of them, whose duplicates are untested: {advice})"
    return there if replaced else f"{there} exactly once"


CHECK = Check(
    check_run,
    title="Every acknowledged write is there, once",
    meaning="A unique value in each write is read back in time, again at the end, and counted in a list.",
    proof="every acknowledged write is there",
    validates="acknowledged write",
)
