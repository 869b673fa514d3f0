"""The nodes' logs in the report."""

from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from blackstart._shared.masking.known import redacted
from blackstart._shared.masking.position import credentials_in
from chaos.systems.logs import NodeLogs
from reports.render.logs import LINES_A_NODE, excerpts, remarks, unusual
from reports.rundir import CheckResult, FaultRecord, Verdict
from reports.rundir.logs import LogLine, read_log_lines, read_starts

FAULT = FaultRecord(name="cut", kind="partition", injected_s=10.0, healed_s=30.0)
LOST = CheckResult(name="durability", result="failed", findings=[{"what": "lost", "invoked_s": 20.0}])


def shown(directory, lines, checks=()):
    text = "".join(f"1970-01-01T02:00:{second:02}.123456789+01:00 {line}\n" for second, line in lines)
    (directory / "db.1.timed").write_text(text + "a line without a time\n")
    read = unusual(read_log_lines(directory, 3600.0), [], [FAULT], {})
    verdict = Verdict(verdict="failed", playbook="x", faults=[FAULT], checks=list(checks))
    return {found.title: [(line.node, line.text) for line in found.lines] for found in excerpts(read, verdict)}


def test_lines_are_shown_around_faults_and_violations_and_panics_wherever_they_are(tmp_path):
    lines = [(2, "ready"), (11, "\x1b[31mlost a peer"), (20, "stepping down"), (31, "rolling back"), (50, "panic: oh")]
    assert shown(tmp_path, lines, [LOST]) == {
        "Panics and crashes": [("db.1", "panic: oh")],
        "Around the first violation, at 20.0 s": [("db.1", "stepping down")],
        "When 'cut' began, at 10.0 s": [("db.1", "lost a peer")],
        "When 'cut' ended, at 30.0 s": [("db.1", "rolling back")],
    }


def test_what_a_node_logs_without_a_fault_too_is_left_out(tmp_path):
    usual = [(second, f"connection {second} received") for second in range(2, 15)]
    lines = [*usual, (3, "panic: early"), (11, "could not write block 7"), (12, "panic: early")]
    assert shown(tmp_path, lines)["When 'cut' began, at 10.0 s"] == [
        ("db.1", "could not write block 7"),
        ("db.1", "panic: early"),
    ]


LOAD_BEGINS = [{"t": 4.0, "event": "phase", "phase": "steady-before"}]
CRASH = FaultRecord(name="crash", kind="crash", targets=["db"], injected_s=10.0, healed_s=30.0)
FIRST_START = """\
2026-12-30T10:00:00Z 30 Dec 2026 Shop 1.2, with the key sesame
2026-12-30T10:00:01Z \x1b[32mRunning migrations
2026-12-30T10:00:02Z generated the password hunter
2026-12-30T10:00:20Z replaying the journal
"""


def test_a_restart_is_unusual_only_in_what_the_first_start_did_not_say(tmp_path):
    restart = ["04 Jan 2027 Shop 1.2, with the key sesame", "Running migrations", "replaying the journal"]
    machine = Mock(nodes={"db": Mock(role="db")}, instance=lambda node: "", credentials=lambda node: ["sesame"])
    machine.first_output.return_value = FIRST_START.encode()
    machine.output.return_value = b""
    machine.timed_output.return_value = "".join(f"1970-01-01T00:00:31Z {line}\n" for line in restart).encode()
    NodeLogs(machine, ()).store(tmp_path)
    lines = unusual(read_log_lines(tmp_path, 0.0), LOAD_BEGINS, [CRASH], read_starts(tmp_path))
    assert [line.text for line in lines] == ["replaying the journal"]
    assert not any("hunter" in file.read_text() for file in tmp_path.iterdir())


@pytest.mark.parametrize(
    ("line", "fault", "is_unusual"),
    [
        (LogLine(31.0, "db", "connection refused"), CRASH, False),
        (LogLine(31.0, "db", "connection refused"), replace(CRASH, kind="partition"), True),
        (LogLine(31.0, "web", "connection refused"), CRASH, True),
        (LogLine(61.0, "db", "connection refused"), CRASH, True),
        (LogLine(31.0, "db", "panic: oh"), CRASH, True),
        (LogLine(31.0, "db", "recovered replicas=0", "recovered"), CRASH, True),
    ],
)
def test_a_line_from_before_the_load_is_usual_only_while_a_fault_restarts_its_node(line, fault, is_unusual):
    assert (line in unusual([line._replace(t=1.0), line], LOAD_BEGINS, [fault], {})) == is_unusual


def test_the_timeline_prefers_trouble_near_its_moments_and_names_each_kind_once():
    chatter = [LogLine(10.0, "db", f"setting {letter * 3} is on") for letter in "ghijklm"]
    trouble = [LogLine(12.0, node, "ERROR: no space left") for node in ("db", "web", "worker")]
    far_away = [LogLine(25.0, "db", "ERROR: unrelated"), LogLine(50.0, "db", "panic: late")]
    chosen = remarks([*chatter, *trouble, *far_away], [10.0])
    assert [(remark.source, remark.text) for remark in chosen[-2:]] == [
        ("db and 2 more", "ERROR: no space left"),
        ("db", "panic: late"),
    ]
    assert not any("unrelated" in remark.text for remark in chosen)


def test_a_chatty_node_does_not_fill_the_page(tmp_path):
    repeated = [(11, f"retry {number}") for number in range(100)]
    (lines,) = shown(tmp_path, repeated + [(12, "x" * number) for number in range(1, 100)]).values()
    assert [text for _, text in lines[:2]] == ["retry 0", "x"]
    assert len(lines) == LINES_A_NODE


def test_a_node_that_fails_at_each_start_is_shown_with_its_last_words(tmp_path):
    start = [f"setting {letter * 3} is on" for letter in "ghijklmnopqrstuvwxyz"]
    attempt = [*start, "the log cannot be repaired"]
    lines = [(second, line) for second in (30, 32) for line in attempt]
    (excerpt,) = shown(tmp_path, lines).values()
    assert excerpt[0] == ("db.1", start[0])
    assert excerpt[-1] == ("db.1", "the log cannot be repaired")


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("logging in with sesame", "logging in with ***"),
        ("opened by abracadabra", "opened by ***"),
        ("dialling amqp://guest:unknown@mq/", "dialling amqp://guest:***@mq/"),
        ("conninfo user=x password=unknown host=db", "conninfo user=x password=*** host=db"),
        ('{"password":"unknown","n":1} with Bearer abc.def', '{"password":"***","n":1} with Bearer ***'),
        ("password authentication failed at http://db:5432/", "password authentication failed at http://db:5432/"),
    ],
)
def test_credentials_are_removed(line, expected):
    known = credentials_in({"DB_PASSWORD": "sesame", "USER": "logging"}, ["redis-server --requirepass abracadabra"])
    assert redacted(line, list(known)) == expected
