"""When the callers are restarted after a fault, although their health checks have not passed."""

import math
from dataclasses import replace

import pytest

from blackstart._shared.timekeeping import kept_by
from chaos.audit.copy.container import EXITED, RUNNING, Socket
from chaos.audit.model.layout import Traffic
from chaos.audit.restarts import CHECK_S, Restarts
from chaos.systems.troubles import Cause, Trouble
from loadgen.journey.verification import NotRestarted
from tests.helpers.in_process.audits import LAYOUT, SLOW_CHECK, UNHEALTHY, container, sandbox_with
from tests.helpers.in_process.clock import Clock

NO_RESULT = Trouble(Cause.NOT_CHECKED, "its health check has no result yet")


@pytest.fixture
def clock():
    with kept_by(clock := Clock()):
        yield clock


def restarted(clock, trouble, until_s=math.inf, status=RUNNING, listens=True):
    """The times at which a caller is started whose health check has some trouble for a while."""
    starts = []
    sandbox = sandbox_with(
        container("client", status),
        _health_of=lambda _: trouble if clock.now_s < until_s else None,
        sockets=lambda _: [Socket(listens, 80)],
        _stop_or_kill=lambda _: [],
        start=lambda _: starts.append(clock.now_s),
    )
    layout = replace(LAYOUT, traffic=Traffic(), callers_and_caches=[["client"]])
    Restarts(sandbox, layout, 45).restart_recovered_callers()
    return starts


def test_a_health_check_without_a_result_is_awaited(clock):
    assert restarted(clock, NO_RESULT, until_s=3) == [3]


def test_one_that_only_takes_too_long_is_not(clock):
    assert restarted(clock, SLOW_CHECK) == [0]


@pytest.mark.parametrize(
    ("trouble", "how", "waited_s"),
    [
        (NO_RESULT, {}, CHECK_S),
        (UNHEALTHY, {}, CHECK_S),
        (SLOW_CHECK, {"listens": False}, CHECK_S),
        (None, {"status": EXITED}, 0),
    ],
)
def test_a_caller_that_has_not_come_back_is_not_restarted(clock, trouble, how, waited_s):
    with pytest.raises(NotRestarted, match="client is down"):
        restarted(clock, trouble, **how)
    assert clock.now_s == waited_s
