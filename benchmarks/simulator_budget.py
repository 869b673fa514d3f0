"""Where a virtual second of the simulator goes, and what it would cost if the database cost nothing."""

from __future__ import annotations

import signal
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import NamedTuple

import msgspec

from cluster.sim.simulation import Simulation
from cluster.sim.world import SimWorld

ROOT = f"{Path(__file__).resolve().parents[1]}/"
SAMPLE_S = 0.002
LAYERS = {
    "invariants": ("cluster/sim/invariants", "cluster/sim/truth", "cluster/sim/decisions", "cluster/sim/splits"),
    "simulator": ("cluster/sim/", "cluster/store/memory"),
    "replication": ("cluster/core/paxos/",),
    "log and B-trees": ("cluster/store/",),
    "replicas": ("cluster/node/replicas/", "cluster/node/storage/"),
    "requests": ("cluster/api/", "cluster/wire/", "cluster/core/", "cluster/node/router/"),
    "calls and other nodes": ("cluster/node/",),
    "load and its records": ("",),
}
"""Each with how the paths of its files begin; the first that fits counts."""


class Delivery(NamedTuple):
    """A message as :attr:`cluster.sim.network.SimNetwork.watch` is told of it."""

    at_s: float
    source: str
    target: str
    payload: bytes


def layer_of(frame: FrameType | None) -> str:
    """Whose code is running. What a library does counts for whoever called it."""
    while frame is not None and (
        not frame.f_code.co_filename.startswith(ROOT) or "/.venv/" in frame.f_code.co_filename
    ):
        frame = frame.f_back
    path = "" if frame is None else frame.f_code.co_filename.removeprefix(ROOT)
    return next(layer for layer, beginnings in LAYERS.items() if path.startswith(beginnings))


@contextmanager
def sampled() -> Iterator[Counter[str]]:
    """Within, the layer that is running is counted at intervals of processor time."""
    samples: Counter[str] = Counter()
    before = signal.signal(signal.SIGPROF, lambda number, frame: samples.update((layer_of(frame),)))
    signal.setitimer(signal.ITIMER_PROF, SAMPLE_S, SAMPLE_S)
    try:
        yield samples
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


def hollow_s(deliveries: list[Delivery], callbacks: int) -> float:
    """Processor time of the same messages and as many callbacks among nodes that do nothing else: a sender encodes,
    a receiver decodes, and the other callbacks are empty."""
    sim, encode, decode = Simulation(1), msgspec.msgpack.Encoder().encode, msgspec.msgpack.Decoder().decode
    spare = max(0.0, callbacks / len(deliveries) - 2)  # a message takes one to be sent and one to arrive

    async def node(world: SimWorld) -> None:
        mine = [(each, decode(each.payload)) for each in deliveries if each.source == world.name]
        world.on_message(lambda sender, payload: decode(payload))
        await world.sleep(1.0)
        owed = 0.0
        for delivery, message in mine:
            await world.loop.after(max(0.0, 1.0 + delivery.at_s - deliveries[0].at_s - sim.now))
            world.send(delivery.target, encode(message))
            owed += spare
            while owed >= 1:
                owed -= 1
                world.soon(tuple)

    try:
        for name in sorted({name for each in deliveries for name in (each.source, each.target)}):
            sim.add_node(name, node)
        sim.run_for(0.5)
        # The thread's clock: the process's moves only with the kernel's tick under the timer of `sampled`, and after.
        began = time.thread_time()
        sim.run_for(1.0 + deliveries[-1].at_s - deliveries[0].at_s)
        return time.thread_time() - began
    finally:
        sim.close()
