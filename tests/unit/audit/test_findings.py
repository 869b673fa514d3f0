"""What counts as a finding, on made-up evidence."""

from dataclasses import replace
from xml.etree import ElementTree

import pytest

from blackstart._shared.documents.variables import Variables
from chaos import playbook
from chaos.audit.copy.startup import usual_recovery_s
from chaos.audit.judging.analysis import Analysis
from chaos.audit.judging.explanations import usual_shapes
from chaos.audit.model.layout import Service, Traffic
from chaos.audit.model.stores import kind_by_image, logins, safe_command
from chaos.audit.planning import gaps, scaffold
from chaos.audit.planning.effects import can_hang, may_repeat_work
from chaos.audit.planning.series import Experiment
from chaos.systems import file
from loadgen.clients.base import Login
from reports.judges.audit import Cell, Writes
from reports.judges.checkers.workloads.journey import FATES
from reports.judges.harm.baseline import Request
from reports.render.audit.notes import notes
from reports.render.audit.render import publish
from reports.rundir import CheckResult
from tests.helpers.in_process.audits import (
    BUSY,
    BUSY_EARLIER,
    CRASH,
    CUT_POWER,
    DEAD,
    ERROR,
    HANG,
    LAYOUT,
    OK,
    PAUSE,
    SLOW,
    UNHEALTHY,
    audited,
    back_at,
    baseline_of,
    down,
    seen,
)

NOT_CONNECTED = (10.0, "TimeoutError: timed out")
BACK_LATE_ON_A_BUSY_HOST = seen(ERROR, ERROR, services=back_at(90), host=BUSY_EARLIER)
SOME_TIME_OUT = replace(seen(), requests={"GET /": [Request(at, *(HANG if at % 3 else OK)) for at in range(72)]})


@pytest.mark.parametrize(
    ("experiment", "evidence", "effect", "suspects"),
    [
        (PAUSE, seen(), "unaffected", []),
        (PAUSE, seen(SLOW), "slower", []),
        (PAUSE, seen(ERROR), "errors", []),
        (PAUSE, seen(HANG), "hangs", ["hang:db"]),
        (PAUSE, seen((2.0, "pool exhausted"), first=HANG), "hangs", ["hang:db"]),
        (PAUSE, seen(HANG, first=(2.0, "timed out")), "hangs", ["hang:db"]),
        (Experiment("pause", "client"), seen(HANG), "errors", []),
        (Experiment("crash", "redis"), seen(ERROR), "errors", ["cache:redis"]),
        (Experiment("crash", "redis"), seen(SLOW), "slower", []),
        (CRASH, seen(ERROR, ERROR), "errors", ["recovery:db"]),
        (CRASH, seen(ERROR, SLOW), "errors", ["overload:db"]),
        (CRASH, seen(ERROR, ERROR, services=down(client=DEAD)), "errors", ["down:client:after:db"]),
        (CRASH, seen(ERROR, ERROR, services=back_at(90)), "errors", ["down:db"]),
        (CRASH, seen(ERROR, ERROR, services=back_at(71)), "errors", ["down:db"]),
        (CRASH, seen(ERROR, services=back_at(71)), "errors", []),
        (CRASH, seen(services=down(client=UNHEALTHY, db=UNHEALTHY)), "unaffected", ["down:db"]),
    ],
)
def test_effects_and_suspects(experiment, evidence, effect, suspects):
    analysis = Analysis(experiment, LAYOUT, evidence, 10, 60)
    assert (analysis.cells["GET /"].effect, [it.id for it in analysis.suspects], analysis.trouble) == (
        effect,
        suspects,
        "",
    )


LOST, KEPT = seen(writes=Writes(100, 3, 0.1)), seen(writes=Writes(100, 0, 0.0))
UNCONFIRMED = seen(trouble="the fault is not-confirmed")


@pytest.mark.parametrize(
    ("experiment", "evidence", "verdict"),
    [
        (PAUSE, [seen()], "passed"),
        (PAUSE, [seen(HANG), seen(HANG)], "failed"),
        (PAUSE, [seen(HANG), seen(), seen(HANG)], "failed"),
        (PAUSE, [seen(HANG), seen(), seen()], "invalid"),
        (PAUSE, [seen(HANG), *[UNCONFIRMED] * 6], "invalid"),
        (CRASH, [replace(seen(ERROR, ERROR), ended_s=27), seen(ERROR, services=back_at(40))], "passed"),
        (CRASH, [seen(ERROR, ERROR)], "failed"),
        (CUT_POWER, [seen(services=down(db=UNHEALTHY))], "failed"),
        (CUT_POWER, [LOST], "failed"),
        (CUT_POWER, [KEPT], "passed"),
        (CUT_POWER._replace(service="redis"), [LOST], "passed"),
        # No data is never good news.
        (PAUSE, [UNCONFIRMED] * 3, "invalid"),
        (PAUSE, [seen(during=None)] * 3, "invalid"),
        (PAUSE, [seen(after=None)] * 2, "invalid"),
        (PAUSE, [seen(after=SLOW, host=BUSY)] * 2, "invalid"),
        (CRASH, [replace(SOME_TIME_OUT, host=BUSY)] * 2, "invalid"),
        (CRASH, [SOME_TIME_OUT], "failed"),
        (CRASH, [seen(ERROR, HANG, host=BUSY)], "failed"),
        (CRASH, [seen(ERROR, HANG, host=BUSY, answers_without_load=True)] * 2, "invalid"),
        (CRASH, [seen(ERROR, NOT_CONNECTED, host=BUSY, answers_without_load=True)] * 2, "invalid"),
        (CRASH, [seen(ERROR, ERROR, host=BUSY, answers_without_load=True)], "failed"),
        (CUT_POWER, [seen()] * 3, "invalid"),
        # A slow return is the project's own only on a quiet host. One that never comes is so on any.
        (CRASH, [seen(ERROR, ERROR, services=back_at(90))], "failed"),
        (CRASH, [BACK_LATE_ON_A_BUSY_HOST] * 2, "invalid"),
        (CRASH, [BACK_LATE_ON_A_BUSY_HOST, seen(ERROR)], "passed"),
        (CRASH, [seen(ERROR, ERROR, host=BUSY_EARLIER)], "failed"),
        (CRASH, [replace(BACK_LATE_ON_A_BUSY_HOST, services=back_at(90, client=UNHEALTHY))], "failed"),
        (CRASH, [replace(BACK_LATE_ON_A_BUSY_HOST, services=back_at(71))] * 2, "invalid"),
    ],
)
def test_a_suspect_is_played_again(experiment, evidence, verdict):
    assert audited(experiment, *evidence).verdict == verdict


@pytest.mark.parametrize(
    ("result", "failed_at_s", "verdict", "findings"),
    [
        ("ok", (), "passed", []),
        ("unknown", (), "invalid", []),
        ("failed", (), "failed", ["invariant:db"]),
        ("failed", (-1,), "failed", ["invariant:without-fault"]),
    ],
)
def test_what_a_locustfile_states_counts(result, failed_at_s, verdict, findings):
    times = [{"what": "no balance", "invoked_s": at_s} for at_s in failed_at_s]
    stated = CheckResult(name="books", title="The books balance", result=result, why="no balance", findings=times)
    audit = audited(CRASH, replace(seen(), stated=[stated]))
    assert (audit.verdict, [finding.id for finding in audit.findings]) == (verdict, findings)


def test_a_play_without_a_steady_state_says_how_the_load_failed():
    refused = (0.01, "login: POST /login: HTTP 200 instead of 302")
    evidence = seen(refused, refused, trouble="there was no steady state")
    assert "HTTP 200 instead of 302). A journey that sends a token" in Analysis(CRASH, LAYOUT, evidence, 10, 60).trouble
    evidence = seen(ERROR, ERROR, trouble="there was no steady state")
    assert Analysis(CRASH, LAYOUT, evidence, 10, 60).trouble.endswith(f"commonest error: {ERROR[1]})")


@pytest.mark.parametrize(("start_s", "recovery_s"), [(3, 45), (30, 45), (80, 120)])
def test_a_project_that_is_slow_to_start_has_longer_to_recover(start_s, recovery_s):
    assert usual_recovery_s(start_s) == recovery_s


@pytest.mark.parametrize(("last", "code"), [("ok", 0), ("unknown", 3)])
def test_a_hang_does_not_hide_that_the_writes_were_not_checked(last, code):
    def hangs(writes):
        counts = dict.fromkeys(FATES, 0)
        return seen(HANG, journey=CheckResult(name="journey", result=writes, why="no login", counts=counts))

    result = audited(PAUSE, hangs("unknown"), hangs("unknown"), hangs(last), accepted=["hang:db"])
    assert (result.exit_code, [finding.id for finding in result.findings]) == (code, ["hang:db"])


def test_a_hang_does_not_hide_a_late_return():
    late = seen(HANG, ERROR, services=back_at(90), host=BUSY_EARLIER)
    result = audited(PAUSE, late, late, accepted=["hang:db"])
    assert (result.exit_code, [gap.id for gap in result.untested if gap.blocks]) == (3, ["untested:down:db"])


def test_only_new_findings_fail():
    codes = [audited(PAUSE, seen(HANG), seen(HANG), accepted=[it]).exit_code for it in ("hang:db", "hang:redis")]
    assert codes == [0, 1]


def test_retries_are_measured():
    (line,) = Analysis(PAUSE, LAYOUT, seen(rates={("client", "db"): 20, ("client", "redis"): 6}), 10, 60).retries()
    assert "4.0 times" in line


def test_what_a_service_says_stays_text(tmp_path):
    evidence = seen(after=(0.01, "<script>\x1b"), logs={"client": "error: <script>"})
    publish(audited(CRASH, evidence), tmp_path)
    assert all("<script>" not in (tmp_path / name).read_text() for name in ("report.html", "summary.md"))
    assert "<script>" in ElementTree.parse(tmp_path / "junit.xml").find(".//failure").get("message")


def test_the_page_shows_a_dropped_job_although_no_job_was_done_during_the_fault(tmp_path):
    result = audited(CRASH, seen())
    result.routes = {"work of POST /": 1.0}
    result.experiments[0].routes = {"work of POST /": Cell("errors", "some never finished", requests=0)}
    publish(result, tmp_path)
    assert ">some never finished</td>" in (tmp_path / "report.html").read_text()


@pytest.mark.long
def test_the_files_of_init_are_valid_and_have_no_password(tmp_path):
    for name, text in dict(scaffold.files("shop", LAYOUT, 10, 60)).items():
        assert "hunter2" not in text
        (path := tmp_path / name).write_text(text)
        if name.endswith("targets.yaml"):
            assert file.load(path, Variables()).compose == "shop"
        else:
            assert playbook.load(str(path), Variables())[0].method


@pytest.mark.parametrize(
    ("kind", "environment", "command", "login"),
    [
        ("postgres", {"POSTGRES_USER": "u", "POSTGRES_PASSWORD": "p"}, [], Login("u", "p", "u")),
        ("mysql", {"MYSQL_USER": "u", "MYSQL_PASSWORD": "p", "MYSQL_DATABASE": "d"}, [], Login("u", "p", "d")),
        ("redis", {}, ["redis-server", "--requirepass", "a $b"], Login("", "a $b")),
        ("redis", {"P": "p"}, ["-c", 'redis-server --requirepass "${P:?unset}"'], Login("", "p")),
        ("rabbitmq", {"RABBITMQ_DEFAULT_USER": "u", "RABBITMQ_DEFAULT_PASS": "p"}, [], Login("u", "p")),
    ],
)
def test_credentials_come_from_the_environment(kind, environment, command, login):
    assert login in logins(kind, lambda name: environment.get(name, ""), command)


def test_images_and_commands():
    images = ["registry:5000/valkey/valkey:8@sha256:0", "postgres-exporter", "mongo-express"]
    assert [*map(kind_by_image, images)] == ["redis", "", ""]
    assert safe_command("redis", ["sh", "-c", "redis-server"]) is None


def test_a_dry_run_takes_a_path_whose_host_is_not_yet_known():
    layout = replace(LAYOUT, traffic=Traffic(LAYOUT.traffic.ports, ("/info",)))
    assert can_hang(PAUSE, layout)
    assert not can_hang(Experiment("pause", "client"), layout)


def test_no_journey_is_advised_for_the_data_of_monitoring():
    gap = gaps.of_monitoring(gaps.of_volume("prometheus", "/prometheus", is_optional=False)).as_untested(())
    assert (gap.blocks, "/prometheus" in gap.why, "--journey" in gap.why) == (False, True, False)
    assert gaps.of_monitoring(gaps.of_health("prometheus")).why.endswith("give it a healthcheck")


def test_a_finding_quotes_no_line_that_the_service_always_prints():
    always = "WARNING 12:00:01 cannot reach the update server"
    client = replace(LAYOUT.services["client"], usual_lines=usual_shapes(always))
    logs = {"client": f"{always.replace('01', '57')}\nerror: the connection is closed\n" + '"GET /errors" 200 -'}
    layout = replace(LAYOUT, services=LAYOUT.services | {"client": client})
    (finding,) = audited(CRASH, seen(ERROR, ERROR, logs=logs), layout=layout).findings
    assert finding.log == "client | error: the connection is closed"


WITH_HEALTH = replace(
    LAYOUT,
    baseline=baseline_of("GET /", "GET /health"),
    links_of_route={"GET /": set(), "GET /health": {("client", "db"), ("client", "redis")}},
    health_routes={"GET /health"},
)


def with_health(page, health):
    evidence = seen(page)
    evidence.requests["GET /health"] = seen(health).requests["GET /"]
    return evidence


def test_the_requests_for_a_health_check_cause_no_finding_on_other_routes():
    (blocked,) = Analysis(PAUSE, WITH_HEALTH, with_health(HANG, HANG), 10, 60).suspects
    assert blocked.affected == ("GET /health",)
    assert Analysis(Experiment("crash", "redis"), WITH_HEALTH, with_health(OK, ERROR), 10, 60).suspects == []


@pytest.mark.parametrize("sent_s", [-3, -2.5])
def test_a_route_that_the_audits_own_writes_have_slowed_down_is_not_overloaded(sent_s):
    evidence = seen(ERROR, SLOW)
    evidence.requests["GET /"].insert(0, Request(sent_s, *SLOW))
    assert Analysis(CRASH, LAYOUT, evidence, 10, 60).suspects == []


def test_a_request_that_the_fault_has_delayed_before_it_was_reported_is_not_usual():
    evidence = seen(ERROR, (1.0, None))
    evidence.requests["GET /"].insert(0, Request(-1.1, 1.0, None))
    assert [suspect.id for suspect in Analysis(CRASH, LAYOUT, evidence, 10, 60).suspects] == ["overload:db"]


def test_the_report_says_which_dependencies_the_load_has_used():
    polled = replace(LAYOUT, idle={("client", "redis"): 5.0}, links_of_route={"GET /": {("client", "db")}})
    assert dict(notes(audited(PAUSE, seen(), layout=polled)))["Dependencies"] == [
        "client -> db: used by GET /.",
        "client -> redis: only background traffic; add a --url or a --journey that uses redis.",
    ]


def test_a_service_with_a_store_beside_the_queue_may_hand_on_a_job_again_although_it_was_not_seen_to_poll():
    services = LAYOUT.services | {"worker": Service()}
    outbox = replace(LAYOUT, services=services, consumers={("worker", "redis")})
    assert may_repeat_work(Experiment("crash", "client"), outbox)
    assert not may_repeat_work(Experiment("crash", "client"), replace(outbox, links={("client", "redis"): 5.0}))
