"""Evaluates alarm rules on time windows of canary probes, and returns state changes. Pure: reads no clock.

A built-in alarm fires at availability under a threshold in two of the last three windows.
DynamoDB's own thresholds are not published; these are ours. Unless a rule says otherwise, a window without data argues
for nothing: it neither raises an alarm nor clears one.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple, Protocol

from canaries.alarms.availability import Window
from canaries.alarms.stretch import Stretch
from canaries.model.counts import Selection
from canaries.model.timing import EPSILON_S
from reports.rundir.vocabulary.alarms import AlarmState

REGIONAL: Final = "cfa-availability"
ZONE: Final = "zone"
NEEDED: Final = 2
OF: Final = 3
Missing = Literal["keep", "bad", "good"]
"""How a window without data counts: ignored (the alarm keeps its state), bad or good."""
EPSILON: Final = 1e-9
"""Tolerance for rounding errors when a mean of many windows is compared with a threshold."""


@dataclass(frozen=True, slots=True)
class Rule:
    """An alarm rule that fires when availability is under ``threshold`` in ``windows`` of the last ``of`` windows.

    ``zone`` is the zone it watches, as the median over the canaries; None means all requests together.
    """

    name: str
    zone: str | None
    threshold: float
    windows: int = NEEDED
    of: int = OF
    clear_threshold: float | None = None
    """Availability from which a window is good; without it, whatever is not bad is."""
    clear_windows: int = NEEDED
    """Recent good windows needed to clear the alarm, once too few are bad."""
    for_s: float = 0.0
    """How long the condition must hold before the alarm fires."""
    zones: tuple[str, ...] = ()
    """Only requests to these zones' endpoints count; empty: to all."""
    operations: tuple[str, ...] = ()
    missing: Missing = "keep"
    min_probes: int = 0
    """A window with fewer probes is ignored."""
    cause_s: float = 0.0
    """How long before the alarm its cause may lie; 0: as for the alarms that need no rules."""
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    alert: str = ""
    """The name in the rules file, where one rule makes several alarms."""
    within_ms: float | None = None
    """Only an answer that takes no longer is good."""
    selection: Selection | None = None
    """The customers' requests that it judges in the place of the canaries' probes."""

    def heeded(self, window: Window) -> Window:
        """Filter a window's probe counts to this alarm rule's zones, operations and limit of latency."""
        if self.selection is not None:  # its window is made for it
            return window
        window = window.within(self.within_ms)
        return window.only(self.zones, self.operations) if self.zones or self.operations else window

    def measure(self, window: Window) -> float | None:
        """The availability that this alarm watches."""
        return window.overall() if self.zone is None else window.of_zone(self.zone)

    @property
    def good_from(self) -> float:
        """The minimum availability at which a window counts towards clearing the alarm."""
        return self.threshold if self.clear_threshold is None else self.clear_threshold

    def look_back_s(self, window_s: float) -> float:
        """The age in seconds of the oldest window that can still affect this rule."""
        return (max(self.of, self.clear_windows) + 1) * window_s + self.for_s


@dataclass(frozen=True, slots=True)
class BurnRate(Rule):
    """An alarm rule that fires when availability is under ``threshold`` over both a long and a short period: the long
    one shows that the problem matters, the short one that it continues."""

    long_s: float = 3600.0
    short_s: float = 300.0

    def look_back_s(self, window_s: float) -> float:
        return self.long_s + self.for_s


@dataclass(frozen=True, slots=True)
class Composite(Rule):
    """An alarm rule that fires when at least ``count`` of its member alarms are firing."""

    members: tuple[str, ...] = ()
    count: int = 1


@dataclass(frozen=True, slots=True)
class RefusalRule(Rule):
    """An alarm rule on client errors and throttles, which AWS's availability ignores; it catches expired keys."""

    def measure(self, window: Window) -> float | None:
        return window.accepted(self.zone)


@dataclass(frozen=True, slots=True)
class SlowRule(Rule):
    """An alarm rule on an endpoint's latency objective. It judges only right answers, so an outage does not fire it."""

    limit_ms: float = 0.0

    def measure(self, window: Window) -> float | None:
        cells = [
            window.cells.get((canary, str(self.zone), op)) for canary in window.canaries for op in window.operations
        ]
        times_ms = [ms for cell in cells if cell for ms in cell.times_ms]
        return sum(ms <= self.limit_ms for ms in times_ms) / len(times_ms) if times_ms else None


class WindowState(NamedTuple):
    """An alarm's rating of one time window of probes: bad, good, or neither.

    A window between the thresholds is only ``known``, which resets the rule's ``for``.
    """

    bad: bool
    good: bool
    known: bool = True


NOTHING: Final = WindowState(bad=False, good=False, known=False)


class AlarmChange(NamedTuple):
    """An alarm's state change (fired or cleared), with the window's end time and the availabilities that caused it."""

    rule: Rule
    state: AlarmState
    at_s: float
    shares: tuple[float | None, ...]
    why: str = ""
    """The reason, if it was not a window."""
    began_s: float | None = None
    ended_s: float | None = None
    """Its first failure and its recovery, as far as the alarm knows them."""
    comparison: str = ""
    """What the canaries and other sources see meanwhile."""
    detail: str = ""
    """For the dashboard. No receiver gets it, since it may quote a file."""

    @property
    def name(self) -> str:
        return self.rule.name

    @property
    def zone(self) -> str | None:
        return self.rule.zone


def rules_for(zones: Iterable[str], threshold: float, each: str = ZONE) -> tuple[Rule, ...]:
    """Build the default alarm rules: one for the region, and one per zone or endpoint (``each``)."""
    return (
        Rule(REGIONAL, None, threshold),
        *(Rule(f"cfa-{each}-{zone}", zone, threshold) for zone in sorted(zones)),
    )


def region_rules(regions: Mapping[str, Sequence[str]], threshold: float) -> tuple[Rule, ...]:
    """One for the endpoints of each region together."""
    return tuple(Rule(f"cfa-region-{name}", None, threshold, zones=tuple(zones)) for name, zones in regions.items())


def refusal_rules(zones: Iterable[str], threshold: float) -> tuple[Rule, ...]:
    """Build an alarm rule per zone or endpoint on client errors and throttles, for when availability ignores them."""
    said = "refuses or throttles the canaries: look at their credentials, clock and table"
    return tuple(
        RefusalRule(f"canaries-refused-{zone}", zone, threshold, annotations={"summary": f"{zone} {said}"})
        for zone in sorted(zones)
    )


class Member(Protocol):
    """What a composite alarm counts."""

    @property
    def firing(self) -> bool: ...


def alarms_for(
    rules: Iterable[Rule], earlier: Iterable[Alarm] = (), members: Mapping[str, Member] | None = None
) -> tuple[Alarm, ...]:
    """Create an alarm for each rule, in order. A composite's members come before it, or are among ``members``.

    An ``earlier`` alarm goes on if its rule is the same.
    """
    kept = {alarm.rule.name: alarm for alarm in earlier}
    alarms: dict[str, Alarm] = {}
    for rule in rules:
        if isinstance(rule, Composite):
            known: Mapping[str, Member] = {**(members or {}), **alarms}
            alarms[rule.name] = CompositeAlarm(rule, [known[name] for name in rule.members])
        elif rule.name in kept and kept[rule.name].rule == rule:
            alarms[rule.name] = kept[rule.name]
        else:
            alarms[rule.name] = BurnAlarm(rule) if isinstance(rule, BurnRate) else Alarm(rule)
    return tuple(alarms.values())


class Alarm:
    """The state of one alarm: evaluates its rule on successive windows, and fires or clears."""

    def __init__(self, rule: Rule) -> None:
        self.rule = rule
        self.firing = False
        self._shares: deque[float | None] = deque(maxlen=rule.of)
        self._low = SlidingCount(rule.of)
        self._fine = SlidingCount(max(rule.of, rule.clear_windows))
        self._since_s: float | None = None
        """When the firing condition began to hold."""
        self._bad: deque[tuple[float, float] | None] = deque(maxlen=rule.of)
        """When requests failed in each of the recent windows that was bad."""
        self._began_s: float | None = None
        self._ended_s: float | None = None

    @property
    def is_calm(self) -> bool:
        """Whether it is off, and none of its recent windows was bad."""
        return not self.firing and not self._low.count

    @property
    def shares(self) -> Sequence[float | None]:
        """The availability in each of the recent windows, newest last."""
        return tuple(self._shares)

    def take(self, window: Window) -> AlarmChange | None:
        """Evaluate the rule on the next window; return the change if the alarm fires or clears."""
        seen = self._see(window)
        self._low.add(seen.bad)
        self._fine.add(seen.good)
        failing = window.failing or (window.begin_s, window.end_s)
        self._bad.append(failing if seen.bad else None)
        if seen.bad:
            self._ended_s = failing[1]
        low = self._low.count >= self.rule.windows
        if low and self._since_s is None:
            self._since_s = window.end_s
            self._began_s = next(filter(None, self._bad))[0]
        elif not low and seen.known:
            self._since_s = None
        if not self.firing and low and window.end_s - (self._since_s or 0.0) >= self.rule.for_s - EPSILON_S:
            return self._change("fired", window)
        if self.firing and not low and self._fine.count >= self.rule.clear_windows:
            return self._change("cleared", window)
        return None

    def switch(self, on: bool, at_s: float, why: str) -> list[AlarmChange]:
        """Force the alarm to fire or clear, and return the change, if any. Earlier good windows no longer clear it."""
        self._fine.clear()
        changed, self.firing = on != self.firing, on
        return [AlarmChange(self.rule, "fired" if on else "cleared", at_s, (), why)] if changed else []

    def _see(self, window: Window) -> WindowState:
        rule, window = self.rule, self.rule.heeded(window)
        share = rule.measure(window)
        self._shares.append(share)
        if share is None:
            return WindowState(rule.missing == "bad", rule.missing == "good", rule.missing != "keep")
        if rule.min_probes and window.sent < rule.min_probes:
            return NOTHING
        return WindowState(share < rule.threshold, share >= rule.good_from)

    def _change(self, state: AlarmState, window: Window) -> AlarmChange:
        self.firing = state == "fired"
        change = AlarmChange(self.rule, state, window.end_s, tuple(self.shares))
        return change._replace(began_s=self._began_s) if self.firing else change._replace(ended_s=self._ended_s)


class BurnAlarm(Alarm):
    """A burn-rate alarm; its shares are the availability over the rule's long period and its short period."""

    def __init__(self, rule: BurnRate) -> None:
        super().__init__(rule)
        self._long, self._short = Stretch(rule.long_s), Stretch(rule.short_s)
        self._errors_s: deque[float] = deque(maxlen=2)
        """When the last two errors came: among few probes a single one looks like a fast burn, and is none."""

    @property
    def shares(self) -> Sequence[float | None]:
        return (self._long.share, self._short.share)

    def _see(self, window: Window) -> WindowState:
        rule, heeded = self.rule, self.rule.heeded(window)
        share = rule.measure(heeded)
        errors = sum(count.sent - count.good for count in heeded.counts.values())
        self._errors_s += [window.end_s] * (2 if share is None and rule.missing == "bad" else min(errors, 2))
        if share is None:
            share = {"keep": None, "bad": 0.0, "good": 1.0}[rule.missing]
        elif heeded.sent < rule.min_probes:
            share = None
        for stretch in (self._long, self._short):
            stretch.add(window.begin_s, window.end_s, share)
        long, short = self._long.share, self._short.share
        if share is None or long is None or short is None or not self._short.is_known:
            return NOTHING
        best = max(long, short)
        single = sum(window.end_s - at < self._long.length_s - EPSILON_S for at in self._errors_s) == 1
        return WindowState(best < rule.threshold - EPSILON and not single, best >= rule.good_from - EPSILON)


class CompositeAlarm(Alarm):
    """An alarm that fires when enough of its member alarms do. The members must evaluate each window first."""

    def __init__(self, rule: Composite, members: Sequence[Member]) -> None:
        super().__init__(rule)
        self._members = members
        self._count = rule.count

    def _see(self, window: Window) -> WindowState:
        on = sum(alarm.firing for alarm in self._members) >= self._count
        return WindowState(on, not on)


class SlidingCount:
    """A sliding count of how many of the last ``size`` windows met a condition."""

    def __init__(self, size: int) -> None:
        self.count = 0
        self._last: deque[bool] = deque(maxlen=size)

    def add(self, so: bool) -> None:
        """Add the newest window's flag to the sliding count, dropping the oldest flag if the buffer is full."""
        if len(self._last) == self._last.maxlen:
            self.count -= self._last[0]
        self._last.append(so)
        self.count += so

    def clear(self) -> None:
        self._last.clear()
        self.count = 0
