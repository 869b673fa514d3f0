"""Sources have budgets and latency, as endpoints do, and an objective brings its burn alarms."""

import json
import sqlite3
from contextlib import closing

import pytest
import yaml

from blackstart._shared.documents.problems import DocumentError
from canaries.commands.alarms import export
from canaries.commands.breakdown import show_breakdown
from canaries.commands.rules import LocatedRules
from canaries.dashboard import view
from canaries.dashboard.monitor.services import services_of
from canaries.dashboard.source import Follower
from canaries.history.requests import FILE
from canaries.model.counts import Counts, Labels, Requests, least_s
from canaries.monitor.summary import summary
from canaries.rules.budget import budgets
from canaries.rules.file import parse
from canaries.rules.objective import Objective, in_force
from tests.helpers.alarms.monitor import Monitor
from tests.helpers.alarms.station import url

WEB = {"name": "web", "access-log": "access.log", "alarms": False}
PROMPT = {"name": "prompt", "source": "web", "target": "99%", "within": "300ms"}


@pytest.fixture
def monitor(tmp_path):
    with closing(Monitor(tmp_path)) as made:
        made.write("a", sources=[WEB], window=30)
        yield made


def serve(monitor, read, write=None):
    """From now on, each reading has these requests."""
    parts = {Labels(route="/", operation="read"): read, Labels(route="/pay", operation="write"): write}
    monitor.traffic["web"] = lambda span: Counts({labels: one for labels, one in parts.items() if one})


def taking(seconds, ok=100, **more):
    return Requests(ok, times={least_s(seconds): ok}, **more)


def budgets_of(monitor):
    return {(one.objective, one.az): one for one in budgets(monitor.run.run.path, monitor.now)}


def dashboard(monitor):
    monitor.page()  # a fresh probe
    with closing(Follower(monitor.run.run.path)) as follower:
        follower.look()
        follower.state.read_wall = monitor.now
        page = view.monitor_page(follower.state, follower.seen())
        return page | {"service": services_of(follower.state, page["tiles"], page["now"])[0]}


def remarks_of(monitor):
    return next(one.remarks for one in dashboard(monitor)["service"].figures if one.title == "Customers of web")


def burning(changes):
    return [change for change in changes if "burn" in change]


def test_errors_spend_the_budget_of_a_source_that_is_merely_named_and_are_in_the_closing_words(monitor, capsys):
    monitor.start()
    serve(monitor, Requests(140, server_error=10))
    assert burning(monitor.play(920)) == []
    found = budgets_of(monitor)
    assert found["overall", None].left == 1
    assert (found["source-web", None].spent_s, found["source-web", None].allowed_s) == pytest.approx((60, 259), 0.02)
    assert [(one["where"], one["title"], one["left"]) for one in dashboard(monitor)["service"].budgets][:1] == [
        ("customers of web", "", "76\u00a0% left")
    ]
    summary(monitor.watch, as_json=False)
    said = capsys.readouterr().out
    assert "100 % good" not in said
    assert said.endswith("source web: 900 of 13,500 requests of customers failed, availability 93.33 %\n")
    summary(monitor.watch, as_json=True)
    assert json.loads(capsys.readouterr().out)["sources"]["web"]["server_error"] == 900


@pytest.mark.parametrize(
    ("was_full", "records"), [(False, "the records"), (True, "the records for which the disk had room")]
)
def test_the_closing_words_rate_no_probes_where_there_are_only_sources(monitor, capsys, was_full, records):
    monitor.write(sources=[WEB], window=30)
    monitor.start()
    monitor.watch.canary_run.backlog.has_failed = was_full
    summary(monitor.watch, as_json=False)
    assert f"nothing was probed; {records} are in" in capsys.readouterr().out


def test_a_source_keeps_its_default_until_an_objective_is_about_it():
    def names(*written):
        objectives = [Objective(name="own", target=0.9, **fields) for fields in written]
        return [one.display_name or one.name for one in in_force(objectives, ["web", "api.eu:1"], has_probes=True)]

    assert names() == ["overall", "each", "source web", "source api.eu:1"]
    assert names({}) == ["own", "source web", "source api.eu:1"]
    assert names({"source": "web"}) == ["own", "source api.eu:1"]


def test_a_monitor_of_sources_alone_has_a_banner_and_no_budget_of_probes(monitor):
    monitor.write(sources=[WEB], window=30)
    monitor.start()
    monitor.play(60)
    assert dashboard(monitor)["banner"][:2] == ("plain", "No alarm")
    serve(monitor, Requests(100))
    monitor.play(60)
    assert [(key, one.left) for key, one in budgets_of(monitor).items()] == [(("source-web", None), 1)]
    assert dashboard(monitor)["banner"][:2] == ("good", "All quiet")
    serve(monitor, Requests(server_error=100))
    monitor.play(60)
    assert dashboard(monitor)["banner"][:2] == ("warn", "Degraded")


def test_each_of_many_endpoints_has_a_budget_and_they_are_worked_out_less_often(monitor):
    monitor.write(*(f"e{number}" for number in range(299)), interval=1, window=3)
    monitor.start()
    monitor.play(9, "e7", every_s=1)
    spent_s = set()
    for _ in range(18):
        monitor.play(1, "e7", every_s=1)
        spent_s |= {one.spent_s for one in monitor.watch.accounts.budgets if one.az == "e7"}
    assert len(budgets_of(monitor)) == 300
    assert budgets_of(monitor)["each", "e7"].left < 1 == budgets_of(monitor)["each", "e8"].left
    assert len(spent_s) in (3, 4), "every six seconds"


def test_latency_is_shown_and_a_log_without_times_says_what_to_add(monitor, capsys):
    monitor.start()
    serve(monitor, Requests(100))
    monitor.play(30)
    (said,) = remarks_of(monitor)
    assert all(words in said for words in ("unwatched", "$request_time", "%D"))
    serve(monitor, taking(0.063, 95), taking(2.1, 5))
    monitor.play(60)
    assert next(tile.p50_ms for tile in dashboard(monitor)["tiles"] if tile.name == "web") == 62.5
    assert remarks_of(monitor) == []
    show_breakdown("latest", monitor.out, "service", None, as_json=True)
    rows = {row["source"]: (row["p50_ms"], row["p99_ms"]) for row in json.loads(capsys.readouterr().out)["rows"]}
    assert rows == {"web": (62.5, 2000), "canaries": (None, None)}
    show_breakdown("latest", monitor.out, "route", None, as_json=False)
    (line,) = [line for line in capsys.readouterr().out.splitlines() if line.startswith("/pay")]
    assert line.split()[-4:] == ["2.0", "s", "2.0", "s"]
    serve(monitor, Requests(server_error=5))
    monitor.play(90)
    assert remarks_of(monitor) == []


def test_an_objective_on_the_latency_of_writes_has_a_budget_and_pages_without_a_rule(monitor):
    monitor.start({"objectives": [PROMPT | {"operations": ["write"]}]})
    serve(monitor, taking(5), taking(0.1))
    assert monitor.play(600) == []
    assert budgets_of(monitor)["prompt", None].left == 1
    serve(monitor, taking(0.1), taking(0.5, client_error=900))
    assert monitor.play(300) == ["prompt-burn-fast fired"]
    assert (monitor.latest[0].severity, monitor.latest[0].labels) == ("critical", {"source": "web"})
    assert "answered within 300 ms" in monitor.latest[0].why
    assert dashboard(monitor)["banner"][:3] == ("bad", "Alarm", "Slow: all of web.")
    serve(monitor, taking(0.1), taking(0.1))
    assert monitor.play(4500, every_s=30) == ["prompt-burn-fast cleared"]
    assert budgets_of(monitor)["prompt", None].spent_s == pytest.approx(300, abs=30)


def test_a_rule_on_latency_tells_reads_from_writes(monitor):
    rule = {"alert": "slow", "source": "web", "by": "operation", "latency": {"percentile": 90, "within": "1s"}}
    monitor.start({"rules": [rule]})
    serve(monitor, taking(0.99), taking(1.2))
    assert monitor.play(120) == ["slow-write fired"]
    assert monitor.watch.board.windows.limits_ms == []


def test_the_operations_of_routers_and_histories_are_reads_and_writes():
    writes = Objective(name="o", target=0.9, source="db", operations=["write"], by="operation").selection
    names = ["PutItem", "cput", "POST", "write", "GetItem", "eget", "GET", "read", "ListTables", ""]
    assert [name for name in names if writes.takes(Labels(operation=name))] == names[:4]
    assert writes.group_of(Labels(operation="Query")) == {"operation": "read"}


def test_without_times_an_objective_on_latency_has_no_data_and_stray_errors_page_nobody(monitor):
    monitor.start({"objectives": [PROMPT]})
    serve(monitor, Requests(100), Requests(server_error=1))
    assert monitor.play(900) == []
    assert budgets_of(monitor)["prompt", None].left is None


def test_the_store_of_a_release_without_times_is_read(monitor, capsys):
    monitor.start({"objectives": [PROMPT, {"name": "up", "source": "web", "target": "99%"}]})
    serve(monitor, Requests(100))
    monitor.play(60)
    monitor.stop()
    with closing(sqlite3.connect(monitor.records / FILE)) as db:
        db.execute("DROP TABLE latencies")
    assert [one.left for one in budgets_of(monitor).values()] == [None, 1]
    show_breakdown("latest", monitor.out, "route", None, as_json=True)
    assert [(row["ok"], row["p50_ms"]) for row in json.loads(capsys.readouterr().out)["rows"]][-1] == (600, None)


def test_a_slow_burn_is_a_warning_and_neither_the_banner_nor_the_source_is_green(monitor):
    monitor.start({"objectives": [{"name": "up", "source": "web", "target": "99.9%"}]})
    serve(monitor, Requests(9970, server_error=30))
    assert monitor.play(5400, every_s=30) == ["up-burn-slow fired"]
    assert monitor.latest[0].severity == "warning"
    serve(monitor, Requests(10000))
    monitor.play(90)
    page = dashboard(monitor)
    assert page["banner"][:3] == ("warn", "Warning", "Customers fail: all of web.")
    assert [(tile.tone, tile.share) for tile in page["tiles"] if tile.name == "web"] == [("warn", 1)]


def test_the_default_warning_on_one_error_in_a_hundred_leaves_no_green_banner(monitor):
    monitor.write("a", sources=[WEB | {"alarms": True}], window=30)
    monitor.start()
    serve(monitor, Requests(100))
    monitor.play(3600, every_s=30)
    serve(monitor, Requests(99, server_error=1))
    assert monitor.play(1200)
    assert {one.severity for one in monitor.latest} == {"warning"}
    assert dashboard(monitor)["banner"][:3] == ("warn", "Warning", "Customers fail: /.")


def test_the_objective_of_endpoints_burns_as_severely_as_they_fail(monitor):
    monitor.write("a", url("b", labels={"severity": "warning"}), "c")
    monitor.start({"objectives": [{"name": "up", "by": "az", "target": "99.9%"}]})
    monitor.play(300)
    monitor.play(620, "a", "b")
    severities = {one.alarm: one.severity for one in monitor.latest if "burn" in one.alarm}
    assert severities == {"up-burn-fast-a": "critical", "up-burn-fast-b": "warning"}


def rules_of(objective, jobs=(), window_s=10, **more):
    text = json.dumps({"version": 1, "objectives": [{"name": "o", "target": "99.9%", **objective}], **more})
    return {one.name: one for one in LocatedRules(*parse(text, "rules.yaml", {})).for_canaries("ab", window_s, jobs)}


BOTH = ["o-burn-fast", "o-burn-slow"]


@pytest.mark.parametrize(
    ("rule", "objective", "brought"),
    [
        ({}, "o", []),
        ({"route": ["/pay/card"]}, "o", []),
        ({"source": "web", "route": ["/pay*"]}, 0.999, []),
        ({"source": "web", "route": ["/cart"]}, 0.999, BOTH),
        ({"source": "web", "route": ["/pay*"]}, 0.99, BOTH),
        ({"alert": "o-burn-fast"}, 0.99, ["o-burn-slow"]),
    ],
)
def test_a_rule_on_an_objective_replaces_its_burn_alarms(rule, objective, brought):
    rule = {"alert": "own", "burn-rate": {"objective": objective, "threshold": 5}} | rule
    assert list(rules_of({"source": "web", "route": ["/pay*"]}, rules=[rule])) == [rule["alert"], *brought]


def test_burn_alarms_leave_out_jobs_and_can_be_disabled(monitor):
    assert list(rules_of({"by": "az"}, jobs=["b"], disable=["o-burn-slow"])) == ["o-burn-fast-a"]
    objectives = [{"name": "o", "target": "99%"}]
    monitor.start({"objectives": objectives, "disable": ["o-burn-*"]})
    assert burning(monitor.play(600, "a")) == []
    with pytest.raises(DocumentError, match="is none of"):
        monitor.start({"objectives": objectives, "disable": ["p-burn-*"]})


def test_burn_alarms_suit_low_targets_slices_and_long_windows():
    assert rules_of({})["o-burn-fast"].threshold == pytest.approx(1 - 0.0144)
    assert rules_of({"target": "90%"})["o-burn-fast"].threshold == pytest.approx(0.45)
    assert rules_of({"budgetingMethod": "Timeslices", "timeSliceTarget": 0.9})["o-burn-slow"].threshold == 0.9
    assert rules_of({}, window_s=300)["o-burn-fast"].short_s == 600


def test_the_export_asks_the_canaries_for_no_limit_of_a_source(tmp_path, capsys):
    slow = {"latency": {"percentile": 90, "within": "1s"}}
    rules = [{"alert": "a", "availability": {"threshold": 0.9}}, {"alert": "b", "source": "web", **slow}]
    (tmp_path / "rules.yaml").write_text(json.dumps({"version": 1, "objectives": [PROMPT], "rules": rules}))
    export(str(tmp_path / "rules.yaml"))
    groups = yaml.safe_load(capsys.readouterr().out)["groups"]
    alerts = {rule.get("alert") for group in groups for rule in group["rules"]}
    assert {"a", "blackstart-alarm"} <= alerts
    assert alerts.isdisjoint({"b", "blackstart-latency-not-measured", "prompt-burn-fast"})
