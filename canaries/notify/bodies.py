"""Formats notifications for each kind of receiver. Pure."""

from __future__ import annotations

import html
import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from canaries.notify.episodes import Notice
from canaries.notify.outbox import STANDS_S
from canaries.notify.through_apprise import fitted
from reports import phrases
from reports.phrases import percent, shortened

LISTED_MAX: Final = 10
"""Alarms that one message for people describes; it counts the others."""
LINE_MAX: Final = 1000
SHORT_LINE_MAX: Final = 140
"""Fits a text message, and the title of every service."""
SIZES: Final = ((LISTED_MAX, LINE_MAX), (LISTED_MAX, 180), (5, 180), (3, 180), (1, 180))
"""The ever shorter versions of a message for people: how many alarms each describes, in lines of what length."""
NAMED_MAX: Final = 3
CHAT_BYTES: Final = 2000
"""The least that a chat with Slack's format takes: Discord's limit."""
VARIABLE_MAX: Final = 10_000


def summary(notice: Notice) -> str:
    """Summarize a notification in one human-readable sentence."""
    if notice.state == "heartbeat":
        return f"canaries watch {_service(notice)}"
    if notice.state == "test":
        return "a test alarm of Blackstart: nothing is wrong"
    share = "" if notice.availability is None else f": availability {percent(notice.availability)}"
    reason = f": {notice.why}" if notice.why else share
    if notice.began_s is not None and notice.ended_s is not None:
        reason += f"; it lasted {phrases.period(notice.began_s, notice.ended_s)}"
    elif notice.began_s is not None and notice.state != "cleared":
        reason += f"; since {phrases.moment(notice.began_s)}"
    practice = f" (game day: {notice.game_day})" if notice.game_day else ""
    return f"{notice.alarm} {_verb(notice)} on {_service(notice)}{reason}{practice}"


def _service(notice: Notice) -> str:
    place = notice.labels.get("place")
    return f"{_subject(notice)} at place {place}" if place else _subject(notice)


def _subject(notice: Notice) -> str:
    if notice.endpoint and notice.title not in ("", notice.endpoint):
        return f"{notice.title} ({notice.endpoint})"
    if not notice.endpoint and "source" in notice.labels:
        return f"source {notice.labels['source']}"
    return notice.endpoint or notice.watched


def _verb(notice: Notice) -> str:
    return "still firing" if notice.state == "firing" else notice.state


class Digest:
    """One message for people: each alarm once, and the critical ones that still fire first."""

    def __init__(self, notices: Sequence[Notice]) -> None:
        changes: dict[str, list[Notice]] = {}
        for notice in notices:
            changes.setdefault(notice.alarm, []).append(notice)
        self._changes = changes
        latest = [of_alarm[-1] for of_alarm in changes.values()]
        self._present = sorted(latest, key=lambda notice: (notice.state == "cleared", notice.severity != "critical"))

    @property
    def is_trouble(self) -> bool:
        """Whether one of the alarms fires now."""
        return any(notice.state in ("fired", "firing") for notice in self._present)

    @property
    def subject(self) -> str:
        """One short line with the services and their present state."""
        if len(self._present) == 1:
            return " ".join(_sentence(self._present[0]).split())[:SHORT_LINE_MAX]
        counts = Counter(map(_verb, self._present))
        states = ", ".join(f"{count:,} {verb}" for verb, count in counts.items())
        endpoints = [_service(notice) for notice in self._present if notice.endpoint]
        services = shortened(list(dict.fromkeys(endpoints)) or [self._present[0].watched], NAMED_MAX)
        beginning = " ".join(f"Alarms on {services}".split())
        return f"{beginning[: SHORT_LINE_MAX - len(states) - 2]}: {states}"

    def versions(self) -> list[str]:
        """The message in ever shorter versions, down to its subject. A test has one, to be cut to the largest size."""
        if self._present[0].state == "test":
            filler = "This line makes the test as long as the message of a large outage can be."
            return ["\n".join([self.subject, *[filler] * (LISTED_MAX * LINE_MAX // len(filler))])]
        return [*("\n".join(self._lines(*size)) for size in SIZES), self.subject]

    def _lines(self, listed: int, width: int) -> list[str]:
        lines = [self.subject] if len(self._present) > 1 else []
        for notice in self._present[:listed]:
            lines += [line[:width] for line in _story(self._changes[notice.alarm])]
            if notice.link and notice.link not in lines:
                lines.append(notice.link)
        if len(self._present) > listed:
            lines.append(f"and {len(self._present) - listed:,} more")
        return lines


def _sentence(notice: Notice) -> str:
    prefix = "Warning: " if notice.severity == "warning" else ""
    return prefix + summary(notice)


def _story(changes: Sequence[Notice]) -> list[str]:
    """The lines about the changes of one alarm, with its present state last."""
    *before, present = changes
    lines = []
    if ends := [notice.cleared_s for notice in before if notice.cleared_s is not None]:
        times = f" {len(ends):,} times, last" if len(ends) > 1 else ""
        lines.append(f"Earlier, {present.alarm} had cleared{times} at {phrases.moment(ends[-1])}")
    if before and before[-1].id == present.id:
        cause = f" ({before[-1].why})" if before[-1].why else ""
        present = replace(present, why=f"it fired at {phrases.moment(present.since_s)}{cause}, and is over")
    annotations = [f"{name}: {text}" for name, text in present.annotations.items()]
    return [*lines, _sentence(present), *annotations]


def labels(notice: Notice) -> dict[str, str]:
    """A notification's routing labels, which stay the same from when the alarm fires until it has cleared."""
    found = {"watched": notice.watched, "az": notice.az or "", "game_day": notice.game_day}
    return {**notice.labels, **{name: value for name, value in found.items() if value}}


def as_json(notice: Notice, now_s: float) -> dict[str, Any]:
    """Format a notification as the JSON payload for webhooks and for commands' standard input."""
    return {
        "version": 1,
        "id": notice.id,
        "alarm": notice.alarm,
        "state": notice.state,
        "summary": summary(notice),
        "labels": labels(notice),
        "severity": notice.severity,
        "link": notice.link or None,
        **({"annotations": dict(notice.annotations)} if notice.annotations else {}),
        "availability": notice.availability,
        "threshold": notice.threshold,
        "since": moment(notice.since_s),
        "cleared": None if notice.cleared_s is None else moment(notice.cleared_s),
        "began": moment(notice.began),
        "ended": None if notice.ended is None else moment(notice.ended),
        "sent": moment(now_s),
    }


def as_slack(versions: Sequence[str]) -> dict[str, Any]:
    """Format the longest version of a message that fits as the payload of a Slack incoming webhook."""
    return {"text": fitted([html.escape(text, quote=False) for text in versions], CHAT_BYTES)}


def as_alerts(notices: Sequence[Notice], now_s: float) -> list[dict[str, Any]]:
    """Payload for Alertmanager's API v2. An alert expires unless it is resent."""
    return [
        {
            "labels": _alert_labels(notice),
            "annotations": {
                "summary": summary(notice),
                "severity": notice.severity,
                **({"description": notice.why} if notice.why else {}),
                **notice.annotations,
            },
            **({"generatorURL": notice.link} if notice.link else {}),
            "startsAt": moment(notice.began),
            "endsAt": moment(now_s + STANDS_S if notice.ended is None else notice.ended),
        }
        for notice in notices
    ]


def _alert_labels(notice: Notice) -> dict[str, str]:
    # With a severity, the heartbeat would take the route of the alarms, and page for ever.
    has_severity = notice.severity_is_label and notice.state != "heartbeat"
    severity = {"severity": notice.severity} if has_severity else {}
    return {"alertname": notice.alarm, **severity, **labels(notice)}


def as_annotation(notice: Notice) -> dict[str, Any]:
    """Format a notification as a Grafana annotation, with an end time once it is over. Grafana reads text as HTML."""
    return {
        "time": round(notice.since_s * 1000),
        **({} if notice.cleared_s is None else {"timeEnd": round(notice.cleared_s * 1000)}),
        "tags": ["blackstart", *notice.labels.values()],
        "text": html.escape(summary(notice)),
    }


def as_environment(notice: Notice) -> Mapping[str, str]:
    """Format a notification as ``BLACKSTART_*`` environment variables, for commands that read no JSON."""
    told = {"id": notice.id, "alarm": notice.alarm, "state": notice.state, "summary": summary(notice)}
    named = {"watched": notice.watched, "az": notice.az or "", "game_day": notice.game_day}
    # With a NUL or a huge error text, the command could never start, and would hold up all later notifications.
    values = {**told, **named}
    return {f"BLACKSTART_{name.upper()}": value.replace("\0", "")[:VARIABLE_MAX] for name, value in values.items()}


def encoded(value: Any) -> bytes:
    """Encode a value as one line of JSON."""
    return json.dumps(value).encode()


def moment(at_s: float) -> str:
    """Unix seconds in RFC 3339, UTC."""
    return datetime.fromtimestamp(at_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
