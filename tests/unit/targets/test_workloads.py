"""Each workload, from a client's ``invoke`` to the checks' results."""

import importlib
import threading
from collections import Counter, defaultdict
from random import Random
from typing import ClassVar

import msgspec
import pytest

from blackstart import Client, Node, WorkloadSettings
from blackstart.client import BadClient
from blackstart.errors import InputError
from blackstart.history import Model
from chaos import cli
from loadgen import driver, loop
from loadgen.recorder import Orders
from reports.judges.checkers.evidence import History
from reports.judges.checkers.registry import run_checks
from reports.judges.checkers.workloads import registry as workloads
from reports.judges.checkers.workloads.registry import BUILT_IN, playable, workload_named
from reports.judges.checkers.workloads.verdict import recognise_and_judge
from reports.judges.histories.files import read_file
from reports.judges.histories.runs import calls_of, events_of, export
from reports.rundir import Plan, RunDir
from reports.rundir.records import Promises
from tests.helpers.places import DOCS
from tests.helpers.platform.workloads import keeps_the_contract


def balances(transfers):
    accounts = Counter()
    for it in transfers:
        accounts.update({it["from"]: -it["amount"], it["to"]: it["amount"]})
    return dict(accounts)


def latest(log):
    return log[-1] if log else None


EXAMPLE = "acme.write-once"
VIEWS = {"register": latest, EXAMPLE: latest, "sequence": latest, "set": list, "counter": sum, "bank": balances}


@pytest.fixture(autouse=True)
def the_example_is_installed(monkeypatch):
    monkeypatch.syspath_prepend(DOCS / "example-plug-in")
    example = importlib.import_module("acme.workload").WriteOnce
    monkeypatch.setattr(workloads, "installed", lambda: {EXAMPLE: example})


@pytest.mark.parametrize("workload", [*playable(), EXAMPLE])
def test_a_generator_keeps_the_contract(workload):
    keeps_the_contract(workload_named(workload))


def played(tmp_path, monkeypatch, workload, *, forgets):
    """A run of 60 operations by one user, so that the seed decides everything."""

    class Store(Client):
        logs: ClassVar = defaultdict(list)
        lock, calls = threading.Lock(), 0

        def open(self, node):
            pass

        def invoke(self, operation):
            with self.lock:
                Store.calls += 1
                if Store.calls == 60:
                    load.stopping.set()
                return self.apply(*operation[:3])

        def apply(self, function, key, value):
            log = self.logs[key]
            if function == "txn":
                return [read for step in value if (read := self.apply(*step)) is not None]
            if function == "increment":
                log.append(len(log) + 1)
                return log[-1]
            if function == "dequeue":
                return log.pop(0) if log else None
            return VIEWS.get(workload, list)(log) if value is None else log.append(value)

    monkeypatch.setattr(driver, "load_client", lambda *_: Store)
    monkeypatch.setattr(driver, "TICK_S", 0.002)
    monkeypatch.setattr(loop, "TICK_S", 0.002)
    run = RunDir.create(tmp_path, "p", 1)
    promises = Promises(workload=workload, consistency={"n": next(iter(workload_named(workload).models))})
    run.write_plan(Plan(playbook="p", promises=promises))
    orders = Orders(run=str(run.path), nodes=[Node("n", "127.0.0.1", "a", "r")], rate=5000, keys=2, promises=promises)
    (path := run.load / "orders.json").write_bytes(msgspec.json.encode(orders))
    load = driver.PluginDriver(path, "load")
    load.load()
    if forgets:
        Store.logs.clear()
    sweep = driver.PluginDriver(path, "sweep")
    sweep.sweep(driver.final_reads(sweep.orders), 30.0)
    return run, History.read(run.history)


@pytest.mark.parametrize(("forgets", "expected"), [(False, "ok"), (True, "failed")])
@pytest.mark.parametrize("workload", playable())
def test_a_store_passes_unless_it_forgets_and_so_does_its_export(tmp_path, monkeypatch, workload, forgets, expected):
    run, history = played(tmp_path, monkeypatch, workload, forgets=forgets)
    checks = run_checks(
        run, history, ["consistency", "durability"] if BUILT_IN[workload].keeps_writes_as else ["consistency"]
    )
    assert {check.result for check in checks} == {expected, "skipped"}
    assert len({it.session for it in history.operations if not it.is_final} - {0}) == 1
    export(events_of(history.operations), file := tmp_path / "history.edn")
    assert calls_of(history.operations) == read_file(file).calls
    name, result = recognise_and_judge(read_file(file), Model(checks[0].models[0].promised))
    assert (name, result.result) == (workload, expected)


@pytest.mark.parametrize(
    ("workload", "answer"),
    [("set", "v1"), ("counter", "1"), ("sequence", "x"), ("queue", 1), ("bank", []), ("list-append", [])],
)
def test_an_answer_of_the_wrong_form_ends_the_load(workload, answer):
    generator = BUILT_IN[workload](WorkloadSettings())
    with pytest.raises(BadClient, match="returned"):
        generator.perform(
            type("Wrong", (Client,), {"invoke": lambda *_: answer})(), generator.next(Random(0), read_only=True)
        )


@pytest.mark.parametrize(("forgets", "expected"), [(False, "ok"), (True, "failed")])
def test_a_plug_in_is_played_and_judged_like_a_built_in_workload(tmp_path, monkeypatch, forgets, expected):
    run, history = played(tmp_path, monkeypatch, EXAMPLE, forgets=forgets)
    results = {check.name: check.result for check in run_checks(run, history, ["consistency"])}
    assert results["consistency"] == expected


@pytest.mark.parametrize("workload", [*playable(), EXAMPLE])
def test_no_workload_passes_without_its_final_reads(tmp_path, monkeypatch, workload):
    run, history = played(tmp_path, monkeypatch, workload, forgets=True)
    unread = History([operation for operation in history.operations if not operation.is_final])
    required = ["consistency", "durability"] if workload_named(workload).keeps_writes_as else ["consistency"]
    assert "unknown" in {check.result for check in run_checks(run, unread, required)}


@pytest.mark.parametrize(("check", "said"), [(lambda *_: None, "not a list of"), (lambda *_: 1 / 0, "ZeroDivision")])
def test_a_faulty_check_names_its_plug_in(tmp_path, monkeypatch, capsys, check, said):
    run, history = played(tmp_path, monkeypatch, EXAMPLE, forgets=False)
    monkeypatch.setattr(workload_named(EXAMPLE), "check", check)
    result, *_ = run_checks(run, history, ["consistency"])
    assert (result.result, f"check() of the workload {EXAMPLE}" in result.why) == ("unknown", True)
    assert cli.run(["check", str(run.path), "--model", "read-after-write"]) == 2
    assert said in capsys.readouterr().err


def test_final_reads_that_are_returned_and_not_yielded_name_their_plug_in(tmp_path, monkeypatch):
    monkeypatch.setattr(workload_named(EXAMPLE), "final_reads", lambda _, write: write._replace(function="read"))
    with pytest.raises(InputError, match=r"final_reads.* must yield"):
        played(tmp_path, monkeypatch, EXAMPLE, forgets=False)
