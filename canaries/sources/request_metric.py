"""A data source that reads a usual counter or histogram of requests from Prometheus; the user writes no PromQL."""

from __future__ import annotations

import difflib
import json
import math
import re
import time
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from blackstart._shared.phrases import counted, listed, shortened
from canaries.sources.api import Access, Api, plain
from canaries.sources.conventions import STATUS, answer_of, counts_of, observer_label, spellings, underscored
from canaries.sources.counters import Differences, Scrape, Series
from canaries.sources.counts import Counts, Source, Span, UnreadableSource
from canaries.sources.prometheus import LIMIT_S, instant_vector
from canaries.sources.routes import Routes

UP: Final = "up"
STARTED: Final = "process_start_time_seconds"
FACT: Final = "blackstart_fact"
"""The label with which the query marks these two among the counters."""


class _Target(NamedTuple):
    job: str
    instance: str


class _Histogram(msgspec.Struct):
    count: float


class _Sample(msgspec.Struct):
    metric: dict[str, str]
    value: tuple[float, float] = (0, math.nan)
    histogram: tuple[float, _Histogram] | None = None
    """A native histogram has this in place of a value."""

    @property
    def number(self) -> float:
        return self.histogram[1].count if self.histogram else self.value[1]


class _Names(msgspec.Struct):
    data: list[str]


class _Reading(NamedTuple):
    """The targets that are up or have the metric, those that Prometheus lists at all, and the names that were used."""

    scrapes: dict[_Target, Scrape]
    listed: set[_Target]
    names: set[str]


class RequestMetric(Source):
    """The requests that one metric in Prometheus counts. ``match`` has values that its labels must have."""

    def __init__(
        self,
        url: str,
        metric: str,
        match: Mapping[str, str],
        routes: Sequence[str],
        authorization: str | None,
        access: Access,
    ) -> None:
        self._api = Api(url, authorization, LIMIT_S, access=access)
        self._metric, self._names = metric, spellings(metric)
        self._query = _query(self._names, match)
        self._match = {underscored(name): value for name, value in match.items()}
        self._patterns, self._routes = routes, Routes(routes)
        self._differences = Differences[_Target]()
        self._owners: set[_Target] = set()
        """The targets that have had the metric, of those that were listed when it was last there."""
        self._strangers: set[_Target] = set()
        """The other targets of that time."""

    def count(self, span: Span) -> Counts:
        """The requests since the last call; none at the first. Raises :class:`UnreadableSource`."""
        reading = self._read(span.end_wall)
        gains = self._differences.gains(reading.scrapes, span.end_wall)
        if owners := {target for target, scrape in reading.scrapes.items() if scrape.values}:
            self._owners = owners | (self._owners & reading.listed)
            self._strangers = reading.listed - self._owners
        elif not any(map(self._would_count, reading.scrapes)):
            raise UnreadableSource(f"has no series of {self._metric}: the targets that would have it are down, or gone")
        return counts_of(gains, self._routes, span.end_s)

    def trial(self) -> str:
        """A clause that says what one read finds. Raises :class:`UnreadableSource`, also if there is no series."""
        reading = self._read(time.time())
        series = [(one, 1.0) for scrape in reading.scrapes.values() for one in scrape.values]
        if not series:
            raise UnreadableSource(f"has no series of {self._metric}{self._advice()}")
        routes = {labels.route for labels in counts_of(series, Routes(self._patterns), 0.0)} - {""}
        clause = f"it has {len(series):,} series of {listed(sorted(reading.names))}"
        return f"{clause}, with {counted(len(routes), 'route')}" if routes else clause

    def _would_count(self, target: _Target) -> bool:
        """Whether this target had the metric, or may have replaced one that had. Until one had, any may."""
        if not self._owners:
            return True
        return target not in self._strangers and any(target.job == owner.job for owner in self._owners)

    def _read(self, at_wall: float) -> _Reading:
        facts: dict[str, dict[_Target, float]] = {UP: {}, STARTED: {}}
        counters: dict[_Target, dict[str, dict[Series, float]]] = {}
        for sample in instant_vector(self._api, self._query, at_wall, _Sample, ": choose fewer with 'match'"):
            labels = {underscored(name): value for name, value in sample.metric.items()}
            target, name = _Target(labels.get("job", ""), labels.get("instance", "")), labels.pop("__name__", "")
            if labels.get(FACT) in facts:
                facts[labels[FACT]][target] = sample.number
            elif name in self._names and 0 <= sample.number < math.inf and self._matches(labels):
                counters.setdefault(target, {}).setdefault(name, {})[frozenset(labels.items())] = sample.number
        names = {target: self._best_name(target, by_name) for target, by_name in counters.items()}
        values: dict[_Target, dict[Series, float]] = {target: {} for target, up in facts[UP].items() if up}
        values |= self._observed_once({target: counters[target][name] for target, name in names.items()})
        scrapes = {target: Scrape(own, facts[STARTED].get(target)) for target, own in values.items()}
        return _Reading(scrapes, set(facts[UP]), set(names.values()))

    def _matches(self, labels: Mapping[str, str]) -> bool:
        return all(labels.get(name, "") == value for name, value in self._match.items())

    def _best_name(self, target: _Target, by_name: Mapping[str, Mapping[Series, float]]) -> str:
        """The one name that counts for a target: a counter and a histogram beside it have the same requests."""
        for name in self._names:
            if any(answer_of(dict(series)) for series in by_name.get(name, ())):
                return name
        raise UnreadableSource(
            f"has no HTTP status in the series of {self._metric} of the job '{plain(target.job)}': choose a metric"
            f" with one of the labels {listed(STATUS)}, or other series with 'match'"
        )

    def _observed_once(self, values: dict[_Target, dict[Series, float]]) -> dict[_Target, dict[Series, float]]:
        """These counters without the label that says who saw a request, which must be the same for all."""
        label = observer_label(self._metric)
        if label is None:
            return values
        observers = {value for own in values.values() for series in own for name, value in series if name == label}
        if len(observers) > 1:
            choices = shortened(sorted(map(plain, observers)), 8)
            raise UnreadableSource(f"counts a request for each '{label}' that it passes: 'match' one of {choices}")
        seen_by = {(label, observer) for observer in observers}
        return {target: {series - seen_by: value for series, value in own.items()} for target, own in values.items()}

    def _advice(self) -> str:
        """The end of the message about a metric without series: what Prometheus does have."""
        try:
            names = msgspec.json.decode(self._api.get("/api/v1/label/__name__/values", {}), type=_Names).data
        except (UnreadableSource, msgspec.DecodeError):
            return ""
        if set(names) & set(self._names):
            return " that fits 'match'" if self._match else " now, though it had: see whether its targets are up"
        counters = [name for name in names if name.endswith(("_total", "_count", "_requests"))]
        similar = difflib.get_close_matches(underscored(self._metric), counters, cutoff=0.5)
        if not similar:
            return ": see whether its targets are up, and have had a request"
        return f", but has {listed([plain(name) for name in similar])}"


def _query(names: Sequence[str], match: Mapping[str, str]) -> str:
    """One query for the counters and the state of their targets, so that both come from the same scrapes."""
    # Prometheus 2 refuses a label's name with dots, so such labels are compared only in the answer.
    matchers = {name: f"{name}={_quoted(value)}" for name, value in match.items() if "." not in name}
    # The quantiles of a summary go by its bare name, and count nothing.
    of_counters = [f"__name__=~{_quoted('|'.join(map(re.escape, names)))}", 'quantile=""', *matchers.values()]
    of_targets = ",".join(matchers[name] for name in _Target._fields if name in matchers)
    facts = [
        f'label_replace(max by (job, instance) ({fact}{{{of_targets}}}), "{FACT}", "{fact}", "", "")'
        for fact in (UP, STARTED)
    ]
    return " or ".join([f"{{{','.join(of_counters)}}}", *facts])


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)
