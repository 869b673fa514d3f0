"""When a receiver is told what: decided without a clock, a thread or a network."""

from __future__ import annotations

from dataclasses import replace

import pytest

from canaries.notify.episodes import Episodes, Notice
from canaries.notify.outbox import AGGREGATE_LAG_S, NEVER, PAUSE_MAX_S, REPEAT_S, Digests, NoticeQueue, RepeatedAlarms
from canaries.notify.store import Store

BEAT = Notice(alarm="beat", state="heartbeat", watched="c", since_s=0.0)


def fired(number: int = 0) -> Notice:
    return Notice(alarm=f"alarm-{number}", state="fired", watched="c", since_s=float(number))


def cleared(number: int = 0) -> Notice:
    return replace(fired(number), state="cleared", cleared_s=number + 1.0)


def test_a_receiver_that_is_away_is_tried_with_growing_pauses_and_hears_once() -> None:
    queue = NoticeQueue(Store(), "r")
    queue.add(fired(), 0.0)
    now, tries = 0.0, []
    while now < 300.0:
        assert queue.take(now) == (fired(),)
        tries.append(now)
        queue.failed(now)
        assert queue.take(now) == ()
        now = queue.due_s()
    assert tries == [0, 1, 3, 7, 15, 31, 63, 123, 183, 243]
    assert queue.take(now) == (fired(),)
    queue.told((fired(),), now)
    assert queue.take(now + PAUSE_MAX_S) == ()


def test_a_full_queue_drops_only_what_is_over_and_unheard(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("canaries.notify.outbox.WAITING_MAX", 1)
    queue = NoticeQueue(Store(), "r")
    queue.add(fired(1), 0.0)
    queue.take(0.0)
    for notice in (fired(2), fired(3), cleared(1), cleared(2)):
        queue.add(notice, 0.0)
    assert queue.left() == [fired(1), fired(3), cleared(1)]


def test_a_rejected_message_is_only_dropped_once_another_was_accepted() -> None:
    queue = NoticeQueue(Store(), "r")
    queue.add(fired(1), 0.0)
    for now in range(0, 86400, 60):
        assert queue.refused(queue.take(now), now) == []
    queue.add(fired(2), 1e5)
    queue.told(queue.take(1e5), 1e5)
    assert queue.refused(queue.take(1e5), 1e5) == [fired(1)]


def test_rejected_messages_share_one_pause() -> None:
    queue = NoticeQueue(Store(), "r")
    for number in range(3):
        queue.add(fired(number), 0.0)
    for number in range(3):
        assert queue.take(0.0) == (fired(number),)
        queue.refused([fired(number)], 0.0)
    assert queue.take(0.0) == ()


def chat(changes: dict[int, str], remind_s: float = NEVER, muted: tuple[str, ...] = ()) -> dict[float, str]:
    """The messages of an hour by their second, for changes such as ``{0: "a fired"}``."""
    queue = Digests(Store(), "r", gather_s=12, remind_s=remind_s, muted=muted, epoch_s=1000)
    episodes, messages = Episodes("c", 0.0), {}
    for now in range(3600):
        if now in changes:
            name, state = changes[now].split()
            about = {} if name == "cfa-availability" else {"endpoint": name, "topic": "availability"}
            queue.add(episodes.hear(alarm(state, now, name) | about), now)
        if notices := queue.take(now):
            queue.told(notices, now)
            messages[now] = ", ".join(f"{notice.alarm} {notice.state}" for notice in notices)
    return messages


@pytest.mark.parametrize(("begin", "end"), [(5, 305), (120, 200), (120, 600), (400, 700)])
def test_people_get_one_message_for_an_outage_whenever_the_aggregate_fires(begin: int, end: int) -> None:
    outage = {0: "a fired", 10: "b fired", 300: "a cleared", 310: "b cleared"}
    aggregate = {begin: "cfa-availability fired", end: "cfa-availability cleared"}
    assert chat(outage | aggregate) == {12: "a fired, b fired", 312: "a cleared, b cleared"}


def test_lost_data_does_not_wait_for_the_rest_of_an_outage() -> None:
    queue = Digests(Store(), "r", gather_s=12, remind_s=NEVER, muted=(), epoch_s=0)
    queue.add(replace(fired(0), more_within_s=60), 0)
    assert queue.due_s() == 72
    queue.add(replace(fired(1), more_within_s=60), 5)
    assert queue.due_s() == 72, "more of the same cannot put the message off for ever"
    queue.add(fired(2), 10)
    assert queue.due_s() == 22


def test_people_hear_of_an_aggregate_that_no_endpoint_explains() -> None:
    aggregate = "cfa-availability fired"
    assert chat({0: aggregate}) == {12: aggregate}
    assert chat({0: "a fired", 60: aggregate, 90: "a cleared"})[90 + AGGREGATE_LAG_S] == aggregate


def test_reminders_leave_out_muted_alarms() -> None:
    messages = chat({0: "a fired", 1: "b fired", 60: "cfa-availability fired", 2500: "a cleared"}, 1000, ("b",))
    assert messages == {12: "a fired, b fired", 1000: "a firing", 2000: "a firing", 2512: "a cleared"}


def test_heartbeats_come_regularly_also_between_alarms() -> None:
    queue = NoticeQueue(Store(), "r", BEAT, 30.0)
    assert queue.take(0.0) == (BEAT,)
    queue.told((BEAT,), 0.0)
    assert queue.take(29.0) == ()
    queue.add(fired(), 29.0)
    assert queue.take(30.0) == (fired(),)
    queue.told((fired(),), 30.0)
    assert queue.take(30.0) == (BEAT,)


def test_alertmanager_hears_of_an_alarm_each_minute_and_once_of_its_end() -> None:
    standing = RepeatedAlarms(Store(), "r")
    standing.add(fired(), 0.0)
    for minute in range(3):
        now = minute * REPEAT_S
        assert standing.take(now) == (fired(),)
        standing.told((fired(),), now)
        assert standing.take(now + REPEAT_S - 1) == ()
    standing.add(cleared(), 130.0)
    assert standing.take(130.0) == (cleared(),)
    standing.told((cleared(),), 130.0)
    assert standing.take(1e9) == ()
    assert standing.left() == []


def test_an_alarm_that_comes_while_alertmanager_answers_does_not_wait_for_a_minute() -> None:
    standing = RepeatedAlarms(Store(), "r")
    standing.add(fired(1), 0.0)
    sent = standing.take(0.0)
    standing.add(fired(2), 0.1)
    standing.told(sent, 0.2)
    assert standing.take(0.2) == (fired(2),)


def alarm(state: str, at: float, name: str = "cfa-zone-b") -> dict[str, object]:
    return {"event": "alarm", "name": name, "state": state, "boot": at, "wall": 1000 + at, "az": "b", "shares": [0.5]}


def fault(state: str, at: float, name: str = "pull the plug") -> dict[str, object]:
    return {"event": "fault", "name": name, "state": state, "boot": at, "wall": 1000 + at}


def test_alarms_while_a_fault_is_in_or_just_healed_say_so_until_they_clear() -> None:
    story = Episodes("cluster c", look_back_s=40.0)
    before = story.hear(alarm("fired", 5.0, "early"))
    assert story.hear(fault("injecting", 10.0)) is None
    during = story.hear(alarm("fired", 30.0))
    story.hear(fault("healed", 35.0))
    soon = story.hear(alarm("fired", 60.0, "soon"))
    end = story.hear(alarm("cleared", 100.0))
    late = story.hear(alarm("fired", 100.0, "late"))
    assert [notice and notice.game_day for notice in (before, during, soon, late, end)] == [
        "", "pull the plug", "pull the plug", "", "pull the plug"
    ]  # fmt: skip
    assert during is not None
    assert end == replace(during, state="cleared", cleared_s=1100.0)
