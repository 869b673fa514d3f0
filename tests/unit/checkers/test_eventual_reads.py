"""``eventual_reads`` on good evidence with one record changed."""

import pytest

from reports.judges.checkers import eventual_reads
from reports.judges.checkers.evidence import History
from tests.helpers.report_synth import operation

WRITE = operation("put", 1, 10, 20, value="x")
READ = operation("eget", 2, 30, 40, observed="x")


@pytest.mark.parametrize(
    ("history", "result"),
    [
        pytest.param([WRITE, READ], "ok", id="good evidence"),
        pytest.param([READ], "failed", id="drop the write"),
        pytest.param([READ, operation("put", 1, 50, 60, value="x")], "failed", id="reorder"),
        pytest.param([WRITE, operation("eget", 2, 30, 40, observed="y")], "failed", id="alter the value"),
        pytest.param([operation("put", 1, 10, 20, value="x", key="other"), READ], "failed", id="alter the key"),
        pytest.param([operation("put", 1, 10, 20, value="x", outcome="fail"), READ], "failed", id="alter the outcome"),
        pytest.param([WRITE, READ, operation("put", 3, 50, 60, value="x")], "ok", id="harmless: written again later"),
    ],
)
def test_what_it_says_of_mutated_evidence(history, result):
    assert eventual_reads.check(History(history)).result == result
