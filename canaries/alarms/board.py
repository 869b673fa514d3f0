"""Aggregates all canaries' probes into windows and evaluates alarms. Pure; the caller supplies the time."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase

from canaries.alarms.availability import Sample, Window, Windows
from canaries.alarms.conditions import Conditions
from canaries.alarms.endpoints import TOGETHER, EndpointAlarms, Left
from canaries.alarms.evaluation import (
    OF,
    REGIONAL,
    ZONE,
    Alarm,
    AlarmChange,
    Composite,
    RefusalRule,
    Rule,
    alarms_for,
    refusal_rules,
    region_rules,
    rules_for,
)
from canaries.alarms.findings import FindingRule, Findings
from canaries.alarms.health import Course, Policy, Turn
from canaries.alarms.outage import OUTAGE_S, TotalOutage
from canaries.alarms.runs import FailureRuns
from canaries.alarms.sources import SourceAlarms, WatchedSource
from canaries.alarms.usual import Usual
from canaries.alarms.watchdog import SwitchedAlarm, Watchdog
from canaries.model.config import CANARY, Endpoint
from canaries.model.counts import SourceReading, result_of
from reports.rundir.probes import Probe
from reports.rundir.vocabulary.alarms import BoardSettings, CustomAlarm

EDITION = 3
"""Of the rules by which built-in alarms fire and clear. A stored run is checked by those of its time."""


class AlarmBoard:
    """Counts probes in windows and evaluates alarms on each.

    Windows start at ``begin_s`` (boot clock) and wait ``grace_s`` for answers. ``judged`` gets each closed window
    before the alarms do. ``limits_ms`` are those of latency to count by. ``each`` is the word for a zone in names.

    The built-in alarms fire under ``threshold``, but for those whose names match ``disabled``. Those of endpoints go by
    their ``policies`` instead. With ``early``, a total outage fires those of zones before their windows end.
    ``rules`` add alarms, and so do ``sources``, a ``watchdog``, ``excusing`` (for client errors and throttles), and the
    conditions of ``endpoints``. ``others`` are about the monitor, and are switched by their owner, who may add more.
    ``usual`` is what the sources' alarms have learnt. ``findings`` are switched by the system's observer. The windows
    and alarms of an ``earlier`` board go on.
    """

    def __init__(
        self,
        zones: Iterable[str],
        begin_s: float,
        *,
        window_s: float,
        grace_s: float,
        threshold: float,
        each: str = ZONE,
        rules: Sequence[Rule] = (),
        excusing: bool = False,
        early: bool = False,
        watchdog: Watchdog | None = None,
        judged: Callable[[Window], object] = lambda window: None,
        endpoints: Sequence[Endpoint] = (),
        policies: Mapping[str, Policy] | None = None,
        sources: Sequence[WatchedSource] = (),
        limits_ms: Collection[float] = (),
        disabled: Collection[str] = (),
        others: Mapping[str, Alarm] | None = None,
        usual: Mapping[str, Usual] | None = None,
        findings: Sequence[FindingRule] = (),
        regions: Mapping[str, Sequence[str]] | None = None,
        earlier: AlarmBoard | None = None,
    ) -> None:
        self.zones = tuple(sorted(zones))
        self.each = each
        self.grace_s = grace_s
        self.threshold = threshold
        self.watchdog = watchdog
        self._judged = judged
        self.others: Mapping[str, Alarm] = {} if others is None else others
        self.windows: Windows = earlier.windows if earlier else Windows(begin_s, window_s, limits_ms)
        self.last: Window | None = earlier.last if earlier else None
        """The newest window that was judged."""
        self.own = bool(disabled) or any(rule.selection is None for rule in rules)
        """Whether its alarms on the canaries are others than the built-in ones."""
        self.regions = regions or {}
        """The zones of each, if there are several."""
        built_in = (*rules_for(self.zones, threshold, each), *region_rules(self.regions, threshold))
        self.built_in = _in_force(built_in, rules, disabled)
        self._sort(endpoints)
        self.findings = Findings(rule for rule in findings if rule.name in _in_force([rule], rules, disabled))
        self.policies = policies or {}
        self.endpoints: EndpointAlarms = EndpointAlarms(
            self.policies, self.windows.begin_s, window_s, threshold, earlier.endpoints if earlier else None
        )
        # A reload changes neither sources nor their rules.
        self.sources: SourceAlarms = (earlier and earlier.sources) or SourceAlarms(
            sources,
            rules,
            begin_s,
            window_s=window_s,
            threshold=threshold,
            canaries_fail=self.canaries_fail,
            usual=usual,
            disabled=disabled,
        )
        self.sources.canaries_fail = self.canaries_fail
        besides = refusal_rules(set(self.zones) - self.services.keys(), threshold) if excusing else ()
        self.alarms: tuple[Alarm, ...] = self._alarms_of([*rules, *besides], earlier)
        """Without those of sources, which come and go."""
        self._by_name = {alarm.rule.name: alarm for alarm in self.alarms}
        self._gathered: dict[str, Window] = earlier._gathered if earlier else {}
        """The unfinished longer windows of alarms on rare probes."""
        self._follow_failures(earlier, early=early)
        if earlier is not None:
            self._take_over(earlier)

    def _sort(self, endpoints: Sequence[Endpoint]) -> None:
        """Tell services from jobs, and set up the alarms on what the services' canaries find."""
        self.services = {endpoint.az: endpoint for endpoint in endpoints if endpoint.steps}
        self.jobs = {endpoint.az for endpoint in endpoints if endpoint.is_job}
        self.served = {zone for zone in self.zones if zone not in self.jobs}
        """The zones or endpoints that get requests."""
        self._service_of = {endpoint.az: endpoint.service for endpoint in endpoints if not endpoint.is_job}
        self.conditions = Conditions(self.services.values())

    def _follow_failures(self, earlier: AlarmBoard | None, *, early: bool) -> None:
        """Set up what dates the alarms of windows, and what fires them before their windows end."""
        timed = [alarm.rule for alarm in self._by_windows() if early]
        self._runs: FailureRuns = FailureRuns(timed, self.zones, earlier._runs if earlier else None)
        has_early_alarms = early and self.built_in and not self.policies and OF * self.windows.length_s > OUTAGE_S
        self._outage: TotalOutage | None = TotalOutage(self.zones) if has_early_alarms else None
        self._is_out = False

    def _alarms_of(self, rules: Sequence[Rule], earlier: AlarmBoard | None) -> tuple[Alarm, ...]:
        by_windows = [self._without_jobs(rule) for rule in rules if rule.selection is None]
        switched: list[Alarm] = []
        if self.policies:
            switched += map(SwitchedAlarm, self.built_in.values())
        else:
            by_windows = [*self.built_in.values(), *by_windows]
        of_sources = {alarms.rule.name: alarms for alarms in self.sources.rules}
        judging = alarms_for(by_windows, earlier.alarms if earlier else (), of_sources)
        own = self.watchdog.alarms if self.watchdog else ()
        return (*switched, *judging, *own, *self.conditions.alarms, *self.findings.alarms.values())

    def _without_jobs(self, rule: Rule) -> Rule:
        """A job counts only for a rule that names it."""
        is_on_all = not (rule.zone or rule.zones or isinstance(rule, Composite))
        return replace(rule, zones=tuple(sorted(self.served))) if self.jobs and is_on_all else rule

    def _by_windows(self) -> list[Alarm]:
        return [alarm for alarm in self.alarms if not isinstance(alarm, SwitchedAlarm)]

    def _take_over(self, earlier: AlarmBoard) -> None:
        self.conditions.take_over(earlier.conditions)
        if self.zones == earlier.zones:
            self._outage = earlier._outage
        for name in self._by_name.keys() & earlier.firing():
            self._by_name[name].firing = True

    def take(self, probe: Probe, *, counts: bool = True) -> None:
        """A probe that does not count, as in maintenance, still shows since when an outage lasts."""
        is_in_time = True
        if counts and probe.repeat is not True:
            result = result_of(probe.outcome, probe.status, probe.error)
            ms = None if probe.endpoint_az in self.jobs else probe.ms
            sample = Sample(probe.boot, probe.az, probe.endpoint_az, probe.op, probe.good, ms, result)
            is_in_time = self.windows.add(sample)
        if is_in_time and self.watchdog is not None:
            self.watchdog.probed(probe.az, probe.endpoint_az)
        if counts:
            self._runs.take(probe)
        self.conditions.take(probe)
        if probe.endpoint_az in self.policies and is_in_time:
            self.endpoints.take(probe, counts=counts)
        if self._outage is not None:
            self._is_out = self._outage.take(probe) and counts

    def read(self, reading: SourceReading, *, counts: bool = True) -> list[AlarmChange]:
        """Take a source's next reading, without the canaries' requests; return the alarms that fired or cleared."""
        changes = self.sources.take(reading) if counts else []
        if self.watchdog is not None:
            self.watchdog.read(reading.source, self._fault_of(reading))
        return changes

    def _fault_of(self, reading: SourceReading) -> str:
        """Why a reading does not show that its source works; empty if it does."""
        source = self.sources.sources[reading.source]
        if reading.problem or reading.counts or reading.counts.probes:
            return reading.problem
        if reading.counts.is_catching_up:
            return ""
        if reading.counts.earlier:
            return "has only requests that are over five minutes old: look at its clock and its time zone"
        if source.needs_requests:
            return "counts no request"
        if reading.counts.probes is None or self.canaries_fail(source) is not False:
            return ""
        intervals_s = [self.policies[name].interval_s for name in self.zones_of(source) if name in self.policies]
        # Probes are rare, and a web server may keep lines in a buffer for minutes.
        patience_s = OF * (self.windows.length_s + max(intervals_s, default=0.0))
        if self.sources.unseen_s[source.name] < patience_s:
            return ""
        return "no longer has the canaries' own requests, although they are answered"

    def zones_of(self, source: WatchedSource) -> set[str]:
        """The zones or endpoints that may have the same outages as a source's customers."""
        named = self._named_by(source)
        return named or {name for name in self.served if source.is_about(self._service_of.get(name, ""))}

    def _named_by(self, source: WatchedSource) -> set[str]:
        services = self._service_of.items() if source.service else ()
        return {name for name, service in services if source.service in (service, name)}

    def zones_of_service(self, service: str) -> set[str]:
        """Those that are not known to be of another."""
        return self.zones_of(WatchedSource("", service))

    def service_of(self, rule: Rule) -> str:
        """The service that an alarm is about, if the user has said it."""
        return self._service_of.get(rule.zone or "") or self.sources.service_of(rule)

    def canaries_fail(self, source: WatchedSource, since_s: float = -math.inf) -> bool | None:
        """Whether the canaries that are beside a source fail; None if that is not plain from their probes since."""
        if self.policies:
            return self.endpoints.do_fail(self.zones_of(source), since_s)
        windows = [*filter(None, [self.last]), *self.windows.unfinished(math.inf)]
        shares = [share for window in windows for zone in self.zones if (share := window.of_zone(zone)) is not None]
        return min(shares) < self.threshold if shares else None

    def tick(self, now_s: float) -> list[AlarmChange]:
        """Close finished windows and evaluate the alarms on them; return the alarms that fired or cleared."""
        changes = self._early_changes(now_s) + self.conditions.tick(now_s)
        if self.policies:
            changes += [change for name, turn in self.endpoints.tick(now_s) for change in self._turn(name, turn, now_s)]
        for window in self.windows.close(now_s, self.grace_s):
            self.last = window
            self._judged(window)
            changes += self._evaluate(window)
        return changes + (self.watchdog.tick(now_s) if self.watchdog else [])

    def _early_changes(self, now_s: float) -> list[AlarmChange]:
        """On a total outage, fire now the alarms that its windows would fire later, so receivers are notified once."""
        is_out, self._is_out = self._is_out, False
        if not is_out:
            return []
        covering = [name for name, rule in self.built_in.items() if rule.zone is None or len(self.zones) == 1]
        why = f"every probe has failed for {OUTAGE_S:g} s"
        changes = [change for name in covering for change in self._by_name[name].switch(True, now_s, why)]
        return [self._runs.timed(change._replace(began_s=now_s - OUTAGE_S), OUTAGE_S) for change in changes]

    def alarm_name(self, endpoint: str) -> str:
        """That of the built-in alarm of an endpoint, or of all together."""
        return REGIONAL if endpoint == TOGETHER else f"cfa-{self.each}-{endpoint}"

    def _turn(self, endpoint: str, turn: Turn, now_s: float) -> Iterator[AlarmChange]:
        if (name := self.alarm_name(endpoint)) in self.built_in:
            for change in self._by_name[name].switch(turn.is_on, now_s, turn.why):
                yield change._replace(shares=turn.shares, began_s=turn.course.began_s, ended_s=turn.course.ended_s)

    def _evaluate(self, window: Window) -> list[AlarmChange]:
        changes: list[AlarmChange] = []
        errors: dict[str, Exception] = {}
        for alarm in self._by_windows():
            try:
                own = self._window_of(alarm.rule, window)
                if own is not None and (change := alarm.take(own)):
                    changes.append(self._runs.timed(change, own.end_s - own.begin_s))
            except Exception as error:  # one broken rule must not silence the others
                if self.watchdog is None:
                    raise
                errors[alarm.rule.name] = error
        return changes + (self.watchdog.evaluated(window.end_s, errors) if self.watchdog else [])

    def _window_of(self, rule: Rule, window: Window) -> Window | None:
        """The window for a rule to judge now. For rare probes it is made of several, and None until it is whole."""
        scope = [rule.zone] if rule.zone else rule.zones or self.zones
        length_s = min((self.policies[name].window_s for name in scope if name in self.policies), default=0.0)
        if length_s <= self.windows.length_s or isinstance(rule, Composite):
            return window
        gathered = self._gathered.setdefault(rule.name, Window(window.begin_s, window.begin_s))
        gathered.extend(window, scope)
        return self._gathered.pop(rule.name) if gathered.end_s - gathered.begin_s >= length_s else None

    def present(self, rule: Rule) -> Window | None:
        """The newest figures by which one can tell which endpoints an alarm is about."""
        if self.policies and rule.name == REGIONAL and rule.name in self.built_in:
            return self.endpoints.present(CANARY)
        return self.last

    def resume(
        self,
        windows: Sequence[Window],
        firing: Iterable[str],
        dead: Collection[str] = (),
        courses: Mapping[str, Course] | None = None,
        cleared_s: Mapping[str, float] | None = None,
        left_s: float | None = None,
    ) -> None:
        """Restore the alarms' state after a restart from the last evaluated windows and the alarms left firing.

        Windows are on the clock of this board's own. Each alarm forgets those that are too old for it. Alarms that
        can no longer fire (``dead``) inherit nothing, because no later window could clear them. ``courses`` are those
        of open incidents, by alarm; ``cleared_s`` is when the alarm of each endpoint has last cleared. Nobody
        has watched since ``left_s``.
        """
        on, begin_s = set(firing).difference(dead), self.windows.begin_s
        self.sources.resume(on - self._by_name.keys() - self.others.keys(), begin_s)
        for alarm in self.alarms:
            oldest_s = math.inf if alarm.rule.name in dead else begin_s - alarm.rule.look_back_s(self.windows.length_s)
            for window in windows:
                if window.end_s > oldest_s:
                    alarm.take(window)
            alarm.firing = alarm.rule.name in on
        # Also without endpoints: a monitor may learn them only from its places.
        names = {endpoint: self.alarm_name(endpoint) for endpoint in (TOGETHER, *self.zones)}
        known = courses or {}
        open_ones = {endpoint: known.get(name, Course(begin_s)) for endpoint, name in names.items() if name in on}
        recent = [window for window in windows if window.end_s > begin_s - (OF + 1) * self.windows.length_s]
        self.endpoints.resume(recent, Left(open_ones, cleared_s or {}, left_s))

    @property
    def look_back_s(self) -> float:
        """The age in seconds of the oldest window that can still affect any alarm."""
        return max(alarm.rule.look_back_s(self.windows.length_s) for alarm in self.alarms)

    def described(self) -> BoardSettings:
        """The settings needed to check the alarms after the run."""
        own = [CustomAlarm(name=alarm.rule.name, az=alarm.rule.zone) for alarm in self.alarms] if self.own else None
        refusals = {alarm.rule.name: alarm.rule.zone for alarm in self.alarms if isinstance(alarm.rule, RefusalRule)}
        conditions = {alarm.rule.name: alarm.rule.zone for alarm in self.conditions.alarms}
        return {
            "edition": EDITION,
            "begin_boot": self.windows.begin_s,
            "window_s": self.windows.length_s,
            "grace_s": self.grace_s,
            "threshold": self.threshold,
            "zones": list(self.zones),
            **({"regions": self.regions} if self.regions else {}),
            **({} if own is None else {"alarms": own}),
            **({"refusal_alarms": refusals} if refusals else {}),
            **({"watchdog_alarms": [alarm.rule.name for alarm in self.watchdog.alarms]} if self.watchdog else {}),
            **({"condition_alarms": conditions} if conditions else {}),
            **({"steps": {name: dict(one.steps) for name, one in self.services.items()}} if self.services else {}),
            **({"limits_ms": self.windows.limits_ms} if self.windows.limits_ms else {}),
            **({"outage_s": OUTAGE_S} if self._outage else {}),
            **({"policies": self._described_policies()} if self.policies else {}),
            **({"sources": [one._asdict() for one in self.sources.sources.values()]} if self.sources.sources else {}),
        }

    def _described_policies(self) -> list[dict[str, object]]:
        """Each policy once, with its endpoints."""
        endpoints: dict[Policy, list[str]] = {}
        for name, policy in self.policies.items():
            endpoints.setdefault(policy, []).append(name)
        return [{**policy._asdict(), "endpoints": names} for policy, names in endpoints.items()]

    def all_alarms(self) -> list[Alarm]:
        """With those that come and go."""
        return [*self.alarms, *self.sources, *self.others.values()]

    def rules(self) -> list[Rule]:
        """Those of all alarms that can fire. One that makes an alarm for each table or route stands for these."""
        of_sources = [alarms.rule for alarms in self.sources.rules if alarms.selection.by]
        return [*of_sources, *(alarm.rule for alarm in (*self.sources, *self.alarms, *self.others.values()))]

    def firing(self) -> list[str]:
        """Names of the alarms that are on."""
        return [alarm.rule.name for alarm in self.all_alarms() if alarm.firing]


def _in_force(built_in: Iterable[Rule], own: Sequence[Rule], disabled: Collection[str]) -> dict[str, Rule]:
    """By name, the built-in rules that the user has neither replaced nor disabled."""
    replaced = {rule.name for rule in own}
    return {
        rule.name: rule
        for rule in built_in
        if rule.name not in replaced and not any(fnmatchcase(rule.name, pattern) for pattern in disabled)
    }
