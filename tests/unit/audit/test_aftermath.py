"""When a worker has recovered, and when it is no use to wait for a service."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaos.audit.judging.routes import Observation
from chaos.audit.playing import aftermath
from tests.helpers.in_process.audits import CRASH, ERROR, LAYOUT, audited, seen

LINK = ("client", "redis")


def watched(monkeypatch, works_at, status="running", unobservable=()):
    """What 20 s show of a worker that is at work in the seconds for which ``works_at`` is true."""
    clock, gave_up = SimpleNamespace(now=0.0), []

    def working(links):
        clock.now += 1
        return set(links) if works_at(clock.now) else set()

    workers = SimpleNamespace(working=working, unobservable=dict(unobservable))
    monkeypatch.setattr(aftermath, "time", SimpleNamespace(monotonic=lambda: clock.now))
    monkeypatch.setattr(aftermath, "Workers", lambda *_: workers)
    sandbox = SimpleNamespace(containers=lambda: {"client": [{"Id": "1", "State": {"Status": status}}]})
    watch = aftermath.Aftermath(sandbox, replace(LAYOUT, consumers={LINK}), 20, lambda: gave_up.append(clock.now))
    watch.begin(100)
    watch.add_to(evidence := Observation())
    return evidence, gave_up


@pytest.mark.parametrize(
    ("works_at", "recovered_s"),
    [(lambda at: at >= 7, 7), (lambda at: at % 10 == 0, 10), (lambda at: at >= 19, 19)],
    ids=["steadily", "every ten seconds", "at the last moment"],
)
def test_a_worker_has_recovered_when_it_began_to_work_for_good(monkeypatch, works_at, recovered_s):
    evidence, _ = watched(monkeypatch, works_at)
    assert (evidence.down, evidence.healthy_s) == ({}, 100 + recovered_s)


@pytest.mark.parametrize("seconds", [(), (3, 4)], ids=["never", "only to greet its peers"])
def test_a_worker_that_runs_without_taking_jobs_is_down(monkeypatch, seconds):
    evidence, _ = watched(monkeypatch, seconds.__contains__)
    assert "takes no jobs from redis" in evidence.down["client"]
    assert evidence.watched_s >= 120


def test_a_queue_that_cannot_be_asked_proves_nothing(monkeypatch):
    evidence, _ = watched(monkeypatch, lambda _: False, unobservable={"redis": "NOPERM"})
    assert (evidence.down, "NOPERM" in evidence.trouble) == ({}, True)


@pytest.mark.parametrize(("status", "is_final"), [("exited", True), ("restarting", False)])
def test_the_wait_ends_early_only_if_nothing_will_start_the_service(monkeypatch, status, is_final):
    evidence, gave_up = watched(monkeypatch, lambda _: False, status)
    assert (evidence.is_final, bool(gave_up)) == (is_final, is_final)


def test_such_a_service_is_a_finding_without_a_replay_and_with_its_log():
    lines = ["  File x, in error_handler", "OperationalError: no db at 1", "OperationalError: no db at 2", "bye"]
    logs = {"client": "\n".join(lines)}
    dead = seen(ERROR, ERROR, down={"client": "it is not running"}, is_final=True, logs=logs)
    (finding,) = audited(CRASH, replace(dead, ended_s=15)).findings
    assert finding.what == "After db crashes, client has exited, and nothing starts it again."
    assert finding.log == "client | OperationalError: no db at 2\nclient | bye"
    assert "restart: unless-stopped" in finding.remedy
