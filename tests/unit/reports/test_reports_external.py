"""Reports on an external system name its services and routes, and omit what only the database has."""

import json
import re
from xml.etree import ElementTree

import pytest
from markupsafe import Markup
from msgspec.structs import replace

from chaos import cli
from reports.conclude import conclude
from reports.judges.checkers.registry import checks
from reports.judges.judge import gather, judge
from reports.judges.words.wording import place, place_in
from reports.rundir import CheckResult, NodeInfo, Plan, RunDir
from reports.rundir.history import JOURNEYS
from tests.helpers.report_synth import operation, write_history

SERVICES = [NodeInfo(name=name, role=name, az=name) for name in ("db", "web")]


def shop_run(out, routes=("GET /", "GET /products")):
    """Ten seconds of Locust requests. The last route fails for the two seconds in which db is paused."""
    run = RunDir.create(out, "shop", 1)
    run.write_plan(Plan(playbook="shop", runtime="targets", nodes=SERVICES, checks=[], extra={"targets": "t.yaml"}))
    requests = []
    for second in range(10):
        at = round((run.start_boot_s + second + 0.5) * 1e9)
        for route in routes:
            outcome = "unknown" if route == routes[-1] and second in (4, 5) else "ok"
            requests.append(operation("request", len(requests), at, at + 1, key=route, az="outside", outcome=outcome))
    write_history(run.history, requests)
    fault = {"event": "fault", "name": "freeze", "fault_kind": "pause", "targets": ["db"]}
    states = {"injected": 4, "confirmed": 4, "healed": 6}
    run.events.write_text("".join(json.dumps(fault | {"state": state, "t": t}) + "\n" for state, t in states.items()))
    recovered = CheckResult(name="recovered", result="ok", looked_at=2, why="all nodes are healthy")
    conclude(run, ended="completed", also=[recovered])
    return run


def visible_text(run):
    page = re.sub(r"(?s)<(style|script|pre).*?</\1>", "", run.report.read_text())
    return Markup(page.replace("<", " <")).striptags()


def test_the_page_names_services_and_routes(tmp_path):
    text = visible_text(shop_run(tmp_path))
    assert "when db was frozen" in text
    assert "20 requests succeeded; 2 failed." in text
    assert "1 of 2 routes" in text
    assert "GET /products 80.00 % GET / 100 %" in text
    assert re.findall(r"(?i)\b(?:zone|key|table|leaders|write|cluster|outside|skipped)", text) == []


def test_routes_beyond_the_limit_share_a_row(tmp_path):
    text = visible_text(shop_run(tmp_path, [f"GET /item/{n}" for n in range(30)]))
    assert "GET /item/29 80.00 %" in text
    assert "10 other routes 100 %" in text


def test_database_checks_appear_only_in_the_stored_verdict(tmp_path, capsys):
    run = shop_run(tmp_path)
    assert {check.name for check in run.read_verdict().checks} == {*checks(), "recovered"}
    assert [case.get("name") for case in ElementTree.parse(run.junit).iter("testcase")] == ["recovered"]
    cli.run(["recheck", str(run.path)])
    printed = capsys.readouterr().out
    assert "recovered" in printed
    assert "skipped" not in printed


@pytest.mark.parametrize(("targets", "text"), [(["db"], "db"), (["etcd"], "zone a"), (["db", "etcd"], "db and etcd")])
def test_only_declared_zones_are_called_zones(targets, text):
    assert place(targets, [*SERVICES, NodeInfo(name="etcd", role="etcd", az="a")]) == text


def test_one_external_node_is_not_called_a_zone():
    nodes = [NodeInfo(name=f"web-{n}", role="web", az=az) for n, az in enumerate("abb")]
    plan = Plan(playbook="shop", runtime="targets", nodes=nodes, checks=[], extra={"targets": "t.yaml"})
    assert [place_in(plan, it) for it in (["web-0"], ["web-1", "web-2"])] == ["web-0", "zone b"]


@pytest.mark.parametrize(("failing", "result"), [((), "ok"), ((4, 5, 6), "failed")])
def test_the_time_without_writes_is_measured_on_declared_writes(tmp_path, failing, result):
    evidence = gather(shop_run(tmp_path))
    evidence.plan = replace(evidence.plan, expect={"recovery": {"writes": 2}}, extra={"targets": "", "partitions": 1})
    for second in range(10):
        at = evidence.start_ns + second * 10**9
        write = operation("change", second, at, None if second in failing else at + 1, key=f"bs{second}")
        terms = json.dumps(["write", {"source": "orders", "request": "POST /orders", "read": "GET /"}])
        evidence.history.operations.append(replace(write, table=JOURNEYS, value=terms))
    assert [promise.result for promise in judge(evidence).expect] == [result]
