"""Makes one stream of probes out of the results of several places, so that alarms see what the places agree on. Pure.

A place's latest result of an endpoint is its vote. Each step of a journey has a ballot of its own.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from canaries.alarms.health import SCATTERED_MIN, SUCCESSES_AFTER_PARTIAL
from canaries.config import FAILURES, SUCCESSES
from canaries.repeats import WITHIN_S
from reports.rundir.probes import Probe

_REMEMBERED: Final = (1 << SUCCESSES_AFTER_PARTIAL) - 1


def needed_of(voters: int, agree: int | None) -> int:
    """How many of so many places must say that an endpoint is down."""
    return min(agree, voters) if agree else voters // 2 + 1


@dataclass(slots=True)
class Vote:
    """One place's latest result, on the monitor's clock."""

    probe: Probe
    expires_s: float
    history: int = 0
    """A bit for each of its recent results, the newest lowest; 1 is a failure."""
    is_counted: bool = False
    """Whether it has been part of a failed round."""
    failing_since_s: float = math.inf
    contradicted_s: float = math.inf
    """When another place had a success, although this one had begun to fail."""
    is_disputed: bool = False

    def has_in_a_row(self, count: int, *, failed: bool) -> bool:
        mask = (1 << count) - 1
        return self.history & mask == (mask if failed else 0)

    @property
    def is_flaky(self) -> bool:
        """Whether its probes have begun to fail several times lately."""
        return (self.history & ~(self.history >> 1)).bit_count() >= SCATTERED_MIN


@dataclass(slots=True)
class _Ballot:
    votes: dict[str, Vote] = field(default_factory=dict)
    successes: int = SUCCESSES
    """Of the agreed rounds, in a row."""
    last_s: float = -math.inf
    turn_s: float = -math.inf
    """When the last round was, and when the next one is due."""


class Tally(NamedTuple):
    """The places that vote on an endpoint now, and the errors of those that say that it is down."""

    voters: set[str]
    failing: dict[str, str]


class Voting:
    """``present`` are the places that have a vote. ``agree`` is the number that the user has set, if any."""

    def __init__(self) -> None:
        self.present: Collection[str] = ()
        self.agree: int | None = None
        self.dissenters: set[str] = set()
        """The places that failed alone before a restart. Their first failures need no new proof of that."""
        self._ballots: dict[str, dict[str, _Ballot]] = defaultdict(lambda: defaultdict(_Ballot))

    def keep_only(self, probed: dict[str, Collection[str]]) -> None:
        """Forget all votes but those of each place on the endpoints that it probes."""
        for name, ballots in list(self._ballots.items()):
            for ballot in ballots.values():
                ballot.votes = {place: vote for place, vote in ballot.votes.items() if name in probed.get(place, ())}
            if not any(ballot.votes for ballot in ballots.values()):
                del self._ballots[name]

    def cast(self, place: str, probe: Probe, expires_s: float) -> None:
        """Take a place's result."""
        votes = self._ballots[probe.endpoint_az][probe.op].votes
        vote = votes.get(place)
        if vote is None:
            vote = votes[place] = Vote(probe, expires_s, is_disputed=place in self.dissenters and not probe.good)
        vote.probe, vote.expires_s, vote.is_counted = probe, expires_s, False
        vote.history = (vote.history << 1 | (not probe.good)) & _REMEMBERED
        if probe.good:
            vote.failing_since_s = vote.contradicted_s = math.inf
            vote.is_disputed &= vote.is_flaky or not vote.has_in_a_row(SUCCESSES, failed=False)
        else:
            vote.failing_since_s = min(vote.failing_since_s, probe.boot)

    def decide(self, place: str, probe: Probe, at_s: float, interval_s: float, now_s: float) -> Probe | None:
        """The agreed probe of ``at_s`` that follows from a result which has been cast; None if it is no news."""
        ballot = self._ballots[probe.endpoint_az][probe.op]
        voters = self._voters(ballot, now_s)
        if not voters:
            return None
        needed = needed_of(len(voters), self.agree)
        failing = [vote for vote in voters.values() if not vote.probe.good]
        if len(failing) >= needed:
            return self._failed(ballot, failing, needed, at_s, interval_s)
        well = [vote for vote in voters.values() if vote.probe.good]
        # One dead backend of five fails for all places, but seldom at once. Then one of them speaks for all.
        flaky = sorted(name for name, vote in voters.items() if vote.is_flaky)
        if len(flaky) >= needed:
            for vote in voters.values():
                vote.is_disputed = False
            return _round(ballot, probe, at_s, interval_s, is_news=True) if place == flaky[0] else None
        if not probe.good and place in voters:
            _dispute(voters[place], well)
        by_latency = sorted(well, key=lambda vote: -vote.probe.ms)
        speaker = by_latency[min(needed, len(well)) - 1]
        return _round(ballot, speaker.probe, at_s, interval_s, is_news=not ballot.successes)

    def _failed(
        self, ballot: _Ballot, failing: list[Vote], needed: int, at_s: float, interval_s: float
    ) -> Probe | None:
        # Three failed rounds must mean three failures at each of the places that decide.
        if sum(not vote.is_counted for vote in failing) < needed:
            return None
        newest = max(failing, key=lambda vote: vote.probe.boot)
        probe = _round(ballot, newest.probe, at_s, interval_s, is_news=bool(ballot.successes))
        for vote in failing if probe else ():
            vote.is_counted = True
        return probe

    def _voters(self, ballot: _Ballot, now_s: float) -> dict[str, Vote]:
        return {place: vote for place, vote in ballot.votes.items() if place in self.present and vote.expires_s > now_s}

    def votes(self, now_s: float) -> Iterator[tuple[str, Vote]]:
        """All that count now, each with its place."""
        for ballots in self._ballots.values():
            for ballot in ballots.values():
                yield from self._voters(ballot, now_s).items()

    def tally(self, endpoint: str, now_s: float) -> Tally:
        tally = Tally(set(), {})
        for ballot in self._ballots.get(endpoint, {}).values():
            for place, vote in self._voters(ballot, now_s).items():
                tally.voters.add(place)
                if not vote.probe.good:
                    tally.failing[place] = vote.probe.error or ""
        return tally


def _dispute(vote: Vote, well: list[Vote]) -> None:
    """Mark a place that fails both before and after another's success. The edges of an outage do not look so."""
    if vote.probe.boot > vote.contradicted_s and vote.has_in_a_row(FAILURES, failed=True):
        vote.is_disputed = True
    later_s = [other.probe.boot for other in well if other.probe.boot > vote.failing_since_s]
    vote.contradicted_s = min([vote.contradicted_s, *later_s])


def _round(ballot: _Ballot, result: Probe, at_s: float, interval_s: float, *, is_news: bool) -> Probe | None:
    """A result as the ballot's next round: once an interval, for news, and as often as one canary would repeat it."""
    at_s = max(at_s, ballot.last_s + 1e-3)
    is_turn = at_s >= ballot.turn_s
    is_repeat = ballot.successes < SUCCESSES and at_s >= ballot.last_s + 0.9 * min(interval_s, WITHIN_S)
    if not (is_turn or is_news or is_repeat):
        return None
    if is_turn:
        ballot.turn_s = max(ballot.turn_s + interval_s, at_s + interval_s / 2)
    ballot.last_s = at_s
    ballot.successes = ballot.successes + 1 if result.good else 0
    return replace(result, boot=round(at_s, 4), repeat=not is_turn or UNSET)
