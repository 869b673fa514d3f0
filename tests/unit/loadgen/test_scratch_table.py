"""The table that ``isolation`` makes in somebody's database is dropped, and no other."""

import signal
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from blackstart.errors import Deviation
from loadgen.isolation.rounds import scratch_table


def statements_sent(while_creating, raised):
    sent = []

    def execute(statement):
        sent.append(statement.split()[0])
        if statement.startswith("CREATE"):
            while_creating()

    database = SimpleNamespace(session=lambda: nullcontext(execute), dialect=SimpleNamespace(table_options=""))
    with pytest.raises(raised), scratch_table(database, "ours"):
        sent.append("the work")
    return sent


def test_it_is_dropped_after_a_signal_that_comes_while_it_is_made():
    assert statements_sent(lambda: signal.raise_signal(signal.SIGINT), KeyboardInterrupt) == ["CREATE", "DROP"]


def test_nothing_is_dropped_if_it_was_refused():
    def refuse():
        raise Deviation("the table exists already")

    assert statements_sent(refuse, Deviation) == ["CREATE"]
