"""Audits and drills of a shop whose worker finishes what it has confirmed."""

from dataclasses import replace
from functools import partial

import pytest

from blackstart._shared import timekeeping
from chaos.audit.judging.explanations import AFTER_THE_WORK, FINISH_AT_THE_STOP, IDEMPOTENT_JOBS, RETRY_JOBS
from chaos.audit.planning import playbooks
from tests.helpers.applications.deployment import FLAWS, with_flaw
from tests.helpers.applications.programs import Database
from tests.helpers.applications.queues import QUEUEING, WithQueue
from tests.helpers.applications.whole import audit, game_day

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


@pytest.mark.parametrize("only", ["crash:worker", "restart:worker", "cut:web:db"])
def test_a_careful_worker_has_no_finding_and_no_gap(only):
    assert outcome_of(HASTY.careful(), only) == ({}, [])


class LosesOnlyWhenSlow(Database):
    """It syncs so often that only the slow disk of a later cut leaves it anything to lose."""

    def insert(self, content, key):
        self.flaw = "loses" if self.engine.has_slow_disks else ""
        return super().insert(content, key)


def test_a_worker_is_not_blamed_for_what_a_database_loses_whose_disk_was_slowed_first():
    shop = partial(QUEUEING, mongo=LosesOnlyWhenSlow)
    result = audit(HASTY.careful(), only=["power-off:db:writes"], shop=shop)
    assert [finding.id for finding in result.findings] == ["loss:db"]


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
