"""Builds the dashboard's headline banner, which gives the run's status in a word and a sentence. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from blackstart._shared.phrases import ago, agreeing, counted, latency, named, shortened
from canaries.alarms.evaluation import ZONE
from canaries.dashboard.monitor.customers import latest_steps, served_in
from canaries.dashboard.monitor.problems import Problem
from canaries.dashboard.monitor.tiles import RECOVERING, UNVERIFIED, EndpointsView
from canaries.dashboard.own_system import DELAY_S, LATELY_S, route_cards
from canaries.dashboard.recent import Lately
from canaries.dashboard.seconds import percentile_of
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    PATIENCE_S,
    FileSigns,
    each_of,
    has_load_ended,
    kind_of,
    place,
    sentence,
    silence,
    zones_of,
)
from canaries.model.counts import CANARIES
from reports.judges.harm.baseline import SLOW_SHARE, SUFFERERS_MIN
from reports.judges.metrics import SLOW_S
from reports.render.picture.shares import shown
from reports.render.picture.state import ShownAlarm, ShownFault
from reports.render.picture.zones import Picture

SUFFERS: Final = {
    "power-off": "has no power",
    "partition": "is cut off",
    "pause": "is frozen",
    "disk-full": "has a full disk",
    "slow-disk": "has a slow disk",
    "disk-error": "has a failing disk",
    "disk-lost": "has lost its disk",
    "clock-skew": "has the wrong time",
    "surge": "has a surge of traffic",
    "bit-rot": "has a damaged disk",
}
NAMED_MAX: Final = 6
BEGIN: Final = "This page fills once blackstart canaries or blackstart run is started."
VERDICTS: Final = {"passed": "good", "failed": "bad"}
DEPLOYING: Final = {
    "rolling": ("plain", "Deploying"),
    "paused": ("warn", "Paused"),
    "rolling-back": ("warn", "Rolling back"),
    "stuck": ("bad", "Rollback stuck"),
}
DOING: Final = {
    "resolve": "The playbook is being resolved for this environment.",
    "preflight": "The host is checked before anything is changed.",
    "deploy": "The cluster is being started.",
    "warm-up": "Tables, canaries and load are being made ready.",
    "rollback": "Remaining faults are being reverted.",
    "quiesce": "The load has ended; waiting for full replication.",
    "verify": "Every key is read back, and the replicas are compared.",
    "tear-down": "The cluster is being taken down.",
    "leftovers": "The host is compared with how it was before.",
    "report": "The evidence is being judged.",
}

DOING_TO_OWN_SYSTEM: Final = {
    "deploy": "The system is being set up.",
    "warm-up": "The nodes' health is being checked.",
    "quiesce": "The load has ended; waiting for all nodes to be healthy.",
    "verify": "What the load has written is read back.",
    "tear-down": "The nodes' logs are being stored.",
}
ENDINGS: Final = {
    "mitigated": ("good", "Mitigated", "The load is healthy again."),
    "expired": ("warn", "Time is up", "What is left of the fault is reverted."),
    "called-off": ("warn", "Called off", "The fault has not taken effect, so there is nothing to repair."),
}
"""Of a drill."""


class Banner(NamedTuple):
    """The dashboard's headline, which gives the run's status. ``tone``: bad, warn, good, plain."""

    tone: str
    word: str
    sentence: str
    more: str = ""


def banner(
    state: PageState, seen: FileSigns, lately: Lately, endpoints: EndpointsView | None, problems: Sequence[Problem]
) -> Banner:
    """Build the dashboard's headline banner from the run's most important current status."""
    if state.verdict is not None:
        verdict = state.verdict
        tone = VERDICTS.get(verdict.verdict, "warn")
        said = (verdict.why or [""])[0]
        age = "" if seen.age_s is None else f"This run ended {ago(seen.age_s)} ago."
        reason = f"Cut short: {state.reason}. " if state.reason not in said else ""
        return Banner(tone, verdict.verdict.capitalize(), said, reason + age)
    silent_s = silence(state, seen)
    if seen.unrecorded_s is not None:
        since = f"The canaries have not been able to write for {ago(seen.unrecorded_s)}, so this page is out of date."
        return Banner("bad", "Disk full", since, "Make room. As long as they run, they still page.")
    if state.ended or silent_s is not None:
        return unwatched(state, 0.0 if silent_s is None else silent_s)
    if endpoints is not None and (state.probes or problems or _has_only_sources(state, endpoints)):
        return of_endpoints(state, endpoints, problems)
    firing, faults = state.firing(), state.active_faults()
    causes = "; ".join(struck(state, fault) for fault in faults[:3]) or full_disks(state)
    if of_drill := _of_drill(state):
        return of_drill
    if state.is_of_own_system:
        return of_own_system(state, seen, causes)
    if firing and not state.canaries_ended:
        if all(alarm.name in state.watchdog_alarms for alarm in firing):
            return Banner("bad", "Alarm", own_sentence(firing), sentence(firing[0].why))
        firing = [alarm for alarm in firing if alarm.name not in state.watchdog_alarms]
        if all(alarm.is_finding for alarm in firing):
            return of_findings(firing, causes)
        firing = [alarm for alarm in firing if not alarm.is_finding]
        if all(alarm.source for alarm in firing):
            return Banner("bad", "Alarm", sentence(firing[0].why), f"{own_sentence(firing)} {causes}".strip())
        firing = [alarm for alarm in firing if not alarm.source]
        said = own_sentence(firing) if state.own_alarms else alarm_sentence(firing)
        if not faults and lately.window.overall() == 1 and all(map(lately.window.of_zone, zones_of(state))):
            return Banner(
                "bad", "Alarm", own_sentence(firing), f"Yet every answer in the last {lately.said} was right."
            )
        return Banner("bad", "Alarm", said, f"{causes}." if causes else "")
    if state.is_drill and (harm := _harm_to_load(state, seen.now_s)):
        return Banner("warn", "Degraded", harm, f"{causes}." if causes else "No alarm is on.")
    if faults:
        calm = "No alarm is on." if state.probes else "There are no canaries, so no alarm can fire."
        return Banner("warn", "Fault active", f"{causes}.", calm)
    if state.deployed.state in DEPLOYING and state.phase not in DOING:
        return Banner(*DEPLOYING[state.deployed.state], sentence(state.deployed.text))
    if state.probes and state.phase not in DOING:
        return unalarmed(state, lately)
    if state.phase:
        return Banner("plain", state.phase.replace("-", " ").capitalize(), DOING.get(state.phase, ""))
    return Banner("plain", "Waiting", "Nothing has been recorded yet.", "" if state.plan else BEGIN)


def of_findings(firing: Sequence[ShownAlarm], causes: str) -> Banner:
    """The banner for trouble within a cluster, while no alarm is on for its requests."""
    worst = min(firing, key=lambda alarm: alarm.severity == "warning")
    tone, word = ("warn", "Degraded") if worst.severity == "warning" else ("bad", "Alarm")
    cause = f"{causes}. " if causes else ""
    return Banner(tone, word, "The cluster is impaired.", f"{cause}Its requests raise no alarm.")


def _of_drill(state: PageState) -> Banner | None:
    """The stages of a drill at which the load's health is not the news. Only its facilitator learns of the last two."""
    if state.is_in_lobby:
        return Banner("plain", "Lobby", "The drill has not begun.", "Read the briefing, and try your shell.")
    if state.incident == "mitigated" and state.deadline is not None:
        return Banner(*ENDINGS[state.incident], "Set the marks that are missing, or close the diagnosis.")
    if state.incident in ENDINGS:
        return Banner(*ENDINGS[state.incident], "The data is being checked, and the verdict follows.")
    if state.incident == "harmless":
        return Banner("warn", "No harm", "The fault has hurt nobody so far.", "Abort the drill, and rehearse it.")
    if state.incident == "postponed" and not state.faults:
        return Banner("warn", "Postponed", "The fault is due, and waits.", f"First, {state.postponed_why}.")
    return None


def of_own_system(state: PageState, seen: FileSigns, causes: str) -> Banner:
    """The banner of a game day on the user's system, in their words."""
    if state.phase in DOING or not state.phases_begun or has_load_ended(state):
        word = state.phase.replace("-", " ").capitalize() or "Waiting"
        return Banner("plain", word, DOING_TO_OWN_SYSTEM.get(state.phase, DOING.get(state.phase, "")))
    cards = route_cards(state.own, seen.now_s)
    harm = _harm_to_routes(cards)
    cause = f"{causes}." if causes else ""
    firing = [*(alert.name for alert in state.own.firing()), *(alarm.name for alarm in state.firing())]
    if names := list(dict.fromkeys(firing)):
        return Banner("bad", "Alert", agreeing(shortened(names), "is firing."), f"{harm} {cause}".strip())
    calm = _calm(state)
    if harm and not any(card["latency"] for card in cards):  # which only a success has
        return Banner("bad", "Outage", harm, f"{cause} {calm}".strip())
    if harm:
        return Banner("warn", "Degraded", harm, f"{cause} {calm}".strip())
    if cause:
        return Banner("warn", "Fault active", cause, calm)
    if not state.own.routes:
        return Banner("plain", "No data", "No request of a load has ended yet.", calm)
    return Banner("good", "All quiet", "The load's requests succeed.", calm)


def _harm_to_routes(cards: Sequence[Mapping[str, Any]]) -> str:
    if failing := [card["name"] for card in cards if card["failed"] and not card["is_work"]]:
        return f"Requests fail for {shortened(failing)}."
    for card in cards:
        if card["is_work"] and (card["failed"] or card["waiting"]):
            state = "is overdue" if card["failed"] else "piles up"
            return sentence(": ".join(filter(None, [f"the {card['name']} {state}", card["waiting"]])))
    if slow := [card["name"] for card in cards if card["is_slow"]]:
        return f"Answers are slow for {shortened(slow)}."
    if cards and all(card["tone"] == "none" for card in cards):
        return "No request is being answered."
    return ""


def _harm_to_load(state: PageState, now_s: float) -> str:
    """The canaries use few keys, and may miss what a drill's load meets."""
    recent = [second for at, second in state.seconds.items() if at > now_s - LATELY_S - DELAY_S]
    bad = sum(second.failed + second.unknown for second in recent)
    if bad >= SUFFERERS_MIN:
        return f"{bad:,} of the load's requests have failed in the last {LATELY_S} s."
    slowest_tenth_ms = percentile_of(recent, 1 - SLOW_SHARE) or 0.0
    if slowest_tenth_ms > 1000 * SLOW_S:
        return f"A tenth of the load's requests take {latency(slowest_tenth_ms)} or longer."
    return ""


def _calm(state: PageState) -> str:
    if state.own.is_blind:
        return "Prometheus does not answer."
    if state.own.watched is not None or state.probes:
        return "No alert is firing."
    return "No alerts are watched: the target file names no Prometheus."


def of_endpoints(state: PageState, endpoints: EndpointsView, problems: Sequence[Problem]) -> Banner:
    """The banner of canaries at endpoints. Only a critical alarm that pages makes it red."""
    tiles, titles = endpoints.sorted_tiles(), defaultdict(list)
    for tile in tiles:
        titles[tile.tone].append(tile.title)
    if any(problem.tone == "bad" for problem in problems):
        return worst_problem("Alarm", problems)._replace(tone="bad")
    # An outage that is just beginning matters more than a warning that has been on for days.
    warned = [tile for tile in tiles if tile.tone == "warn" and not tile.is_recovering and not tile.is_job]
    if failing := [tile.title for tile in warned if tile.is_failing or tile.share not in (None, 1)]:
        recovering = [tile.title for tile in tiles if tile.is_recovering]
        more = f"Recovering: {shortened(recovering)}." if recovering else "No critical alarm is on."
        verb = "fail" if any(tile.is_failing for tile in warned) else "have lately failed"
        return Banner("warn", "Degraded", f"Probes {verb} at {shortened(failing)}.", more)
    if state.customers.keys() - {rated.alarm.source for rated in endpoints.alarms if rated.tone == "quiet"}:
        return of_customers(state)
    if problems and problems[0].tone == "warn":
        return worst_problem(RECOVERING if problems[0].what == RECOVERING else "Warning", problems)
    if unreadable := _unreadable_source(state):
        return unreadable
    # A nightly job is unknown for up to a day, and has its own alarm if it then fails to report.
    if unknown := [tile.title for tile in tiles if tile.tone == "none" and not tile.is_job]:
        return Banner("warn", "No data", f"Nothing recent is known of {shortened(unknown)}.")
    if state.warnings:
        return startup_warning(state)
    if titles["quiet"]:
        silenced = any(tile.tone == "quiet" and tile.quiet != "maintenance" for tile in endpoints.tiles.values())
        word = "Silenced" if silenced else "Maintenance"
        return Banner("plain", word, f"Nobody is paged for {shortened(titles['quiet'])}.")
    if problems and problems[0].tone == "quiet":
        return Banner("plain", "Silenced", f"Nobody is paged for {shortened(problems[0].others or ['an alarm'])}.")
    if _has_only_sources(state, endpoints):
        return _of_sources_alone(state)
    if all(tile.tone == "none" for tile in tiles):
        return Banner("plain", "No alarm", f"The first report of {shortened(titles['none'])} is awaited.")
    if any(served_in(latest_steps(state, source, endpoints.now)).requests for source in state.steps):
        return all_quiet(state, "Customers are served, and every endpoint answers its canaries.")
    return all_quiet(state, "Every endpoint answers its canaries.")


def _has_only_sources(state: PageState, endpoints: EndpointsView) -> bool:
    return not endpoints.tiles and any(reading.source != CANARIES for reading in state.readings)


def _of_sources_alone(state: PageState) -> Banner:
    if not any(reading.counts for reading in state.readings):
        return Banner("plain", "No alarm", "Without requests, nothing is known of the customers.")
    return all_quiet(state, "No alarm is on for the customers' requests.")


def all_quiet(state: PageState, answering: str) -> Banner:
    if names := [alarm.part or alarm.source for alarm in state.unverified()]:
        return Banner("plain", UNVERIFIED, f"Nothing is known of {shortened(names)} since the last failure.", answering)
    return Banner("good", "All quiet", answering)


def of_customers(state: PageState) -> Banner:
    """The banner for customers whose requests fail without an alarm."""
    first, *others = map(sentence, state.customers.values())
    return Banner("warn", "Degraded", first, " ".join([*others[:1], "No alarm is on for that."]))


def _unreadable_source(state: PageState) -> Banner | None:
    for reading in state.readings:
        if reading.problem:
            said = f"Source {reading.source} {reading.problem}."
            return Banner("warn", "No data", said, "Nothing is known of its customers.")
    return None


def worst_problem(word: str, problems: Sequence[Problem]) -> Banner:
    """A banner that names all that have the worst kind of problem, and explains the oldest."""
    worst, *others = problems
    alike = [problem.title for problem in problems if (problem.tone, problem.what) == (worst.tone, worst.what)]
    headline = f"{worst.what}: {shortened(list(dict.fromkeys(alike)), NAMED_MAX)}"
    more = f"Since {worst.since}: {worst.why.rstrip('.')}."
    if others:
        more += f" {counted(len(others), 'more problem')} below."
    return Banner(worst.tone, word, f"{headline}.", more)


def startup_warning(state: PageState) -> Banner:
    more = f"{counted(len(state.warnings) - 1, 'more warning')} below." if len(state.warnings) > 1 else ""
    return Banner("warn", "Warning", sentence(state.warnings[0]), more)


def unwatched(state: PageState, silent_s: float) -> Banner:
    """The banner for a run that ended or fell silent: since when, and why."""
    since = ago(silent_s)
    if kind_of(state) == "canaries":
        again = f"To watch the cluster again: blackstart canaries --cluster {state.cluster}"
        if state.again:
            again = f"To watch again: {state.again}"
        elif state.plan is not None and each_of(state) != ZONE:
            again = f"To watch again: {state.plan.extra.get('again', 'blackstart canaries')}"
        if state.ended == "completed":
            return Banner("plain", "Not watched", f"The canaries were stopped {since} ago.", again)
        word, what = ("Ended", "ended with an error") if state.ended else ("No news", "fell silent")
        gone = "Faults and alarms have not been monitored since then."
        return Banner("warn", word, f"The canaries {what} {since} ago.", f"{gone} {again}")
    if state.ended:
        how = "ended with an error" if state.ended == "error" else f"was {state.ended}"
        why = f": {state.reason}" if state.reason else ""
        late = silent_s > PATIENCE_S["report"]
        verdict = "It left no verdict; blackstart recheck gives one." if late else "There is no verdict yet."
        return Banner("plain", "Ended", f"The run {how}{why}.", verdict)
    last = "; ".join([struck(state, fault) for fault in state.active_faults()[:3]])
    said = f"Last known state: {last[:1].lower()}{last[1:]}." if last else ""
    return Banner("warn", "No news", f"The run has been silent for {since}: its controller may be gone.", said)


def alarm_sentence(firing: Sequence[ShownAlarm]) -> str:
    """A sentence that says which zones, or whether the region, are below the availability threshold."""
    zones = sorted({alarm.az for alarm in firing if alarm.az is not None})
    parts = [agreeing(some(ZONE, zones), "is below the availability threshold")] if zones else []
    if any(alarm.az is None for alarm in firing):
        parts.append("the region is below its threshold")
    return sentence(", and ".join(parts))


def some(each: str, zones: Sequence[str]) -> str:
    """Zones or endpoints by name, but not hundreds."""
    return named(each, zones) if len(zones) <= NAMED_MAX else f"{each}s {shortened(zones, NAMED_MAX)}"


def own_sentence(firing: Sequence[ShownAlarm]) -> str:
    """A sentence that lists the firing alarms by name."""
    return f"{shortened([alarm.name for alarm in firing])} {'is' if len(firing) == 1 else 'are'} on."


def struck(state: PageState, fault: ShownFault) -> str:
    """Describe a fault's target and effect as a capitalized clause for the dashboard's banner."""
    said = agreeing(place(state, fault), SUFFERS.get(fault.kind, f"suffers {fault.kind}"))
    if state.is_of_own_system:  # whose names keep their case
        return said if fault.kind in SUFFERS else f"“{fault.name}” is active on {place(state, fault)}"
    return f"{said[:1].upper()}{said[1:]}"


def full_disks(state: PageState) -> str:
    """A capitalized clause that names the nodes whose disks are full; empty if there are none."""
    if not state.full_disks:
        return ""
    if len(state.full_disks) == 1:
        return f"The disk of {state.full_disks[0]} is full"
    return f"The disks of {shortened(state.full_disks)} are full"


def unalarmed(state: PageState, lately: Lately) -> Banner:
    """Build the dashboard's banner for when no alarm is firing and no fault is active; it may still be a warning."""
    window, each, when = lately.window, each_of(state), f"in the last {lately.said}"
    if state.full_disks:
        answers = f"{shown(window.overall())} right answers to all canaries {when}."
        return Banner("warn", "Degraded", f"{full_disks(state)}.", f"{answers} No alarm is on.")
    if silent := sorted(state.trouble.silent(each, state.windows_boot_s).values()):
        more = f"; {len(silent) - 3} more are silent" if len(silent) > 3 else ""
        return Banner("warn", "Degraded", sentence("; ".join(silent[:3]) + more), "No alarm is on yet.")
    if (share := window.overall()) is not None and share < 0.999:
        return Banner("warn", "Degraded", f"{shown(share)} right answers to all canaries {when}.", "No alarm is on.")
    if state.customers:
        return of_customers(state)
    if down := Picture(state, lately.probes, window.end_s).ailing():
        return Banner("warn", "Degraded", f"No answer from {shortened(down)}.", "The canaries are unaffected.")
    if unreadable := _unreadable_source(state):
        return unreadable
    if untried := [az for az in zones_of(state) if window.of_zone(az) is None]:
        return Banner("warn", "No data", f"Nothing is known of {some(each, untried)} {when}.")
    if state.warnings:
        return startup_warning(state)
    return all_quiet(state, f"Every {each} answers its canaries.")
