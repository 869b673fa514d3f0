"""Checks that each deployment had the expected outcome and rolled out safely.

The deployer's own book-keeping is not believed. What runs where was read from the nodes' processes, errors come from
the clients' histories, alarms from the canaries, and the causes of elections from the nodes.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from blackstart._shared.phrases import counted, shortened
from blackstart.excuses import Excuse, Excused
from cluster.core.paxos import causes
from cluster.gameday.checks.timeouts import timed_out_on_busy_host
from cluster.gameday.reports.deployments import Story, stories
from reports.judges.checkers.evidence import FINDINGS_MAX, Check, History
from reports.judges.metrics import fault_records, load_operations
from reports.judges.pressure import TIMED_OUT, HostPressure
from reports.rundir import CheckResult, Event, Plan, PlannedFault, RunDir, read_events, read_node_events
from reports.rundir.events import events_of
from reports.rundir.host import read_host_samples
from reports.rundir.nodes import NodeEvent
from reports.rundir.vocabulary.alarms import AlarmEvent

NAME = "deployments"
KIND = "deploy"
HEEDED_S = 1.0
"""A step decided just before an alarm may be logged this long after it."""
BEFORE_S, AFTER_S = 3.0, 5.0
"""Failures this long before or after another fault are attributed to that fault."""


def check(run: RunDir, history: History) -> CheckResult:
    plan, (events, unreadable) = run.read_plan(), read_events(run.events)
    planned = {fault.name: fault for fault in plan.faults if fault.kind == KIND}
    if not planned:
        return CheckResult(name=NAME, result="skipped", why="this run deployed nothing")
    told = stories(events, load_operations(history.operations), history.start_ns)
    over = [story for story in told if story.last["state"] not in ("rolling", "paused", "rolling-back")]
    wrong = [(story, text) for story in told for text in (*_stale(story, told), *_deaf(story, events))]
    elected = read_node_events(run.nodes, ["leader-elected"], run.start_boot_s)
    pressure = HostPressure(read_host_samples(run.host))
    for story in over:
        action = planned[story.name]
        harm = _felt(story, action, events, elected, pressure)
        wrong += [(story, text) for text in (*_ending(story, action, plan), *harm)]
    findings = [{"what": f"'{story.name}' {text}", "fault": story.name} for story, text in wrong]
    if findings:
        why, found = findings[0]["what"], len(findings)
        return CheckResult(
            name=NAME, result="failed", looked_at=len(told), findings=findings[:FINDINGS_MAX], found=found, why=why
        )
    doubts = ["not every deployment finished"] if len(over) < len(planned) else []
    doubts += [f"the timeline cannot be read ({problem})" for problem in unreadable[:1]]
    doubts += [history.damage()] if history.problems else []
    doubts += [] if any(run.nodes.glob("*.jsonl")) else ["the nodes left no record of their elections"]
    doubts += [f"'{story.name}' {text}" for story in over for text in _gaps(story, planned[story.name])]
    excused = [excuse for story in over for excuse in _excused(story, planned[story.name], events, elected)]
    if any(excuse.excuse == Excuse.BUSY_HOST.id for excuse in excused):
        doubts.append(TIMED_OUT)
    if doubts:
        return CheckResult(name=NAME, result="unknown", looked_at=len(told), why="; ".join(doubts), excused=excused)
    return CheckResult(name=NAME, result="ok", looked_at=len(told), why="; ".join(map(_summary, told)), excused=excused)


def _excused(
    story: Story, action: PlannedFault, events: Sequence[Event], elected: Sequence[NodeEvent]
) -> Iterator[Excused]:
    """The harm that would count against a deployment without findings on a quiet host, or else without other faults."""
    if on_a_quiet_host := next(_felt(story, action, events, elected, HostPressure()), ""):
        yield Excuse.BUSY_HOST.of(f"'{story.name}' {on_a_quiet_host}")
    elif alone := next(_felt(story, action, (), elected, HostPressure()), ""):
        yield Excuse.OTHER_FAULT.of(f"'{story.name}' {alone}, around another fault")


def _summary(story: Story) -> str:
    why = f" because {story.last['why']}" if "why" in story.last else ""
    ended = f"{story.last['release']} was {story.last['state'].replace('-', ' ')}"
    if not story.restarts:
        return f"{ended}{why} before it touched a node"
    failed = f"{len(story.failed)} of {counted(len(story.served), 'request')} failed"
    return f"{ended} after {story.ended_s - story.began_s:.1f} s{why}, and {failed}"


def _gaps(story: Story, action: PlannedFault) -> Iterator[str]:
    """What is missing from the evidence about a deployment that has ended."""
    state, touched = story.last["state"], {node for event in story.restarts for node in event["restarting"]}
    if state == "done" and (untold := [node for node in action.targets if node not in touched]):
        yield f"has no record of restarting {shortened(untold)}"
    if state == "done" and not story.served:
        yield "overlapped no request of the load, so its effect on clients is unknown"
    if state == "rolled-back" and (unseen := sorted(touched - set(story.last["runs"]))):
        yield f"has no record of what runs on {shortened(unseen)} after the rollback"


def _ending(story: Story, action: PlannedFault, plan: Plan) -> Iterator[str]:
    state, release, runs = story.last["state"], story.last["release"], story.last["runs"]
    if state != action.options["outcome"]:
        yield f"was expected to be {action.options['outcome']}; {story.last['text']}"
    if state == "done" and (without := [node for node in action.targets if runs.get(node) != release]):
        yield f"is reported as done, but {release} does not run on {shortened(without)}"
    if state == "rolled-back":
        before = story.told[0]["runs"]
        if left := [node for node in runs if runs[node] == release != before.get(node)]:
            yield f"is reported as rolled back, but {release} still runs on {shortened(left)}"
        touched = {node for event in story.restarts for node in event["restarting"]}
        zones = sorted({node.az for node in plan.nodes if node.name in touched and node.az})
        if action.options.get("flaw") and len(zones) > 1:
            yield f"brought a bad release to the zones {shortened(zones)}"


def _felt(
    story: Story, action: PlannedFault, events: Sequence[Event], elected: Sequence[NodeEvent], pressure: HostPressure
) -> Iterator[str]:
    """Harm done by a completed deployment: failed requests, or a lease wait because a leader did not step down."""
    if story.last["state"] != "done":
        return
    others = [
        (fault.injected_s - BEFORE_S, (fault.healed_s or math.inf) + AFTER_S)
        for fault in fault_records(events)
        if fault.kind != KIND and fault.injected_s is not None
    ]
    for event in elected:
        at = event["t"]
        stopped = next((it["restarting"] for it in reversed(story.restarts) if it["t"] <= at <= story.ended_s), ())
        lost = [node for node in event.get("nodes", ()) if node in stopped and event["why"] == causes.SILENT]
        if lost and not any(begin <= at <= end for begin, end in others):
            yield f"stopped {lost[0]} while it led {event['group']}, which had to wait for its lease"
    failed = [each for each in story.failed if not timed_out_on_busy_host(each, pressure, story.start_ns)]
    times = [(operation.invoked_ns - story.start_ns) / 1e9 for operation in failed]
    own = [at for at in times if not any(begin <= at <= end for begin, end in others)]
    if len(own) > action.options["client-errors"]:
        yield f"made {counted(len(own), 'request')} fail, the first at {min(own):.1f} s"


def _stale(story: Story, everyone: Sequence[Story]) -> Iterator[str]:
    for newer in (other for other in everyone if other.last["number"] > story.last["number"]):
        if late := [event for event in story.restarts if event["t"] > newer.began_s]:
            yield f"changed {shortened(late[0]['restarting'])} after the newer plan '{newer.name}' had begun"


def _deaf(story: Story, events: Sequence[Event]) -> Iterator[str]:
    """Alarms that fired during the rollout and did not stop it."""
    onward = [it["t"] for it in story.told if it["state"] == "done" or (it["restarting"] and "cause" not in it)]
    for event in events_of(AlarmEvent, events) if onward else ():
        if event.get("state") == "fired" and onward[0] < event["t"] < onward[-1] - HEEDED_S:
            yield f"went on although the alarm {event['name']} had fired at {event['t']:.1f} s"


CHECK = Check(
    check,
    title="Deployments went as expected",
    failure="a deployment did not go as expected",
)
