"""Audits and drills of a shop whose worker finishes what it has confirmed."""

from dataclasses import replace
from functools import partial

import pytest

from blackstart._shared import timekeeping
from chaos.audit.judging.explanations import AFTER_THE_WORK, BY_CAUSE, FINISH_AT_THE_STOP, IDEMPOTENT_JOBS, RETRY_JOBS
from chaos.audit.planning import playbooks, series
from chaos.systems.troubles import Cause
from tests.helpers.applications.application import Traits
from tests.helpers.applications.deployment import FLAWS, Deployment, with_flaw
from tests.helpers.applications.programs import Database
from tests.helpers.applications.queues import QUEUEING, Queue, QueueWorker, WithQueue
from tests.helpers.applications.whole import audit, game_day
from tests.helpers.memory.engine import NoAnswer

pytestmark = [pytest.mark.long, pytest.mark.deterministic]
HASTY = WithQueue()
WORK = "work of POST /orders"


def outcome_of(deployment, only):
    result = audit(deployment, only=[only], shop=QUEUEING)
    return {finding.id: finding for finding in result.findings}, [gap.id for gap in result.gaps()]


def flawed(flaw, **traits):
    return replace(with_flaw(HASTY.careful(), flaw), **traits)


@pytest.mark.parametrize(
    ("flaw", "remedy"),
    [
        ("job-dies-in-a-crash", AFTER_THE_WORK),
        ("job-dies-at-a-stop", FINISH_AT_THE_STOP),
        ("job-is-not-idempotent", IDEMPOTENT_JOBS),
        ("job-is-never-tried-again", RETRY_JOBS),
    ],
    ids=lambda text: text[:24],
)
def test_a_flaw_of_a_worker_is_one_finding_with_its_own_remedy(flaw, remedy):
    findings, _ = outcome_of(flawed(flaw), FLAWS[flaw].only)
    assert {label: finding.remedy for label, finding in findings.items()} == {FLAWS[flaw].label: remedy}


def test_the_table_of_routes_shows_a_dropped_job():
    (outcome,) = audit(HASTY, only=["crash:worker"]).experiments
    assert {route for route, cell in outcome.routes.items() if cell.effect == "errors"} == {WORK}


@pytest.mark.parametrize("only", ["crash:worker", "restart:worker", "cut:web:db"])
def test_a_careful_worker_has_no_finding_and_no_gap(only):
    assert outcome_of(HASTY.careful(), only) == ({}, [])


@pytest.mark.parametrize("sends_heartbeats", [False, True])
def test_a_worker_that_sticks_in_a_job_has_dropped_nothing_and_needs_a_timeout(sends_heartbeats):
    flaw = FLAWS["job-has-no-timeout"]
    findings, _ = outcome_of(flawed("job-has-no-timeout", sends_heartbeats=sends_heartbeats), flaw.only)
    assert list(findings) == [flaw.label]
    finding = findings[flaw.label]
    assert (finding.remedy, finding.seen, finding.plays) == (BY_CAUSE[Cause.TAKES_NO_JOBS], 1, 1)
    assert "never finished" in finding.what


@pytest.fixture
def only_commits_lose_responses(monkeypatch):
    """As for a write of many queries to PostgreSQL."""
    monkeypatch.setattr(series, "WITH_COMMITS", ["other"])
    monkeypatch.setattr(series, "ROUND_TRIPS_MAX", 0)


@pytest.mark.usefixtures("only_commits_lose_responses")
def test_the_lost_commits_of_a_worker_are_judged_in_one_run():
    result = audit(HASTY.careful(), only=["response-lost:worker:db"])
    assert (result.verdict, result.experiments[0].plays) == ("passed", 1)


class GivesUpEarly(QueueWorker):
    """While responses are lost, none of its jobs gets as far as its commit, which it would repeat."""

    def _store(self, database, key, row):
        if not self.engine.lost_shares:
            return super()._store(database, key, row)
        raise NoAnswer


def test_jobs_that_are_done_only_after_the_fault_were_not_exposed_to_it():
    shop = partial(QUEUEING, worker=GivesUpEarly)
    result = audit(flawed("job-is-not-idempotent"), shop=shop)
    assert [gap.id for gap in result.gaps()] == ["untested:response-lost:worker:db"]


class LosesOnlyWhenSlow(Database):
    """It syncs so often that only the slow disk of a later cut leaves it anything to lose."""

    def insert(self, content, key):
        self.flaw = "loses" if self.engine.has_slow_disks else ""
        return super().insert(content, key)


def test_a_worker_is_not_blamed_for_what_a_database_loses_whose_disk_was_slowed_first():
    shop = partial(QUEUEING, mongo=LosesOnlyWhenSlow)
    result = audit(HASTY.careful(), only=["power-off:db:writes"], shop=shop)
    assert [finding.id for finding in result.findings] == ["loss:db"]


@pytest.mark.parametrize("busy_replica", [0, 1])
def test_the_replica_that_holds_the_jobs_is_struck(busy_replica):
    class OneTakesAll(QueueWorker):
        def _has_room(self):
            return self.container.replica == busy_replica and super()._has_room()

    deployment = flawed("job-dies-in-a-crash", worker_replicas=2, sends_heartbeats=True)
    result = audit(deployment, shop=partial(QUEUEING, worker=OneTakesAll))
    assert [finding.id for finding in result.findings] == ["unfinished:worker"]


class ForgetfulQueue(Queue):
    def __init__(self, container, shop, release):
        super().__init__(container, shop, release)
        shop.application.queues["worker"].clear()


@pytest.mark.parametrize(("queue", "labels"), [(Queue, []), (ForgetfulQueue, ["loss:queue"])])
def test_a_queue_is_struck_while_it_holds_jobs(queue, labels):
    result = audit(HASTY.careful(), only=["crash:queue"], shop=partial(QUEUEING, kafka=queue))
    assert ([finding.id for finding in result.findings], len(result.experiments)) == (labels, 1)


def test_a_write_that_asks_for_its_job_until_it_is_done_shows_that_the_worker_held_one():
    deployment = flawed("job-dies-in-a-crash", traits=Traits(shape="job", background=True))
    findings, gaps = outcome_of(deployment, "crash:worker")
    assert (list(findings), gaps) == (["unfinished:worker"], [])


def test_a_worker_whose_jobs_no_journey_awaits_is_a_gap():
    result = audit(Deployment(has_worker=True), only=["crash:worker"])
    assert [gap.id for gap in result.gaps()] == ["untested:jobs:worker"]


def test_a_kill_that_meets_no_job_is_a_gap(monkeypatch):
    stall = playbooks._stall

    def in_vain(experiment, layout):
        targets, fault = stall(experiment, layout) or (None, None)
        return targets and (targets, fault | {"with": {"from": "role=queue"}})

    monkeypatch.setattr(playbooks, "_stall", in_vain)
    assert "untested:crash:worker" in outcome_of(HASTY.careful(), "crash:worker")[1]


def test_jobs_that_a_list_shows_as_waiting_are_not_called_lost():
    findings, _ = outcome_of(replace(HASTY, lists_waiting_orders=True), "crash:db")
    (finding,) = findings.values()
    assert (finding.id, "never finished" in finding.what, "lost" in finding.what) == (
        "unfinished:worker:after:db", True, False
    )  # fmt: skip
    assert finding.remedy.startswith("Try a job again")


def drill(action, target, players, limit="150s"):
    """``players`` act on the engine, 20 s after the harm."""
    fault = {"action": action, "targets": "victim", "until": "mitigated", "for": limit}
    playbook = {
        "title": "A drill",
        "load": {"rate": 6},
        "targets": {"victim": {"select": f"role={target}"}},
        "method": [fault],
        "report": {"before": 20, "after": 5},
    }

    def on_event(event, shop):
        if event["event"] == "incident" and event["state"] == "harm":
            timekeeping.start(lambda: (timekeeping.sleep(20), players(shop.engine)), "players")

    return game_day(HASTY.careful(), playbook, on_event=on_event, shop=QUEUEING)


def container(engine, service):
    return engine.of(service)[0]


@pytest.mark.excuse("held-up")
def test_a_player_who_leaves_the_worker_dead_fails():
    verdict = drill("crash", "worker", lambda engine: None)
    assert (verdict.verdict, verdict.incident.mitigated_s, verdict.incident.harmed_routes) == ("failed", None, [WORK])
    assert (verdict.incident.lost_writes, verdict.incident.late_writes > 100) == (0, True)
    assert {check.name: check.result for check in verdict.checks}["journey"] == "failed"
    not_yet_due = verdict.incident.waiting_writes - verdict.incident.late_writes
    assert 0 < not_yet_due < 0.4 * verdict.incident.waiting_writes  # those of the last 45 s of 150
    assert verdict.load.overdue == verdict.load.failed > 0


def test_late_work_is_the_harm_of_a_drill_whose_players_start_the_worker():
    verdict = drill("crash", "worker", lambda engine: container(engine, "worker").start())
    incident = verdict.incident
    assert (verdict.verdict, incident.late_writes > 20, 20 < incident.mitigated_s < 35) == ("passed", True, True)
    assert 44 < incident.harm_s - verdict.faults[0].injected_s < 48  # the journey gives its work 45 s


def test_an_incident_is_not_mitigated_while_work_waits_that_is_not_due_yet():
    def mend_one_and_break_the_other(engine):
        container(engine, "web").start()
        timekeeping.sleep(5)
        container(engine, "worker").stop()

    verdict = drill("crash", "web", mend_one_and_break_the_other, limit="65s")
    assert (verdict.incident.mitigated_s, verdict.incident.unknown_routes) == (None, [WORK])
