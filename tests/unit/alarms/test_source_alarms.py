"""Customers' errors raise alarms, by table or route, where the user asks for that."""

import sqlite3
from contextlib import closing
from random import Random

import pytest

from blackstart._shared.documents.problems import DocumentError
from canaries.history.incidents import read_incidents
from canaries.monitor.silences import read_silences, set_silence
from canaries.rules.budget import budgets
from canaries.rules.file import parse
from canaries.sources.breakdown import read_breakdown
from canaries.sources.counts import Counts, Labels, Requests, SourceReading, UnreadableSource
from canaries.sources.store import FILE, Store, read_position
from chaos.commands.watching.alarms import export
from chaos.commands.watching.silence import silence_by_hand
from tests.helpers.alarms.monitor import Monitor, url

WEB = {"name": "web", "access-log": "access.log", "alarms": True}
PAY_FIRED, PAY_CLEARED = ["cfa-source-web-/pay fired"], ["cfa-source-web-/pay cleared"]


@pytest.fixture
def monitor(tmp_path):
    with closing(Monitor(tmp_path)) as made:
        made.write("a", sources=[WEB])
        yield made


def serve(monitor, *failing, source="web", routes=("/", "/pay", "/cart"), every_s=1, label="route", **more):
    """From now on, each route has a request every so many seconds, and those of ``failing`` fail."""

    def count(span):
        counts = Counts()
        number = int(span.end_s // every_s - span.begin_s // every_s)
        for route in routes:
            counts.add(Labels(**{label: route}), "server_error" if route in failing else "ok", number)
        vars(counts).update(more)
        return counts

    monitor.sources.traffic[source] = count


def test_a_route_that_fails_pages_once_says_that_the_canaries_are_well_and_has_its_times(monitor):
    monitor.start()
    serve(monitor)
    monitor.play(600)
    serve(monitor, "/pay")
    began = monitor.now
    assert monitor.play(120) == PAY_FIRED
    assert monitor.latest[0].why == "availability 0.00 %; customers of /pay fail, the canaries do not"
    assert monitor.latest[0].labels == {"source": "web", "route": "/pay"}
    assert monitor.page()["banner"][:3] == ("bad", "Alarm", "Customers fail.")
    serve(monitor)
    assert monitor.play(90) == PAY_CLEARED
    (incident,) = read_incidents(monitor.records)
    assert (incident.began, incident.ended) == pytest.approx((began, began + 120), abs=10)


def test_without_alarms_nobody_is_paged_but_the_banner_is_not_quiet(monitor):
    monitor.write("a", sources=[WEB | {"alarms": False}])
    monitor.start()
    serve(monitor, "/pay")
    assert monitor.play(600) == []
    assert monitor.page()["banner"][1:3] == ("Degraded", "Customers of /pay fail, the canaries do not.")
    serve(monitor)
    monitor.play(20)
    assert monitor.page()["banner"].word != "Degraded"


@pytest.mark.parametrize(
    "rules",
    [
        None,
        {"rules": [{"alert": "cfa-source-web", "source": "web", "by": "route", "availability": {"threshold": 0.99}}]},
    ],
)
def test_two_requests_a_minute_that_all_fail_page_within_five_minutes(monitor, rules):
    monitor.start(rules)
    serve(monitor, "/pay", every_s=30)
    assert monitor.play(240) == PAY_FIRED


@pytest.mark.parametrize(("requests", "share"), [(0.2, 0.01), (2, 0.01), (50, 0.02)])
def test_stray_errors_page_nobody(monitor, requests, share):
    rng = Random(1)

    def count(span):
        counts = Counts()
        for route in range(10):
            for _ in range(int(requests + rng.random())):
                counts.add(Labels(route=f"/{route}"), "server_error" if rng.random() < share else "ok")
        return counts

    monitor.start()
    monitor.sources.traffic["web"] = count
    assert monitor.play(2 * 3600) == []


def test_one_error_among_five_requests_pages_nobody(monitor):
    monitor.start()
    for _ in range(2):
        monitor.sources.traffic["web"] = lambda span: Counts({Labels(route="/"): Requests(ok=4, server_error=1)})
        assert monitor.play(10) == []
        monitor.sources.traffic.clear()
        assert monitor.play(600) == []


def test_rare_routes_that_all_fail_add_up_to_an_alarm_of_the_service(monitor):
    monitor.start()
    monitor.sources.traffic["web"] = lambda span: Counts({Labels(route=f"/{span.end_s}"): Requests(server_error=1)})
    assert monitor.play(120) == ["cfa-source-web fired"]


def test_one_outage_that_canaries_and_two_sources_see_is_one_message(monitor):
    monitor.write("a", sources=[WEB, WEB | {"name": "app"}])
    monitor.start()
    messages = monitor.chat()
    for failing, endpoints, seconds in ((("/", "/pay", "/cart"), "a", 900), ((), "", 900)):
        serve(monitor, *failing)
        serve(monitor, *failing, source="app", every_s=50)
        assert len(monitor.play(seconds, *endpoints)) == 9
    assert messages == [["cfa-endpoint-a fired"], ["cfa-endpoint-a cleared"]]


def test_a_route_that_stays_broken_after_that_outage_gets_its_message_and_so_does_a_later_one(monitor):
    monitor.start()
    messages = monitor.chat()
    serve(monitor, "/pay")
    monitor.play(300, "a")
    monitor.play(300)
    serve(monitor, "/pay", "/cart")
    monitor.play(300)
    assert messages[2:] == [PAY_FIRED, ["cfa-source-web fired"]]
    assert "customers of /pay and /cart fail" in monitor.latest[0].why


@pytest.mark.parametrize("order", [1, -1], ids=["route first", "endpoint first"])
def test_an_outage_that_only_begins_at_the_same_time_gets_its_own_message(monitor, order):
    monitor.write("shop", "mail", sources=[WEB])
    monitor.start()
    messages = monitor.chat()
    serve(monitor, *["/pay"] * (order == 1))
    monitor.play(80, *["mail"] * (order == -1))
    serve(monitor, "/pay")
    monitor.play(120, "mail")
    assert messages == [PAY_FIRED, ["cfa-endpoint-mail fired"]][::order]


def test_a_rare_routes_incident_ends_with_its_last_error_and_its_alarm_soon_after(monitor):
    monitor.start()
    serve(monitor, "/pay", every_s=30)
    began = monitor.now
    assert monitor.play(240) == PAY_FIRED  # by the first six errors; the seventh is in no bad window
    serve(monitor, every_s=30)
    assert monitor.play(120) == PAY_CLEARED
    assert read_incidents(monitor.records)[0].ended == pytest.approx(began + 7 * 30, abs=10)


def test_a_burn_rate_has_the_times_of_the_failures(monitor):
    monitor.write("a", sources=[WEB | {"alarms": False}])
    objective = {"name": "paying", "source": "web", "route": ["/pay"], "target": 0.999}
    rule = {"alert": "burn", "burn-rate": {"objective": "paying", "threshold": 14.4}}
    monitor.start({"objectives": [objective], "rules": [rule]})
    serve(monitor)
    monitor.play(1800)
    began = monitor.now
    serve(monitor, "/pay")
    monitor.play(90)
    serve(monitor)
    monitor.play(900)
    (incident,) = read_incidents(monitor.records)
    assert (incident.began, incident.ended) == pytest.approx((began, began + 90), abs=10)


def test_the_routers_count_no_error_but_clients_get_no_answer(monitor):
    routers = {"name": "routers", "routers": ["http://127.0.0.1:9"]}
    monitor.write("a", sources=[routers, {"name": "clients", "histories": "runs", "alarms": True}])
    monitor.start()
    serve(monitor, source="routers", routes=["orders"], label="table")
    serve(monitor, "orders", source="clients", routes=["orders"], label="table", unanswered=10)
    assert monitor.play(90) == ["cfa-source-clients-orders fired"]
    assert monitor.latest[0].why.endswith("source routers counts no error, but the requests of clients get no answer")


def test_canaries_that_fail_alone_say_so(monitor):
    monitor.start()
    serve(monitor)
    assert monitor.play(40, "a") == ["cfa-endpoint-a fired"]
    assert monitor.latest[0].why.endswith("the canaries fail, but source web counts no error")


def test_a_source_without_requests_does_not_speak_against_the_canaries(monitor):
    monitor.start()
    monitor.play(40, "a")
    assert monitor.latest[0].why.endswith("source web counts no request at present")


def test_the_canaries_table_is_no_customers(monitor):
    monitor.write({"name": "a", "url": "http://127.0.0.1:9", "table": "probes"}, sources=[WEB])
    monitor.start()
    serve(monitor, "probes", routes=["probes"], label="table")
    assert monitor.play(600) == []


def test_a_source_that_cannot_be_read_is_its_own_alarm_and_clears_no_other(monitor):
    def unreadable(span):
        raise UnreadableSource("has no file")

    monitor.start()
    serve(monitor, "/pay")
    assert monitor.play(90) == PAY_FIRED
    monitor.sources.traffic["web"] = unreadable
    assert monitor.play(7200) == ["blackstart-source-silent-web fired"]
    assert monitor.latest[0].why.endswith("it has no file")


@pytest.mark.parametrize(
    ("source", "probes", "pages"),
    [
        (WEB, None, []),
        (WEB, 1, []),
        (WEB, 0, ["blackstart-source-silent-web"]),
        (WEB | {"no-traffic": "10m"}, 1, ["no-traffic-web"]),
        ({"name": "web", "histories": "runs"}, None, ["blackstart-source-silent-web"]),
        ({"name": "web", "prometheus": "http://127.0.0.1:9"}, None, ["blackstart-source-silent-web"]),
    ],
)
def test_no_traffic_pages_only_with_a_limit_or_without_our_probes_or_for_a_released_kind(
    monitor, source, probes, pages
):
    monitor.write("a", sources=[source])
    monitor.start()
    serve(monitor, routes=[], probes=probes)
    assert monitor.play(2400, every_s=5) == [f"{page} fired" for page in pages]
    assert [row["share"] for row in monitor.page()["sources"] if row["name"] == "web"] == ["no traffic"]
    serve(monitor)
    assert monitor.play(310) == [f"{page} cleared" for page in pages]


def test_an_alarm_goes_on_across_a_restart_and_a_reload(monitor):
    monitor.start()
    serve(monitor, "/pay")
    assert monitor.play(90) == PAY_FIRED
    monitor.start()
    monitor.write("a", "b", sources=[WEB])
    monitor.reload()
    assert monitor.play(300) == []
    serve(monitor)
    assert monitor.play(90) == PAY_CLEARED


def test_a_silence_of_all_endpoints_beside_a_source_holds_back_its_alarms(monitor):
    monitor.write(url("a", service="shop"), "b", sources=[WEB | {"service": "shop"}])
    monitor.start()
    set_silence(monitor.out, "a", monitor.now, monitor.now + 600, "a release")
    serve(monitor, "/pay")
    assert monitor.play(600) == []
    assert monitor.play(180) == PAY_FIRED


def test_the_command_silences_a_source(monitor):
    monitor.start()
    serve(monitor)
    monitor.play(20)
    silence_by_hand("web", "1h", "a deployment", monitor.out)
    assert [silence.endpoints for silence in read_silences(monitor.out)] == [("web",)]


def test_rules_objectives_and_composites_take_a_source(monitor):
    monitor.write("a", sources=[WEB | {"alarms": False, "az": "x", "ignore": "/cart"}])
    objective = {"name": "paying", "source": "web", "route": ["/pay", "/c*"], "by": ["route", "az"], "target": "99%"}
    rules = [
        {"alert": "burn", "burn-rate": {"objective": "paying", "threshold": 5}},
        {"alert": "all", "source": "web", "availability": {"threshold": "90%"}, "for": "2m"},
        {"alert": "both", "composite": {"alerts": ["burn", "all"], "count": "all"}},
        {"alert": "typo", "source": "wbe", "availability": {"threshold": "90%"}},
    ]
    monitor.start({"objectives": [objective], "rules": rules})
    assert any("no source wbe" in warning for warning in monitor.watch.warnings)
    serve(monitor)
    monitor.play(3600)
    serve(monitor, "/pay", "/cart")
    assert monitor.play(600) == ["all fired", "both fired", "burn-/pay-x fired"]
    serve(monitor)
    assert len(monitor.play(900)) == 3
    monitor.edits.store_objectives(monitor.run)
    (budget,) = budgets(monitor.run.run.path, monitor.now)
    assert (budget.source, budget.az, round(budget.spent_s)) == ("web", "/pay x", 600)


@pytest.mark.parametrize(
    "rule",
    [
        "route: [/pay], availability: {threshold: 0.9}",
        "by: table, availability: {threshold: 0.9}",
        "source: web, operations: [get], availability: {threshold: 0.9}",
        "source: web, latency: {within: 1s, threshold: 0.9}",
    ],
)
def test_a_rule_that_mixes_up_canaries_and_sources_is_refused(rule):
    with pytest.raises(DocumentError, match="source"):
        parse(f"version: 1\nrules: [{{alert: x, {rule}}}]", "rules.yaml", {})


def test_the_export_names_the_rules_that_it_leaves_out(tmp_path, capsys):
    low = "availability: {threshold: 0.9}"
    rules = (
        f"{{alert: a, {low}}}, {{alert: b, source: web, {low}}}, {{alert: c, composite: {{alerts: [a, b], count: 2}}}}"
    )
    (tmp_path / "rules.yaml").write_text(f"version: 1\nrules: [{rules}]")
    export(str(tmp_path / "rules.yaml"))
    text = capsys.readouterr().out
    assert [(f"# {name}: left out" in text, f"alert: {name}\n" in text) for name in "abc"] == [
        (False, True),
        (True, False),
        (True, False),
    ]


def test_a_store_of_an_earlier_release_is_read_taken_over_and_continued(tmp_path):
    old = tmp_path / FILE
    labels = 'source, "service", "table", "az", "endpoint", "operation"'
    with closing(sqlite3.connect(old)) as db:
        db.executescript(f"""
        CREATE TABLE labels (id INTEGER PRIMARY KEY, last, {labels}, UNIQUE ({labels}));
        CREATE TABLE requests (end REAL, id INTEGER, ok NUMERIC, client_error NUMERIC, throttled NUMERIC,
          server_error NUMERIC, PRIMARY KEY (end, id)) WITHOUT ROWID;
        INSERT INTO labels VALUES (7, 300, 's', '', 'orders', 'a', '', 'put');
        INSERT INTO requests VALUES (300, 7, 3, 0, 0, 1);""")
    orders = (("orders", ""), "s", 0.75, 0.75, Requests(3, 0, 0, 1))
    assert read_breakdown(old, ["table", "route"], 0) == [orders]
    with closing(Store(tmp_path / "new" / FILE)) as new:
        new.take_over(old, "old")
    counts = Counts({Labels(route="/"): Requests(ok=1)})
    counts.position, counts.earlier = "there", {600: Counts({Labels(route="/"): Requests(server_error=1)})}
    for path in (old, new.path):
        with closing(Store(path)) as store:
            store.add(SourceReading("s", 800, 300, counts))
        assert read_breakdown(path, ["table", "route"], 0) == [(("", "/"), "s", 0.5, 0.0, Requests(1, 0, 0, 1)), orders]
        assert read_position(path, "s") == "there"
