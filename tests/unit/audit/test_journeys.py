"""What an audit makes of a journey's check."""

from dataclasses import replace

import pytest

from blackstart._shared.timekeeping import kept_by
from blackstart.workload import Completion
from chaos.audit.auditing.auditor import CUTS_MAX
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.judging.observation import Exposure
from chaos.audit.model.layout import Service, Store
from chaos.audit.planning.playbooks import playbook
from chaos.audit.planning.series import Experiment, series
from chaos.audit.playing.evidence import exposures_in
from chaos.systems.troubles import Cause, Trouble
from loadgen.clients.base import Persistence
from loadgen.journey.visitor import ValueLog
from loadgen.workloads.journey import Terms
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads.journey import FATES
from reports.rundir import CheckResult
from reports.rundir.clock import boot_ns
from tests.helpers.in_process.audits import (
    BUSY,
    BUSY_EARLIER,
    CRASH,
    CUT_POWER,
    DEAD,
    ERROR,
    LAYOUT,
    SLOW,
    audit_of,
    audit_of_series,
    audited,
    baseline_of,
    down,
    seen,
)
from tests.helpers.in_process.clock import Clock

HASTY = Service(store=Store("postgres", False, "/pg", {}, persistence=Persistence(unsafe=("synchronous_commit=off",))))
WRITING = replace(
    LAYOUT, services=LAYOUT.services | {"db": HASTY}, write_links={("client", "db")}, journeys_data={("db", "/pg")}
)
POWER_OFF = Experiment("power-off", "db")
RESPONSE_LOST = Experiment("response-lost", "db", "client")


def showing(fate=None, result="ok"):
    counts = dict.fromkeys([*FATES, "not-listed"], 0)
    if fate is None:
        return seen(journey=CheckResult(name="journey", result=result, looked_at=9, counts=counts))
    findings = [{"fate": fate, "request": "POST /orders", "fault": "crash", "invoked_s": 1.0}]
    check = CheckResult(name="journey", result="failed", looked_at=9, findings=findings, counts=counts | {fate: 1})
    return seen(journey=check)


@pytest.mark.parametrize(
    ("fate", "finding"),
    [("lost", "loss:db"), ("never-finished", "loss:db"), ("duplicated", "duplicate:db"), ("read-late", "late:db")],
)
def test_each_fate_is_a_finding(fate, finding):
    result = audited(CRASH, *[showing(fate)] * (2 if fate == "read-late" else 1))
    assert (result.verdict, [found.id for found in result.findings]) == ("failed", [finding])


@pytest.mark.excuse("busy-host")
def test_on_a_busy_host_late_writes_are_a_gap_and_dropped_ones_a_finding():
    late = audited(CRASH, seen(journey=showing("read-late").journey, host=BUSY_EARLIER))
    assert (late.verdict, [gap.id for gap in late.gaps()]) == ("invalid", ["untested:late:db"])
    assert audited(CRASH, seen(journey=showing("never-finished").journey, host=BUSY_EARLIER)).verdict == "failed"


@pytest.mark.excuse("busy-host")
@pytest.mark.parametrize(("route", "verdict"), [("work of POST /orders", "invalid"), ("GET /", "failed")])
def test_a_busy_host_may_keep_work_overdue_but_makes_no_route_answer_with_errors(route, verdict):
    stuck = seen(ERROR, ERROR, host=BUSY)
    stuck.requests = {route: stuck.requests["GET /"]}
    layout = replace(LAYOUT, baseline=baseline_of(route))
    assert audit_of(CRASH, lambda *_: stuck, layout=layout).verdict == verdict


def with_workers(*workers, pollers=()):
    """Each takes its jobs from a queue, and stores them in the database."""
    services = LAYOUT.services | {name: Service() for name in ("queue", *workers, *pollers)}
    consumers = {(name, "queue") for name in workers}
    write_links = {*consumers, *((name, "db") for name in workers)}
    polling = {(name, "db") for name in pollers}
    return replace(LAYOUT, services=services, consumers=consumers, pollers=polling, write_links=write_links)


@pytest.mark.parametrize(
    ("experiment", "layout", "label"),
    [
        (CRASH, with_workers("worker"), "unfinished:worker:after:db"),
        (CRASH, with_workers("mailer", "worker"), "unfinished:mailer+worker:after:db"),
        (Experiment("reset", "db", "worker"), with_workers("mailer", "worker"), "unfinished:worker:after:db"),
        (CRASH, with_workers("worker", pollers=["clock"]), "unfinished:worker:after:db"),
        (Experiment("crash", "queue"), with_workers("worker"), "loss:queue"),
    ],
)
def test_work_that_is_never_finished_names_the_workers_that_may_have_dropped_it(experiment, layout, label):
    play = replace(showing("never-finished"), struck_s=0.5)
    assert [finding.id for finding in audited(experiment, play, layout=layout).findings] == [label]


@pytest.mark.parametrize(("fault", "may_wait"), [("cut", True), ("reset", False)])
def test_jobs_that_may_still_wait_for_a_silent_store_need_a_timeout(fault, may_wait):
    result = audited(Experiment(fault, "db", "worker"), showing("never-finished"), layout=with_workers("worker"))
    assert ("timeout" in result.findings[0].remedy) is may_wait


@pytest.mark.parametrize(
    ("kind", "unsafe", "struck_s", "label"),
    [
        ("redis", (), 2.0, "unfinished:worker:after:queue"),
        ("redis", (), 0.5, "loss:queue"),
        ("redis", ("appendonly=no",), 2.0, "loss:queue"),
        ("rabbitmq", (), 2.0, "loss:queue"),
    ],
)
def test_a_queue_that_keeps_every_write_is_not_blamed_for_jobs_that_it_had(kind, unsafe, struck_s, label):
    layout = with_workers("worker")
    layout.services["queue"] = Service(store=Store(kind, False, "/data", {}, persistence=Persistence(unsafe=unsafe)))
    play = replace(showing("never-finished"), struck_s=struck_s)
    assert [finding.id for finding in audited(Experiment("crash", "queue"), play, layout=layout).findings] == [label]


def test_a_queue_is_not_named_alone_for_jobs_that_its_worker_may_have_dropped():
    result = audited(Experiment("crash", "queue"), showing("never-finished"), layout=with_workers("worker"))
    assert "queue or worker" in result.findings[0].what


@pytest.mark.parametrize(("idle", "label"), [(["worker"], "down:worker:after:db"), ([], "down:mailer+worker:after:db")])
def test_work_that_has_ceased_is_blamed_on_the_worker_that_takes_no_jobs(idle, label):
    services = down(**dict.fromkeys(idle, Trouble(Cause.TAKES_NO_JOBS, "it takes no jobs")))
    play = replace(showing("never-finished"), ceased_work={"POST /orders"}, services=services)
    result = audited(CRASH, play, layout=with_workers("mailer", "worker"))
    assert [finding.id for finding in result.findings] == [label]


@pytest.mark.parametrize(("sent_s", "verdict"), [([1.0], "passed"), ([0.2, 1.0], "invalid")])
def test_an_accepted_worker_that_drops_jobs_hides_no_loss_of_a_database_in_a_power_cut(sent_s, verdict):
    play = replace(showing("never-finished"), struck_s=0.5)
    play.journey.findings[:] = [play.journey.findings[0] | {"invoked_s": at_s} for at_s in sent_s]
    layout = replace(with_workers("worker"), journeys_data={("db", "/pg")})
    layout.services["db"] = Service(store=Store("other", False, "/pg"))
    result = audit_of(POWER_OFF._replace(writes=True), lambda *_: play, ["unfinished:worker:after:db"], layout=layout)
    assert result.verdict == verdict


def test_writes_that_could_not_be_checked_keep_the_audit_from_passing():
    assert audited(CRASH, *[showing(result="unknown")] * 3).verdict == "invalid"


def test_a_store_that_syncs_late_loses_power_until_a_write_is_lost():
    (finding,) = audited(POWER_OFF, showing(), showing(), showing("lost"), layout=WRITING).findings
    assert "db has synchronous_commit=off" in finding.detail


def test_another_finding_does_not_end_the_power_cuts():
    plays = showing("duplicated"), showing(), showing("lost")
    assert audited(POWER_OFF, *plays, layout=WRITING, accepted=["duplicate:db"]).verdict == "failed"


def test_a_store_that_syncs_late_and_has_lost_nothing_is_a_gap():
    result = audited(POWER_OFF, *[showing()] * CUTS_MAX, layout=WRITING)
    assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", ["untested:loss:db"])


@pytest.mark.parametrize(("has_cache", "gaps"), [(True, ["untested:caches"]), (False, [])])
def test_a_cache_that_is_not_emptied_leaves_the_writes_of_a_locustfile_untested(has_cache, gaps):
    services = LAYOUT.services | {"redis": Service(store=Store("redis", has_cache, "/data", {}))}
    layout = replace(LAYOUT, services=services, traffic=replace(LAYOUT.traffic, locustfile="locustfile.py"))
    assert [gap.id for gap in audited(CRASH, showing(), layout=layout).gaps()] == gaps


def test_responses_are_lost_only_where_a_write_goes():
    names = [experiment.name for experiment in series(WRITING) if experiment.fault == "response-lost"]
    assert names == ["response-lost:client:db"]


def with_a_journey(route_rate, urls=1):
    urls = tuple(f"http://localhost:8080/{number}" for number in range(urls))
    return replace(WRITING, route_rate=route_rate, traffic=replace(WRITING.traffic, urls=urls, journeys={"orders": ""}))


def exposing(fate=None, **writes):
    return replace(showing(fate), exposures={journey: Exposure(0, stored) for journey, stored in writes.items()})


@pytest.mark.parametrize(("route_rate", "urls"), [(5, 0), (2, 1), (5, 39)])
def test_responses_are_lost_for_as_many_writes_at_any_rate(route_rate, urls):
    document = playbook(RESPONSE_LOST, with_a_journey(route_rate, urls), 10, 60)
    (action,) = document["method"]
    assert action["for"] * document["load"]["rate"] / (urls + 1) == 60


def test_one_play_with_enough_writes_passes():
    assert audited(RESPONSE_LOST, exposing(orders=40)).verdict == "passed"


def test_an_application_that_the_fault_slows_down_gets_a_longer_one():
    def one_write_a_second(experiment, *_):
        (action,) = playbook(experiment, with_a_journey(5), 10, 60)["method"]
        return exposing(orders=action["for"])

    result = audit_of(RESPONSE_LOST, one_write_a_second)
    assert (result.verdict, result.experiments[0].plays) == ("passed", 2)


def test_a_journey_with_too_few_writes_keeps_the_audit_from_passing():
    result = audited(RESPONSE_LOST, exposing(orders=60, refunds=0), exposing(orders=60, refunds=0))
    (gap,) = result.untested
    assert (result.verdict, gap.id) == ("invalid", "untested:response-lost:client:db")
    assert "0 writes in the list of refunds" in gap.why


def test_too_few_writes_are_a_gap_if_the_budget_allows_no_second_play():
    assert audited(RESPONSE_LOST, exposing(orders=39), turns=Turns(deadline=0)).verdict == "invalid"


def test_a_duplicate_needs_no_more_writes():
    result = audited(RESPONSE_LOST, exposing("duplicated", orders=3))
    assert (result.verdict, result.untested) == ("failed", [])


def test_an_accepted_duplicate_does_not_hide_that_another_journey_had_too_few_writes():
    plays = [exposing("duplicated", orders=60, refunds=3)] * 2
    result = audited(RESPONSE_LOST, *plays, accepted=["duplicate:db"])
    assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", ["untested:response-lost:client:db"])


def test_lost_responses_prove_nothing_of_a_journey_without_a_list():
    play = exposing(orders=0)
    play.journey.counts["not-listed"] = play.journey.looked_at
    result = audited(RESPONSE_LOST, play)
    assert (result.verdict, "give the journey a 'list'" in result.headline) == ("invalid", True)


def test_only_writes_that_begin_during_the_fault_and_commit_count_as_exposed(tmp_path):
    clock = Clock()
    with kept_by(clock):
        value_log, start_ns = ValueLog(tmp_path / "journeys.log"), boot_ns()
        for outcome, copies in (("ok", 1), ("ok", 1), ("unknown", 1), ("unknown", 0), ("ok", 1)):
            clock.sleep(1)
            value = value_log.new_value()
            number = value_log.begin_write(value, Terms(source="orders", request="POST /", read="GET /"))
            value_log.end_write(number, Completion(outcome, {}))
            value_log.looked("list", value, boot_ns(), Completion("ok", copies))
        value_log.close()
    exposures = exposures_in(History.read(tmp_path, start_ns), ["orders", "refunds"], start_s=1.5, end_s=4.5)
    assert exposures == {"orders": Exposure(attempted=3, stored=2, struck=2), "refunds": Exposure(0, 0)}


def test_an_accepted_failure_to_recover_does_not_hide_that_no_write_could_be_read():
    never_reconnects = replace(seen(ERROR, ERROR), journey=showing(result="unknown").journey)
    result = audited(CRASH, never_reconnects, accepted=["recovery:db"])
    assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", ["untested:crash:db"])


def test_nor_does_an_accepted_store_that_stays_down_hide_that_its_clients_writes_were_not_counted():
    result = audited(CUT_POWER, seen(services=down(db=DEAD)), accepted=["down:db"])
    assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", ["untested:power-off:db:writes"])


def test_a_write_of_many_round_trips_gets_a_fault_under_which_it_commits():
    def twelve_round_trips(experiment, *_):
        (action,) = playbook(experiment, with_a_journey(5), 10, 60)["method"]
        attempted = 5 * action["for"]
        stored = round(attempted * (1 - action["with"]["percent"] / 100) ** 11)
        return replace(showing(), exposures={"orders": Exposure(attempted, stored)})

    assert audit_of(RESPONSE_LOST, twelve_round_trips).verdict == "passed"


def test_a_write_of_several_transactions_gets_a_fault_under_which_its_last_one_commits():
    def six_transactions(experiment, *_):
        (action,) = playbook(experiment, with_a_journey(5), 10, 60)["method"]
        attempted, share = 5 * action["for"], action["with"]["percent"] / 100
        stored = round(attempted * (1 - share) ** 5)
        return replace(showing(), exposures={"orders": Exposure(attempted, stored, round(stored * share + 0.5))})

    assert audit_of(RESPONSE_LOST._replace(at_commits=True, lost_percent=50), six_transactions).verdict == "passed"


def test_a_second_play_that_could_not_have_enough_writes_is_not_begun():
    layout = replace(LAYOUT, round_trips={("client", "db"): 60})
    result = audited(RESPONSE_LOST, replace(showing(), exposures={"orders": Exposure(60, 0)}), layout=layout)
    assert [gap.id for gap in result.gaps()] == [f"untested:{RESPONSE_LOST.name}"]


@pytest.mark.parametrize(("round_trips", "commits"), [(2, None), (60, True)])
def test_of_a_write_of_many_queries_only_the_commit_loses_its_response(round_trips, commits):
    link = "client", "db"
    layout = replace(with_a_journey(5), write_links={link}, round_trips={link: round_trips})
    (experiment,) = [one for one in series(layout) if one.fault == "response-lost"]
    assert playbook(experiment, layout, 10, 60)["method"][0]["with"].get("commits") is commits


@pytest.mark.parametrize(("struck", "at_commits"), [(18, [True]), (0, [True, False])])
def test_lost_commits_count_only_if_the_journeys_writes_have_met_them(struck, at_commits):
    played = []

    def play(experiment, *_):
        played.append(experiment.at_commits)
        return replace(showing(), exposures={"orders": Exposure(40, 40, struck)})

    experiment = RESPONSE_LOST._replace(at_commits=True, lost_percent=50)
    assert (audit_of(experiment, play).verdict, played) == ("passed", at_commits)


def test_a_journey_whose_writes_meet_no_lost_commit_is_judged_beside_one_whose_writes_do():
    def play(*_):
        return replace(showing(), exposures={"orders": Exposure(40, 36, 18), "refunds": Exposure(44, 44, 0)})

    assert audit_of(RESPONSE_LOST._replace(at_commits=True, lost_percent=50), play).verdict == "passed"


def test_where_no_commit_can_be_seen_all_responses_are_lost_instead():
    played = []

    def play(experiment, *_):
        played.append(experiment.at_commits)
        return seen(trouble="the fault is not-confirmed") if experiment.at_commits else exposing(orders=40)

    assert (audit_of(RESPONSE_LOST._replace(at_commits=True), play).verdict, played) == ("passed", [True, False])


def test_a_write_that_is_confirmed_while_the_disk_is_full_is_a_finding_of_its_own():
    experiments = [POWER_OFF, Experiment("disk-full", "db")]
    _, full = audit_of_series(experiments, lambda *_: showing("lost"), layout=WRITING).findings
    assert (full.id, full.detail, "if the disk is full" in full.remedy) == ("loss:db:disk-full", "", True)
    assert audit_of_series(experiments, lambda *_: showing("lost"), ["loss:db"]).verdict == "passed"


def test_a_play_in_which_the_reads_agree_does_not_make_up_for_one_in_which_they_do_not():
    disagreeing = showing(result="unknown")
    disagreeing.journey.counts["disagreeing"] = 1
    assert audited(CRASH, disagreeing, showing()).verdict == "invalid"


def test_an_accepted_duplicate_does_not_hide_writes_that_could_not_be_read():
    play = showing("duplicated")
    play.journey.counts["doubts"] = 1
    assert audited(CRASH, play, play, accepted=["duplicate:db"]).verdict == "invalid"


def test_power_cuts_that_could_not_be_repeated_are_a_gap():
    plays = iter([showing()])
    result = audit_of(POWER_OFF, lambda *_: next(plays, seen(trouble="no steady state", is_first=True)), layout=WRITING)
    assert (result.verdict, "not played often enough" in result.headline) == ("invalid", True)


def test_late_writes_that_recur_alone_are_a_finding_whatever_else_the_other_copies_have_caused():
    shared = Turns()
    shared.are_shared = True
    beside_others = seen(after=SLOW, journey=showing("read-late").journey)
    result = audited(CRASH, beside_others, showing("read-late"), turns=shared)
    assert [(finding.id, finding.seen) for finding in result.findings] == [("late:db", 2)]
