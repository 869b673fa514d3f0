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
from reports import phrases
from reports.phrases import percent

LISTED_MAX: Final = 10
"""Alarms that one message for people describes; it counts the others."""
LINE_MAX: Final = 1000


def summary(notice: Notice) -> str:
    """Summarize a notification in one human-readable sentence."""
    if notice.state == "heartbeat":
        return f"canaries watch {notice.watched}"
    if notice.state == "test":
        return "a test alarm of Blackstart: nothing is wrong"
    share = "" if notice.availability is None else f": availability {percent(notice.availability)}"
    reason = f": {notice.why}" if notice.why else share
    practice = f" (game day: {notice.game_day})" if notice.game_day else ""
    subject = notice.endpoint or notice.watched
    if notice.endpoint and notice.title not in ("", notice.endpoint):
        subject = f"{notice.title} ({notice.endpoint})"
    return f"{notice.alarm} {_verb(notice)} on {subject}{reason}{practice}"


def _verb(notice: Notice) -> str:
    return "still firing" if notice.state == "firing" else notice.state


def digest(notices: Sequence[Notice]) -> list[str]:
    """The lines of one message for people: each episode once, and the critical ones that still fire first."""
    episodes: dict[str, Notice] = {}
    for notice in notices:
        if beginning := episodes.get(notice.id):
            cause = f" ({beginning.why})" if beginning.why else ""
            episodes[notice.id] = replace(
                notice, why=f"it fired at {phrases.moment(notice.since_s)}{cause}, and is over"
            )
        else:
            episodes[notice.id] = notice
    ranked = sorted(episodes.values(), key=lambda notice: (notice.state == "cleared", notice.severity != "critical"))
    lines = []
    if len(ranked) > 1:
        counts = Counter(map(_verb, ranked))
        lines.append("Alarms: " + ", ".join(f"{count:,} {verb}" for verb, count in counts.items()))
    for notice in ranked[:LISTED_MAX]:
        prefix = "Warning: " if notice.severity == "warning" else ""
        lines.append(prefix + summary(notice))
        lines.extend(f"{name}: {text}" for name, text in notice.annotations.items())
        if notice.link and notice.link not in lines:
            lines.append(notice.link)
    if len(ranked) > LISTED_MAX:
        lines.append(f"and {len(ranked) - LISTED_MAX:,} more")
    return [line[:LINE_MAX] for line in lines]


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
        "sent": moment(now_s),
    }


def as_slack(notices: Sequence[Notice]) -> dict[str, Any]:
    """Format notifications as the payload of a Slack incoming webhook."""
    text = "\n".join(digest(notices))
    for character, written in (("&", "&amp;"), ("<", "&lt;"), (">", "&gt;")):
        text = text.replace(character, written)
    return {"text": text}


def as_alerts(notices: Sequence[Notice], now_s: float) -> list[dict[str, Any]]:
    """Payload for Alertmanager's API v2. An alert expires unless it is resent."""
    return [
        {
            "labels": {"alertname": notice.alarm, **labels(notice)},
            "annotations": {
                "summary": summary(notice),
                "severity": notice.severity,
                **({"description": notice.why} if notice.why else {}),
                **notice.annotations,
            },
            **({"generatorURL": notice.link} if notice.link else {}),
            "startsAt": moment(notice.since_s),
            "endsAt": moment(now_s + STANDS_S if notice.cleared_s is None else notice.cleared_s),
        }
        for notice in notices
    ]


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
    # With a NUL from an error text, the command could never start, and would hold up all later notifications.
    return {f"BLACKSTART_{name.upper()}": value.replace("\0", "") for name, value in {**told, **named}.items()}


def encoded(value: Any) -> bytes:
    """Encode a value as one line of JSON."""
    return json.dumps(value).encode()


def moment(at_s: float) -> str:
    """Unix seconds in RFC 3339, UTC."""
    return datetime.fromtimestamp(at_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
