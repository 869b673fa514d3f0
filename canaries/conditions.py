"""Alarms for problems that a canary finds in a service and that are no outage, such as lost writes. Pure.

The canary judges these conditions itself. The alarms exist beside any rules.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, Literal

from canaries.alarms.evaluation import AlarmChange, Rule
from canaries.alarms.watchdog import SwitchedAlarm
from canaries.config import Endpoint

Kind = Literal["data-lost", "data-unreadable", "data-duplicated", "certificate-expires", "write-limit"]
"""The alarm of an endpoint is called ``KIND-ENDPOINT``."""
OF_DATA: Final[tuple[Kind, ...]] = ("data-lost", "data-unreadable", "data-duplicated")
SUMMARIES: Final[dict[Kind, str]] = {
    "data-lost": "Writes that were acknowledged are missing. The canaries' log says of which time.",
    "data-unreadable": "Old writes cannot be read, although new ones can. They may be lost.",
    "data-duplicated": "The service has stored a write more than once.",
    "certificate-expires": "The certificate expires soon.",
    "write-limit": "The canary has reached its limit, and writes no more.",
}
CLEARED: Final[dict[Kind, str]] = {
    "data-lost": "no more data has been found to be lost",
    "data-unreadable": "no more old writes have been found to be unreadable",
    "data-duplicated": "no more duplicates have been found",
    "certificate-expires": "the certificate is valid for long enough",
    "write-limit": "the canary writes again",
}


class ConditionRule(Rule):
    """An alarm rule that fires and clears when a canary reports a condition, instead of by windows."""


def _kinds_of(endpoint: Endpoint) -> Iterator[Kind]:
    operations = dict(endpoint.steps)
    if "request" in operations and endpoint.url.startswith("https:"):
        yield "certificate-expires"
    if "write" in operations:
        yield "data-lost"
        yield "data-unreadable"
    if "write" in operations and endpoint.url.startswith("http"):  # a client overwrites its keys
        yield "data-duplicated"
        yield "write-limit"


class Conditions:
    """The alarms on the conditions that canaries report for ``endpoints``, one for each endpoint and kind."""

    def __init__(self, endpoints: Iterable[Endpoint]) -> None:
        self._alarms: dict[tuple[str, Kind], SwitchedAlarm] = {}
        self._whys: dict[tuple[str, Kind], str] = {}
        for endpoint in endpoints:
            for kind in _kinds_of(endpoint):
                self._alarms[endpoint.az, kind] = SwitchedAlarm(
                    ConditionRule(f"{kind}-{endpoint.az}", endpoint.az, 0.0)
                )

    @property
    def alarms(self) -> tuple[SwitchedAlarm, ...]:
        return tuple(self._alarms.values())

    def take_over(self, earlier: Conditions) -> None:
        self._whys = {key: why for key, why in earlier._whys.items() if key in self._alarms}

    def report(self, endpoint: str, kind: Kind, why: str, now_s: float) -> list[AlarmChange]:
        """Take a canary's word that a condition holds, or with an empty ``why`` that it does not."""
        alarm = self._alarms.get((endpoint, kind))
        if alarm is None:
            return []
        changes = []
        before, self._whys[endpoint, kind] = self._whys.get((endpoint, kind)), why
        if kind == "data-lost" and before and why not in ("", before):  # receivers hear of an alarm only when it fires
            changes += alarm.switch(False, now_s, "it fires again, for more data")
        return changes + alarm.switch(bool(why), now_s, why or CLEARED[kind])
