"""What an audit makes of a journey's check."""

from dataclasses import replace

import pytest

from chaos.audit.auditor import CUTS_MAX
from chaos.audit.model import Service, Store
from chaos.audit.series import Experiment, series
from loadgen.clients.base import Persistence
from reports.audit.render import notes
from reports.checkers.workloads.journey import FATES
from reports.rundir import CheckResult
from tests.helpers.in_process.audits import CRASH, LAYOUT, audited, seen

HASTY = Service(store=Store("postgres", False, "/pg", {}, persistence=Persistence(unsafe=("synchronous_commit=off",))))
WRITING = replace(LAYOUT, services=LAYOUT.services | {"db": HASTY}, write_links={("client", "db")})
POWER_OFF = Experiment("power-off", "db")


def showing(fate=None, result="ok"):
    counts = dict.fromkeys([*FATES, "not-listed"], 0)
    if fate is None:
        return seen(journey=CheckResult(name="journey", result=result, looked_at=9, counts=counts))
    findings = [{"fate": fate, "request": "POST /orders"}]
    check = CheckResult(name="journey", result="failed", looked_at=9, findings=findings, counts=counts | {fate: 1})
    return seen(journey=check)


@pytest.mark.parametrize(
    ("fate", "finding"),
    [("lost", "loss:db"), ("never-finished", "loss:db"), ("duplicated", "duplicate:db"), ("read-late", "late:db")],
)
def test_each_fate_is_a_finding(fate, finding):
    result = audited(CRASH, *[showing(fate)] * (2 if fate == "read-late" else 1))
    assert (result.verdict, [found.id for found in result.findings]) == ("failed", [finding])


def test_writes_that_could_not_be_checked_keep_the_audit_from_passing():
    assert audited(CRASH, *[showing(result="unknown")] * 3).verdict == "invalid"


def test_a_store_that_syncs_late_loses_power_until_a_write_is_lost():
    (finding,) = audited(POWER_OFF, showing(), showing(), showing("lost"), layout=WRITING).findings
    assert "db has synchronous_commit=off" in finding.detail


def test_if_none_is_the_report_names_the_setting():
    result = audited(POWER_OFF, *[showing()] * CUTS_MAX, layout=WRITING)
    assert "With synchronous_commit=off, a write could still be lost" in dict(notes(result))["Journeys"][-1]


def test_responses_are_lost_only_where_a_write_goes():
    names = [experiment.name for experiment in series(WRITING) if experiment.fault == "response-lost"]
    assert names == ["response-lost:client:db"]
