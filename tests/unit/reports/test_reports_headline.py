"""The headline says what was checked, and what suffered without being checked."""

import msgspec
import pytest

from blackstart.claims import Claim
from reports.judges import metrics
from reports.judges.judge import gather, judge
from reports.judges.run_claims import decided
from reports.judges.words import wording
from reports.render.headline import headline as short_headline
from reports.render.opening import headline_of
from reports.render.run import ReportedRun
from reports.rundir import Availability, CheckResult, Expectation, FaultRecord, LoadSummary, Plan, Verdict
from tests.helpers.in_process.verdicts import verdict_on
from tests.helpers.report_runs import Shape, make_run
from tests.helpers.report_synth import operation

SHOP = Plan(playbook="shop", extra={"targets": "shop.yaml", "availability_probes": ["edge"]})
CRASH = FaultRecord(name="f", kind="pause", targets=["web"], injected_s=1.0, healed_s=3.0, effect="confirmed")
CLEAN = CheckResult(name="leftovers", result="ok", looked_at=5)
EDGES = [
    Expectation(name=f"steady state: up ({when})", expected="", measured="", result="ok")
    for when in ("before", "after")
]


def headline(plan, during_faults, *checks):
    availability = Availability(during_faults=during_faults)
    return verdict_on(plan, faults=[CRASH], checks=[CLEAN, *checks], expect=EDGES, availability=availability).why[0]


def test_with_edge_probes_only_it_names_them_and_the_requests_that_failed_unjudged():
    assert headline(SHOP, 0.72) == (
        "The system passed: when web was frozen for 2 s, the probe up held before and after the faults. "
        "No data was checked. 28 % of the requests failed during the faults; no probe of the playbook limits that."
    )


@pytest.mark.parametrize(
    ("rate", "sent", "failed", "told"),
    [
        (180, 18, 18, "18 requests"),
        (5, 40, 1, "1 request"),
        (3000, 300, 300, "300 requests"),
        (180, 900, 900, "100 % of the requests"),
        (180, 900, 899, "Over 99 % of the requests"),
        (180, 900, 1, "Under 1 % of the requests"),
    ],
)
def test_failures_are_counted_where_a_share_would_mislead(rate, sent, failed, told):
    during = Availability(during_faults=1 - failed / sent, sent_during_faults=sent, failed_during_faults=failed)
    load = LoadSummary(operations=30 * rate, offered_per_second=rate)
    verdict = verdict_on(SHOP, faults=[CRASH], expect=EDGES, load=load, availability=during)
    assert f". {told} failed during the faults" in verdict.why[0]


def test_what_was_checked_is_not_called_unchecked():
    watched = msgspec.structs.replace(SHOP, extra={"targets": "", "availability_probes": ["continuous"]})
    durable = CheckResult(name="durability", result="ok", looked_at=7)
    assert headline(watched, 1.0, durable).endswith("for 2 s, all 7 acknowledged writes survived.")
    assert headline(watched, 0.9, durable).endswith("the faults; that is within the playbook's limit on availability.")


def test_a_fault_that_takes_no_time_is_given_no_duration():
    rot = msgspec.structs.replace(CRASH, kind="bit-rot")
    instant = msgspec.structs.replace(CRASH, kind="restart", healed_s=1.01)
    verdict = Verdict(verdict="passed", faults=[rot, instant, rot])
    assert wording.story(verdict, SHOP) == "when web had its disk damaged 2 times and web was restarted"


def test_an_outage_that_requests_merely_waited_out_is_named():
    verdict = verdict_on(SHOP, expect=EDGES, load=LoadSummary(max_ms=7000.0))
    assert verdict.why[0].endswith("The slowest request took 7.0 s.")


def test_a_hang_that_kept_requests_from_being_sent_does_not_look_milder_than_a_crash():
    load = LoadSummary(max_ms=5000.0, operations=400, skipped=141)
    verdict = verdict_on(SHOP, expect=EDGES, load=load, availability=Availability(during_faults=0.75))
    assert verdict.why[0].endswith("The slowest request took 5.0 s, and 141 requests were never sent.")


def test_accepting_a_low_rate_does_not_accept_requests_that_were_never_sent():
    verdict = verdict_on(SHOP, expect=EDGES, load=LoadSummary(operations=100, skipped=141))
    assert [claim.label for claim in verdict.claims if claim.blocks] == ["untested:load:sent"]


def test_a_run_that_checks_nothing_of_the_system_is_invalid():
    assert verdict_on(SHOP, checks=[CLEAN], expect=EDGES, faults=[CRASH]).verdict == "passed"
    verdict = verdict_on(SHOP, checks=[CLEAN], faults=[CRASH])
    assert verdict.verdict == "invalid"
    assert "nothing about the system was checked" in verdict.why[0]


def test_only_requests_that_were_due_during_a_fault_count_for_it():
    load = [operation("get", n, n * 500_000_000, None if n in (0, 2) else n * 500_000_000) for n in range(10)]
    during = metrics.availability(load, [CRASH])
    assert (during.during_faults, during.sent_during_faults, during.failed_during_faults) == (0.75, 4, 1)
    assert metrics.availability(load).during_faults is None


def test_connections_that_timed_out_are_not_called_refused():
    errors = ["ConnectRefused", "ThrottlingException", "ConnectTimeout", "LookupTimeout", "OSError: timed out"]
    operations = [operation("put", number, 0, 5, outcome="fail", error=error) for number, error in enumerate(errors)]
    operations.append(operation("put", 9, 0, 5, outcome="unknown", error="AnswerTimeout"))
    verdict = Verdict(verdict="passed", load=metrics.summarise(operations, 0))
    assert wording.failures(verdict) == "2 were refused, 3 timed out, 1 got no clear answer"
    assert verdict.load.failed == 5


# The report's short headline is made from typed results, whatever their sentences say.

PLAN = Plan(playbook="day")


def headline_with(gaps=(), plan=PLAN, **fields):
    return short_headline(decided(Verdict(verdict="invalid", **fields), plan, gaps=gaps), plan, None)


def journey(**counts):
    why = "except for some writes, the rest is there (with reservations)"
    return CheckResult(name="journey", result="ok", looked_at=9, why=why, counts={"not-listed": 0} | counts)


@pytest.mark.parametrize(
    ("check", "expected"),
    [
        (journey(), "All 9 acknowledged writes are there exactly once"),
        (journey(**{"not-listed": 1}), "All 9 acknowledged writes are there"),
        (journey(**{"after-the-backup": 2}), "The backup has every earlier write"),
        (
            CheckResult(name="durability", result="ok", looked_at=9, found=2, why="some (2), it seems"),
            "2 acknowledged writes were lost within the allowed window",
        ),
    ],
)
def test_a_pass_is_told_by_its_counts(check, expected):
    assert headline_with(checks=[check], plan=SHOP) == f"{expected} without any fault"


def test_a_list_in_a_proof_is_not_cut_at_its_first_comma():
    probes = [
        Expectation(name=f"steady state: {name} (after)", result="ok", expected="", measured="") for name in "abc"
    ]
    assert headline_with(expect=probes) == "Without any fault, the probes a, b and c held after the faults"


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"gaps": [Claim("timeline", "untested", "line 3: torn")]}, "part of the timeline cannot be read"),
        (
            {"expect": [Expectation(name="writes resume", result="unknown", expected="", measured="", why="no data")]},
            "writes resume could not be judged",
        ),
        (
            {"faults": [FaultRecord(name="db: off", kind="crash", effect="not-confirmed", detail="it runs")]},
            "the effect of the fault 'db: off' is not confirmed",
        ),
    ],
)
def test_a_gap_is_told_by_what_it_is_about(fields, reason):
    assert headline_with(**fields) == f"No verdict, because {reason}"


def test_a_stopped_run_gives_its_reason_also_if_an_earlier_release_stored_it(tmp_path):
    evidence = gather(make_run(tmp_path, Shape(rate=60, ended="aborted")))
    evidence.events[-1]["reason"] = "the disk is full"
    verdict = msgspec.structs.replace(judge(evidence), why=[])
    for stored in (verdict, msgspec.structs.replace(verdict, stop_reason="", claims=[])):
        assert headline_of(ReportedRun(evidence, stored)) == "The run was aborted: the disk is full"
