"""A worker has recovered only when all its replicas and consumers take jobs again."""

from dataclasses import replace
from itertools import cycle

import pytest

from blackstart._shared.timekeeping import kept_by
from chaos.audit.data import aftermath
from chaos.audit.data.workers import Workers
from chaos.audit.judging.observation import Services
from chaos.audit.model.headcount import Headcount
from loadgen.clients.base import Consumer
from tests.helpers.in_process.audits import LAYOUT, sandbox_with
from tests.helpers.in_process.clock import Clock

LINK = ("client", "redis")
FIRST, SECOND, REPLICA = Consumer("a", 1, 1), Consumer("a", 2, 1), Consumer("b", 1, 1)
CLOSED = Consumer("a", 3, 1)


def watched(monkeypatch, before, after):
    """The evidence about a worker with these looks before a fault, and with those in turn after it."""
    clock, looks = Clock(), cycle(after)

    def look(*_):
        clock.sleep(1)
        return {LINK: next(looks)}

    monkeypatch.setattr(Workers, "_look", look)
    monkeypatch.setattr(Workers, "_open_ports", lambda _: {("a", 1), ("a", 2), ("b", 1)})
    layout = replace(LAYOUT, consumers={LINK}, headcounts={LINK: Headcount.usual(2 * before)})
    with kept_by(clock):
        watch = aftermath.Aftermath(sandbox_with(), layout, 20, lambda: None)
        watch.begin(0)
        watch.add_to(evidence := Services())
    return evidence


@pytest.mark.parametrize(
    ("before", "after", "missing"),
    [
        ([{FIRST, REPLICA}], [{FIRST, SECOND}], "1 of its 2 replicas"),
        ([{Consumer("a")}, {Consumer("b")}], [{Consumer("a")}], "1 of its 2 replicas"),
        ([{FIRST, SECOND}], [{FIRST}, {CLOSED}], "1 of its 2 consumers"),
        ([{FIRST._replace(waiting=3)}], [{FIRST}], "2 of its 3 consumers"),
    ],
    ids=["replica", "replica that polls", "thread", "channels"],
)
def test_a_worker_with_a_dead_part_is_down(monkeypatch, before, after, missing):
    assert missing in watched(monkeypatch, before, after).down["client"].text


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ([{FIRST, SECOND, REPLICA}], [{FIRST}, {SECOND._replace(waiting=0)}, {REPLICA}]),
        ([{FIRST}], [{REPLICA}]),
        ([{FIRST, SECOND}, {FIRST}], [{FIRST}]),
        ([{Consumer("a", 1), Consumer("a", 2)}], [{Consumer("a", 3)}]),
    ],
    ids=["busy in turn", "standby takes over", "occasional consumer", "connection for each poll"],
)
def test_a_sound_worker_is_not_blamed(monkeypatch, before, after):
    evidence = watched(monkeypatch, before, after)
    assert (evidence.down, evidence.uncounted) == ({}, {})


def test_threads_that_work_off_a_backlog_over_one_connection_are_a_gap(monkeypatch):
    evidence = watched(monkeypatch, [{FIRST, SECOND}], [{FIRST._replace(waiting=0)}])
    assert (evidence.down, list(evidence.uncounted)) == ({}, ["redis"])
