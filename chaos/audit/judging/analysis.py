"""Reads the evidence of one play of an experiment: what is suspect, what is excused, and what stays open. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import mode
from typing import NamedTuple

from blackstart.excuses import Excuse, Excused
from chaos.audit.judging.routes import ERRORS_MAX, Observation, Request, Route, Waiting, errors_of
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.model.purposes import CACHE_LABEL
from chaos.audit.planning.series import RECREATE, SILENT, UNREACHABLE, Experiment
from loadgen.ports import host_and_port
from loadgen.urls import routes_of
from reports.audit.result import WITHOUT_FAULT, Cell, Untested
from reports.checkers.application_writes import DISAGREEING, DOUBTS, fates_in_words
from reports.checkers.workloads.journey import DUPLICATED, LATE, LOST, NEVER_FINISHED
from reports.phrases import listed, shortened
from reports.rundir import CheckResult

AMPLIFIED = 2.0
IDLE_RATE = 2.0
"""Packets a second that a link is taken to have at least, or any retry on an idle one would seem a storm."""
LASTING = ("down", "recovery", "overload")
"""The kinds of finding that outlast the fault."""
FATES_OF_KIND = {"loss": (LOST, NEVER_FINISHED), "duplicate": (DUPLICATED,), "late": (LATE,)}
"""The kinds of finding that a journey can show."""
NOT_RUNNING = "not running"
REFUSAL = re.compile(r"HTTP 429|\blogin: .*HTTP [234]\d\d")
"""In an error: the application turns the load away on purpose, as at a rate limit."""


class Suspect(NamedTuple):
    """A possible weakness that one play has shown, and that may become a finding.

    ``affected`` are routes or services.
    """

    id: str
    what: str
    affected: tuple[str, ...]
    conclusive: bool = True
    """False if the play was too short: the fault ended before a timeout, or the run before the time to recover."""

    @property
    def kind(self) -> str:
        return self.id.partition(":")[0]

    @property
    def lasting(self) -> bool:
        return self.kind in LASTING


def _is_entry(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    """Whether the fault stops the very service that the route, or any route, is sent to."""
    if experiment.caller:
        return False
    ports = layout.traffic.ports
    return any(ports[port][0] == experiment.service for port in _ports_of(layout.traffic, route) if port in ports)


def _ports_of(traffic: Traffic, route: str) -> list[int]:
    """The ports of localhost that a route is sent to; without a route, those that any is."""
    urls = routes_of(list(traffic.urls))
    sent_to = [*traffic.urls, traffic.host]
    if route in urls:
        sent_to = [urls[route]]
    elif route and traffic.host:
        sent_to = [traffic.host]
    ports = []
    for url in sent_to:
        if url and not url.startswith("/"):
            _, port = host_and_port(url)
            ports.append(port)
    # Before discovery, as in a dry run, a bare path may go to any port.
    return ports or list(traffic.ports)


def can_hang(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    return experiment.fault in SILENT and not _is_entry(experiment, layout, route)


def is_cache_outage(experiment: Experiment, layout: Layout) -> bool:
    store = layout.store_of(experiment.service)
    if store is None or not store.cache:
        return False
    return experiment.fault not in ("slow", "disk-full", "response-lost")  # under these, it still answers


def services_to_blame(hit: str, down: Mapping[str, str]) -> list[str]:
    """The services whose failure explains why the others in ``down`` are unhealthy."""
    dead = [name for name, why in down.items() if NOT_RUNNING in why]
    if hit in dead:
        return [hit]
    if dead:
        # A service that is not running makes its callers unhealthy.
        return dead
    if hit in down:
        return [hit]
    return sorted(down)


def loss_id(experiment: Experiment) -> str:
    """To confirm a write that could not be stored is another flaw than to lose a stored one, with another remedy."""
    if experiment.fault == "disk-full":
        return f"loss:{experiment.service}:disk-full"
    if experiment.fault in UNREACHABLE:
        return f"loss:{experiment.service}:unreachable"
    return f"loss:{experiment.service or 'all'}"


def journey_suspects(experiment: Experiment, check: CheckResult | None) -> Iterator[Suspect]:
    if check is None or check.result != "failed":
        return
    for kind, fates in FATES_OF_KIND.items():
        findings = [finding for finding in check.findings if finding["fate"] in fates]
        if not findings:
            continue
        suspect, when = f"{kind}:{experiment.service or 'all'}", f"When {experiment.title}"
        if any(finding["fault"] is None for finding in findings):
            suspect, when = f"{kind}:{WITHOUT_FAULT}", "Beginning without any fault"
        elif kind == "loss":
            suspect = loss_id(experiment)
        requests = sorted({finding["request"] for finding in findings})
        what = f"{when}, {fates_in_words({fate: check.counts[fate] for fate in fates})} ({shortened(requests)})."
        yield Suspect(suspect, f"{what} In all, {check.looked_at:,} were acknowledged in that play.", tuple(requests))


class Analysis:
    """The analysis of one play of an experiment: its suspects, and the claim that it could have refuted.

    A request hangs after ``timeout_s``, and the project has ``recovery_s`` to come back.
    """

    def __init__(
        self, experiment: Experiment, layout: Layout, seen: Observation, timeout_s: float, recovery_s: float
    ) -> None:
        self.experiment = experiment
        self.seen = seen
        self._layout = layout
        self._timeout_s = timeout_s
        self._waited_in_full = seen.is_final or seen.waited_s >= recovery_s
        self._routes = {name: Route(name, layout.usual_s[name], seen, timeout_s) for name in self._route_names()}
        self.cells: dict[str, Cell] = {}
        if not experiment.writes:
            self.cells = {name: route.cell(can_hang=self._can_hang(name)) for name, route in self._routes.items()}
        self.suspects: list[Suspect] = []
        self.excused: list[Excused] = []
        self.untested: list[Untested] = []
        self.is_refused = self._is_refused()
        """Whether the load has used up something, such as the logins of a day, so that the copy is of no more use."""
        if self.is_refused:
            self.trouble = f"the application turns the load away, as at a rate limit ({self._commonest_error()})"
            if "login: " in self.trouble:
                self.trouble += ". A journey that sends a token needs no login"
            self.excused.append(Excuse.RATE_LIMIT.of(f"in {experiment.name}, {self.trouble}"))
            return
        self._slow_return = ""
        """What came back too late on a busy host, which may be the host's doing."""
        if not seen.trouble:
            self._judge_files()
            self._judge_writes()
            self._judge_journey()
            self._judge_aftermath()
            self._judge_waiting()
            self._judge_cache()
        self.trouble = seen.trouble or self._missing_evidence()
        if seen.trouble and (error := self._commonest_error()) not in seen.trouble:
            self.trouble += f" (the load's commonest error: {error})"

    def _commonest_error(self) -> str:
        """Of the requests that decide; without any, the play's trouble."""
        errors = self._deciding_errors()
        return mode(errors) if errors else self.seen.trouble

    def _deciding_errors(self) -> list[str]:
        errors = []
        for route in self._routes.values():
            errors += errors_of(route.requests if self.seen.trouble else route.tail)
        return errors

    def _route_names(self) -> list[str]:
        if self.experiment == RECREATE or self.experiment.uses_client(self._layout):
            return []
        if self.experiment.writes:
            return [name for name in self._layout.usual_s if name in self.seen.requests]
        return list(self._layout.usual_s)

    def _is_refused(self) -> bool:
        """On a new copy, which has had no other load, a refusal is taken for an effect of the fault."""
        seen = self.seen
        has_lost_data = seen.corrupt or seen.vanished or (seen.journey is not None and seen.journey.result == "failed")
        if seen.is_first or seen.down or has_lost_data:
            return False
        if REFUSAL.search(seen.trouble):
            return True
        errors = self._deciding_errors()
        return bool(errors) and all(map(REFUSAL.search, errors))

    def _can_hang(self, route: str) -> bool:
        return can_hang(self.experiment, self._layout, route)

    @property
    def unchecked_writes(self) -> str:
        """Why the load's acknowledged writes could not be judged; empty if they were, or if it makes none.

        A finding does not change that, even one that explains it: the user may accept the finding.
        """
        journey = self.seen.journey
        if self.experiment.writes and not (self.seen.writes or journey):
            return "the acknowledged writes could not be checked"
        if journey is not None and (journey.result == "unknown" or DOUBTS in journey.counts):
            return f"the journey's writes could not be checked: {journey.why}"
        return ""

    @property
    def claim(self) -> str:
        """What this play could have refuted, as a clause."""
        seen = self.seen
        tested = {
            "the services come back": seen.services_checked,
            "the routes recover": any(route.tail for route in self._routes.values()),
            "no request hangs": any(self._can_hang(name) and route.during for name, route in self._routes.items()),
            "the routes work meanwhile": is_cache_outage(self.experiment, self._layout) and self.cells,
            "the store keeps the audit's own writes": seen.writes,
            "the journeys find their writes": seen.journey,
            "the data is kept": seen.kept or seen.vanished,
            "the SQLite files stay intact": seen.intact or seen.corrupt,
        }
        return listed([clause for clause, evidence in tested.items() if evidence])

    @property
    def evidence(self) -> dict[str, int]:
        """How many observations of each kind the claim rests on."""
        seen = self.seen
        counts = {
            "container": seen.services_checked,
            "request": sum(len({*route.during, *route.tail}) for route in self._routes.values()),
            "write": seen.journey.looked_at if seen.journey else 0,
            "file": len(seen.intact) + len(seen.corrupt),
        }
        if seen.writes is not None:
            counts["write"] += seen.writes.acknowledged
        return {kind: count for kind, count in counts.items() if count}

    @property
    def stays_broken(self) -> bool:
        return any(suspect.lasting for suspect in self.suspects)

    def _missing_evidence(self) -> str:
        if any(suspect.conclusive or suspect.lasting for suspect in self.suspects):
            return ""
        if self._slow_return:
            return f"{self._slow_return}, but the host was busy"
        if (why := self.unchecked_writes) and not self._reads_disagree():
            return why
        if not self.evidence:
            return "nothing was observed"
        routes = self._routes.values()
        if routes and not any(route.during for route in routes):
            return "no request was sent during the fault"
        if routes and not any(route.tail for route in routes):
            return "no request was sent after the fault"
        if self._overloaded():
            return "routes stayed slow afterwards, but the host was busy"
        return ""

    def _judge_files(self) -> None:
        title = self.experiment.title
        if damaged := self.seen.corrupt:
            what = (
                f"After {title}, {shortened(list(damaged))} fails SQLite's integrity check: {mode(damaged.values())}."
            )
            self.suspects.append(Suspect(f"corrupt:{self.experiment.service}", what, (self.experiment.service,)))
        for name, how in self.seen.vanished.items():
            owner = "the project" if name == "all" else name
            what = f"After 'compose down' and 'up', {owner} has lost its data: {how}."
            self._suspect_loss(Suspect(f"ephemeral:{name}", what, (name,)), name)
        for name, how in self.seen.lost_at_stop.items():
            what = f"When {name} is stopped and started again, {how}. Its volumes are kept."
            self.suspects.append(Suspect(f"loss:{name}", what, (name,)))
        for label, why in self.seen.doubts.items():
            self.untested.append(Untested(f"untested:{label}", f"when {title}: {why}", blocks=True))

    def _judge_writes(self) -> None:
        name, writes = self.experiment.service, self.seen.writes
        if writes is None or not writes.lost:
            return
        store = self._layout.services[name].store
        if store is not None and not store.keeps_data:
            self.excused.append(Excuse.CACHE.of(f"when {self.experiment.title}, {writes.summary}"))
        else:
            self._suspect_loss(
                Suspect(loss_id(self.experiment), f"When {self.experiment.title}, {writes.summary}.", (name,)), name
            )

    def _suspect_loss(self, suspect: Suspect, name: str) -> None:
        """Data of the audit's own is gone from a service. That matters only if the service is to keep data."""
        store = self._layout.store_of(name)
        if store is None or not store.may_be_a_cache:
            self.suspects.append(suspect)
            return
        why = f"{name} may be a cache or a store; label it {CACHE_LABEL}=true or false. {suspect.what}"
        self.untested.append(Untested(f"untested:{suspect.id}", why, blocks=True))

    def _judge_journey(self) -> None:
        for suspect in journey_suspects(self.experiment, self.seen.journey):
            self.suspects.append(suspect)
            if suspect.id.endswith(f":{WITHOUT_FAULT}"):
                self._note_failure_before("the journeys' check")
        if self._reads_disagree():
            name = self.experiment.name
            self.untested.append(Untested(f"untested:{name}", f"in {name}, {self.unchecked_writes}", blocks=True))

    def _reads_disagree(self) -> bool:
        """That may be a loss, so another play in which they agree does not make up for it."""
        journey = self.seen.journey
        return journey is not None and DISAGREEING in journey.counts and not REFUSAL.search(journey.why)

    def _note_failure_before(self, check: str) -> None:
        name = self.experiment.name
        why = f"{check} had failed before the fault of {name}, so it says nothing about that"
        self.untested.append(Untested(f"untested:before:{name}", why, blocks=True))

    def _judge_aftermath(self) -> None:
        """Only the worst symptom is a suspect, because it explains the others."""
        cause = self.experiment.service or "all"
        if self.experiment == RECREATE:
            cause = RECREATE.name
        if self.seen.down and self.seen.down.keys() <= self.seen.back_late.keys():
            self._judge_late_return(cause)
            return
        if self.seen.down:
            self._suspect_down(cause, self.seen.down)
            return
        last_requests = {name: route.tail for name, route in self._routes.items() if not route.is_starved()}
        if self.experiment.writes:
            # Some errors come with so many writes. Whether all requests recover is the question of the plain fault.
            last_requests = {name: tail for name, tail in last_requests.items() if len(errors_of(tail)) == len(tail)}
        failing = self._failing(last_requests, "at the end") | self.seen.redirected
        if failing and self.seen.back_late:
            self._judge_late_return(cause)
            return
        if failing:
            symptom = f"requests for {shortened(list(failing))} still fail"
            self._suspect_lasting(f"recovery:{cause}", symptom, list(failing), f" ({mode(failing.values())})")
            return
        if unseen := self._routes_that(Route.last_seen_failing):
            why = f"after {self.experiment.title}, {shortened(unseen)} had failed and was not requested again"
            self.untested.append(Untested(f"untested:recovery:{cause}", why, blocks=True))
        if slow := self._overloaded():
            symptom = f"requests for {shortened(slow)} still take over five times as long"
            if self.seen.busy_host:
                self.excused.append(Excuse.BUSY_HOST.of(f"after {self.experiment.title}, {symptom}"))
            else:
                self._suspect_lasting(f"overload:{cause}", symptom, slow)

    def _suspect_down(self, cause: str, down: Mapping[str, str]) -> None:
        for name in services_to_blame(cause, down):
            suspect = f"down:{name}" if name == cause else f"down:{name}:after:{cause}"
            self._suspect_lasting(suspect, f"{name} is still down", [name], f": {down[name]}")

    def _judge_late_return(self, cause: str) -> None:
        """Services were only coming back when their time was up."""
        took_s = {name: at_s - self.seen.healing_s for name, at_s in self.seen.back_late.items()}
        if self.seen.busy_while_recovering:
            self._slow_return = f"{shortened(list(took_s))} came back only after {max(took_s.values()):.0f} s"
            what = f"after {self.experiment.title}, {self._slow_return}"
            self.excused.append(Excuse.BUSY_HOST.of(what))
            # For a play that counts all the same, because it has shown something else.
            self.untested.append(Untested(f"untested:down:{min(took_s)}", f"{what} on a busy host", blocks=True))
        else:
            self._suspect_down(cause, {name: f"it needed {took:.0f} s to come back" for name, took in took_s.items()})

    def _overloaded(self) -> list[str]:
        if self.experiment.writes:  # the journeys then write far more often than when their usual time was measured
            return []
        return self._routes_that(Route.is_overloaded)

    def _routes_that(self, condition: Callable[[Route], bool]) -> list[str]:
        return [name for name, route in self._routes.items() if condition(route)]

    def _suspect_lasting(self, suspect: str, symptom: str, affected: Sequence[str], detail: str = "") -> None:
        what = f"After {self.experiment.title}, {symptom} {self.seen.waited_s:.0f} s later{detail}."
        if self.seen.is_final and NOT_RUNNING in detail:
            what = f"After {self.experiment.title}, {affected[0]} has exited, and nothing starts it again."
        is_conclusive = self._waited_in_full or self.experiment == RECREATE
        self.suspects.append(Suspect(suspect, what, tuple(affected), is_conclusive))

    def _failing(self, requests: Mapping[str, Sequence[Request]], when: str) -> dict[str, str]:
        """The most frequent error of each route that has more than a few."""
        failing = {}
        for name, sent in requests.items():
            errors = errors_of(sent)
            is_failing = len(errors) > ERRORS_MAX * len(sent)
            if is_failing and self._routes[name].failed_before():
                self._note_failure_before(name)
            elif is_failing:
                failing[name] = mode(errors)
            elif errors:
                what = f"in {self.experiment.name}, {len(errors)} of {len(sent)} requests for {name} failed {when}"
                self.excused.append(Excuse.RARE_ERRORS.of(what))
        return failing

    def _judge_waiting(self) -> None:
        if self.experiment.fault not in SILENT:
            return
        name, title = self.experiment.service, self.experiment.title
        routes: dict[Waiting, list[str]] = {waiting: [] for waiting in Waiting}
        at_the_entry = []
        for route_name, route in self._routes.items():
            if self._can_hang(route_name):
                routes[route.waiting()].append(route_name)
            elif route.waiting() is not Waiting.ENDED:
                at_the_entry.append(route_name)
        for waiting in (Waiting.HUNG, Waiting.RELEASED):
            routes[waiting] = self._without_bystanders(routes[waiting])
        if at_the_entry:
            self.excused.append(Excuse.ENTRY_SERVICE.of(f"while {title}, the requests sent to it wait"))
        if hung := routes[Waiting.HUNG]:
            what = f"requests for {shortened(hung)} hang: no timeout ends them within {self._timeout_s:g} s."
            self.suspects.append(Suspect(f"hang:{name}", f"While {title}, {what}", tuple(hung)))
        elif released := routes[Waiting.RELEASED]:
            what = f"While {title}, requests for {shortened(released)} wait until the fault ends."
            self.suspects.append(Suspect(f"hang:{name}", what, tuple(released), conclusive=False))
        if queued := routes[Waiting.QUEUED]:
            why = f"while {title}, requests for {shortened(queued)} either hung or queued behind calls that time out"
            self.untested.append(
                Untested(f"untested:hang:{name}", why, blocks=True, excused=(Excuse.QUEUEING.of(why),))
            )

    def _without_bystanders(self, waiting: list[str]) -> list[str]:
        """Of routes that wait, those that would do so without the audit's many requests for a health check's URL.
        Those that call the service come first: the others only queue behind them."""
        layout = self._layout
        links = {link for link in layout.links if link[1] == self.experiment.service}
        callers = [name for name in waiting if links & layout.links_of_route.get(name, links)]
        others = [name for name in waiting if name not in callers]
        if layout.health_routes.isdisjoint(waiting):
            return callers + others
        return callers + [name for name in others if name in layout.health_routes]

    def _judge_cache(self) -> None:
        if not is_cache_outage(self.experiment, self._layout):
            return
        during = {}
        for name, cell in self.cells.items():
            # Requests that hang are a finding of their own, and a health check is there to report an outage.
            if cell.effect != "hangs" and name not in self._layout.health_routes:
                during[name] = self._routes[name].during
        if failing := self._failing(during, "during the fault"):
            what = f"requests for {shortened(list(failing))} fail ({mode(failing.values())})"
            what = f"When {self.experiment.title}, {what}, although it is only a cache."
            self.suspects.append(Suspect(f"cache:{self.experiment.service}", what, tuple(failing)))

    def shows_timeouts(self, routes: Sequence[str]) -> bool:
        """Whether requests for each of these routes met the fault, and none hung."""
        return all(self._routes[name].times_out() for name in routes)

    @property
    def spoils_the_copy(self) -> bool:
        seen = self.seen
        # The id of a lost write may be given out again, while a cache still has the old item.
        has_lost_writes = bool(seen.journey and seen.journey.result != "ok") or bool(seen.lost_at_stop)
        return self.recovery_s() is None or has_lost_writes or bool(seen.corrupt or seen.vanished or seen.doubts)

    def recovery_s(self) -> float | None:
        """From the end of the fault until all services were healthy and no request failed; None if that never came."""
        if self.trouble or self.stays_broken:
            return None
        recovered_s = max(self.seen.healing_s, self.seen.healthy_s)
        for route in self._routes.values():
            failed_s = [request.sent_s for request in route.requests if request.error]
            recovered_s = max([recovered_s, *failed_s])
        return round(recovered_s - self.seen.healing_s, 1)

    def retries(self) -> Iterator[str]:
        """The callers that sent a dependency far more than usual during the fault."""
        if self.experiment.fault not in ("pause", "reset"):
            return  # under other faults, packets are not sent at all, or TCP repeats them by itself
        for (caller, name), rate in self.seen.rates.items():
            usual = self._layout.links.get((caller, name), 0.0)
            factor = rate / max(usual, IDLE_RATE)
            if factor >= AMPLIFIED:
                sends = f"{caller} sends {name} at least {factor:.1f} times as much"
                yield f"While {self.experiment.title}, {sends} ({rate:.0f} packets a second, usually {usual:.0f})."
