"""Knows a monitor's places: which of them report, what each probes, and what each has found. Pure."""

from __future__ import annotations

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec.structs import replace

from canaries.config import ConditionKind
from canaries.places.inbox import LAPSE_S
from canaries.places.report import Condition, Description, OwnAlarm

CONDITIONS_KEPT_S: Final = 900.0
"""What a silent place has found holds for so long."""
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
    sliced_s: float = -math.inf
    """The end of its newest slice."""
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

    @property
    def digest(self) -> str:
        """Of its watch file's endpoints."""
        text = " ".join(f"{name}={one.digest}" for name, one in sorted(self.descriptions.items()))
        return hashlib.sha256(text.encode()).hexdigest()[:6] if text else ""


def merged(places: Iterable[Place]) -> tuple[dict[str, Description], dict[str, list[str]]]:
    """Each endpoint as most places describe it; and for each place, those that it has otherwise, or has not."""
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
        expected = digest if 2 * len(own) >= len(described) else None
        for place in described:
            if getattr(place.descriptions.get(name), "digest", None) != expected:
                differing[place.name].append(name)
    return chosen, differing


class Findings:
    """Merges the conditions of all places. One that several find is told once, in the words of the first."""

    def __init__(self) -> None:
        self._told: dict[ConditionKey, tuple[str, str]] = {}
        """The place and its words."""

    def resume(self, firing: Collection[ConditionKey]) -> None:
        """Take over the alarms that fire already, so that they clear if no place has their condition."""
        self._told = dict.fromkeys(firing, ("", "")) | self._told

    def changes(self, places: Mapping[str, Place], now_s: float, *, may_clear: bool) -> Iterator[dict[str, Any]]:
        """Yield an event, like a canary's, for each condition that has come, changed or gone."""
        holding: dict[ConditionKey, dict[str, str]] = defaultdict(dict)
        for place in places.values():
            for key, why in place.conditions.items() if place.silent_s(now_s) < CONDITIONS_KEPT_S else ():
                holding[key][place.name] = why
        for key, whys in holding.items():
            first, told = self._told.get(key, ("", ""))
            place_name = first or next(iter(whys))
            if whys.get(place_name, told) != told:
                self._told[key] = place_name, whys[place_name]
                yield _event(key, place_name, whys[place_name])
        for key in self._told.keys() - holding.keys() if may_clear else ():
            del self._told[key]
            yield _event(key, "", "")

    def late(self, place: Place, loss: Condition) -> Iterator[dict[str, Any]]:
        """Yield the event of lost data that a place has found while it could not report, unless it is being told."""
        key = (loss.endpoint, loss.kind)
        if key not in place.conditions and key not in self._told:
            self._told[key] = place.name, loss.why
            yield _event(key, place.name, loss.why)


def _event(key: ConditionKey, place: str, why: str) -> dict[str, Any]:
    return {"event": "condition", "endpoint": key[0], "kind": key[1], "why": why and f"{why} (seen from {place})"}
