"""Words a message for people: what is wrong, for whom and since when. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Literal

from blackstart._shared.phrases import counted, moment, percent, period, shortened
from canaries.alarms.concerns import ERRORS, FEW_ERRORS
from canaries.alarms.evaluation import REGIONAL
from canaries.notify.bodies import service_of, summary
from canaries.notify.notices import Message, News, Notice
from canaries.notify.people import NAMED_MAX
from reports.rundir.vocabulary.alarms import IncidentKind

LISTED_MAX: Final = 10
"""Alarms that one message describes; it counts the others."""
LINE_MAX: Final = 1000
SUBJECT_MAX: Final = 140
"""Fits a text message, and the title of every service."""
SIZES: Final = ((LISTED_MAX, LINE_MAX), (LISTED_MAX, 180), (5, 180), (3, 180), (1, 180))
"""The ever shorter versions of a message: how many alarms each describes, in lines of what length."""
IN_SUBJECT_MAX: Final = 3
PLAIN: Final = ("cfa-endpoint-", "cfa-source-", "errors-source-", "slow-source-", "no-traffic-")

LEADS: Final[dict[News, str]] = {
    "began": "",
    "worse": "Worse: ",
    "update": "Update: ",
    "acknowledged": "Acknowledged: ",
    "reminder": "Reminder: ",
    "over": "Over: ",
}
TROUBLES: Final[dict[IncidentKind, str]] = {
    "outage": "failures of",
    "job": "failure of the job",
    "data": "data in danger at",
    "certificate": "certificate expires at",
    "monitor": "monitoring impaired:",
}


class Wording:
    """The text of one message."""

    def __init__(self, message: Message) -> None:
        self._message = message
        self._first = message.notices[0]
        self._firing = [notice for notice in message.notices if notice.state == "fired"]
        # The alarm on all endpoints only repeats theirs.
        self._listed = _distinct([notice for notice in message.notices if notice.alarm != REGIONAL] or message.notices)

    @property
    def tone(self) -> Literal["failure", "warning", "info", "success"]:
        """Apprise's type, by which services choose how loud they are."""
        news = self._message.news
        if news in ("began", "worse", "reminder"):
            return "failure" if self._message.level else "warning"
        return "success" if news == "over" else "info"

    @property
    def subject(self) -> str:
        """One short line."""
        message = self._message
        if message.news is None or self._first.state == "test":
            return summary(self._first)[:SUBJECT_MAX]
        lead = LEADS[message.news] + ("" if message.level else "Warning: ")
        if self._first.game_day:
            lead += "Game day: "
        trouble = self._trouble()
        line = lead + trouble if lead else trouble[0].upper() + trouble[1:]
        return " ".join(line.split())[:SUBJECT_MAX]

    def _trouble(self) -> str:
        level, kind = self._message.level, self._first.kind
        firing = [notice for notice in self._listed if notice.state == "fired"]
        named = firing if firing and self._message.news == "worse" else self._listed
        named = sorted(named, key=lambda notice: not notice.subject.startswith("source "))  # the widest first
        names = [notice.alarm if kind == "monitor" else _name_of(notice) for notice in named]
        if kind == "outage" and self._message.news in ("began", "worse"):
            names += self._unalarmed()
        names = list(dict.fromkeys(names))
        what = shortened(names, IN_SUBJECT_MAX)
        if all(notice.topic == "latency" for notice in self._listed):
            return f"slow answers of {what}"
        if all(notice.topic == "cluster" for notice in self._listed):
            return f"cluster impaired: {what}"
        if "customers" in level:
            return f"customers fail at {what}"
        return f"outage of {what}" if "whole" in level else f"{TROUBLES[kind]} {what}"

    def _unalarmed(self) -> list[str]:
        """The subjects that fail, but have no alarm yet."""
        alarmed = {notice.subject for notice in self._firing}
        return [subject for subject in self._message.seen.failing if subject not in alarmed]

    def versions(self) -> list[str]:
        """The message in ever shorter versions, down to its subject. A test has one, to be cut to the largest size."""
        if self._first.state == "test":
            filler = "This line makes the test as long as the message of a large outage can be."
            return ["\n".join([self.subject, *[filler] * (LISTED_MAX * LINE_MAX // len(filler))])]
        if self._message.news is None:
            return [self.subject]
        return [*("\n".join(self._lines(*size)) for size in SIZES), self.subject]

    def _lines(self, listed: int, width: int) -> list[str]:
        lines = [self.subject, self._state()]
        for notice in self._listed[:listed]:
            lines += [self._line_of(notice), *(f"{name}: {text}" for name, text in notice.annotations.items())]
        if others := self._listed[listed:]:
            lines.append(f"And {counted(len(others), 'more alarm')}: {shortened([one.subject for one in others], 100)}")
        if self._firing and self._message.news != "over":
            lines += self._sights()
        links = dict.fromkeys(notice.link for notice in self._listed[:listed] if notice.link)
        origin = f"Incident {self._first.incident}, from the monitor of {self._first.watched}"
        return [*(line[:width] for line in lines), *links, origin]

    def _state(self) -> str:
        message = self._message
        cleared = [notice for notice in message.notices if notice.state == "cleared"]
        last = max(cleared, key=lambda notice: notice.ended or 0.0, default=None)
        # The last clearing has both times on one clock, even if that was set meanwhile.
        began = (last and last.incident_began_s) or min(notice.began for notice in message.notices)
        if last is not None and last.ended is not None and (message.news == "over" or not self._firing):
            state = f"It lasted {period(began, last.ended)}."
        else:
            state = f"Since {moment(began)}."
        if message.seen.acknowledged_by and message.news not in ("began", "worse"):
            state += f" Acknowledged by {message.seen.acknowledged_by}."
        return f"{state} Game day: {self._first.game_day}." if self._first.game_day else state

    def _line_of(self, notice: Notice) -> str:
        about = service_of(notice)
        if part := notice.labels.get("route") or notice.labels.get("table"):
            about = f"{part} at {about}"
        # The names of these alarms would only repeat what they are about.
        is_plain = notice.alarm.startswith(PLAIN)
        return f"{about if is_plain else f'{about} ({notice.alarm})'}: {self._fate_of(notice)}"

    def _fate_of(self, notice: Notice) -> str:
        if notice.alarm in self._message.unverified:
            return "unverified, since it has had no request; a success or an acknowledgement closes it"
        if notice.state == "cleared":
            return notice.cause or "well again"
        share = "" if notice.availability is None else f"availability {percent(notice.availability)}"
        return notice.cause or share or "fires"

    def _sights(self) -> list[str]:
        """What the monitor sees as the message is sent."""
        lines = [f"Also failing: {shortened(names, NAMED_MAX)}"] if (names := self._unalarmed()) else []
        return [*lines, f"Now {self._message.seen.words}"] if self._message.seen.words else lines


def _distinct(notices: Sequence[Notice]) -> list[Notice]:
    """Without the warnings of errors that only repeat a critical alarm on the same requests."""
    states = {(notice.alarm, notice.state) for notice in notices}

    def is_repetition(notice: Notice) -> bool:
        critical = ERRORS.prefix + notice.alarm.removeprefix(FEW_ERRORS.prefix)
        return (critical, "fired") in states or (critical, notice.state) in states

    return [notice for notice in notices if not is_repetition(notice)]


def _name_of(notice: Notice) -> str:
    return f"zone {notice.az}" if notice.az and not notice.endpoint else notice.title or notice.subject
