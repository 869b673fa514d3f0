"""When a worker has recovered, and when it is no use to wait for a service."""

import math
from dataclasses import replace
from types import SimpleNamespace

import pytest

from blackstart._shared.timekeeping import kept_by
from chaos.audit.data import aftermath
from chaos.audit.judging.observation import Services
from tests.helpers.in_process.audits import CRASH, DEAD, ERROR, LAYOUT, audited, container, sandbox_with, seen
from tests.helpers.in_process.clock import Clock

LINK = ("client", "redis")
OTHER = ("other", "redis")


def watched(monkeypatch, works_at, status="running", answers_at=0, look_s=1, other_works_at=None, recovery_s=20):
    """What is seen of a worker that is at work in the seconds for which ``works_at`` is true.

    Its queue answers from second ``answers_at`` on. With ``other_works_at``, there is a second worker.
    """
    clock, gave_up = Clock(), []
    schedules = {LINK: works_at}
    if other_works_at:
        schedules[OTHER] = other_works_at

    def working(links):
        clock.sleep(look_s)
        workers.unobservable = {"redis": "NOPERM"} if clock.now_s < answers_at else {}
        return {link for link in links if schedules[link](clock.now_s)}

    workers = SimpleNamespace(working=working, unobservable={})
    monkeypatch.setattr(aftermath, "Workers", lambda *_: workers)
    layout = replace(LAYOUT, consumers=set(schedules))
    with kept_by(clock):
        sandbox = sandbox_with(container("client", status))
        watch = aftermath.Aftermath(sandbox, layout, recovery_s, lambda: gave_up.append(clock.now_s))
        watch.begin(100)
        watch.add_to(evidence := Services())
    return evidence, gave_up


@pytest.mark.parametrize(
    ("works_at", "recovered_s"),
    [(lambda at: at >= 7, 7), (lambda at: at % 10 == 0, 10), (lambda at: at >= 19, 19)],
    ids=["steadily", "every ten seconds", "at the last moment"],
)
def test_a_worker_has_recovered_when_it_began_to_work_for_good(monkeypatch, works_at, recovered_s):
    evidence, _ = watched(monkeypatch, works_at)
    assert (evidence.down, evidence.working_since_s) == ({}, {LINK: 100 + recovered_s})


@pytest.mark.parametrize("seconds", [(), (3, 4)], ids=["never", "only to greet its peers"])
def test_a_worker_that_runs_without_taking_jobs_is_down(monkeypatch, seconds):
    evidence, _ = watched(monkeypatch, seconds.__contains__)
    assert "takes no jobs from redis" in evidence.down["client"].text
    assert evidence.watched_s >= 120


@pytest.mark.parametrize(("look_s", "back_s"), [(1, 19), (9, 27)], ids=["quick looks", "slow looks"])
def test_a_worker_that_is_back_at_the_last_look_is_not_blamed_with_one_that_is_not(monkeypatch, look_s, back_s):
    evidence, _ = watched(monkeypatch, lambda at: at >= back_s, look_s=look_s, other_works_at=lambda _: False)
    assert list(evidence.down) == ["other"]


def test_a_late_worker_does_not_share_the_time_that_another_is_given(monkeypatch):
    evidence, _ = watched(monkeypatch, lambda at: at >= 21, other_works_at=lambda at: at in (19, 26))
    assert (list(evidence.down), evidence.watched_s) == (["client"], 120)


@pytest.mark.parametrize(
    ("answers_at", "back_s", "down"),
    [(0, 5, []), (0, 7, ["client"]), (4, 9, []), (4, 10, ["client"])],
)
def test_a_short_time_for_recovery_grows_only_by_the_absence_of_the_queue(monkeypatch, answers_at, back_s, down):
    evidence, _ = watched(monkeypatch, lambda at: at >= back_s, answers_at=answers_at, recovery_s=5)
    assert list(evidence.down) == down


@pytest.mark.parametrize(("back_s", "down"), [(30, []), (40, ["client"])])
def test_a_worker_is_not_blamed_for_the_slow_start_of_its_queue(monkeypatch, back_s, down):
    evidence, _ = watched(monkeypatch, lambda at: at >= back_s, answers_at=19)
    assert list(evidence.down) == down


def test_a_worker_that_greets_a_late_queue_keeps_the_time_that_it_was_given(monkeypatch):
    evidence, _ = watched(monkeypatch, lambda at: at == 19 or at >= 30, answers_at=19)
    assert evidence.down == {}


def test_a_queue_that_cannot_be_asked_proves_nothing(monkeypatch):
    evidence, _ = watched(monkeypatch, lambda _: False, answers_at=math.inf)
    assert (evidence.down, "NOPERM" in evidence.unobservable) == ({}, True)


@pytest.mark.parametrize(("status", "is_final"), [("exited", True), ("restarting", False)])
def test_the_wait_ends_early_only_if_nothing_will_start_the_service(monkeypatch, status, is_final):
    evidence, gave_up = watched(monkeypatch, lambda _: False, status)
    assert (evidence.is_final, bool(gave_up)) == (is_final, is_final)


def test_such_a_service_is_a_finding_without_a_replay_and_with_its_log():
    lines = ["  File x, in error_handler", "OperationalError: no db at 1", "OperationalError: no db at 2", "bye"]
    logs = {"client": "\n".join(lines)}
    dead = seen(ERROR, ERROR, services=Services(down={"client": DEAD}, is_final=True), logs=logs)
    (finding,) = audited(CRASH, replace(dead, ended_s=15)).findings
    assert finding.what == "After db crashes, client has exited, and nothing starts it again."
    assert finding.log == "client | OperationalError: no db at 2\nclient | bye"
    assert "restart: unless-stopped" in finding.remedy
