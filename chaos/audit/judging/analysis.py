"""Reads the evidence of one run of an experiment: what is suspect, what is excused, and what stays open. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from statistics import mode

from blackstart._shared.phrases import capitalised, listed, shortened
from blackstart.excuses import Excused
from chaos.audit.judging import excuses
from chaos.audit.judging.ending import Ending, Sign, Symptom
from chaos.audit.judging.errors import errors_of, is_of_a_login, is_refusal
from chaos.audit.judging.excuses import Diagnosis, Effect, Ruling
from chaos.audit.judging.observation import Exposure, Observation
from chaos.audit.judging.routes import STUCK_S, Route, Waiting, baselines_for, has_failed_before
from chaos.audit.judging.suspects import Suspect, down_id, journey_suspects, loss_id, may_hide_a_loss, stated_suspect
from chaos.audit.model.layout import LOADED_RATE, Layout, Traffic
from chaos.audit.planning.effects import LIMITS, LIMITS_AFTER_A_SURGE, LIMITS_UNDER_WRITES, can_hang, is_cache_outage
from chaos.audit.planning.series import RECREATE, SILENT, Experiment
from chaos.systems.troubles import Cause
from loadgen.urls import routes_of
from reports.judges.audit import WITHOUT_FAULT, Cell, Untested
from reports.judges.checkers.application_writes import DISAGREEING, DOUBTS
from reports.judges.checkers.workloads.journey import LATE, NEVER_FINISHED
from reports.judges.harm.baseline import Baselines, between
from reports.judges.harm.work import is_work, work_route

ENDS_OF_WORK = {NEVER_FINISHED: "never finished", LATE: "late"}
AMPLIFIED = 2.0
IDLE_RATE = 2.0
"""Packets a second that a link is taken to have at least, or any retry on an idle one would seem a storm."""
KIND_OF_SIGN = {Sign.FAILING: "recovery", Sign.TIMING_OUT: "recovery", Sign.OVERLOADED: "overload"}
"""The kind of finding that a symptom of routes is. That of a service is ``down``."""


def ending_of(experiment: Experiment, layout: Layout, seen: Observation) -> Ending:
    """The evidence on whether the project has recovered from an experiment's fault."""
    if experiment.surge is not None:
        # Its load is far above that of discovery, so only the time before the surge shows what is usual.
        baselines: Baselines | None = Baselines.of(between(seen.requests, 0.0, seen.injected_s - STUCK_S))
        return Ending(baselines, seen.requests, seen.healing_s, seen.ended_s, LIMITS_AFTER_A_SURGE, seen.services)
    usual = {route: layout.baseline[route] for route in _judged_routes(experiment, layout, seen)}
    baselines = None
    if usual:
        # With the journeys as the only load, they write far more often than when their usual time was measured.
        baselines = baselines_for(usual, seen, judges_latency=not experiment.writes)
    return Ending(
        baselines,
        {route: seen.requests.get(route, []) for route in usual},
        seen.healing_s,
        seen.ended_s,
        LIMITS_UNDER_WRITES if experiment.writes else LIMITS,
        seen.services,
        experiment.service,
        seen.answers_without_load,
    )


def _judged_routes(experiment: Experiment, layout: Layout, seen: Observation) -> list[str]:
    if experiment == RECREATE or experiment.uses_client(layout):
        return []
    if experiment.writes:
        return [route for route in layout.baseline if route in seen.requests]
    return list(layout.baseline)


def _is_of_a_journey(route: str, traffic: Traffic) -> bool:
    if traffic.locustfile:
        return False  # its requests may have no timeout, and would pass for polling
    return bool(traffic.journeys) and route not in routes_of(list(traffic.urls))


class Analysis:
    """The analysis of one run of an experiment: its suspects, and the claim that it could have refuted.

    A request hangs after ``timeout_s``, and the project has ``recovery_s`` to come back.
    """

    def __init__(
        self, experiment: Experiment, layout: Layout, seen: Observation, timeout_s: float, recovery_s: float
    ) -> None:
        self.experiment = experiment
        self.seen = seen
        self._layout = layout
        self._timeout_s = timeout_s
        self._waited_in_full = seen.services.is_final or seen.waited_s >= recovery_s
        self._ending = ending_of(experiment, layout, seen)
        usual_s = layout.usual_s
        self._routes = {
            name: Route(name, usual_s[name], seen, timeout_s, may_poll=_is_of_a_journey(name, layout.traffic))
            for name in self._ending.requests
        }
        self.cells: dict[str, Cell] = {}
        if not experiment.writes:
            self.cells = {name: self._cell(name, route) for name, route in self._routes.items()}
        self.suspects: list[Suspect] = []
        self.excused: list[Excused] = []
        self.untested: list[Untested] = []
        self.doubt: Untested | None = None
        """Why it is not known whether the project has recovered. Unlike ``untested``, another run can settle that."""
        self._has_recovered = False
        refusals = excuses.ruling_on_refusals(seen, self._deciding_errors())
        self.is_refused = refusals.effect is not Effect.COUNTS
        """Whether the load has used up something, such as the logins of a day, so that the copy is of no more use."""
        if self.is_refused:
            self.trouble = f"the application turns the load away, as at a rate limit ({self._commonest_error()})"
            if is_of_a_login(self._commonest_error()):
                self.trouble += ". A journey that sends a token needs no login"
            self.excused += refusals.record(f"in {experiment.name}, {self.trouble}")
            return
        if not seen.trouble:
            self._judge_files()
            self._judge_writes()
            self._judge_journey()
            self._judge_stated()
            self._judge_waiting()
            self._judge_cache()
            self._judge_recovery()
        self.trouble = seen.trouble or self._missing_evidence()
        if seen.trouble and (error := self._commonest_error()) not in seen.trouble:
            self.trouble += f" (the load's commonest error: {error})"

    def _commonest_error(self) -> str:
        """Of the requests that decide; without any, that of a journey outside the load."""
        errors = self._deciding_errors()
        return mode(errors) if errors else self.seen.journey_error

    def _deciding_errors(self) -> list[str]:
        errors = []
        for name, route in self._routes.items():
            errors += errors_of(route.requests if self.seen.trouble else self._ending.latest(name))
        return errors

    def _cell(self, name: str, route: Route) -> Cell:
        cell = route.cell(can_hang=self._can_hang(name))
        if not is_work(name):
            return cell
        # What became of a job shows only after the fault.
        findings = self.seen.journey.findings if self.seen.journey else []
        fates = {finding["fate"] for finding in findings if work_route(finding["request"]) == name}
        if ends := [word for fate, word in ENDS_OF_WORK.items() if fate in fates]:
            return Cell("errors", f"some {listed(ends)}", cell.requests)
        return cell if cell.requests else Cell("unknown", "none done meanwhile")

    def _can_hang(self, route: str) -> bool:
        return can_hang(self.experiment, self._layout, route)

    # What the run has shown.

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
    def exposures(self) -> Mapping[str, Exposure]:
        """By journey. What meets a fault of a worker's link is a write's job, and not its request."""
        caller, exposures = self.experiment.caller, self.seen.exposures
        awaited = {journey: exposure for journey, exposure in exposures.items() if exposure.done is not None}
        if caller not in self._layout.workers or not awaited:
            return exposures
        # A worker that calls even without a job may have had all its hits there.
        calls_when_idle = self._layout.idle.get((caller, self.experiment.service), 0.0) >= LOADED_RATE
        struck = 0 if calls_when_idle else self.seen.hits // len(awaited)
        return {journey: Exposure(one.attempted, one.done or 0, struck) for journey, one in awaited.items()}

    @property
    def claim(self) -> str:
        """What this run could have refuted, as a clause."""
        seen = self.seen
        tested = {
            "the services come back": seen.services.checked,
            "the routes recover": any(route.after for route in self._routes.values()),
            "no request hangs": any(self._can_hang(name) and route.during for name, route in self._routes.items()),
            "the routes work meanwhile": is_cache_outage(self.experiment, self._layout) and self.cells,
            "the store keeps the audit's own writes": seen.writes,
            "the journeys find their writes": seen.journey,
            "the locustfile's checks hold": any(check.result == "ok" for check in seen.stated),
            "the data is kept": seen.stored.kept or seen.stored.vanished,
            "the SQLite files stay intact": seen.stored.intact or seen.stored.corrupt,
        }
        return listed([clause for clause, evidence in tested.items() if evidence])

    @property
    def evidence(self) -> dict[str, int]:
        """How many observations of each kind the claim rests on."""
        seen = self.seen
        counts = {
            "container": seen.services.checked,
            "request": sum(len(route.during) + len(route.after) for route in self._routes.values()),
            "write": seen.journey.looked_at if seen.journey else 0,
            "file": len(seen.stored.intact) + len(seen.stored.corrupt),
        }
        if seen.writes is not None:
            counts["write"] += seen.writes.acknowledged
        return {kind: count for kind, count in counts.items() if count}

    def _missing_evidence(self) -> str:
        """Why the run proves nothing. One with a suspect counts, and has gaps for what it lacks."""
        why = self._what_it_lacks()
        if not any(suspect.conclusive or suspect.lasting for suspect in self.suspects):
            return why
        if why and not self.unchecked_writes:  # those have a gap of their own
            name = self.experiment.name
            self.untested.append(Untested(f"untested:{name}", f"in {name}, {why}", blocks=True))
        return ""

    def _what_it_lacks(self) -> str:
        if (why := self.unchecked_writes) and not self._reads_disagree():
            return why
        if not (self.evidence or self.suspects):
            return "nothing was observed"
        routes = self._routes.values()
        if routes and not any(route.during for route in routes):
            return "no request was sent during the fault"
        return ""

    def shows_timeouts(self, routes: Sequence[str]) -> bool:
        """Whether requests for each of these routes met the fault, and none hung."""
        return all(name in self._routes and self._routes[name].times_out() for name in routes)

    @property
    def dirties_the_copy(self) -> bool:
        seen, stored = self.seen, self.seen.stored
        # The id of a lost write may be given out again, while a cache still has the old item.
        has_lost_writes = self._may_have_lost_writes() or bool(stored.lost_at_stop)
        is_in_doubt = bool(stored.doubts or seen.services.uncounted)
        is_damaged = bool(stored.corrupt or stored.vanished) or any(check.result == "failed" for check in seen.stated)
        return self.recovery_s() is None or has_lost_writes or is_in_doubt or is_damaged

    def _may_have_lost_writes(self) -> bool:
        """A job that a worker has dropped has never had a place in a store."""
        if self.seen.journey is None or self.seen.journey.result == "ok":
            return False
        are_jobs = {suspect.kind for suspect in self.suspects} == {"unfinished"}
        return not are_jobs or bool(self.unchecked_writes) or self.experiment.fault == "power-off"

    def recovery_s(self) -> float | None:
        """From the end of the fault until all routes, services and workers were healthy; None if that never came."""
        if self.trouble or not self._has_recovered:
            return None
        return self._ending.recovery_s()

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

    # Data.

    def _judge_files(self) -> None:
        title, stored = self.experiment.title, self.seen.stored
        if damaged := stored.corrupt:
            what = (
                f"After {title}, {shortened(list(damaged))} fails SQLite's integrity check: {mode(damaged.values())}."
            )
            self.suspects.append(Suspect(f"corrupt:{self.experiment.service}", what, (self.experiment.service,)))
        for name, how in stored.vanished.items():
            owner = "the project" if name == "all" else name
            what = f"After 'compose down' and 'up', {owner} has lost its data: {how}."
            self._judge_loss(Suspect(f"ephemeral:{name}", what, (name,)), name, how)
        for name, how in stored.lost_at_stop.items():
            what = f"When {name} is stopped and started again, {how}. Its volumes are kept."
            self.suspects.append(Suspect(f"loss:{name}", what, (name,)))
        uncounted = {f"workers:{queue}": why for queue, why in self.seen.services.uncounted.items()}
        for label, why in (stored.doubts | uncounted).items():
            self.untested.append(Untested(f"untested:{label}", f"when {title}: {why}", blocks=True))

    def _judge_writes(self) -> None:
        name, writes = self.experiment.service, self.seen.writes
        if writes is not None and writes.lost:
            what = f"When {self.experiment.title}, {writes.summary}."
            self._judge_loss(Suspect(loss_id(self.experiment), what, (name,)), name, writes.summary)

    def _judge_loss(self, suspect: Suspect, service: str, loss: str) -> None:
        ruling = excuses.ruling_on_lost_writes(service, self._layout.store_of(service))
        self.excused += ruling.record(f"when {self.experiment.title}, {loss}")
        if ruling.effect is Effect.COUNTS:
            self.suspects.append(suspect)
        elif ruling.effect is Effect.LEAVES_OPEN:
            self.untested.append(Untested(f"untested:{suspect.id}", f"{ruling.advice}. {suspect.what}", blocks=True))

    def _judge_journey(self) -> None:
        for suspect in journey_suspects(self.experiment, self._layout, self.seen):
            if (ruling := excuses.ruling_on_writes(suspect, self.seen.host)).effect is not Effect.COUNTS:
                self.excused += ruling.record(suspect.what)
                why = f"{ruling.advice}. {suspect.what}"
                self.untested.append(Untested(f"untested:{suspect.id}", why, blocks=True))
                continue
            self.suspects.append(suspect)
            if suspect.id.endswith(f":{WITHOUT_FAULT}"):
                self._note_failure_before("the journeys' check")
            if may_hide_a_loss(suspect, self.experiment, self._layout, self.seen):
                why = f"while a worker drops jobs, it cannot be seen whether {self.experiment.service} loses writes too"
                self.untested.append(Untested(f"untested:{self.experiment.name}", why, blocks=True))
        if caches := self._caches_in_the_way():
            why = f"{listed(caches)} may hide a loss from the locustfile; make its writes a --journey instead"
            self.untested.append(Untested("untested:caches", why, blocks=True))
        if self._reads_disagree():
            name = self.experiment.name
            self.untested.append(Untested(f"untested:{name}", f"in {name}, {self.unchecked_writes}", blocks=True))

    def _caches_in_the_way(self) -> list[str]:
        """Those that a locustfile's final reads may have come from. Only for journeys are they emptied."""
        layout, journey = self._layout, self.seen.journey
        store = layout.store_of(self.experiment.service)
        if not (layout.traffic.locustfile and journey and store and store.keeps_data):
            return []
        return [name for name, service in layout.services.items() if service.store and service.store.cache]

    def _judge_stated(self) -> None:
        name = self.experiment.name
        for check in self.seen.stated:
            if check.result == "failed":
                self.suspects.append(stated_suspect(self.experiment, check, self.seen.injected_s))
            elif check.result == "unknown":
                why = f"in {name}, the check {check.name} is undecided: {check.why}"
                self.untested.append(Untested(f"untested:check:{check.name}", why, blocks=True))

    def _reads_disagree(self) -> bool:
        """That may be a loss, so another run in which they agree does not make up for it."""
        journey = self.seen.journey
        return journey is not None and DISAGREEING in journey.counts and not is_refusal(self.seen.journey_error)

    def _note_failure_before(self, check: str) -> None:
        name = self.experiment.name
        why = f"{check} had failed before the fault of {name}, so it says nothing about that"
        self.untested.append(Untested(f"untested:before:{name}", why, blocks=True))

    # Recovery.

    def _judge_recovery(self) -> None:
        symptoms = [*self._ending.symptoms(), *self._redirects()]
        reached = self._layout.reached() if self._routes else ()
        diagnosis = excuses.diagnose(symptoms, self.seen.host, reached)
        self._has_recovered = diagnosis.has_recovered
        for symptom, ruling in diagnosis.passing:
            self.excused += ruling.record(self._in_words(symptom))
        for symptom in diagnosis.counting:
            self._suspect_lasting(symptom)
        self.doubt = self._doubt_in(diagnosis)

    def _redirects(self) -> Iterator[Symptom]:
        if redirected := self.seen.redirected:
            clause = f"requests for {shortened(list(redirected))} still fail"
            yield Symptom(Sign.FAILING, tuple(redirected), clause, error=mode(redirected.values()))

    @property
    def _cause(self) -> str:
        """What the id of a lasting finding names."""
        if self.experiment == RECREATE:
            return RECREATE.name
        return self.experiment.service or "all"

    def _in_words(self, symptom: Symptom) -> str:
        return f"after {self.experiment.title}, {symptom.clause} {self.seen.waited_s:.0f} s later{symptom.detail}"

    def _suspect_lasting(self, symptom: Symptom) -> None:
        if symptom.trouble is None:
            suspect = f"{KIND_OF_SIGN[symptom.sign]}:{self._cause}"
            if not self._without_earlier_failures(symptom.affected):
                return
        else:
            (name,) = symptom.affected
            suspect = down_id(name, self._cause)
        what = f"{capitalised(self._in_words(symptom))}."
        if self.seen.services.is_final and symptom.trouble and symptom.trouble.cause is Cause.NOT_RUNNING:
            what = f"After {self.experiment.title}, {symptom.affected[0]} has exited, and nothing starts it again."
        is_conclusive = self._waited_in_full or self.experiment == RECREATE
        # The journeys may have shown the same, by the work that a worker has left undone.
        for same in [other for other in self.suspects if other.id == suspect and other.symptom is None]:
            self.suspects.remove(same)
            what, is_conclusive = f"{what} {same.what}", True
        self.suspects.append(Suspect(suspect, what, symptom.affected, is_conclusive, symptom))

    def _without_earlier_failures(self, routes: Sequence[str]) -> list[str]:
        """Those of some failing routes that worked until the fault. The others are gaps."""
        blamed = []
        for name in routes:
            if name in self._routes and has_failed_before(self.seen, name, self._layout.baseline[name]):
                self._note_failure_before(name)
            else:
                blamed.append(name)
        return blamed

    def _doubt_in(self, diagnosis: Diagnosis) -> Untested | None:
        if diagnosis.open is None:
            return None
        symptom, ruling = diagnosis.open
        what = self._in_words(symptom)
        return Untested(self._label_of(symptom, ruling), f"{what}; {ruling.advice}", True, ruling.record(what))

    def _label_of(self, symptom: Symptom, ruling: Ruling) -> str:
        if symptom.trouble is not None and self.suspects:
            return f"untested:down:{symptom.affected[0]}"
        if ruling == excuses.BUSY_HOST:
            return f"untested:{self.experiment.name}"
        return f"untested:recovery:{self._cause}"

    # During the fault.

    def _judge_waiting(self) -> None:
        if self.experiment.fault not in SILENT:
            return
        name, title = self.experiment.service, self.experiment.title
        counting: defaultdict[Waiting, list[str]] = defaultdict(list)
        excused: defaultdict[Ruling, list[str]] = defaultdict(list)
        for route_name, route in self._routes.items():
            # Work has no request of its own that could wait. Its reads have their route.
            if is_work(route_name) or (waiting := route.waiting()) is Waiting.ENDED:
                continue
            ruling = excuses.ruling_on_waiting(waiting, can_hang=self._can_hang(route_name))
            if ruling.effect is Effect.COUNTS:
                counting[waiting].append(route_name)
            else:
                excused[ruling].append(route_name)
        if hung := self._without_bystanders(counting[Waiting.HUNG]):
            what = f"requests for {shortened(hung)} hang: no timeout ends them within {self._timeout_s:g} s."
            self.suspects.append(Suspect(f"hang:{name}", f"While {title}, {what}", tuple(hung)))
        elif released := self._without_bystanders(counting[Waiting.RELEASED]):
            what = f"While {title}, requests for {shortened(released)} wait until the fault ends."
            self.suspects.append(Suspect(f"hang:{name}", what, tuple(released), conclusive=False))
        for ruling, routes in excused.items():
            if ruling.effect is Effect.PASSES:
                self.excused += ruling.record(f"while {title}, the requests sent to it wait")
            else:
                why = (
                    f"while {title}, requests for {shortened(routes)} either hung or queued behind calls that time out"
                )
                self.untested.append(Untested(f"untested:hang:{name}", why, True, ruling.record(why)))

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
        errors = {}
        for name, cell in self.cells.items():
            # Requests that hang are a finding of their own, and a health check is there to report an outage.
            if cell.effect != "hangs" and name not in self._layout.health_routes and self._fails_meanwhile(name):
                errors[name] = cell.error
        if failing := self._without_earlier_failures(list(errors)):
            what = f"requests for {shortened(failing)} fail ({mode(errors[name] for name in failing)})"
            what = f"When {self.experiment.title}, {what}, although it is only a cache."
            self.suspects.append(Suspect(f"cache:{self.experiment.service}", what, tuple(failing)))

    def _fails_meanwhile(self, route: str) -> bool:
        assert self._ending.baselines is not None
        baseline = self._ending.baselines.of_route(route)
        failures = baseline.tally(self._routes[route].during)._replace(slow=0)
        if baseline.explains(failures):
            return False
        ruling = excuses.ruling_on_errors_without_a_cache(failures)
        what = f"{failures.failed} of {failures.requests} requests for {route} failed during the fault"
        self.excused += ruling.record(f"in {self.experiment.name}, {what}")
        return ruling.effect is Effect.COUNTS
