"""Checks that the user's Prometheus alerts, and the monitor's alarms, fired or stayed quiet as a playbook expects.

These are the entries of ``expect.alarms`` and ``expect.quiet`` that name the user's own alerts.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Any

from msgspec.structs import replace

from blackstart._shared.phrases import seconds, span
from reports.judges import alarm_cause, canaries
from reports.judges.alerts.grading import MUTED, period_of
from reports.judges.alerts.reasons import never_present, why_silent, why_unable, without_data
from reports.judges.alerts.selector import selector_of
from reports.judges.alerts.timeline import Watched
from reports.rundir import AlarmRecord, Expectation, FaultRecord
from reports.rundir.verdict import AlertRecord


def grade(
    promised: Mapping[str, Any], watched: Watched | None, faults: Sequence[FaultRecord], ended: str
) -> Iterator[Expectation]:
    has = (watched or Watched([], has_alertmanager=False)).has
    for promise in promised.get("alarms") or []:
        if has(promise["name"]):
            named = _Named(promise["name"], watched, faults, ended)
            yield named.fires(promise.get("within"))
            if promise.get("clears_within") is not None:
                yield named.clears(promise["clears_within"])
    for name in promised.get("quiet") or []:
        if has(name):
            yield _Named(name, watched, faults, ended).stays_quiet()
    for name in dict.fromkeys(alert.name for alert in (watched.alerts if watched else ()) if alert.has_outlasted):
        why = "it still failed after the time for recovery, and has paged"
        yield Expectation(name=f"alarm {name} recovers", expected="in time", measured="never", result="failed", why=why)


class _Named:
    """The alerts that a playbook's name selects."""

    def __init__(self, name: str, watched: Watched | None, faults: Sequence[FaultRecord], ended: str) -> None:
        periods = [period_of(fault) for fault in faults if fault.injected_s is not None]
        selector = selector_of(name)
        self._name = name
        self._faults = faults
        self._ended = ended
        self._watched = watched or Watched([], has_alertmanager=False)
        self._injected_s = min((injected_s for injected_s, _ in periods), default=None)
        self._healed_s = max((healed_s for _, healed_s in periods), default=math.inf)
        self._rules = [rule for rule in self._watched.rules if selector.may_match(rule.name, rule.labels)]
        self._alerts = [alert for alert in self._watched.alerts if selector.matches(alert.name, alert.labels)]
        self._new = [alert for alert in self._alerts if alert.pending_s >= (self._injected_s or 0.0)]
        self._blind = "the alerts were never read" if watched is None else ""
        if gap := self._watched.gap_within():
            self._blind = gap.text

    def fires(self, within_s: float | None) -> Expectation:
        firings = _firings(self._new)
        first = min((it for it in self._new if it.fired_s is not None), key=attrgetter("fired_s"), default=None)
        cause = None if first is None else alarm_cause.by_moment(self._faults, first.pending_s)
        result = canaries.fired(self._name, within_s, firings, self._injected_s, cause, self._ended, self._blind)
        if why := why_unable(self._name, self._rules, self._watched.errors):
            return replace(result, measured="never", result="failed", why=f"it cannot fire: {why}")
        if result.result == "ok":
            muted = [alert.muted for alert in self._new if alert.fired_s is not None]
            if not all(muted):
                return result
            result = replace(result, measured=f"{result.measured}, but it {MUTED[muted[0]]}")
            # Practice at a monitor needs no silence, so there one would hide a real outage too.
            is_hidden = first is not None and first.monitor and first.muted == "silenced"
            return replace(result, result="failed", why="it is silenced, so nobody would hear") if is_hidden else result
        if result.result != "failed":
            return result
        if self._blind:
            return replace(result, result="unknown", why=self._blind)
        if any(_lasts_beyond(alert, self._injected_s or 0.0) for alert in self._alerts if alert not in self._new):
            why = "it was active before the first fault, so the run cannot show that the fault raises it"
            return replace(result, measured="active before", result="unknown", why=why)
        if firings:
            return result
        if not all(alert.has_lapsed(self._healed_s) for alert in self._new):
            return replace(result, measured="only pending", result="unknown", why=self._why_only_pending())
        return replace(result, why=f"{result.why}: {self._why_missed()}")

    def _why_only_pending(self) -> str:
        last = self._new[-1]
        fire_s = last.would_fire_s or 0.0
        when = f"{seconds(fire_s - (self._injected_s or 0.0))} after the fault began"
        advice = "hold the fault with 'until', and a longer 'for'"
        wait = span(fire_s - last.pending_s)
        return f"it was only pending: its rule waits {wait}, and would have fired {when}; {advice}"

    def _why_missed(self) -> str:
        reasons = [why_silent(rule, self._watched, self._injected_s or 0.0, self._healed_s) for rule in self._rules]
        if not self._new and (others := self._only_other_labels()):
            return others
        return max(reasons, key=lambda reason: reason.is_defect).text if reasons else "no rule gives such an alert"

    def _only_other_labels(self) -> str:
        namesakes = [alert for alert in self._watched.alerts if alert.name == selector_of(self._name).name]
        others = [alert for alert in namesakes if alert not in self._alerts]
        if not others:
            return ""
        labels = ", ".join(f'{label}="{value}"' for label, value in others[-1].labels.items())
        return f"only other labels were active, such as {{{labels}}}"

    def clears(self, within_s: float) -> Expectation:
        by_clearing = sorted(_firings(self._new), key=lambda firing: firing.cleared_s or math.inf)
        healed_s = self._healed_s if math.isfinite(self._healed_s) else None
        return canaries.cleared(self._name, within_s, by_clearing, healed_s, self._ended, self._blind)

    def stays_quiet(self) -> Expectation:
        blind = self._blind
        for rule in self._rules:
            if not self._alerts and (absent := without_data(rule, self._watched)):
                blind = f"the rule {rule.name} had no data: {absent}; export a counter before its first error, as 0"
            if error := self._watched.errors.get(rule.name):
                blind = f"the rule {rule.name} cannot be evaluated: {error}"
        if any(alert.cleared_s is None for alert in self._alerts):
            blind = "it was still pending at the end of the run; lengthen report.after"
        result = canaries.quiet(self._name, _firings(self._alerts), blind)
        return replace(result, why=self._doubt_about_quiet()) if result.result == "ok" else result

    def _doubt_about_quiet(self) -> str:
        """What suggests that it could not have fired. That is no proof: labels may rightly differ."""
        for rule in self._rules:
            if absent := never_present(rule, self._watched):
                return absent
        return self._only_other_labels()


def _lasts_beyond(alert: AlertRecord, moment_s: float) -> bool:
    return alert.cleared_s is None or alert.cleared_s > moment_s


def _firings(alerts: Sequence[AlertRecord]) -> list[AlarmRecord]:
    """Those that have fired, the earliest first."""
    firings = []
    for alert in alerts:
        if alert.fired_s is not None:
            firings.append(AlarmRecord(name=alert.name, fired_s=alert.fired_s, cleared_s=alert.cleared_s))
    return sorted(firings, key=lambda firing: firing.fired_s)
