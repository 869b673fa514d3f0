"""What earlier plays have written to a copy is read again, and judged by the usual checks."""

import json
from random import Random

import pytest

from blackstart.excuses import Excuse
from chaos.search.earlier_writes import ITEMS_A_PLAY, ITEMS_MAX, sample_after
from loadgen.driver import final_reads
from loadgen.recorder import Orders
from reports.judges.checkers import durability, linearizability, transactions
from reports.judges.checkers.evidence import History
from reports.judges.metrics import load_operations
from reports.rundir import CheckResult, RunDir, Verdict
from reports.rundir.history import UNTOLD, HistoryWriter, write_operations

PASSED = Verdict(verdict="passed")


def record(run, writer, *operations):
    """Each is a second, a function, a key, a value, and perhaps an outcome."""
    with HistoryWriter(run.history / f"{writer}.log", writer) as history:
        for second, op, key, value, *outcome in operations:
            is_write = op == "put"
            number = history.invoke(op, "load", key, value if is_write else None, session=1, t_ns=second * 10**9)
            observed = UNTOLD if is_write else value
            history.complete(number, *outcome or ["ok"], value=observed, t_ns=second * 10**9 + 1000)


def play(folder, number, keys):
    run = RunDir.create(folder, f"play-{number}", 1)
    record(run, "load", *((100 * number, "put", key, "v1") for key in keys))
    record(run, "sweep", *((100 * number + 9, "final", key, "v1") for key in keys))
    return run


@pytest.mark.parametrize(("found", "result"), [("v1", "ok"), ("late", "ok"), (None, "failed")])
def test_a_write_of_an_earlier_play_must_still_be_there(tmp_path, found, result):
    first = play(tmp_path, 1, ["old"])
    record(first, "other", (101, "put", "old", "late", "unknown"))
    second = play(tmp_path, 2, ["new"])
    write_operations(second.history, sample_after(first, PASSED, [], {}, Random(0)))
    assert {read.key for read in final_reads(Orders(run=str(second.path), nodes=[]))} == {"old", "new"}
    record(second, "sweep-more", (210, "final", "old", found))
    history = History.read(second.history)
    assert (durability.check(history).result, linearizability.check(history).result) == (result, result)
    assert [operation.key for operation in load_operations(history.operations)] == ["new"]
    since_the_second = History.read(second.history, start_ns=200 * 10**9)
    assert durability.check(since_the_second).found_at == [(0.0, 1)] * (result == "failed")


@pytest.mark.parametrize(("excuse", "keys"), [(Excuse.LOSS_WINDOW, set()), (Excuse.LAGGING_NODE, {"old", "new"})])
def test_the_sample_begins_anew_after_a_loss_that_was_excused(tmp_path, excuse, keys):
    earlier = sample_after(play(tmp_path, 1, ["old"]), PASSED, [], {}, Random(0))
    verdict = Verdict(verdict="passed", checks=[CheckResult(name="durability", result="ok", excused=[excuse.of("x")])])
    assert {it.key for it in sample_after(play(tmp_path, 2, ["new"]), verdict, earlier, {}, Random(0))} == keys


@pytest.mark.parametrize(("found", "result"), [(["v1"], "ok"), ([], "failed")])
def test_so_must_an_append_to_a_list(tmp_path, found, result):
    def transact(run, writer, second, op, kind, element, observed=None):
        with HistoryWriter(run.history / f"{writer}.log", writer) as history:
            number = history.invoke(op, "load", "", json.dumps([[kind, "old", element]]), t_ns=second * 10**9)
            seen = None if observed is None else json.dumps([[kind, "old", observed]])
            history.complete(number, "ok", value=seen, t_ns=second * 10**9 + 1000)

    first, second = (RunDir.create(tmp_path, name, 1) for name in ("first", "second"))
    transact(first, "load", 1, "twrite", "append", "v1")
    transact(first, "sweep", 2, "tread", "r", None, ["v1"])
    write_operations(second.history, sample_after(first, PASSED, [], {}, Random(0)))
    assert {read.key for read in final_reads(Orders(run=str(second.path), nodes=[]))} == {"old"}
    transact(second, "sweep", 3, "tread", "r", None, found)
    assert transactions.check(History.read(second.history), at_least=0).result == result


def test_the_sample_stays_small_and_has_writes_of_many_ages(tmp_path):
    sample = []
    for number in range(1, 11):
        run = play(tmp_path, number, [f"{number}-{key}" for key in range(2 * ITEMS_A_PLAY)])
        write_operations(run.history, sample)
        sample = sample_after(run, PASSED, sample, {}, Random(number))
    keys = {operation.key for operation in sample}
    assert (len(keys), len(sample), len({key.partition("-")[0] for key in keys})) == (ITEMS_MAX, 2 * ITEMS_MAX, 10)
