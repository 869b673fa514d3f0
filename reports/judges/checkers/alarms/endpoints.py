"""Checks the alarms of canaries at endpoints, each of which follows a policy of its own.

An endpoint's alarm fires after some failed rounds in a row, or when two of three windows are under the threshold. It
clears after three successes in a row, or after thirty if failures were scattered or it flaps; then its failures are
forgotten. The alarm of all endpoints goes by their windows together, and by total outages. It forgets only while it
fires.

The second edition of the rules adds three things. With the default policy, failures within 15 s are a burst, and only
the third burst in ten minutes fires. Bad windows keep no alarm on that has had no failure for 285 s. A job fires and
clears on one probe, and is no part of the alarm of all.

When the alarms read each probe is not on record. So an alarm may act on a probe as soon as that was sent, and must
once it has certainly been read.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, zip_longest
from typing import Any, NamedTuple

from reports.judges.checkers.alarms.outages import is_out_at, outages_of
from reports.judges.checkers.alarms.recorded import (
    NEEDED,
    OF,
    READ_S,
    REGIONAL,
    DueChange,
    Firings,
    Mistake,
    RecordedRule,
)
from reports.rundir import Finding, Probe

FAILURES = SUCCESSES = SCATTERED = FLAPS = 3
SUCCESSES_AFTER_SCATTERED = 30
OUTAGE_S = 30.0
BURST_S, BURSTS, BURSTS_WITHIN_S = 15.0, 3, 600.0
BURSTS_FROM_INTERVAL_S = 10.0
OUTDATED_S = 285.0
ROUND_MAX_S = 60.0
SAME_LOOK_S = 0.001
ROUNDS_AROUND = 40
"""A lone failure is near an outage for no more rounds than these, beside those that the policy adds."""


class RecordedPolicy(NamedTuple):
    """How an endpoint was probed, and when its alarm was to fire."""

    interval_s: float
    window_s: float
    grace_s: float
    steps: int
    failures: int | None
    has_windows: bool
    is_job: bool = False

    @property
    def is_default(self) -> bool:
        """Whether the user has left it to the alarm how many failures it takes."""
        return self.failures is None and self.has_windows

    @property
    def round_s(self) -> float:
        return min(self.interval_s / 2, ROUND_MAX_S) if self.steps > 1 else 0.0


def policies_in(recorded: Iterable[Mapping[str, Any]]) -> dict[str, RecordedPolicy]:
    """By endpoint."""
    return {
        name: RecordedPolicy(**{field: one[field] for field in RecordedPolicy._fields if field in one})
        for one in recorded
        for name in one["endpoints"]
    }


def _read_by(probe: Probe) -> float:
    return probe.boot + probe.ms / 1000 + READ_S


class Round(NamedTuple):
    """The probes that an endpoint got at one time. ``failed`` are the kinds of those that failed."""

    boot: float
    read_by: float
    failed: frozenset[str]
    has_success: bool


def _rounds(probes: Iterable[Probe], round_s: float) -> list[Round]:
    groups: list[list[Probe]] = []
    for probe in probes:
        if groups and probe.boot - groups[-1][0].boot < round_s:
            groups[-1].append(probe)
        else:
            groups.append([probe])
    return [
        Round(
            group[0].boot,
            max(group[0].boot + round_s + READ_S, *map(_read_by, group)),
            frozenset(probe.op for probe in group if not probe.good),
            any(probe.good for probe in group),
        )
        for group in groups
    ]


class Shares:
    """The windows of some endpoints' probes. ``alarms`` are those of these endpoints, whose clearings forget."""

    def __init__(self, rule: RecordedRule, probes: Iterable[Probe], alarms: Mapping[str, Firings]) -> None:
        self._rule, self._alarms = rule, alarms
        self._sent: dict[int, list[Probe]] = defaultdict(list)
        self._failed: dict[int, list[Probe]] = defaultdict(list)
        for probe in probes:
            if probe.repeat is not True and probe.boot >= rule.begin_boot:
                self._sent[rule.window_at(probe.boot)].append(probe)
                if not probe.good:
                    self._failed[rule.window_at(probe.boot)].append(probe)

    def may_be_bad(self, boot: float) -> bool:
        """Whether two of three windows may look bad at this time, those that are not over included."""
        oldest = self._rule.judged_by(boot) - OF
        bad = [number for number in range(oldest, self._rule.window_at(boot) + 1) if self._may_be_bad(number, boot)]
        return any(later - earlier < OF for earlier, later in zip(bad, bad[NEEDED - 1 :], strict=False))

    def _may_be_bad(self, number: int, boot: float) -> bool:
        failed = [probe for probe in self._failed.get(number, ()) if probe.boot <= boot]
        remembered = sum(_read_by(probe) > self._alarms[probe.endpoint_az].last_cleared(boot) for probe in failed)
        if not remembered:
            return False
        good = sum(probe.good and _read_by(probe) <= boot for probe in self._sent[number])
        return good / (good + remembered) < self._rule.threshold

    def must_be_on(self, until: float) -> Iterator[float]:
        """The times at which two of the last three whole windows were bad."""
        for newest in sorted(self._failed):
            due = self._rule.end_of(newest) + self._rule.grace_s + READ_S
            bad = sum(self._is_bad(number, due) for number in range(newest - OF + 1, newest + 1))
            if bad >= NEEDED and due <= until:
                yield due

    def _is_bad(self, number: int, boot: float) -> bool:
        remembered = sum(
            probe.boot > self._alarms[probe.endpoint_az].last_cleared(boot + READ_S) and _read_by(probe) <= boot
            for probe in self._failed.get(number, ())
        )
        return remembered > 0 and 1 - remembered / len(self._sent[number]) < self._rule.threshold - 1e-9


class Endpoint:
    """Finds the mistakes of one endpoint's alarm."""

    def __init__(self, rule: RecordedRule, policy: RecordedPolicy, probes: list[Probe], firings: Firings) -> None:
        self._policy, self._firings = policy, firings
        self._in_a_row = policy.failures or (1 if policy.is_job else FAILURES)
        self._successes = 1 if policy.is_job else SUCCESSES
        self._has_bursts = rule.edition > 1 and policy.is_default and policy.interval_s >= BURSTS_FROM_INTERVAL_S
        self._outdated_s = OUTDATED_S if rule.edition > 1 else math.inf
        self._rounds = _rounds(probes, policy.round_s)
        self._failures = [self._rounds[begin] for begin, _ in self._runs() if self._rounds[begin].failed]
        """The first round of each run of failures."""
        own_rule = rule._replace(window_s=policy.window_s, grace_s=policy.grace_s)
        self._shares = Shares(own_rule, probes if policy.has_windows else (), defaultdict(lambda: firings))

    def mistakes(self, until: float) -> Iterator[Mistake]:
        for change in self._firings.changes:
            if change.state == "fired" and not self._may_fire(change.boot):
                yield Mistake(change.boot, "fired for no reason")
            elif change.state == "cleared" and not self._may_clear(change.boot):
                yield Mistake(change.boot, "cleared for no reason")
        for due in self._shares.must_be_on(until):
            if not self._firings.is_on(due):
                yield Mistake(due, "did not fire")
        for begin, end in self._runs():
            # The next round may change the alarm's mind as soon as it is sent.
            last = min(until, self._rounds[end].boot if end < len(self._rounds) else math.inf)
            if self._rounds[begin].failed:
                yield from self._unless_fired(self._rounds[begin:end], last)
                yield from self._unless_fired_for_bursts(self._rounds[begin], last)
            else:
                yield from self._unless_cleared(begin, end, last)

    def is_well(self, boot: float) -> bool:
        """Whether its alarm is off, and the newest round that it can know of has succeeded."""
        times = (boot - READ_S, boot)
        return all(not self._firings.is_on(at) and self._last_run(at, failed=False, sure=True) for at in times)

    def _runs(self) -> Iterator[tuple[int, int]]:
        """The places at which rounds in a row begin and end that all have a failure, or all have none."""
        for _, run in groupby(range(len(self._rounds)), lambda place: bool(self._rounds[place].failed)):
            places = list(run)
            yield places[0], places[-1] + 1

    def _last_run(self, boot: float, *, failed: bool, sure: bool = False) -> list[Round]:
        """The newest rounds in a row of one kind that the alarm may have seen at this time, or was ``sure`` to see."""
        run: list[Round] = []
        for one in reversed(self._rounds):
            is_read = one.read_by <= boot
            if one.boot > boot:
                continue
            if bool(one.failed) != failed and (is_read or sure):
                break
            # A round looks good while only its slow failure is still on the way.
            may_look_so = bool(one.failed) if failed else one.has_success
            if may_look_so and (is_read or not sure):
                run.append(one)
        return run

    def _may_fire(self, boot: float) -> bool:
        cleared = self._firings.last_cleared(boot)
        run = [one for one in self._last_run(boot, failed=True) if one.read_by > cleared]
        is_long = self._policy.is_default and bool(run) and run[0].boot - run[-1].boot >= OUTAGE_S
        is_outage = len(run) >= self._in_a_row and not self._is_burst(run)
        may_be_third = bool(run) and self._is_third_burst(run[0], cleared, sure=False)
        return is_outage or is_long or may_be_third or self._shares.may_be_bad(boot)

    def _is_burst(self, run: Sequence[Round]) -> bool:
        return self._has_bursts and abs(run[-1].boot - run[0].boot) <= BURST_S

    def _is_third_burst(self, failed: Round, cleared: float, *, sure: bool) -> bool:
        """Whether a round is of the third run of failures in ten minutes that the alarm may know, or is ``sure`` to.

        While its first failure is on the way, a run seems to begin later.
        """
        begun = [one for one in self._failures if one.boot <= failed.boot][-BURSTS:]
        if not self._has_bursts or len(begun) < BURSTS:
            return False
        first, length_s = begun[0], begun[-1].boot - begun[0].boot
        if sure:
            are_read = all(one.read_by <= failed.read_by for one in begun)
            return first.boot > cleared and are_read and length_s <= BURSTS_WITHIN_S - self._policy.grace_s
        return first.read_by > cleared and length_s <= BURSTS_WITHIN_S + self._policy.grace_s

    def _may_clear(self, boot: float) -> bool:
        return len(self._last_run(boot, failed=False)) >= self._successes

    def _is_outage(self, run: Sequence[Round]) -> bool:
        """Whether a run has enough rounds, and they failed alike: stray errors of different steps do not add up."""
        if len(run) < self._in_a_row:
            return False
        is_total = not any(one.has_success for one in run)
        return is_total or bool(frozenset.intersection(*(one.failed for one in run)))

    def _unless_fired(self, run: Sequence[Round], last: float) -> Iterator[Mistake]:
        for end in range(self._in_a_row, len(run) + 1):
            rounds = run[end - self._in_a_row : end]
            if not self._is_outage(rounds) or self._is_burst(run[:end]):
                continue
            due = max(one.read_by for one in rounds)
            if due <= last and not self._firings.is_on(due):
                yield Mistake(due, "did not fire")
            return

    def _unless_fired_for_bursts(self, first: Round, last: float) -> Iterator[Mistake]:
        due = first.read_by
        if due > last or self._firings.is_on(due):
            return
        if self._is_third_burst(first, self._firings.last_cleared(due), sure=True):
            yield Mistake(due, "did not fire")

    def _unless_cleared(self, begin: int, end: int, last: float) -> Iterator[Mistake]:
        due = -math.inf
        is_plain = self._is_after_plain_outage(begin)
        for count, one in enumerate(self._rounds[begin:end], 1):
            due = max(due, one.read_by)
            if due > last or not self._firings.is_on(due):
                return
            if count < (self._successes if is_plain else SUCCESSES_AFTER_SCATTERED):
                continue
            are_outdated = one.boot - self._rounds[begin].boot >= self._outdated_s
            if is_plain or are_outdated or not (self._shares.may_be_bad(due - READ_S) or self._shares.may_be_bad(due)):
                yield Mistake(due, "did not clear")
                return

    def _is_after_plain_outage(self, place: int) -> bool:
        """Whether the alarm that is on at this round has certainly seen an outage, and few lone failures."""
        boot = self._rounds[place].boot
        if not self._firings.is_on(boot):
            return False
        firings = [change.boot for change in self._firings.changes if change.state == "fired" and change.boot <= boot]
        fired = firings[-1]
        may_flap = len(firings) >= FLAPS and fired - firings[-FLAPS] <= OF * self._policy.window_s + READ_S
        if may_flap and self._policy.has_windows:
            return False
        cleared = self._firings.last_cleared(fired)
        around = ROUNDS_AROUND + self._in_a_row + math.ceil(self._policy.grace_s / self._policy.interval_s)
        first = max(0, bisect_left(self._rounds, fired, key=lambda one: one.boot) - around)
        has_outage, lone = False, 0
        for has_failed, group in groupby(self._rounds[first:place], lambda one: bool(one.failed)):
            run = list(group)
            if not has_failed or run[-1].read_by <= cleared:
                continue
            if not self._is_outage(run) or self._is_burst(run):
                lone += len(run)
            elif max(one.read_by for one in run[: self._in_a_row]) <= run[-1].boot + self._policy.interval_s:
                has_outage = True
        return has_outage and (lone < SCATTERED or not self._policy.has_windows)


def judge_endpoints(
    rule: RecordedRule,
    policies: Mapping[str, RecordedPolicy],
    probes: Sequence[Probe],
    told: Sequence[DueChange],
    until: float,
    start_boot_s: float,
) -> list[Finding]:
    """Report each alarm that contradicts the probes, which are in sending order."""
    own: dict[str, list[Probe]] = defaultdict(list)
    for probe in probes:
        own[probe.endpoint_az].append(probe)
    alarms = {name: Firings(rule.prefix + name, told) for name in policies}
    endpoints = {name: Endpoint(rule, policy, own[name], alarms[name]) for name, policy in policies.items()}

    shared = {name: one for name, one in policies.items() if one.has_windows and one.window_s == rule.window_s}
    grace_s = max((policy.grace_s for policy in shared.values()), default=rule.grace_s)
    together = Firings(REGIONAL, told)
    # The changes of one look have the same time, and the alarm of all is the last to be decided.
    while_on = [change for change in told if together.is_on(change.boot - SAME_LOOK_S)]
    forgetting = {name: Firings(rule.prefix + name, while_on) for name in shared}
    shares = Shares(rule._replace(grace_s=grace_s), (probe for name in shared for probe in own[name]), forgetting)
    served = {name: endpoints[name] for name, policy in policies.items() if not policy.is_job}
    of_all = rule._replace(outage_s=OUTAGE_S if served else math.inf, zones=tuple(served))
    requests = [probe for probe in probes if probe.endpoint_az in served]
    mistakes = _mistakes_of_all(of_all, requests, shares, together, served.values(), until)
    findings = together.first_of(mistakes, start_boot_s)
    for name, endpoint in endpoints.items():
        findings += alarms[name].first_of(endpoint.mistakes(until), start_boot_s)
    return findings


def _mistakes_of_all(
    rule: RecordedRule,
    probes: Sequence[Probe],
    shares: Shares,
    firings: Firings,
    endpoints: Collection[Endpoint],
    until: float,
) -> Iterator[Mistake]:
    delay_s = max(rule.grace_s, max((probe.ms for probe in probes), default=0.0) / 1000) + READ_S
    outages = [(outage.since + delay_s, outage.until) for outage in outages_of(REGIONAL, rule, probes, delay_s)]
    for due in (*shares.must_be_on(until), *(since for since, end in outages if since < min(end, until))):
        if not firings.is_on(due):
            yield Mistake(due, "did not fire")
    for change, following in zip_longest(firings.changes, firings.changes[1:]):
        if change.state == "cleared":
            if any(since <= change.boot < end for since, end in outages):
                yield Mistake(change.boot, "cleared for no reason")
            continue
        if not shares.may_be_bad(change.boot) and not is_out_at(change.boot, REGIONAL, rule, probes):
            yield Mistake(change.boot, "fired for no reason")
        # The last moment at which it was on is the one at which it had the least reason.
        last = following.boot - READ_S if following else until
        has_reason = last - READ_S <= change.boot or shares.may_be_bad(last - READ_S) or shares.may_be_bad(last)
        if not has_reason and all(endpoint.is_well(last) for endpoint in endpoints):
            yield Mistake(last, "did not clear")
