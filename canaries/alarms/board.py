"""Aggregates all canaries' probes into windows and evaluates alarms. Pure; the caller supplies the time."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from fnmatch import fnmatchcase

from canaries.alarms.availability import Sample, Window, Windows
from canaries.alarms.evaluation import (
    OF,
    REGIONAL,
    ZONE,
    Alarm,
    AlarmChange,
    RefusalRule,
    Rule,
    alarms_for,
    refusal_rules,
    rules_for,
)
from canaries.alarms.outage import OUTAGE_S, TotalOutage
from canaries.alarms.watchdog import Watchdog
from canaries.conditions import Conditions
from canaries.config import Endpoint
from canaries.sources.counts import result_of
from reports.rundir.probes import Probe


class AlarmBoard:
    """Counts probes in windows and evaluates alarms on each. Windows start at ``begin_s`` (boot clock) and wait
    ``grace_s`` for answers. ``each`` is the word for a zone in alarm names. ``rules`` come beside the built-in
    ones at ``threshold``, but for those whose names match ``disabled``. ``judged`` gets each closed window before the
    alarms do. ``excusing`` adds alarms for client errors and throttles, a ``watchdog`` its own. With ``early``, a total
    outage fires the built-in alarms before their windows end. ``services`` are the endpoints other than DynamoDB's;
    ``limits_ms`` are those of latency to count by. The windows and alarms of an ``earlier`` board go on."""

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
        services: Sequence[Endpoint] = (),
        limits_ms: Collection[float] = (),
        disabled: Collection[str] = (),
        earlier: AlarmBoard | None = None,
    ) -> None:
        self.zones = tuple(sorted(zones))
        self.each = each
        self.grace_s = grace_s
        self.threshold = threshold
        self._judged = judged
        self.windows = Windows(begin_s, window_s, limits_ms)
        self.own = bool(rules or disabled)
        """Whether its alarms are others than the built-in ones."""
        replaced = {rule.name for rule in rules}
        self.built_in = {
            rule.name: rule
            for rule in rules_for(self.zones, threshold, each)
            if rule.name not in replaced and not any(fnmatchcase(rule.name, pattern) for pattern in disabled)
        }
        self.services = {endpoint.az: endpoint for endpoint in services}
        self.conditions = Conditions(services)
        besides = refusal_rules(set(self.zones) - self.services.keys(), threshold) if excusing else ()
        self.watchdog = watchdog
        self.alarms: tuple[Alarm, ...] = alarms_for(
            [*self.built_in.values(), *rules, *besides], earlier.alarms if earlier else ()
        )
        self.alarms += watchdog.alarms if watchdog else ()
        self.alarms += self.conditions.alarms
        self._by_name = {alarm.rule.name: alarm for alarm in self.alarms}
        self._outage = TotalOutage(self.zones) if early and self.built_in and OF * window_s > OUTAGE_S else None
        self._own_outages = {name: TotalOutage([name]) for name in self.services}
        """A service does not wait for the others to fail, too."""
        self._out: dict[str, bool] = {}
        """By alarm, whether the latest probes show a total outage."""
        self.last: Window | None = None
        """The newest window that was judged."""
        if earlier is not None:
            self._take_over(earlier)

    def _take_over(self, earlier: AlarmBoard) -> None:
        self.windows, self.last = earlier.windows, earlier.last
        self.conditions.take_over(earlier.conditions)
        if self.zones == earlier.zones:
            self._outage = earlier._outage
        for name in self._own_outages.keys() & earlier._own_outages:
            self._own_outages[name] = earlier._own_outages[name]
        for name in self._by_name.keys() & earlier.firing():
            self._by_name[name].firing = True

    def take(self, probe: Probe, *, counts: bool = True) -> None:
        """A probe that does not count, as in maintenance, still shows since when an outage lasts."""
        result = result_of(probe.outcome, probe.status, probe.error)
        sample = Sample(probe.boot, probe.az, probe.endpoint_az, probe.op, probe.good, probe.ms, result)
        is_in_time = self.windows.add(sample) if counts else True
        if is_in_time and self.watchdog is not None:
            self.watchdog.probed(probe.az, probe.endpoint_az)
        if self._outage is not None:
            outages = self._outages_after(probe, self._outage)
            self._out.update(outages if counts else {})

    def _outages_after(self, probe: Probe, outage: TotalOutage) -> dict[str, bool]:
        own = f"cfa-{self.each}-{probe.endpoint_az}"
        outages = {REGIONAL: outage.take(probe)}
        if probe.endpoint_az in self._own_outages:
            outages[own] = self._own_outages[probe.endpoint_az].take(probe)
        elif len(self.zones) == 1:
            outages[own] = outages[REGIONAL]
        return outages

    def tick(self, now_s: float) -> list[AlarmChange]:
        """Close finished windows and evaluate the alarms on them; return the alarms that fired or cleared."""
        changes = self._early_changes(now_s)
        for window in self.windows.close(now_s, self.grace_s):
            self.last = window
            self._judged(window)
            changes += self._evaluate(window)
        return changes + (self.watchdog.tick(now_s) if self.watchdog else [])

    def _early_changes(self, now_s: float) -> list[AlarmChange]:
        """On a total outage, fire now the alarms that its windows would fire later, so receivers are notified once."""
        names = [name for name, is_out in self._out.items() if is_out and name in self.built_in]
        self._out.clear()
        why = f"every probe has failed for {OUTAGE_S:g} s"
        return [change for name in names for change in self._by_name[name].switch(True, now_s, why)]

    def _evaluate(self, window: Window) -> list[AlarmChange]:
        changes: list[AlarmChange] = []
        errors: dict[str, Exception] = {}
        for alarm in self.alarms:
            try:
                changes += filter(None, [alarm.take(window)])
            except Exception as error:  # one broken rule must not silence the others
                if self.watchdog is None:
                    raise
                errors[alarm.rule.name] = error
        return changes + (self.watchdog.evaluated(window.end_s, errors) if self.watchdog else [])

    def resume(self, windows: Sequence[Window], firing: Iterable[str], dead: Collection[str] = ()) -> None:
        """Restore the alarms' state after a restart from the last evaluated windows and the alarms left firing.

        Windows are on the clock of this board's own. Each alarm forgets those that are too old for it. Alarms that
        can no longer fire (``dead``) inherit nothing, because no later window could clear them.
        """
        on = set(firing)
        for alarm in self.alarms:
            if alarm.rule.name in dead:
                continue
            oldest_s = self.windows.begin_s - alarm.rule.look_back_s(self.windows.length_s)
            for window in windows:
                if window.end_s > oldest_s:
                    alarm.take(window)
            alarm.firing = alarm.rule.name in on

    @property
    def look_back_s(self) -> float:
        """The age in seconds of the oldest window that can still affect any alarm."""
        return max(alarm.rule.look_back_s(self.windows.length_s) for alarm in self.alarms)

    def described(self) -> dict[str, object]:
        """The settings needed to check the alarms after the run."""
        own = [{"name": alarm.rule.name, "az": alarm.rule.zone} for alarm in self.alarms] if self.own else None
        refusals = {alarm.rule.name: alarm.rule.zone for alarm in self.alarms if isinstance(alarm.rule, RefusalRule)}
        conditions = {alarm.rule.name: alarm.rule.zone for alarm in self.conditions.alarms}
        return {
            "begin_boot": self.windows.begin_s,
            "window_s": self.windows.length_s,
            "grace_s": self.grace_s,
            "threshold": self.threshold,
            "zones": list(self.zones),
            **({} if own is None else {"alarms": own}),
            **({"refusal_alarms": refusals} if refusals else {}),
            **({"watchdog_alarms": [alarm.rule.name for alarm in self.watchdog.alarms]} if self.watchdog else {}),
            **({"condition_alarms": conditions} if conditions else {}),
            **({"steps": {name: dict(one.steps) for name, one in self.services.items()}} if self.services else {}),
            **({"limits_ms": self.windows.limits_ms} if self.windows.limits_ms else {}),
            **({"outage_s": OUTAGE_S} if self._outage else {}),
        }

    def firing(self) -> list[str]:
        """Names of the alarms that are on."""
        return [alarm.rule.name for alarm in self.alarms if alarm.firing]


def event_of(window: Window, zones: Iterable[str]) -> dict[str, object]:
    """Convert a window of probe counts to a timeline event; an availability is None if no probe was sent."""
    return {
        "begin_boot": round(window.begin_s, 3),
        "end_boot": round(window.end_s, 3),
        "sent": window.sent,
        "region": rounded(window.overall()),
        "zones": {zone: rounded(window.of_zone(zone)) for zone in zones},
    }


def alarm_of(change: AlarmChange, threshold: float) -> dict[str, object]:
    """An alarm change as a timeline event; ``window_end_boot`` identifies the window that caused it."""
    return {
        "name": change.name,
        "state": change.state,
        "az": change.zone,
        "threshold": threshold,
        "shares": [rounded(share) for share in change.shares],
        "window_end_boot": round(change.at_s, 3),
        **({"why": change.why, "threshold": None} if change.why else {}),
    }


def own_alarm_of(change: AlarmChange) -> dict[str, object]:
    """Convert a custom alarm's state change to a timeline event: :func:`alarm_of` plus the rule's extra fields."""
    rule = change.rule
    return {
        **alarm_of(change, rule.threshold),
        **({} if change.shares else {"threshold": None}),
        "cause_s": rule.cause_s,
        "labels": dict(rule.labels),
        "annotations": dict(rule.annotations),
    }


def rounded(share: float | None) -> float | None:
    return None if share is None else round(share, 4)
