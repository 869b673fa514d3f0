"""Decides what chat, mail, push and pager are told of each incident, and when. Pure; times are of the boot clock.

People get one message when an incident begins, one when it gets worse, and one when it is over. Other growth is an
update. Each receiver knows an incident by the alarms that its ``match`` takes, and by what it has been told.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from canaries.alarms.evaluation import REGIONAL
from canaries.incidents.incident import has_ended, pages_again
from canaries.model.host import NEVER
from canaries.notify.notices import Message, News, Notice, Present, Seen, Told
from canaries.notify.outbox import NoticeQueue
from canaries.notify.store import Store
from reports.rundir.vocabulary.alarms import NoticeState

UPDATE_S: Final = 45.0
"""So long growth is gathered. It is still told within a minute."""
NAMED_MAX: Final = 20
"""So many of the subjects that fail are named in a message."""
EARLIER: Final = "earlier"
"""The incident of the alarms that have cleared under a release without incidents."""
URGENCY: Final[tuple[News, ...]] = ("began", "worse", "update", "acknowledged", "over", "reminder")


class Pace(NamedTuple):
    """When a receiver is told. ``gather_s`` is None unless the user has set it."""

    gather_s: float | None
    remind_s: float
    calm_s: float


class _Alarms(NamedTuple):
    """The alarms of one incident that a receiver takes."""

    firing: list[Notice]
    untold: list[Notice]
    """Their firings, also if they have cleared."""
    cleared: list[Notice]


class PeoplesQueue(NoticeQueue):
    """An outbox for people. ``present`` gives what the monitor knows now, and ``wall_of`` turns times into Unix time.

    A firing waits until it is told. A clearing waits for the end of its incident.
    """

    def __init__(
        self,
        store: Store,
        name: str,
        heartbeat: Notice | None = None,
        every_s: float = NEVER,
        *,
        pace: Pace,
        present: Callable[[], Present],
        wall_of: Callable[[float], float],
    ) -> None:
        super().__init__(store, name, heartbeat, every_s)
        self._told = store.told(name)
        self._earlier_pages = store.notices(f"incidents/{name}")
        """The firings with which 0.6.0 has paged, by id. Their ``incident`` is the page's key."""
        self._pace = pace
        self._present = present
        self._wall_of = wall_of
        self._gathering_s: dict[str, float] = {}
        self._reminded_s: dict[str, float] = {}
        self._calm_s: dict[str, float] = {}
        """By incident: since when firings wait, when it was last mentioned, and when it has ended."""
        self._paged_s: dict[str, float] = {}
        """And when it has last paged."""
        self._now_s = 0.0

    def add(self, notice: Notice, now_s: float) -> list[Notice]:
        self._now_s = now_s
        known = self.firing.get(notice.alarm)
        if notice.state == "fired" and known is None:
            self._gathering_s.setdefault(notice.incident, now_s)
        elif notice.state == "fired" and known is not None and notice.incident and not known.incident:
            self._regroup(notice)
        elif notice.state == "cleared" and known is not None:
            ended_s = now_s - ((notice.cleared_s or 0.0) - (notice.ended or 0.0))
            self._calm_s[notice.incident] = max(ended_s, self._calm_s.get(notice.incident, ended_s))
        return super().add(notice, now_s)

    def _regroup(self, notice: Notice) -> None:
        """Take the incident of an alarm that a release without incidents has left firing."""
        self.firing[notice.alarm] = notice
        if not self.is_waiting(notice):
            self._take_as_told(notice)
            return
        self._waiting[notice.key] = notice
        if told := self._told.get(notice.incident):  # it was held back as part of an outage that has paged
            self._told[notice.incident] = replace(told, level=tuple(sorted({*told.level, *notice.level})))

    def _take_as_told(self, notice: Notice) -> None:
        """Note an alarm of which the receiver has heard otherwise: from an earlier release, or in another format."""
        page = self._earlier_pages.pop(notice.id, None)
        key = page.incident if page else _key_of(notice)
        self._told[notice.incident] = _after(self._told.get(notice.incident, Told()), [notice], [key], ())

    def due_s(self) -> float:
        dues_s = [due_s for due_s, _, _ in self._coming()]
        return max(self._pauses.until_s, min([self._beat_s, *dues_s]))

    def take(self, now_s: float) -> Message | None:
        self._now_s = now_s
        if now_s < self._pauses.until_s:
            return None
        self._tidy()
        due = [(incident, news) for due_s, incident, news in self._coming() if due_s <= now_s]
        if not due:
            return Message(self._heartbeat) if now_s >= self._beat_s else None
        # One that the receiver refuses must not hold up the others.
        incident, news = min(due, key=lambda one: (one[0] in self._passed_over, URGENCY.index(one[1])))
        message = self._message_of(incident, news)
        self._taken = {notice.id for notice in message.notices}
        return message

    def _by_incident(self) -> dict[str, _Alarms]:
        alarms: dict[str, _Alarms] = defaultdict(lambda: _Alarms([], [], []))
        for notice in self.firing.values():
            alarms[notice.incident].firing.append(notice)
        for notice in self._waiting.values():
            own = alarms[notice.incident]
            (own.untold if notice.state == "fired" else own.cleared).append(notice)
        alarms.pop("", None)  # the monitor is about to group what an earlier release has left
        return alarms

    def _tidy(self) -> None:
        """Forget what no message will need: relapses, outdated clearings, and incidents without alarms."""
        for key, notice in list(self._waiting.items()):
            is_firing = notice.alarm in self.firing and self.firing[notice.alarm].id == notice.id
            if not notice.incident and not is_firing:
                self._waiting[key] = replace(notice, incident=EARLIER, subject=notice.endpoint or notice.alarm)
        by_incident = self._by_incident()
        for incident in self._told.keys() - by_incident.keys():
            del self._told[incident]
        for times_s in (self._gathering_s, self._reminded_s, self._calm_s, self._paged_s):
            for incident in times_s.keys() - by_incident.keys():
                del times_s[incident]
        for incident, alarms in by_incident.items():
            self._tidy_incident(incident, alarms)

    def _tidy_incident(self, incident: str, alarms: _Alarms) -> None:
        if incident not in self._told:
            untold = {notice.id for notice in alarms.untold}
            for notice in (*alarms.firing, *alarms.cleared):
                if notice.id not in untold:
                    self._take_as_told(notice)
        told = self._told.get(incident)
        if told is None:
            return
        self._paged_s.setdefault(incident, self._now_s)  # after a restart: no later than now
        if told.is_over and alarms.untold:  # the monitor's incident has gone on without this receiver's alarms
            return
        subjects = set(told.subjects)
        self._remove([notice for notice in alarms.untold if not _is_news(notice, told, subjects)])
        latest = {notice.alarm: notice for notice in alarms.cleared}
        self._remove([notice for notice in alarms.cleared if told.is_over or latest[notice.alarm] is not notice])
        if not any(map(self.is_waiting, alarms.untold)):
            self._gathering_s.pop(incident, None)

    def _coming(self) -> Iterator[tuple[float, str, News]]:
        """Yield what is to be said of each incident, and from when on."""
        for incident, alarms in self._by_incident().items():
            told = self._told.get(incident)
            if alarms.untold:
                news = _news_of(alarms.untold, told)
                yield self._gathering_s.setdefault(incident, -NEVER) + self._wait_s(news), incident, news
            if told is not None and not told.is_over:
                yield from ((due_s, incident, news) for due_s, news in self._coming_of(incident, alarms, told))

    def _wait_s(self, news: News) -> float:
        if self._pace.gather_s is not None:
            return self._pace.gather_s
        return UPDATE_S if news == "update" else 0.0

    def _coming_of(self, incident: str, alarms: _Alarms, told: Told) -> Iterator[tuple[float, News]]:
        present = self._present()
        seen = present.incidents.get(incident, Seen())
        names = [notice.alarm for notice in alarms.firing]
        paged = told.paged
        if incident in self._paged_s:  # the wall clock may have been set back since
            paged = min(paged, self._wall_of(self._paged_s[incident]))
        if seen.acknowledged_by and seen.acknowledged >= paged and not told.is_acknowledged:
            yield -NEVER, "acknowledged"
        recovered = max((notice.ended or 0.0 for notice in alarms.cleared), default=None)
        if has_ended(names, present.unverified, recovered):
            # After a relapse that has not fired yet, the monitor keeps the incident open.
            failing = present.about_to_fire.union(seen.failing)
            is_relapsing = self._pace.calm_s and any(notice.subject in failing for notice in alarms.cleared)
            if not alarms.untold and not is_relapsing:
                wait_s = max(self._pace.calm_s, self._pace.gather_s or 0)
                yield self._ended_s(incident, recovered or 0.0) + wait_s, "over"
            return
        if any(name in present.unverified and name not in told.unverified for name in names):
            yield -NEVER, "update"
        is_pressing = any(name not in present.muted and name not in present.unverified for name in names)
        if is_pressing and not told.is_acknowledged:
            yield self._reminded_s.setdefault(incident, self._now_s) + self._pace.remind_s, "reminder"
        else:
            self._reminded_s[incident] = self._now_s

    def _ended_s(self, incident: str, recovered: float) -> float:
        """After a restart, only the wall clock knows it. That may have been set back."""
        ago_s = max(0.0, self._wall_of(self._now_s) - recovered)
        return self._calm_s.setdefault(incident, self._now_s - ago_s)

    def _message_of(self, incident: str, news: News) -> Message:
        alarms, told, present = self._by_incident()[incident], self._told.get(incident, Told()), self._present()
        latest = {notice.alarm: notice for notice in (*alarms.untold, *alarms.cleared, *alarms.firing)}
        keys, level = told.keys, set(told.level)
        if news in ("began", "worse"):
            first = next(one for one in alarms.untold if news == "began" or _pages(one, told))
            keys = (_key_of(first),)
            level.update(*(notice.level for notice in alarms.untold))
        elif news in ("update", "reminder"):
            keys = keys[-1:]
        elif news == "over":  # an earlier release may have paged for two incidents under one key
            in_use = {key for other, known in self._told.items() if other != incident for key in known.keys}
            keys = tuple(key for key in keys if key not in in_use)
        # What is new comes first, since a message describes only a few.
        notices = tuple(latest[name] for name in dict.fromkeys([*(one.alarm for one in alarms.untold), *latest]))
        seen = present.incidents.get(incident, Seen())
        return Message(notices, news, keys, tuple(sorted(level)), seen, frozenset(latest.keys() & present.unverified))

    def told(self, message: Message, now_s: float) -> None:
        self._pauses.answered()
        if message.news is None:
            self._beat_s = now_s + self._every_s
            return
        incident = message.notices[0].incident
        self._passed_over.discard(incident)
        self._reminded_s[incident] = now_s
        if message.news in ("began", "worse"):
            self._paged_s[incident] = now_s
        told = self._told.get(incident, Told())
        if message.news == "over":
            self._remove([notice for notice in message.notices if notice.state == "cleared"])
            self._told[incident] = Told(is_over=True)
        elif message.news == "acknowledged":
            self._told[incident] = replace(told, is_acknowledged=True)
        elif message.news != "reminder":
            self._note_told(message, told)

    def _note_told(self, message: Message, told: Told) -> None:
        incident, is_page = message.notices[0].incident, message.news != "update"
        ids = {notice.id for notice in message.notices}
        firings = [notice for notice in self._waiting.values() if notice.state == "fired" and notice.id in ids]
        # An update leaves it to a page to say that the incident is worse.
        firings = [notice for notice in firings if is_page or not _pages(notice, told)]
        told = _after(told, self._remove(firings), message.keys if is_page else (), message.seen.failing[:NAMED_MAX])
        self._told[incident] = replace(told, unverified=tuple(message.unverified))

    def refused(self, message: Message, now_s: float) -> list[Notice]:
        """Even one short line was refused, so it is the receiver that is to blame."""
        self._passed_over.add(message.notices[0].incident)
        self.failed(now_s)
        return []

    def take_over(self, earlier: NoticeQueue) -> None:
        super().take_over(earlier)
        if isinstance(earlier, PeoplesQueue):
            self._gathering_s, self._reminded_s = earlier._gathering_s, earlier._reminded_s
            self._calm_s, self._paged_s, self._now_s = earlier._calm_s, earlier._paged_s, earlier._now_s

    def news_in(self, message: Message) -> list[Notice]:
        state: NoticeState = "cleared" if message.news == "over" else "fired"
        changes = (replace(notice, state=state) for notice in message.notices if message.news)
        return list(filter(self.is_waiting, changes))

    def left(self) -> list[Notice]:
        waiting = self._waiting.values()
        return [notice for notice in waiting if notice.state == "fired" or not self._pace.calm_s]

    def hurry(self) -> None:
        self._pace = self._pace._replace(gather_s=0.0)


def _key_of(firing: Notice) -> str:
    return firing.page_key or firing.id


def _pages(firing: Notice, told: Told) -> bool:
    return pages_again(firing.kind, firing.level, told.level)


def _is_news(firing: Notice, told: Told, subjects: set[str]) -> bool:
    is_implied = firing.alarm == REGIONAL and "whole" in told.level
    return _pages(firing, told) or not (is_implied or firing.subject in subjects)


def _news_of(untold: Sequence[Notice], told: Told | None) -> News:
    if told is None or told.is_over:
        return "began"
    return "worse" if any(_pages(notice, told) for notice in untold) else "update"


def _after(told: Told, firings: Sequence[Notice], keys: Sequence[str], failing: Sequence[str]) -> Told:
    """What a receiver knows after a message about these firings, which has paged if it has ``keys``."""
    level = {*told.level}.union(*(notice.level for notice in firings))
    subjects = dict.fromkeys([*told.subjects, *(notice.subject for notice in firings), *failing])
    told = replace(told, level=tuple(sorted(level)), subjects=tuple(subjects))
    if not keys:
        return told
    paged = max((notice.since_s for notice in firings), default=told.paged)
    return replace(told, keys=tuple(dict.fromkeys([*told.keys, *keys])), paged=paged, is_acknowledged=False)
