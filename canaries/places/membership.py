"""Knows a monitor's places: which of them report, what each probes, and what each has found. Pure."""

from __future__ import annotations

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from canaries.model.config import ConditionKind
from canaries.places.inbox import LAPSE_S
from canaries.places.report import Condition, Description, OwnAlarm

ConditionKey = tuple[str, ConditionKind]


@dataclass(slots=True)
class Place:
    """What the monitor knows of one place. Times are on the monitor's boot clock."""

    name: str
    listed_s: float
    """Since when it is expected, and the monitor has listened without a pause."""
    descriptions: dict[str, Description] = field(default_factory=dict)
    heard_s: float | None = None
    present_since_s: float | None = None
    """Since when it has reported without a gap, with its latest results."""
    taken: dict[tuple[str, str], float] = field(default_factory=dict)
    """By endpoint and step, the time of its last result, on its own clock."""
    conditions: dict[ConditionKey, str] = field(default_factory=dict)
    alarms: Sequence[OwnAlarm] = ()
    clock_ahead_s: float = 0.0
    waiting: int = 0

    def is_present(self, now_s: float) -> bool:
        return self.present_since_s is not None and now_s - (self.heard_s or -math.inf) < LAPSE_S

    def silent_s(self, now_s: float) -> float:
        return now_s - max(self.listed_s, self.heard_s or -math.inf)

    def url_of(self, endpoint: str) -> str:
        description = self.descriptions.get(endpoint)
        return description.endpoint.url if description else ""

    @property
    def digest(self) -> str:
        """Of its watch file's endpoints."""
        text = " ".join(f"{name}={one.digest}" for name, one in sorted(self.descriptions.items()))
        return hashlib.sha256(text.encode()).hexdigest()[:6] if text else ""


def urls_of(places: Iterable[Place]) -> dict[str, dict[str, str]]:
    """By endpoint and place."""
    urls: dict[str, dict[str, str]] = {}
    for place in places:
        for name in place.descriptions:
            urls.setdefault(name, {})[place.name] = place.url_of(name)
    return urls


def merged(places: Iterable[Place]) -> tuple[dict[str, Description], dict[str, list[str]]]:
    """Each endpoint as most places describe it; and for each place, those that it has otherwise."""
    described = [place for place in places if place.descriptions]
    versions: dict[str, list[Description]] = defaultdict(list)
    for place in described:
        for name, description in place.descriptions.items():
            versions[name].append(description)
    chosen: dict[str, Description] = {}
    differing: dict[str, list[str]] = defaultdict(list)
    for name, own in sorted(versions.items()):
        ((digest, _),) = Counter(one.digest for one in own).most_common(1)
        usual = next(one for one in own if one.digest == digest)
        conditions = tuple(dict.fromkeys(kind for one in own for kind in one.endpoint.conditions))
        limit_s = max(one.endpoint.limit_s for one in own)
        chosen[name] = replace(usual, endpoint=replace(usual.endpoint, conditions=conditions, limit_s=limit_s))
        for place in described:
            if place.descriptions.get(name, usual).digest != digest:
                differing[place.name].append(name)
    return chosen, differing


class Findings:
    """Merges the conditions of all places. One that several find at a URL is told once, in the words of the first.

    What a place has found holds until it says otherwise, or is no longer expected.
    """

    def __init__(self) -> None:
        self._told: dict[ConditionKey, dict[str, tuple[str, str]]] = {}
        """By URL, the place and its words."""
        self._inherited: set[ConditionKey] = set()
        """Those from before a restart, which any place that has not reported since may have found."""

    def resume(self, firing: Collection[ConditionKey]) -> None:
        """Take over the alarms that fire already, so that they clear if no place has their condition."""
        self._inherited = set(firing)
        for key in firing:
            self._told.setdefault(key, {})

    def changes(self, places: Mapping[str, Place], *, may_clear: bool) -> Iterator[dict[str, Any]]:
        """Yield an event, like a canary's, for each condition that has come, changed or gone."""
        holding: dict[ConditionKey, dict[str, dict[str, str]]] = defaultdict(lambda: defaultdict(dict))
        for place in places.values():
            for key, why in place.conditions.items():
                holding[key][place.url_of(key[0])][place.name] = why
        for key, by_url in holding.items():
            yield from self._news(key, by_url)
        unheard = [place for place in places.values() if place.heard_s is None]
        self._inherited = {key for key in self._inherited if any(key[0] in one.descriptions for one in unheard)}
        for key in sorted(self._told.keys() - holding.keys() - self._inherited) if may_clear else ():
            del self._told[key]
            yield _event(key, "", "")

    def _news(self, key: ConditionKey, by_url: Mapping[str, Mapping[str, str]]) -> Iterator[dict[str, Any]]:
        before = self._told.get(key, {})
        told = self._told[key] = {url: before[url] for url in by_url if url in before}
        for url, whys in by_url.items():
            first, words = told.get(url, (next(iter(whys)), ""))
            if whys.get(first, words) != words:
                told[url] = first, whys[first]
                yield _event(key, first, whys[first])

    def late(self, place: Place, loss: Condition) -> Iterator[dict[str, Any]]:
        """Yield the event of lost data that a place has found while it could not report, unless it is being told."""
        key, url = (loss.endpoint, loss.kind), place.url_of(loss.endpoint)
        told = self._told.get(key)
        is_told = told is not None and (url in told or not told)
        if key not in place.conditions and not is_told:
            self._told.setdefault(key, {})[url] = place.name, loss.why
            yield _event(key, place.name, loss.why)


def _event(key: ConditionKey, place: str, why: str) -> dict[str, Any]:
    return {"event": "condition", "endpoint": key[0], "kind": key[1], "why": why and f"{why} (seen from {place})"}
