"""Formats notifications for each kind of receiver. Pure."""

from __future__ import annotations

import html
import json
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from canaries.notify.episodes import Notice
from canaries.notify.outbox import STANDS_S
from reports.phrases import percent


def summary(notice: Notice) -> str:
    """Summarize a notification in one human-readable sentence."""
    if notice.state == "heartbeat":
        return f"canaries watch {notice.watched}"
    if notice.state == "test":
        return "a test alarm of Blackstart: nothing is wrong"
    share = "" if notice.availability is None else f": availability {percent(notice.availability)}"
    reason = f": {notice.why}" if notice.why else share
    practice = f" (game day: {notice.game_day})" if notice.game_day else ""
    return f"{notice.alarm} {notice.state} on {notice.watched}{reason}{practice}"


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
        **({"annotations": dict(notice.annotations)} if notice.annotations else {}),
        "availability": notice.availability,
        "threshold": notice.threshold,
        "since": moment(notice.since_s),
        "cleared": None if notice.cleared_s is None else moment(notice.cleared_s),
        "sent": moment(now_s),
    }


def as_slack(notice: Notice) -> dict[str, Any]:
    """Format a notification as the payload of a Slack incoming webhook."""
    text = "\n".join([summary(notice), *(f"{name}: {said}" for name, said in notice.annotations.items())])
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
                **({"description": notice.why} if notice.why else {}),
                **notice.annotations,
            },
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
    return {f"BLACKSTART_{name.upper()}": value for name, value in {**told, **named}.items()}


def encoded(value: Any) -> bytes:
    """Encode a value as one line of JSON."""
    return json.dumps(value).encode()


def moment(at_s: float) -> str:
    """Unix seconds in RFC 3339, UTC."""
    return datetime.fromtimestamp(at_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
