"""The live page of a game day on a user's system speaks of their routes, services and alerts."""

import json
import re
from contextlib import closing

import pytest

from canaries.dashboard.board import Board
from canaries.dashboard.source import Follower, ShownRun
from loadgen.journey.driver import PROGRESS
from reports.rundir import NodeInfo, Plan, RunDir

RULES = [{"name": name, "labels": {}, "query": "up", "for_s": 0, "interval_s": 1} for name in ("ShopDown", "Disk")]
WATCH = {"event": "alerts", "state": "begin", "rules": RULES, "alertmanager": False, "pages": '{severity="page"}'}
FAULT = {"event": "fault", "name": "it hangs", "fault_kind": "pause", "targets": ["db"], "state": "injected"}
WELL, FAILING = {"good": 5, "good_ms": 25.0, "good_latency": {"81": 5}}, {"bad": 5, "error": "HTTP 503"}
WORK = "work of POST /orders"


def firing(severity):
    return {
        "event": "alert",
        "name": "ShopDown",
        "labels": {"severity": severity},
        "state": "firing",
        "alertmanager": "",
    }


def shown(tmp_path, *events, orders=WELL, silent_s=0, later=None, **extra):
    """The banner, and the whole page as text."""
    run = RunDir.create(tmp_path, "day", 1)
    nodes = [NodeInfo(name=name, role=name, az=name) for name in ("web", "db")]
    extra["targets"] = "t.yaml"
    run.write_plan(Plan(playbook="day", runtime="targets", cluster="bs1", nodes=nodes, extra=extra))
    with run.event_log() as log:
        log.append("phase", phase="method", state="begin")
        log.append("node", node="db", state="down", detail="no answer within 2 s")
        for event in events:
            log.append(**event)
    line = {"second": 0, "boot": run.start_boot_s, "sent": 10, "routes": {"GET /": WELL, "POST /orders": orders}}
    lines = [line]
    if later:
        line["routes"][WORK] = WELL
        lines.append(line | {"second": 20, "boot": run.start_boot_s + 20} | later)
    if silent_s:
        lines.append(line | {"second": silent_s, "boot": run.start_boot_s + silent_s, "routes": {"GET /": WELL}})
    (run.load / "own.jsonl").write_text("".join(json.dumps(each) + "\n" for each in lines))
    board = Board(ShownRun(None, run.path))
    board.look()
    return board.context["banner"], re.sub(r"<[^>]+>", " ", "".join(text for _, text in board.panels.values()))


@pytest.mark.parametrize(
    ("events", "orders", "word", "said"),
    [
        ([WATCH], WELL, "All quiet", "No alert is firing."),
        ([FAULT], WELL, "Fault active", "db is frozen. No alerts are watched"),
        ([WATCH, FAULT], FAILING, "Degraded", "Requests fail for POST /orders. db is frozen. No alert is firing."),
        ([WATCH, FAULT, firing("page")], FAILING, "Alert", "ShopDown is firing. Requests fail for POST /orders."),
        ([WATCH, {"event": "alerts", "state": "unreadable"}], FAILING, "Degraded", "Prometheus does not answer."),
        ([WATCH, firing("page"), firing("page") | {"state": "inactive"}], WELL, "All quiet", "No alert is firing."),
    ],
)
def test_the_banner(tmp_path, events, orders, word, said):
    banner, _ = shown(tmp_path, *events, orders=orders)
    assert banner.word == word
    assert said in f"{banner.sentence} {banner.more}"


def test_it_has_their_words_and_none_of_our_database(tmp_path):
    _, text = shown(tmp_path, WATCH, FAULT, firing("info"), orders=FAILING)
    for theirs in ("POST /orders", "HTTP 503", "no answer within 2 s", "severity=info", "it does not page", "Disk"):
        assert theirs in text
    assert re.findall(r"(?i)\b(?:router|rack|partition|zone|canar|cluster)\w*", text) == []


def test_a_private_copy_is_not_called_their_system(tmp_path):
    assert "on your system" in shown(tmp_path / "original")[1]
    assert "on a private copy of your system" in shown(tmp_path / "copy", private_copy=True)[1]


def test_a_route_without_data_says_why(tmp_path):
    assert "still wait for an answer" not in shown(tmp_path / "busy")[1]
    load_ends = {"event": "phase", "phase": "quiesce", "state": "begin"}
    assert "still wait for an answer" in shown(tmp_path / "silent", load_ends, silent_s=20)[1]


@pytest.mark.parametrize(
    ("work", "waited_s", "said"),
    [
        ({}, 0.5, "The load's requests succeed."),
        ({}, 12.0, f"The {WORK} piles up: up to 51 writes wait, for up to 12 s."),
        ({WORK: FAILING}, 12.0, f"The {WORK} is overdue: up to 51 writes wait, for up to 12 s."),
    ],
)
def test_it_says_what_waits_and_for_how_long(tmp_path, work, waited_s, said):
    later = {"routes": {"GET /": WELL, "POST /orders": WELL} | work, "backlogs": {WORK: [51, waited_s]}}
    banner, text = shown(tmp_path, {"event": "phase", "phase": "steady-after", "state": "begin"}, later=later)
    assert (banner.sentence, "51 writes wait" in text) == (said, waited_s > 2)


def test_what_the_final_reads_wait_for_is_no_unreadable_load(tmp_path):
    run = RunDir.create(tmp_path, "day", 1)
    run.write_plan(Plan(playbook="day", start_boot_s=1.0))
    run.load.mkdir(exist_ok=True)
    (run.load / PROGRESS).write_text('"waiting 13 s for work in the background"\n')
    with closing(Follower(run.path)) as follower:
        follower.look()
        assert follower.unreadable == 0
