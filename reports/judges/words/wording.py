"""Words a run's verdict for people: a headline that says what passed or failed, followed by details."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from blackstart._shared.phrases import (
    SPAN_MIN_S,
    agreeing,
    counted,
    every,
    latency,
    listed,
    named,
    percent,
    seconds,
    sentence,
    shortened,
    span,
    whole_percent,
)
from blackstart.claims import excused_by
from reports.judges import healing
from reports.judges.alerts.grading import UNNOTICED, names_of, word_for_telling
from reports.judges.canaries import alarm_named_in
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.checkers.registry import checks
from reports.judges.checkers.workloads.journey import LOST
from reports.judges.drill.expectations import PREFIX as RESPONSE
from reports.judges.drill.secrecy import is_drill
from reports.judges.drill.steps import MITIGATED, STEPS, impact, losses
from reports.judges.expectations import DATA_LOST, FAILOVER, STEADY_STATE, WRITES_BACK
from reports.judges.locustfile import ASSERTIONS, DECIDED, EXIT_CODE
from reports.judges.lost_writes import COUNTING, lost_in, write_total
from reports.judges.system_report import traits_of
from reports.judges.words.recovery_wording import chains, stray_outages, to_slowest_table
from reports.judges.words.rehearsals import RESTORE_BACKUP, UPGRADE, wording_of
from reports.rundir import CheckResult, Expectation, FaultRecord, NodeInfo, Plan, Recovery, Verdict
from reports.rundir.history import REQUEST

_VERBS = {
    "power-off": "lost power",
    "partition": "was cut off",
    "pause": "was frozen",
    "bit-rot": "had its disk damaged",
    "disk-full": "had its disk filled up",
    "slow-disk": "had its disk slowed down",
    "disk-error": "had its disk fail",
    "clock-skew": "had the wrong time",
    "restart": "was restarted",
    "drain": "was drained",
    "grow": "was added",
    "restore": "was restored",
    "surge": "had a surge of traffic",
    "api-fault": "returned faulty responses",
}
BUSY_HOST = "Latency and availability may have suffered from the host"


def subject(verdict: Verdict, plan: Plan) -> str:
    """What a verdict is about. The system is not blamed if only Blackstart's cleanup or alarms failed."""
    checks = [check.name for check in verdict.checks if check.result == "failed"]
    expectations = [promise.name for promise in verdict.expect if promise.result == "failed"]
    if is_drill(plan):
        return "The drill"
    if _only_alarms_failed(verdict):
        return "The check of the alarms"
    if checks == ["leftovers"] and not expectations:
        return "The run"
    return traits_of(plan).subject


def _only_alarms_failed(verdict: Verdict) -> bool:
    if any(check.result == "failed" for check in verdict.checks):
        return False
    failed = [promise.name for promise in verdict.expect if promise.result == "failed"]
    return bool(failed) and all(name.startswith("alarm ") for name in failed)


def headline(first: str, verdict: Verdict, plan: Plan) -> str:
    """A verdict's ``first`` sentence, and what a reader must know with it.

    A seeded bug is named first, so that it is not mistaken for a real finding.
    """
    sentences = [first]
    if plan.plant:
        sentences.insert(0, f"With the seeded bug '{plan.plant}':")
    if verdict.verdict == "passed":
        sentences += _redundant(verdict, plan)
        sentences += unjudged(verdict, plan)
    elif verdict.verdict in ("aborted", "interrupted"):
        checked = _of_data(verdict, plan)
        sentences.append("Until then no lost or wrong data was found." if checked else "No data was checked.")
    return " ".join(sentences)


def _redundant(verdict: Verdict, plan: Plan) -> list[str]:
    """How long it took, at worst, until every write was on three disks again, and whether the fault was active."""
    took = [recovery for recovery in verdict.recovery if recovery.redundancy_s is not None]
    if not took or any(recovery.redundancy_lost and recovery.redundancy_s is None for recovery in verdict.recovery):
        return []
    worst = max(took, key=lambda recovery: recovery.redundancy_s or 0.0)
    still = f", {meanwhile(worst, verdict, plan)}" if worst.redundancy_after_heal_s == 0 else ""
    return [f"Every write was on three disks again within {seconds(worst.redundancy_s or 0.0)}{still}."]


def meanwhile(recovery: Recovery, verdict: Verdict, plan: Plan) -> str:
    """A phrase for an active fault: ``with zone b still down``."""
    fault = next((fault for fault in verdict.faults if fault.name == recovery.fault), None)
    if fault is None or fault.kind != "power-off":
        return "with the fault still active"
    return f"with {place_in(plan, fault.targets)} still down"


def unconfirmed(fault: FaultRecord) -> str:
    """A clause for a fault that was neither confirmed nor skipped."""
    if fault.effect == "planned":
        return f"the fault '{fault.name}' was never injected"
    return f"the effect of the fault '{fault.name}' is {fault.effect.replace('-', ' ')}"


def _passed(verdict: Verdict) -> dict[str, CheckResult]:
    return {check.name: check for check in verdict.checks if check.result == "ok"}


def proved(verdict: Verdict, plan: Plan) -> dict[str, str]:
    """The headline's clause for each passed check and expectation, by name. Several may share one.

    If checks of data passed, the rest is left to the tables.
    """
    passed = _passed(verdict)
    if clauses := _of_incident(verdict) | _of_healing(verdict) | _of_data(verdict, plan):
        return clauses
    if "recovered" in passed:
        clauses["recovered"] = passed["recovered"].why
    if "replicas_agree" in passed:
        clauses["replicas_agree"] = "the replicas ended identical"
    held = [result.name for result in verdict.expect if result.result == "ok"]
    probes = [name for name in held if name.startswith(STEADY_STATE)]
    alarms = {result.name: alarm_named_in(result) for result in verdict.expect if result.name.startswith("alarm ")}
    of_alarms = [name for name in held if name in alarms]
    others = [name for name in held if name not in (*probes, *of_alarms)]
    names = list(dict.fromkeys(alarms[name] for name in of_alarms))
    # An alert that fires as it should may still reach nobody.
    conduct = "met the playbook's expectations" if _unnoticed(verdict) else "behaved as expected"
    clauses |= dict.fromkeys(of_alarms, f"the {'alarm' if len(names) == 1 else 'alarms'} {shortened(names)} {conduct}")
    clauses |= dict.fromkeys(probes, _probes_held(probes))
    clauses |= dict.fromkeys(others, agreeing(shortened(others), "was as expected"))
    return clauses


def _of_incident(verdict: Verdict) -> dict[str, str]:
    if verdict.incident is None or verdict.incident.mitigated_s is None:
        return {}
    return {RESPONSE + MITIGATED.key: MITIGATED.clause(verdict.incident)}


def _of_healing(verdict: Verdict) -> dict[str, str]:
    held = [result for result in verdict.expect if result.name.startswith(healing.PREFIX) and result.result == "ok"]
    clause = f"the pod was {listed([result.why for result in held])}" if held else ""
    return {result.name: clause for result in held}


def _of_data(verdict: Verdict, plan: Plan) -> dict[str, str]:
    """The clauses of the passed checks that judge what clients wrote and read."""
    passed = _passed(verdict)
    clauses = {}
    for name in checks():
        if name in passed and checks()[name].proof:
            clauses[name] = checks()[name].proof
    clauses |= _of_writes(verdict, plan)
    stated = [check.name for check in passed.values() if check.title]
    clauses |= dict.fromkeys(stated, f"the locustfile's {named('check', stated)} held" if stated else "")
    if back := passed.get("restore:service"):
        clauses[back.name] = back.why
    return clauses


def _of_writes(verdict: Verdict, plan: Plan) -> dict[str, str]:
    """The clauses of the passed checks that read writes back. They share one total if all of them have passed."""
    passed = [check for check in _passed(verdict).values() if check.name in COUNTING]
    total = write_total(verdict.checks)
    if total is None:
        return {}
    ran = [check for check in verdict.checks if check.name in COUNTING and check.result != "skipped"]
    clauses = {}
    for check in passed:
        if total.allowed or (check.name == JOURNEY and not traits_of(plan).sums_writes):
            clauses[check.name] = check.why  # which has reservations
        elif len(passed) == len(ran):
            clauses[check.name] = every(total.acknowledged, "acknowledged write") + " survived"
        else:
            clauses[check.name] = f"{every(check.looked_at, 'acknowledged write')} of {_LOADS[check.name]} survived"
    return clauses


_LOADS = {"durability": "the built-in load", JOURNEY: "the locustfile"}


def _probes_held(results: Sequence[str]) -> str:
    """One clause for results named ``steady state: NAME (WHEN)``."""
    names, parts = {}, set()
    for result in results:
        name, _, part = result.removeprefix(STEADY_STATE).rpartition(" (")
        names[name] = True
        parts.add(part.removesuffix(")"))
    noun = "probe" if len(names) == 1 else "probes"
    when = [part for part in ("before", "during", "after") if part in parts]
    return f"the {noun} {shortened(list(names))} held {listed(when)} the faults"


def unjudged(verdict: Verdict, plan: Plan, *, with_allowed: bool = True) -> list[str]:
    """Caveats for a passed run: unchecked data, and failed or stalled requests. May be empty.

    ``with_allowed`` includes the failed requests that a continuous probe has judged.
    """
    sentences = [] if _of_data(verdict, plan) else ["No data was checked."]
    if clause := unvalidated(verdict):
        sentences.append(sentence(clause))
    sentences += _unnoticed(verdict)
    if verdict.incident is not None:  # whose impact is stated
        return sentences
    share = verdict.availability.during_faults
    modes = plan.extra.get("availability_probes", ())
    if share is not None and share < 1 and (with_allowed or "continuous" not in modes):
        judged = next((words for mode, words in _JUDGED.items() if mode in modes), _UNLIMITED)
        sentences.append(f"{_failed_requests(verdict, share)} failed during the faults; {judged}.")
    # Requests that wait for the end of an outage all succeed, and keep others from being sent.
    stalled = (verdict.load.max_ms or 0.0) >= STALL_MS
    slowest = f"The slowest request took {latency(verdict.load.max_ms or 0.0)}"
    if stalled and verdict.load.skipped:
        sentences.append(f"{slowest}, and {counted(verdict.load.skipped, 'request was', 'requests were')} never sent.")
    elif stalled and share in (None, 1):
        sentences.append(f"{slowest}.")
    return sentences


def unvalidated(verdict: Verdict) -> str:
    """A clause on what a locustfile wrote to our database and nothing has judged; empty if there is no such thing."""
    if verdict.load.unvalidated:
        return f"nothing validated what the locustfile wrote to the {named('table', verdict.load.unvalidated)}"
    is_validated = any(check.title or check.name == JOURNEY for check in verdict.checks if check.result in DECIDED)
    return "whatever the locustfile wrote was not validated" if verdict.load.of_locustfile and not is_validated else ""


def share_misleads(verdict: Verdict) -> bool:
    """Whether the faults met too little of the load for a share: few requests, or less than a second's worth."""
    sent = verdict.availability.sent_during_faults
    return sent is not None and sent < max(SHARE_MIN_REQUESTS, verdict.load.sent_per_second)


def _failed_requests(verdict: Verdict, good_share: float) -> str:
    """The requests that failed during the faults: ``28 % of the requests``, or ``18 requests``."""
    if share_misleads(verdict):
        return counted(verdict.availability.failed_during_faults or 0, "request")
    if good_share > 0.99:
        return "Under 1 % of the requests"
    if 0 < good_share < 0.01:
        return "Over 99 % of the requests"
    return f"{whole_percent(1 - good_share)} of the requests"


def _unnoticed(verdict: Verdict) -> list[str]:
    if verdict.alerts is None:
        return []
    faults = [grade.fault for grade in verdict.alerts.faults if grade.grade in UNNOTICED]
    if not faults:
        return []
    return [f"Nobody was {word_for_telling(verdict.alerts.pages)} although there was harm in {shortened(faults)}."]


STALL_MS = 1000.0
SHARE_MIN_REQUESTS = 100
_UNLIMITED = "no probe of the playbook limits that"
_JUDGED = {
    "continuous": "that is within the playbook's limit on availability",
    "during": "the playbook limits availability only in their last seconds",
}
"""By the mode of a probe of availability, what it made of the requests that failed."""


_FAILED = {
    "recovered": "not every node was healthy again at the end",
    "invariants": "a rule of the database's protocol was broken",
    "explored": "a property that the explorer checks was broken",
}
"""Failures of the checks that are made during a run, and so have no entry in the registry."""

_PROMISES = (
    ("recovery.redundancy", "writes were not on three disks again in the expected time"),
    ("recovery.whole", "the data did not have all its storage replicas again in the expected time"),
    ("recovery.detect", "the fault was detected later than expected"),
    ("throttled", "requests were not throttled as expected"),
    ("alarm", "alarms did not fire, clear or stay quiet as expected"),
)
"""Prefix of an expectation's name, and the text for its failure."""


def broken(verdict: Verdict, plan: Plan) -> dict[str, str]:
    """The headline's clause for each failed check and expectation, by name. Several may share one."""
    clauses = failed_checks(verdict, plan)
    losing = [check.name for check in verdict.checks if check.result == "failed" and lost_in(check)]
    for promise in verdict.expect:
        if promise.result != "failed":
            continue
        if promise.name.startswith((RESPONSE, healing.PREFIX, FAILOVER, EXIT_CODE)):
            clauses[promise.name] = promise.why
        elif _only_alarms_failed(verdict):
            clauses[promise.name] = _alarm(promise)
        elif promise.name == DATA_LOST and losing:
            clauses[promise.name] = clauses[losing[0]]
        elif promise.name.startswith(WRITES_BACK):
            clauses[promise.name] = f"writes{to_slowest_table(verdict)} were refused for longer than expected"
        elif promise.name.startswith(STEADY_STATE):
            clauses[promise.name] = f"the probe {promise.name.removeprefix(STEADY_STATE)} did not hold"
        else:
            known = (words for begin, words in _PROMISES if promise.name.startswith(begin))
            clauses[promise.name] = next(known, f"{promise.name} was not met")
    return clauses


def failed_checks(verdict: Verdict, plan: Plan) -> dict[str, str]:
    """The clause for each failed check, by name. Those that found lost writes may share one total."""
    failed = [check for check in verdict.checks if check.result == "failed"]
    clauses = {check.name: failed_check(check) for check in failed}
    losing = [check for check in failed if lost_in(check)]
    if not losing or not traits_of(plan).sums_writes:
        return clauses
    others = [fates_in_words({fate: n for fate, n in check.counts.items() if fate != LOST}) for check in losing]
    clause = listed([_lost(sum(map(lost_in, losing))), *filter(None, others)])
    return clauses | {check.name: clause for check in losing}


def _lost(count: int) -> str:
    return counted(count, "acknowledged write was", "acknowledged writes were") + " lost"


def failed_check(check: CheckResult) -> str:
    """What a failed check has found, as a clause."""
    if check.name == "durability":
        return _lost(check.found)
    if check.name == JOURNEY:
        return fates_in_words(check.counts)
    if check.title:
        return check.why if check.name == ASSERTIONS else f"the check {check.name} failed: {check.why}"
    if check.name in checks() and checks()[check.name].failure:
        return checks()[check.name].failure
    if rehearsed := wording_of(check.name):
        return rehearsed.failure
    if check.name == "recovered" and check.findings:
        return f"{_FAILED[check.name]} ({check.findings[0]['what']})"
    return _FAILED.get(check.name, f"{check.name} failed")


def _alarm(promise: Expectation) -> str:
    """Describe a failed expectation named ``alarm NAME fires``, ``clears`` or ``stays quiet``."""
    name = alarm_named_in(promise)
    wanted = ", but was expected to stay quiet" if promise.name.endswith("quiet") else ""
    return f"{name} {promise.why.removeprefix('it ')}{wanted}"


def story(verdict: Verdict, plan: Plan) -> str:
    """The faults and the load, as the setting of the first sentence."""
    injected = [fault for fault in verdict.faults if fault.injected_s is not None]
    sent = verdict.load.sent_per_second
    under = f"under a load of {sent:,.0f} requests a second" if sent else ""
    if not injected:
        return f"with no fault injected {under}".strip()
    told = _each_told(injected[:3], plan)
    if len(injected) > 3:
        told.append(counted(len(injected) - 3, "more fault") + " occurred")
    return " ".join(filter(None, ["when", listed(told), under]))


def _each_told(faults: Sequence[FaultRecord], plan: Plan) -> list[str]:
    """A clause for each fault. Those of ``_INSTANT`` that would read alike share one."""
    texts = [_fault(fault, plan) for fault in faults]
    times = Counter(texts)
    told = []
    for at, (fault, text) in enumerate(zip(faults, texts, strict=True)):
        if fault.kind not in _INSTANT or times[text] == 1:
            told.append(text)
        elif text in texts[:at]:
            continue
        elif fault.kind == "restore":
            told.append(text)
        else:
            told.append(f"{text} {times[text]} times")
    return told


_INSTANT = ("bit-rot", "grow", "restore")
"""Kinds that happen at one moment. What ends them is the system's work, such as a repair."""
_REHEARSALS = {
    RESTORE_BACKUP: "all data was destroyed and a backup restored",
    UPGRADE: "the project was upgraded and rolled back",
}


def _fault(fault: FaultRecord, plan: Plan) -> str:
    if is_drill(plan):  # the players may have ended it long before its undo
        return fault_in_words(fault, plan)
    return " ".join(filter(None, [fault_in_words(fault, plan), duration_in_words(fault)]))


def fault_in_words(fault: FaultRecord, plan: Plan) -> str:
    """What a fault did to which nodes: ``zone b lost power``."""
    verbs, where = _VERBS | plan.extra.get("verbs", {}), place_in(plan, fault.targets)
    options = next((planned.options for planned in plan.faults if planned.name == fault.name), {})
    if fault.kind in _REHEARSALS:
        return _REHEARSALS[fault.kind]
    if fault.kind == "deploy":
        return f"a new release was being deployed to {where}"
    if fault.kind == "surge" and options.get("profile") == "careless":
        return f"a job overwrote and deleted items of {where}"
    return agreeing(where, verbs.get(fault.kind, f"suffered '{fault.kind}'"))


def duration_in_words(fault: FaultRecord) -> str:
    """``for 8 s``; empty if the fault has no end, or took no time."""
    if fault.healed_s is None or fault.injected_s is None or fault.kind in (*_INSTANT, *_REHEARSALS):
        return ""
    lasted_s = fault.healed_s - fault.injected_s if fault.lasted_s is None else fault.lasted_s
    if lasted_s < SPAN_MIN_S:
        return ""
    return f"for {span(lasted_s)}"


def declared_zones(nodes: Sequence[NodeInfo]) -> set[str]:
    """The zones that the user named. An external node without one is recorded with its own name as its zone."""
    return {node.az for node in nodes if node.az not in ("", node.name)}


def has_routes(verdict: Verdict) -> bool:
    """Whether all the load was a locustfile. Its keys are routes, and its failures are recorded as unknown outcomes."""
    return list(verdict.availability.by_operation) == [REQUEST]


def place_in(plan: Plan, targets: Sequence[str]) -> str:
    """As :func:`place`, but one node goes by its name if its zone may hold more than the plan names."""
    if plan.extra.get("nodes_move") and targets:  # so the plan's zones may no longer be theirs
        return shortened(targets)
    # A monitor of endpoints has no nodes, and must not load a system's report.
    if len(targets) == 1 and plan.nodes and not traits_of(plan).has_whole_zones:
        return targets[0]
    return place(targets, plan.nodes)


def place(targets: Sequence[str], nodes: Sequence[NodeInfo]) -> str:
    """Describe a fault's target nodes as regions, zones or racks if they cover these fully, else by node name."""
    members = [node for node in nodes if node.role != "client"]
    wanted, zones = set(targets), declared_zones(members)
    if not any(node.name in wanted for node in members):
        return shortened(targets) or "nothing"
    if all(node.name in wanted for node in members):
        return members[0].name if len(members) == 1 else "all zones" if zones else "all nodes"
    for kind, word in (("region", "region"), ("az", "zone"), ("rack", "rack")):
        places = sorted({getattr(node, kind) for node in members if node.name in wanted})
        if kind == "az" and not zones.issuperset(places):
            continue
        # What stands in no zone has no place to be called by.
        if all(places) and all(node.name in wanted for node in members if getattr(node, kind) in places):
            return named(word, places)
    return shortened([node.name for node in members if node.name in wanted] or list(targets))


def alarms(verdict: Verdict) -> list[str]:
    """A sentence for each alarm that fired, however often it did."""
    healed = [fault.healed_s for fault in verdict.faults if fault.injected_s is not None]
    sentences = []
    for name in dict.fromkeys(alarm.name for alarm in verdict.alarms):
        first, *again = firings = [alarm for alarm in verdict.alarms if alarm.name == name]
        cleared = firings[-1].cleared_s
        late = ""
        if healed and all(moment is not None and moment < first.fired_s for moment in healed):
            after = first.fired_s - max(moment for moment in healed if moment is not None)
            late = f", {seconds(after)} after the last fault was reverted (two windows had been bad by then),"
        if again:
            lasted = "was still firing at the end" if cleared is None else f"last cleared at {seconds(cleared)}"
            fired = f"fired {len(firings)} times, first at {seconds(first.fired_s)}"
            sentences.append(f"The alarm {name} {fired}{late or ','} and {lasted}.")
        else:
            lasted = "did not clear" if cleared is None else f"cleared {seconds(cleared - first.fired_s)} later"
            sentences.append(f"The alarm {name} fired at {seconds(first.fired_s)}{late} and {lasted}.")
    return sentences


def alerts(verdict: Verdict) -> list[str]:
    """A sentence on the user's own alerts in each fault, and one on those that fired without any."""
    if verdict.alerts is None:
        return []
    sentences = []
    for grade in verdict.alerts.faults:
        # A drill has one fault, whose name is often a sentence, and its incident has other counts.
        period = f"in {grade.fault}" if verdict.incident is None else "from the injection to the end"
        sentences.append(f"Alerts {period}: {grade.text}.")
    if verdict.alerts.before:
        sentences.append(f"Firing before the first fault: {names_of(verdict.alerts.before)}.")
    return sentences


def response(verdict: Verdict) -> list[str]:
    """A drill's times, and its impact."""
    incident = verdict.incident
    if incident is None or incident.harm_s is None:
        return []
    times = "; ".join(step.clause(incident) for step in STEPS)
    return [f"From the first harm: {times}.", sentence(f"{impact(incident)}; {losses(incident)}")]


def details(verdict: Verdict) -> list[str]:
    """The sentences that follow a verdict's headline: time without writes, redundancy and availability."""
    sentences = [*response(verdict), *healing.sentences(verdict.healing, verdict.faults), *chains(verdict)]
    sentences += stray_outages(verdict)
    went_well = [check for check in verdict.checks if check.result == "ok"]
    sentences += [f"{check.why}." for check in went_well if check.name in ("restores", "deployments")]
    for recovery in verdict.recovery:
        if recovery.struck is not None:
            continue
        parts = []
        if recovery.detected_s is not None:
            parts.append(f"detected after {seconds(recovery.detected_s)}")
        if recovery.writes_stopped_s is not None:
            parts.append(f"at most {seconds(recovery.writes_stopped_s)} without writes in any part of the key space")
        if recovery.redundancy_s is not None:
            parts.append(f"every write on three disks again after {seconds(recovery.redundancy_s)}")
        if recovery.whole_s is not None:
            after = recovery.whole_after_heal_s
            heal = f", {seconds(after)} after the fault was reverted" if after is not None else ""
            parts.append(f"all storage replicas back after {seconds(recovery.whole_s)}{heal}")
        if parts:
            sentences.append(f"{recovery.fault}: " + "; ".join(parts) + ".")
    needless = sum(election.needless for election in verdict.elections or ())
    if needless:
        changed = counted(needless, "leader change has", "leader changes have")
        sentences.append(
            f"{changed} no fault that explains it." if needless == 1 else f"{changed} no fault to explain them."
        )
    sentences += alarms(verdict)
    sentences += alerts(verdict)
    if verdict.canaries is not None and verdict.canaries.wrong:
        wrong = counted(verdict.canaries.wrong, "answer to a canary was", "answers to canaries were")
        sentences.append(f"{wrong} wrong.")
    if verdict.availability.overall is not None:
        sent = counted(verdict.load.operations, "request" if has_routes(verdict) else "operation")
        sent += " and jobs" if verdict.load.overdue else ""
        succeeded = f"{percent(verdict.availability.overall)} of the load's {sent} succeeded"
        sentences.append("; ".join(filter(None, [succeeded, failures(verdict)])) + ".")
    return sentences


def excuses(verdict: Verdict) -> list[str]:
    """A sentence for each use of an excuse."""
    return [f"Excused ({excused.excuse}): {excused.what}." for excused in excused_by(verdict.claims)]


def failures(verdict: Verdict) -> str:
    """The load's unsuccessful operations by outcome; empty if there were none."""
    load = verdict.load
    refused = load.failed - load.timed_out - load.overdue
    outcomes = (
        (refused, counted(refused, "was", "were") + " refused"),
        (load.timed_out, f"{load.timed_out:,} timed out"),
        (load.overdue, counted(load.overdue, "was", "were") + " overdue work"),
        (load.unknown, f"{load.unknown:,} {'failed' if has_routes(verdict) else 'got no clear answer'}"),
        (load.skipped, counted(load.skipped, "more was", "more were") + " never sent"),
    )
    return ", ".join(text for count, text in outcomes if count)
