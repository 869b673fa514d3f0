"""Measures the rate that a private copy sustains. One that is too fast for our load gets less processor time."""

from __future__ import annotations

import itertools
from typing import NamedTuple

from blackstart._shared import timekeeping
from blackstart.errors import Deviation
from chaos.audit.copy.container import each_container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.load.requesting import orders_for
from chaos.audit.model.layout import Traffic
from reports.judges.harm.baseline import RequestCounts, are_stray
from reports.rundir.clock import boot_s

USERS = (1, 2, 4, 8, 16, 32, 64)
STEP_S = 2.0
GAIN_MIN = 1.15
"""With less from twice as many users, the copy is saturated."""
WANTED_RATE, RATE_MAX = 30.0, 60.0
"""The load shares the processors with the copy, and must offer three times this."""
QUOTA_MIN = 0.01
ROUNDS_MAX = 4


class Capacity(NamedTuple):
    """The rate of requests that a private copy answers."""

    rate: float
    quotas: dict[str, float]
    """The share of a processor to which each container of some services is limited."""


class Step(NamedTuple):
    """What some users have achieved who request the URLs in turn without a pause."""

    rate: float
    """While all of them were still at it. A slow route makes the last one end long after the others."""
    requests: int
    error: str
    """Empty if there were none, or only stray ones."""


def measure(sandbox: Sandbox, traffic: Traffic) -> Capacity:
    """Raises :class:`Deviation`. Leaves the quotas in force."""
    quotas: dict[str, float] = {}
    for _ in range(ROUNDS_MAX):
        rate = _saturation(sandbox, traffic)
        if rate <= RATE_MAX:
            return Capacity(rate, quotas)
        name, seconds_a_request = _busiest(sandbox, traffic)
        quotas[name] = max(QUOTA_MIN, min(quotas.get(name, 1.0) / 2, WANTED_RATE * seconds_a_request))
        sandbox.say(f"the copy answers {rate:.0f} requests a second, so {name} gets {quotas[name]:.0%} of a processor")
        limit(sandbox, quotas)
    raise Deviation(f"it answers more than {RATE_MAX:g} requests a second even with a hundredth of a processor")


def limit(sandbox: Sandbox, quotas: dict[str, float]) -> None:
    for container in each_container(sandbox.running()):
        if container.service in quotas:
            sandbox.limit_processor(container, quotas[container.service])


def _saturation(sandbox: Sandbox, traffic: Traffic) -> float:
    best = 0.0
    for users in USERS:
        sandbox.sleep(0)
        rate, _, error = _closed_loop(sandbox, traffic, users)
        if error and users == 1:
            raise Deviation(f"even one user gets errors ({error})")
        if error or rate < GAIN_MIN * best:
            break
        best = rate
        if rate > 2 * RATE_MAX:
            break
    return best


def _closed_loop(sandbox: Sandbox, traffic: Traffic, users: int) -> Step:
    orders = orders_for(sandbox, traffic)
    wanted, began_s = itertools.cycle(traffic.urls), boot_s()
    ended_s: list[float] = []
    errors: list[str] = []

    def is_failing() -> bool:
        return not are_stray(RequestCounts(len(ended_s), len(errors)))

    def user(_: int) -> float:
        while not is_failing() and (boot_s() < began_s + STEP_S or len(ended_s) < 2 * len(traffic.urls)):
            if error := sandbox.transport.error_at(next(wanted), orders):
                errors.append(error)
            ended_s.append(boot_s())
        return boot_s()

    first_done_s = min(timekeeping.at_once(user, range(users), users))
    rate = sum(at_s <= first_done_s for at_s in ended_s) / (first_done_s - began_s)
    return Step(rate, len(ended_s), errors[0] if is_failing() else "")


def _busiest(sandbox: Sandbox, traffic: Traffic) -> tuple[str, float]:
    """The service whose containers take the most processor time for a request, and that time.

    Only that one is limited: a quota that suits an idle service would starve its health checks.
    """
    before = sandbox.processor_seconds()
    requests = _closed_loop(sandbox, traffic, 2).requests
    used = {name: seconds - before.get(name, 0.0) for name, seconds in sandbox.processor_seconds().items()}
    name = max(used, key=used.__getitem__)
    return name, used[name] / requests
