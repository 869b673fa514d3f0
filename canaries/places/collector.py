"""The monitor's side of its places: turns their reports into probes, conditions and alarms."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from blackstart._shared.phrases import counted, shortened
from canaries.history.places import Places, PlaceState
from canaries.history.timekeeper import INTERVALS_MAX
from canaries.model.config import CANARY
from canaries.places.alarms import DISAGREES, SILENT_S, Complaint, complaints_of
from canaries.places.inbox import JUDGING_S, Arrival
from canaries.places.membership import Findings, Place, merged, urls_of
from canaries.places.report import Description, Reading
from canaries.places.voting import Tally, Voting, needed_of
from reports.rundir.probes import Probe

GATHERING_S: Final = 8.0
"""After a time without any place, the others have so long to follow the first. Alone, it would decide for all."""
DELAY_S: Final = 3.0
"""How long a result may take from its place to the monitor."""
BEHIND_MAX_S: Final = 300.0
"""The history does not wait longer for a place's slices."""


class Collector:
    """Follows the reports of the expected places. Pure; times are on the monitor's boot clock.

    ``known`` is what places have probed before a restart.
    """

    def __init__(self, known: dict[str, list[Description]]) -> None:
        self.places: dict[str, Place] = {}
        self.descriptions: dict[str, Description] = {}
        """Of all places' endpoints."""
        self.events: list[dict[str, Any]] = []
        """Like those of canaries, until the reader removes them."""
        self.sources: set[str] = set()
        """The names under which places have sent counts."""
        self.findings = Findings()
        self.on_described: Callable[[str, Sequence[Description]], object] = lambda place, descriptions: None
        self._known = known
        self._voting = Voting()
        self._differing: dict[str, list[str]] = {}
        self._apart: dict[str, dict[str, str]] = {}
        """By endpoint and place, the URLs of the endpoints that have several."""
        self._gathering_until_s: float | None = math.inf
        self._taken_s = math.inf
        self._voters: dict[str, set[str]] = {}

    @property
    def agree(self) -> int | None:
        return self._voting.agree

    def expect(self, names: Sequence[str], agree: int | None, now_s: float) -> None:
        """Go on with these places."""
        for name in names:
            if name not in self.places:
                described = {one.entry.name: one for one in self._known.pop(name, ())}
                self.places[name] = Place(name, now_s, described)
        self.places = {name: self.places[name] for name in sorted(names)}
        self._voting.agree = agree
        self._merge()

    def describe(self, place: str, descriptions: Sequence[Description]) -> None:
        """Note what a place probes, without a report."""
        self._take_descriptions(self.places[place], descriptions)
        self._merge()

    def _take_descriptions(self, place: Place, descriptions: Sequence[Description]) -> None:
        by_name = {one.entry.name: one for one in descriptions}
        if by_name != place.descriptions:
            place.descriptions = by_name
            place.taken = {key: sent for key, sent in place.taken.items() if key[0] in by_name}
            self.on_described(place.name, descriptions)

    def resume(self, firing: Collection[str]) -> None:
        """Go on with the disagreements among these alarms."""
        self._voting.dissenters = {name for name in self.places if f"{DISAGREES}-{name}" in firing}

    def _merge(self) -> None:
        descriptions, self._differing = merged(self.places.values())
        if descriptions != self.descriptions:
            self.descriptions = descriptions
        urls = urls_of(self.places.values())
        self._apart = {name: own for name, own in urls.items() if len(set(own.values())) > 1}
        self._voting.keep_only(urls)

    def note_alarms(self, endpoints: Iterable[str]) -> None:
        """Note the endpoints whose alarms on availability fire now."""
        self._voting.note_alarms(endpoints)

    def take(self, arrivals: Sequence[Arrival], now_s: float) -> list[Probe]:
        """The agreed probes that follow from some reports."""
        if now_s - self._taken_s > JUDGING_S:
            self._wait_anew(now_s)
        self._taken_s = now_s
        arrivals = [arrival for arrival in arrivals if arrival.report.place in self.places]
        for arrival in arrivals:
            self._take_state(self.places[arrival.report.place], arrival)
        if any(arrival.report.descriptions is not None for arrival in arrivals):
            self._merge()
        was_gathering = self._gathering_until_s is not None
        self._count_present(now_s)
        is_deciding = self._gathering_until_s is None

        probes: list[Probe | None] = []
        results = sorted(self._results(arrivals, now_s), key=lambda result: result[1].boot + result[1].ms / 1000)
        for place, probe, expires_s in results:
            self._voting.cast(place, probe, expires_s)
            if is_deciding and not was_gathering:
                probes.append(self._decide(place, probe, now_s))
        self._voting.dissenters.difference_update(self._voting.present)
        if is_deciding and was_gathering:
            probes += [self._decide(place, vote.probe, now_s) for place, vote in list(self._voting.votes(now_s))]
        return [probe for probe in probes if probe is not None]

    def _wait_anew(self, now_s: float) -> None:
        """Give the places as much time as after a restart: it is the monitor that has hung or slept."""
        for place in self.places.values():
            if place.silent_s(self._taken_s) < SILENT_S:
                place.listed_s = now_s

    def _take_state(self, place: Place, arrival: Arrival) -> None:
        report = arrival.report
        if not place.is_present(arrival.at_s):
            place.present_since_s = None
        if report.descriptions is not None:
            place.present_since_s = arrival.at_s if place.present_since_s is None else place.present_since_s
            self._take_descriptions(place, report.descriptions)
        place.heard_s, place.alarms, place.waiting = arrival.at_s, report.alarms, report.waiting
        place.clock_ahead_s = report.wall - arrival.wall
        place.conditions = {(one.endpoint, one.kind): one.why for one in report.conditions}
        for loss in arrival.losses:
            self.events += self.findings.late(place, loss)
        self.events += [{"event": "undecided", "az": CANARY, "endpoint": name} for name in report.undecided]
        self.sources.update(one.content.source for one in report.records if isinstance(one.content, Reading))

    def _count_present(self, now_s: float) -> None:
        present = self._voting.present = {name for name, place in self.places.items() if place.is_present(now_s)}
        if not present:
            self._gathering_until_s = math.inf
        elif self._gathering_until_s is not None:
            self._gathering_until_s = min(self._gathering_until_s, now_s + GATHERING_S)
            if present == self.places.keys() or now_s >= self._gathering_until_s:
                self._gathering_until_s = None

    def _results(self, arrivals: Sequence[Arrival], now_s: float) -> Iterator[tuple[str, Probe, float]]:
        """Yield each fresh result on the monitor's clock, with its place and the time until which it is a vote."""
        for arrival in arrivals:
            place = self.places[arrival.report.place]
            for probe in (*arrival.report.results, *arrival.report.latest):
                description, key = place.descriptions.get(probe.endpoint_az), (probe.endpoint_az, probe.op)
                # After each failed report, a place sends its latest results again. One failure must stay one.
                if description is None or place.taken.get(key) == probe.boot:
                    continue
                place.taken[key] = probe.boot
                sent_s = min(probe.boot + arrival.offset_s, now_s)
                fresh_s = INTERVALS_MAX * description.entry.interval_s + description.endpoint.limit_s + DELAY_S
                url = description.endpoint.url
                if sent_s + fresh_s > now_s:
                    yield place.name, replace(probe, boot=sent_s, az=CANARY, endpoint=url), sent_s + fresh_s

    def _decide(self, place: str, probe: Probe, now_s: float) -> Probe | None:
        description = self.descriptions[probe.endpoint_az]
        # The window of an older result has been judged.
        at_s = max(probe.boot, now_s - description.endpoint.limit_s - DELAY_S)
        return self._voting.decide(place, probe, at_s, description.entry.interval_s, now_s)

    def review(self, quiet: Collection[str], now_s: float) -> tuple[dict[str, Complaint], dict[str, dict[str, str]]]:
        """What is wrong with the places, by alarm; and each place's errors, by endpoint."""
        is_settled = self._gathering_until_s is None
        self.events += self.findings.changes(self.places, may_clear=is_settled)
        self._voters = defaultdict(set)
        failing: dict[str, dict[str, str]] = defaultdict(dict)
        disputed: dict[str, dict[str, str]] = defaultdict(dict)
        for name, vote in self._voting.votes(now_s):
            endpoint, error = vote.probe.endpoint_az, vote.probe.error or "an error"
            self._voters[name].add(endpoint)
            if not vote.probe.good:
                failing[name][endpoint] = error
            if vote.is_disputed and endpoint not in quiet:
                disputed[name][endpoint] = error
        complaints: dict[str, Complaint] = {}
        is_blind = not self.descriptions and all(place.heard_s is None for place in self.places.values())
        unwatched = self._with_unwatched_urls(now_s)
        for name, place in self.places.items():
            own = disputed.get(name, {})
            allies = [other for other, errors in failing.items() if not errors.keys().isdisjoint(own)]
            complaints |= complaints_of(place, own, allies, now_s, is_blind=is_blind or name in unwatched)
        return complaints, failing

    def _with_unwatched_urls(self, now_s: float) -> set[str]:
        """The silent places with a URL that nobody else probes, of an endpoint whose other URLs have results."""
        silent = {name for name, place in self.places.items() if place.silent_s(now_s) >= SILENT_S}
        found: set[str] = set()
        for urls in self._apart.values() if silent else ():
            watched = {url for place, url in urls.items() if place not in silent}
            found.update(place for place, url in urls.items() if watched and url not in watched)
        return found

    def state(self, failing: dict[str, dict[str, str]], booted: float, now_s: float) -> Places:
        """What the dashboard shows, after a :meth:`review`."""
        states = []
        for name, place in self.places.items():
            is_reporting, voted = place.is_present(now_s), self._voters.get(name, ())
            states.append(
                PlaceState(
                    name=name,
                    is_reporting=is_reporting,
                    heard=None if is_reporting or place.heard_s is None else round(booted + place.heard_s),
                    failing={endpoint: error[:200] for endpoint, error in sorted(failing.get(name, {}).items())},
                    absent=tuple(endpoint for endpoint in self.descriptions if endpoint not in voted),
                    digest=place.digest,
                    differing=tuple(self._differing.get(name, ())),
                    clock_ahead_s=int(round(place.clock_ahead_s, -1)),
                    waiting=place.waiting,
                    urls={endpoint: urls[name] for endpoint, urls in self._apart.items() if name in urls},
                )
            )
        return Places(places=tuple(states), agree=self.agree)

    def abandoned(self, silent_s: float, now_s: float) -> list[str]:
        """The endpoints all of whose places have been silent for so long."""
        heard = [place.descriptions for place in self.places.values() if place.silent_s(now_s) < silent_s]
        if len(heard) == len(self.places):
            return []
        return [name for name in self.descriptions if not any(name in described for described in heard)]

    def known_until_s(self, sliced_s: Mapping[str, float], now_s: float) -> float:
        """The time up to which all places that report have delivered. ``sliced_s`` has each one's newest slice."""
        is_gathering = self._gathering_until_s is not None
        awaited = [
            name
            for name, place in self.places.items()
            if place.is_present(now_s) or (is_gathering and place.heard_s is None)
        ]
        slowest_s = min((sliced_s.get(name, -math.inf) for name in awaited), default=now_s)
        return max(slowest_s, now_s - BEHIND_MAX_S)

    def witnesses(self, endpoint: str, now_s: float) -> str:
        """Which places say that an endpoint is down, for its page."""
        tallies = self._voting.tallies(endpoint, now_s)
        if endpoint in self._apart:
            down = [
                f"from {shortened(sorted(failing | flaky), 10)} at {url}"
                for url, (voters, failing, flaky) in sorted(tallies.items())
                if len(failing | flaky) >= needed_of(len(voters), self.agree)
            ]
            return f"it fails {shortened(down)}" if down else ""
        voters, failing, _ = next(iter(tallies.values()), Tally(set(), set(), set()))
        if len(voters) == 1:
            return f"{next(iter(voters))} is the only place with a result"
        if not failing:
            return ""
        return f"it fails from {shortened(sorted(failing), 10)}, of {counted(len(voters), 'place')}"
