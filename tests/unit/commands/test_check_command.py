"""``blackstart check``: formats, exit codes and exports. And what ``blackstart isolation`` says without a server."""

import json
import re
import sys
from random import Random

import pytest

from blackstart.history import Model
from chaos import cli
from reports.judges.checkers.evidence import History
from reports.judges.checkers.workloads.runs import judge_run
from reports.judges.histories import edn, files
from tests.helpers.oracles.definitions import linearizable, strictly_serializable
from tests.helpers.oracles.histories import list_history, register_history
from tests.helpers.places import DOCS
from tests.helpers.report_runs import make_run

EDN = """{:process 0, :type :invoke, :f :write, :value 1}
{:process :nemesis, :type :info, :f :start, :value {"n1" #{"n2"}}}
{:process 0, :type :ok, :f :write, :value 1} ; a comment ]
#jepsen.history.Op{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 77}
"""
EVENTS = [event for _, event in edn.elements(EDN)]
FORMATS = {
    "EDN lines": EDN,
    "EDN vector": f"; a comment\n[{EDN}]",
    "EDN list": f"({EDN})",
    "independent keys": "".join(re.sub(r":value (\w+)", rf":value [{key} \1]", EDN) for key in (1, 2)),
    "JSON lines": "\n".join(map(json.dumps, EVENTS)),
    "JSON array": json.dumps(EVENTS, indent=1),
    "log": "INFO  jepsen.core - Running\n"
    + "".join(
        f"INFO  jepsen.util - {e['process']}\t:{e['type']}\t:{e['f']}\t{edn.dumps(e['value'])}\n" for e in EVENTS
    ),
}


@pytest.fixture
def check(tmp_path, capsys):
    def run(content, model="linearizable", *more):
        (path := tmp_path / "history").write_bytes(content.encode() if isinstance(content, str) else content)
        return cli.run(["check", str(path), "--model", model, *more]), "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
@pytest.mark.parametrize("name", FORMATS)
def test_every_format_gives_the_same_verdicts(check, name, encoding):
    text = FORMATS[name] if encoding == "utf-8" else FORMATS[name].replace("\n", "\r\n")
    assert check(text.replace("77", "1").encode(encoding))[0] == 0
    code, said = check(text.encode(encoding), "linearizable", "--json")
    assert (code, json.loads(said)["valid"], json.loads(said)["workload"]) == (1, False, "register")


def test_edn_is_read_as_json_would_be():
    text = r'[-1 2N 1.5e3 :a/b a#b "x\"]\n" \] #_ [1] #_ #_ 1 2 #inst "t" {[1] {}} true ##Inf]'
    expected = [-1, 2, 1500.0, "a/b", "a#b", 'x"]\n', r"\]", "t", {(1,): {}}, True, "##Inf"]
    assert [value for _, value in edn.elements(text)] == expected
    long = tuple(range(10_000))
    assert list(edn.elements(edn.dumps([long]))) == [(1, long)]


@pytest.mark.parametrize("text", ["", " \n", "[]", "\ufeff", *EDN.splitlines()[:2]])
def test_a_history_without_answers_is_unknown(check, text):
    assert check(text)[0] == 3


def test_transactions_that_read_nothing_prove_nothing(check):
    assert check("{:process 0, :type :ok, :f :txn, :value [[:append :x 1]]}", "serializable")[0] == 3


@pytest.mark.parametrize(("per_second", "code"), [(10**9, 1), (10**3, 3)])
def test_times_in_the_wrong_unit_do_not_excuse_a_stale_read(check, per_second, code):
    events = [event | {"time": 60 * n * per_second} for n, event in enumerate(EVENTS)]
    events[-1]["value"] = None
    assert check(json.dumps(events), "bounded-staleness(5s)")[0] == code


UNREADABLE = {
    "line 5: expected the result of this read": EDN.replace(":value", ":val"),
    "line 5: this { is never closed": EDN[:-3],
    "line 6: unexpected ]": EDN + "]",
    "line 6: a map has a key without a value": EDN + "{:type}",
    "line 6: expected an operation": EDN + "{:type :done}",
    "line 6: process 4 completes": EDN + "{:process 4, :type :ok, :f :read}",
    "line 3: process 0 has not completed": EDN.replace(":ok", ":invoke"),
    "line 1: not a known workload": EDN.replace(":write", ":cas"),
    "line 5: Expecting": FORMATS["JSON lines"][:-1],
    "the array is never closed": FORMATS["JSON array"][:-1],
    "line 1: nested": "[" * 1_000_000,
    "line 2: nested": '\n{"value": ' + "[" * 1_000_000,
    "line 1: expected a Jepsen history": "name,value\n",
    "line 1: the byte 0x8B": b"\x1f\x8b\x08\x08",
}


@pytest.mark.parametrize("problem", UNREADABLE)
def test_an_unreadable_history_is_refused_with_its_line(check, problem):
    code, said = check(UNREADABLE[problem])
    assert (code, problem in said) == (2, True), said


def test_wrong_options_and_oversized_files_are_refused(check, monkeypatch):
    assert "Its models are linearizable" in check(EDN, "serializable")[1]
    assert "bounded-staleness(5s)" in check(EDN, "bounded-staleness")[1]
    assert "not the queue workload" in check(EDN, "linearizable", "--workload", "queue")[1]
    assert check(EDN, "fast")[0] == 2
    monkeypatch.setattr(files, "BYTES_MAX", 10)
    assert "larger than" in check(EDN)[1]


def test_a_logged_compare_and_set_that_fails_without_an_error_has_seen_another_value(check):
    log = "0 :invoke :read nil\n0 :ok :read nil\n0 :invoke :cas [nil 1]\n0\t:fail\t:cas\t[nil 1]"
    assert (check(log)[0], check(log + "\tno leader (yet")[0]) == (1, 0)


def test_the_example_of_the_manual(check):
    page = (DOCS / "game-days/consistency.md").read_text()
    history = re.search(r"```clojure\n(.*?)```", page, re.DOTALL)[1]
    code, said = check(history, "serializable")
    assert (code, said in page) == (1, True), said
    assert check(history, "snapshot-isolation")[0] == 0


@pytest.mark.slow
def test_a_run_and_its_exports_are_valid_and_no_file_is_overwritten(tmp_path):
    command = ["check", "--model", "linearizable"]
    run = str(make_run(tmp_path).path)
    for export in (str(tmp_path / "run.edn"), str(tmp_path / "run.json")):
        assert cli.run([*command, run, "--export", export]) == 0
        assert cli.run([*command, export]) == 0
        assert cli.run([*command, run, "--export", export]) == 2
    assert cli.run(["check", run, "--model", "read-your-writes"]) == 3


@pytest.mark.parametrize(
    ("model", "draw", "oracle"),
    [("linearizable", register_history, linearizable), ("strict-serializable", list_history, strictly_serializable)],
)
def test_the_conversion_of_a_run_keeps_its_verdict(model, draw, oracle):
    for seed in range(500):
        history = draw(Random(seed))
        assert (judge_run(History(history), Model(model))[1].result != "failed") == oracle(history), seed


@pytest.mark.parametrize(
    ("url", "advice"),
    [
        ("postgresql://me:s3cret@127.0.0.1/db", "blackstart[postgresql]"),
        ("postgresql://me:1/s3cret@127.0.0.1/db", "percent-encode"),
        ("postgresql://me:s3cret/db", "percent-encode"),
        ("oracle://me:s3cret@127.0.0.1/db", "mysql://"),
    ],
)
def test_isolation_refuses_without_showing_the_password(capsys, monkeypatch, url, advice):
    monkeypatch.setitem(sys.modules, "psycopg", None)
    assert cli.run(["isolation", url]) == 2
    said = capsys.readouterr().err
    assert (advice in said, "s3cret" in said) == (True, False)
