"""Measures the rate that a private copy sustains. One that is too fast for our load gets less processor time."""

from __future__ import annotations

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import NamedTuple

from blackstart.errors import Deviation
from chaos.audit.docker.resources import limit_processor, processor_seconds
from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.audit.load.requesting import orders_for
from chaos.audit.model.layout import Traffic
from loadgen import urls
from loadgen.recorder import Orders

USERS = (1, 2, 4, 8, 16, 32, 64)
STEP_S = 2.0
GAIN_MIN = 1.15
"""With less from twice as many users, the copy is saturated."""
WANTED_RATE, RATE_MAX = 30.0, 60.0
"""The load shares the processors with the copy, and must offer three times this."""
QUOTA_MIN = 0.01
ROUNDS_MAX = 4


class Capacity(NamedTuple):
    """The rate of requests that a private copy answers, and their median time with the fewest users that achieve it."""

    rate: float
    latency_s: float
    quotas: dict[str, float]
    """The share of a processor to which each container of some services is limited."""


def measure(sandbox: Sandbox, traffic: Traffic) -> Capacity:
    """Raises :class:`Deviation`. Leaves the quotas in force."""
    quotas: dict[str, float] = {}
    for _ in range(ROUNDS_MAX):
        rate, latency_s = _saturation(orders_for(sandbox, traffic), traffic, sandbox)
        if rate <= RATE_MAX:
            return Capacity(rate, latency_s, quotas)
        name, seconds_a_request = _busiest(sandbox, traffic)
        quotas[name] = max(QUOTA_MIN, min(quotas.get(name, 1.0) / 2, WANTED_RATE * seconds_a_request))
        sandbox.say(f"the copy answers {rate:.0f} requests a second, so {name} gets {quotas[name]:.0%} of a processor")
        limit(sandbox, quotas)
    raise Deviation(f"it answers more than {RATE_MAX:g} requests a second even with a hundredth of a processor")


def limit(sandbox: Sandbox, quotas: dict[str, float]) -> None:
    for name, container in each_container(sandbox.running()):
        if name in quotas:
            limit_processor(sandbox, container, quotas[name])


def _saturation(orders: Orders, traffic: Traffic, sandbox: Sandbox) -> tuple[float, float]:
    best = 0.0, 0.0
    for users in USERS:
        sandbox.sleep(0)
        began = time.monotonic()
        latencies, error = _closed_loop(orders, traffic, users)
        rate = len(latencies) / (time.monotonic() - began)
        if error and users == 1:
            raise Deviation(f"even one user gets errors ({error})")
        if error or rate < GAIN_MIN * best[0]:
            break
        best = rate, median(latencies)
        if rate > 2 * RATE_MAX:
            break
    return best


def _closed_loop(orders: Orders, traffic: Traffic, users: int) -> tuple[list[float], str]:
    """The latencies of some users who request the URLs in turn without a pause; and an error, if there was one."""
    wanted, deadline = itertools.cycle(traffic.urls), time.monotonic() + STEP_S
    latencies: list[float] = []
    errors: list[str] = []

    def user(_: int) -> None:
        while not errors and (time.monotonic() < deadline or len(latencies) < 2 * len(traffic.urls)):
            began = time.monotonic()
            if error := urls.get(next(wanted), orders):
                errors.append(error)
            latencies.append(time.monotonic() - began)

    with ThreadPoolExecutor(users) as pool:
        list(pool.map(user, range(users)))
    return latencies, next(iter(errors), "")


def _busiest(sandbox: Sandbox, traffic: Traffic) -> tuple[str, float]:
    """The service whose containers take the most processor time for a request, and that time.

    Only that one is limited: a quota that suits an idle service would starve its health checks.
    """
    before = processor_seconds(sandbox)
    latencies, _ = _closed_loop(orders_for(sandbox, traffic), traffic, 2)
    used = {name: seconds - before.get(name, 0.0) for name, seconds in processor_seconds(sandbox).items()}
    name = max(used, key=used.__getitem__)
    return name, used[name] / len(latencies)
