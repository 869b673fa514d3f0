"""Creates silences in Alertmanager, so that the alarms that a game day expects page nobody.

A silence matches one alarm of one run, so the same alarm of anything else still wakes somebody. It expires by itself,
whatever becomes of the run.
"""

from __future__ import annotations

import json
import time
from typing import NamedTuple
from urllib.parse import quote

from canaries.notify.bodies import encoded, moment
from canaries.notify.delivery import DeliveryResult, request
from canaries.notify.file import Receiver


class NotSilenced(Exception):
    """A silence could not be created in Alertmanager. The message contains no secrets."""


class Silence(NamedTuple):
    """An active silence in an Alertmanager, which suppresses an expected alarm."""

    receiver: Receiver
    id: str

    def end(self) -> DeliveryResult:
        """Expire this silence in Alertmanager now."""
        return _ask(self.receiver, "DELETE", f"silence/{quote(self.id, safe='')}", b"")


def silence(receiver: Receiver, alarm: str, watched: str, game_day: str, seconds: float) -> Silence:
    """Silence an alarm from now on, for ``seconds`` at most. Raises :class:`NotSilenced`."""
    now_s = time.time()
    labels = {"alertname": alarm, "watched": watched, "game_day": game_day}
    body = {
        "matchers": [{"name": name, "value": value, "isRegex": False} for name, value in labels.items()],
        # Alertmanager moves a start in its past up to its own present. One in its future would leave a gap.
        "startsAt": moment(now_s - seconds),
        "endsAt": moment(now_s + seconds),
        "createdBy": "blackstart",
        "comment": f"The playbook {game_day} expects this alarm.",
    }
    answer = _ask(receiver, "POST", "silences", encoded(body))
    if not answer.ok:
        raise NotSilenced(f"{receiver.name} {answer.why}")
    try:
        return Silence(receiver, str(json.loads(answer.said)["silenceID"]))
    except (ValueError, KeyError, TypeError):
        raise NotSilenced(f"{receiver.name} does not answer as an Alertmanager does") from None


def _ask(receiver: Receiver, method: str, path: str, body: bytes) -> DeliveryResult:
    assert receiver.alertmanager is not None
    url = f"{receiver.alertmanager.rstrip('/')}/api/v2/{path}"
    return request(url, body, receiver.headers, receiver.timeout, method)
