"""API faults in simulated game days: confirmed by what routers count, and judged by what clients saw."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.api import failures
from cluster.core.api_faults import ActiveApiFault
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.simulated.day import SimulatedDay
from cluster.node.router.bad_answers import AcceptedRequest, BadAnswers
from loadgen.dynamodb import retries
from reports.rundir import Verdict

DAY = """
title: Some answers are bad
seed: 7
load: {{profile: mixed, rate: 60, users: 20, floor: 20, keys: 30, retries: {retries}}}
canaries: {{enabled: false}}
targets: {{routers: {{select: role=router}}}}
method:
  - {{name: bad, action: api-fault, targets: routers, at: 1s, for: 8s, with: {{{options}}}}}
report: {{before: 2s, after: 2s}}
"""


@pytest.fixture
def play(tmp_path: Path) -> Callable[..., Verdict]:
    def play(options: str, retries: int = 0) -> Verdict:
        path = tmp_path / "day.yaml"
        path.write_text(DAY.format(options=options, retries=retries))
        chosen = RunOptions("simulated", tmp_path / "runs")
        return SimulatedDay(prepare(str(path)), chosen, StopRequest(), lambda event: None).play()

    return play


@pytest.mark.parametrize(
    "options",
    [
        "what: cut-after, share: 0.3, operations: [PutItem, UpdateItem]",
        "what: stale, lag: 3s, tables: load",
    ],
)
def test_a_fault_is_confirmed_and_the_history_holds(play: Callable[..., Verdict], options: str) -> None:
    verdict = play(options)
    assert verdict.verdict == "passed", verdict.why
    (fault,) = verdict.faults
    assert fault.effect == "confirmed"
    assert fault.detail is not None
    assert fault.detail.startswith("hit ")


def test_a_fault_that_nothing_met_proves_nothing(play: Callable[..., Verdict]) -> None:
    verdict = play("what: throttled, tables: [elsewhere]")
    assert verdict.verdict == "invalid"
    assert verdict.faults[0].effect == "not-confirmed"


def test_routers_that_ignore_the_fault_are_caught(
    play: Callable[..., Verdict], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ignore(self: Any, sent: AcceptedRequest, fault: ActiveApiFault) -> None:
        self._handler.serve(sent.exchange.request, sent.exchange.answer)

    monkeypatch.setattr(BadAnswers, "_spoil", ignore)
    verdict = play("what: throttled, share: 0.3")
    assert verdict.verdict == "invalid"
    assert verdict.faults[0].effect == "mismatch"


def test_routers_that_throttle_a_write_after_it_are_caught(
    play: Callable[..., Verdict], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def too_late(self: Any, sent: AcceptedRequest, fault: ActiveApiFault) -> None:
        fault.hit += 1

        def refuse(response: bytes, exchange: Any = sent.exchange) -> None:
            self._handler.fail(exchange, failures.over_limit())

        self._handler.serve(sent.exchange.request, partial(refuse))

    monkeypatch.setattr(BadAnswers, "_spoil", too_late)
    verdict = play("what: throttled, share: 0.3")
    assert verdict.verdict == "failed"
    assert {check.name for check in verdict.checks if check.result == "failed"} & {"linearizability", "eventual_reads"}


@pytest.mark.slow
def test_an_application_that_does_things_twice_is_caught(
    play: Callable[..., Verdict], monkeypatch: pytest.MonkeyPatch
) -> None:
    lost = "what: cut-after, share: 0.4, operations: PutItem"
    assert play(lost, retries=3).verdict == "passed"
    monkeypatch.setattr(retries, "is_repeatable", lambda operation: True)
    verdict = play(lost, retries=3)
    assert verdict.verdict == "failed"
    assert {check.name for check in verdict.checks if check.result == "failed"} & {"linearizability", "durability"}
