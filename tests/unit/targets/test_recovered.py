"""Whether a container came back, where the target file has no ``health``."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from blackstart.machine import MachineNode
from chaos.machines.docker.containers import Containers
from chaos.machines.record import TargetRecord
from chaos.systems.external.health import TargetHealth
from chaos.systems.external.system import recovered
from cluster.runtime.base import Process

CHECK = {"Test": ["CMD", "true"], "Interval": 10**9, "StartPeriod": 120 * 10**9}
LONG_AGO = "2020-01-01T00:00:00.123456789+01:00"


def state(status, exit_code, began=None):
    last = {"Start": began or datetime.now(UTC).isoformat(), "ExitCode": exit_code}
    return {"Health": {"Status": status, "Log": [last]}}


class Web(Containers):
    """One running container, whose inspection the test writes."""

    def __init__(self, check):
        record = TargetRecord(id="bs000001", source="", members=(MachineNode(name="web", role="web", az="a"),))
        super().__init__(record, None)
        self.inspected, self.starts = {"Config": {"Healthcheck": check}, "State": {}}, 1
        self.health = TargetHealth(self, {}, lambda *_, **__: None)
        self.health.reverted()

    def process(self, name):
        return Process(-1, self.starts)

    def inspect(self, name):
        return self.inspected

    def at_the_end(self, polls=2):
        for _ in range(polls):
            self.health.poll("web")
        self.health.wait_for(lambda view: not view.lacking, 0.0, lambda: True)
        return recovered(self.health)


@pytest.mark.parametrize(
    ("found", "result", "why"),
    [
        (("healthy", 0), "ok", "healthy at the end"),
        (("unhealthy", 1), "failed", "Docker reports it as unhealthy"),
        (("starting", 0), "failed", "Docker reports it as starting"),
        (("healthy", 1), "failed", "its last health check exited with 1"),
        (("healthy", 0, LONG_AGO), "failed", "not been seen healthy since the last fault"),
        (("healthy", 0, "unreadable"), "failed", "it cannot be checked"),
        (None, "failed", "no result yet"),
    ],
)
def test_the_containers_own_health_check_is_the_default(found, result, why):
    web = Web(CHECK)
    web.inspected["State"] = state(*found) if found else {}
    check = web.at_the_end()
    assert (check.result, why in check.why) == (result, True), check.why


def test_the_wait_allows_for_start_period_interval_and_timeout():
    web = Web(CHECK)
    web.health.poll("web")
    assert web.health.delay_s == 120 + 1 + 30

    def answers_after_the_limit():
        web.inspected["State"] = state("healthy", 0)
        web.health.poll("web")

    assert web.health.wait_for(lambda view: not view.lacking, -1.0, answers_after_the_limit)


@pytest.mark.parametrize("check", [None, {"Test": ["NONE"]}])
def test_without_a_health_check_it_is_only_said_to_run(check):
    found = Web(check).at_the_end()
    assert (found.result, "healthy" in found.why) == ("skipped", False)
    assert "running at the end, and none has a health check" in found.why


def test_a_container_in_a_restart_loop_has_not_come_back():
    web = Web(None)
    for web.starts in (1, 2, 3):
        assert web.at_the_end(polls=1).result == "failed"
