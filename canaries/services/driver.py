"""``python -m canaries.services.driver --config FILE``: the canary of URLs, journeys and clients.

It keeps the record of :mod:`canaries.driver`, so the same alarms judge it. Each service has a round in every interval.
The rounds are spread evenly over it, and none waits for another.
"""

from __future__ import annotations

import argparse
import math
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import ExitStack, nullcontext
from pathlib import Path

import msgspec

from blackstart._shared.open_files import raise_open_files_limit
from canaries.config import EXIT_FAILED, EXIT_OK, CanaryConfig, load
from canaries.owner import OwnerWatch
from canaries.services.orders import Page, ServiceOrders
from canaries.services.page import PageCanary
from canaries.services.probing import Recorder
from canaries.services.writer import WritingCanary, store_of
from loadgen.arrivals import Arrivals, evenly
from loadgen.custom.loop import Lane, Loop, stop_on_sigterm
from reports.rundir.clock import boot_s
from reports.rundir.probes import ProbeLog

PROBES_A_ROUND = 3
LEVEL_HEAP = "glibc.malloc.tcache_count=0:glibc.malloc.arena_max=1"
"""With glibc's cache and arena for each thread, every TLS handshake fragments the heap by some 100 bytes."""
TUNED = "BLACKSTART_ALLOCATOR_TUNED"
"""Marks the second start. The tunables cannot: glibc removes them for a program that has capabilities."""


def rounds_of(
    config: CanaryConfig, recorder: Recorder, stopping: threading.Event, closing: ExitStack
) -> list[Callable[[], None]]:
    orders = msgspec.json.decode(Path(config.credentials_file).read_bytes(), type=ServiceOrders)
    endpoints = {endpoint.az: endpoint for endpoint in config.endpoints}
    limit_s = config.limit_s
    rounds = []
    for service in orders.services:
        endpoint = endpoints[service.name]
        if isinstance(service, Page):
            rounds.append(PageCanary(service, endpoint, recorder, limit_s).round)
        else:
            store, ledger = closing.enter_context(store_of(service, Path(orders.ledgers), limit_s))
            rounds.append(WritingCanary(service, endpoint, store, ledger, recorder, stopping, limit_s).round)
    return rounds


def play(rounds: Sequence[Callable[[], None]], config: CanaryConfig, stopping: threading.Event) -> None:
    """Begin each round once in every interval, until ``stopping`` is set; then wait for those that have begun."""
    began_s, rate = boot_s(), len(rounds) / config.interval_s

    def step(due_s: float, skipped: int) -> None:
        rounds[round((due_s - began_s) * rate) % len(rounds)]()

    # Enough even if all services hang. Threads are started only when they are needed.
    users_max = len(rounds) * (math.ceil(PROBES_A_ROUND * config.limit_s / config.interval_s) + 2)
    lane = Lane(Arrivals(evenly(rate), config.interval_s), lambda: nullcontext(step), 1, users_max)
    Loop([lane], began_s, stopping).run()


def heed(config: CanaryConfig, stopping: threading.Event) -> None:
    """Stop the canary once nobody judges its probes."""
    owner = OwnerWatch(config)
    while not stopping.wait(owner.pause_s):
        if farewell := owner.farewell():
            print(f"canary: {farewell}", file=sys.stderr)
            stopping.set()


def tune_allocator() -> None:
    """Start this process again with :data:`LEVEL_HEAP`, since glibc reads its settings only at the start."""
    if sys.platform != "linux" or os.environ.pop(TUNED, ""):
        return
    # The user's own come last, and so take precedence.
    tunables = f"{LEVEL_HEAP}:{os.environ.get('GLIBC_TUNABLES', '')}".rstrip(":")
    environment = os.environ | {"GLIBC_TUNABLES": tunables, TUNED: "1"}
    os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], environment)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m canaries.services.driver")
    parser.add_argument("--config", required=True, metavar="FILE", help="see canaries/config.py")
    config = load(parser.parse_args().config)
    raise_open_files_limit()
    recorder, stopping = Recorder(ProbeLog(config.record, config.keep_bytes)), threading.Event()
    stop_on_sigterm(stopping)
    threading.Thread(target=heed, args=(config, stopping), daemon=True).start()
    try:
        with ExitStack() as closing:
            rounds = rounds_of(config, recorder, stopping, closing)
            recorder.event("ready", pid=os.getpid(), az=config.az)
            play(rounds, config, stopping)
    except Exception:  # a canary whose probes leave no record must not go on
        traceback.print_exc()
        return EXIT_FAILED
    recorder.event("finished", sent=recorder.sent, good=recorder.good, cpu_s=round(time.process_time(), 3))
    return EXIT_OK


if __name__ == "__main__":
    tune_allocator()
    raise SystemExit(main())
