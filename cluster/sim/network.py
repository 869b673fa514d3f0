"""The simulated network: datagrams between named nodes, late, lost, doubled, damaged and out of order by a seed.

Each direction of each pair has its own state. Messages of one direction arrive in the order they were sent, as over one
TCP connection, unless the profile reorders; a cut swallows what is sent and what is under way, without a word to either
side.

Only a message that is to be damaged is put into a frame (:mod:`cluster.wire.frames`), as real nodes do with all: a
sound frame would give back the same bytes.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Final, NamedTuple

import google_crc32c

from cluster.sim.loop import Life, NodeEnded, SimLoop
from cluster.wire import frames

_stamp = struct.Struct(">d").pack
_extend = google_crc32c.extend
_DUPLICATE_DELAY_S: Final = 0.01

Deliver = Callable[[str, bytes], None]
"""``deliver(sender, data)``."""


class LinkProfile(NamedTuple):
    """Behaviour of a one-way network link. Times are in seconds; the other fields are per-message probabilities."""

    delay_s: float = 0.0003
    jitter_s: float = 0.0005
    loss: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    reorder_s: float = 0.02
    """A message that is reordered comes up to this much later, overtaken by others."""
    byte_s: float = 0.0
    """Each byte of a message keeps the link busy for so long."""
    byte_damage: float = 0.0
    """The probability that a byte is hit. A message with any such byte arrives with one bit flipped."""


@dataclass(slots=True)
class NetworkCounters:
    """Message counts of the simulated network since the simulation started."""

    sent: int = 0
    delivered: int = 0
    lost: int = 0
    cut: int = 0
    duplicated: int = 0
    damaged: int = 0
    unreachable: int = 0
    """Messages for a node that was not running."""


class SimEndpoint:
    """A named receiver of messages on the simulated network, valid until its node stops.

    Damaged messages go to ``deliver_damaged``, each in its frame. They are lost if there is no such function."""

    __slots__ = ("deliver", "deliver_damaged", "life", "name")

    def __init__(self, name: str, life: Life | None, deliver: Deliver, deliver_damaged: Deliver | None = None) -> None:
        self.name = name
        self.life = life
        self.deliver = deliver
        self.deliver_damaged = deliver_damaged


class _Link:
    __slots__ = ("cuts", "distance_s", "last_arrival", "name", "profile", "source", "target")

    def __init__(self, source: str, target: str) -> None:
        self.source = source
        self.target = target
        self.name = f"{source}>{target}>".encode()
        self.profile: LinkProfile | None = None
        self.cuts = 0
        self.distance_s = 0.0
        self.last_arrival = 0.0


class SimNetwork:
    """The simulated network. ``default`` is the delay and loss profile of every link that has none of its own."""

    def __init__(self, loop: SimLoop, rng: Random) -> None:
        self._loop = loop
        self._rng = rng
        self._endpoints: dict[str, SimEndpoint] = {}
        self._links: dict[tuple[str, str], _Link] = {}
        self.default = LinkProfile()
        self.farther: dict[str, float] = {}
        """By node: the distance that new links to it have, in seconds."""
        self.counters = NetworkCounters()
        self.fingerprint = 0
        """A checksum over every message delivered: when, from whom, to whom, what."""
        self.watch: Callable[[float, str, str, bytes], None] | None = None
        """Called for every sound message delivered: true time, sender, receiver, payload."""
        self._arrival = self._arrive

    def attach(self, endpoint: SimEndpoint) -> None:
        """Register an endpoint to receive all further messages sent to its name."""
        self._endpoints[endpoint.name] = endpoint

    def detach(self, name: str) -> None:
        self._endpoints.pop(name, None)

    def forget(self, one: str, other: str) -> None:
        """Drop the link state between two endpoints that will never communicate again."""
        self._links.pop((one, other), None)
        self._links.pop((other, one), None)

    def is_attached(self, name: str) -> bool:
        """Whether a running node answers to this name."""
        return name in self._endpoints

    def _link(self, source: str, target: str) -> _Link:
        link = self._links.get((source, target))
        if link is None:
            link = self._links[(source, target)] = _Link(source, target)
            link.distance_s = self.farther.get(target, 0.0)
        return link

    def profile(self, source: str, target: str) -> LinkProfile:
        """Return the current delay and loss profile of the link from ``source`` to ``target``."""
        return self._link(source, target).profile or self.default

    def shape(self, source: str, target: str, profile: LinkProfile | None) -> None:
        """Set the delay and loss profile of a one-way link; None restores the default."""
        self._link(source, target).profile = profile

    def set_distance(self, source: str, target: str, seconds: float) -> None:
        """Set the permanent inter-region latency of a one-way link, which is added to its profile's delay."""
        self._link(source, target).distance_s = seconds

    def cut(self, sources: Iterable[str], targets: Iterable[str], *, one_way: bool = False) -> Callable[[], None]:
        """Cut the links between sources and targets; return a function that heals only this cut. Cuts may overlap."""
        left, right = list(sources), list(targets)
        pairs = [(a, b) for a in left for b in right if a != b]
        if not one_way:
            pairs += [(b, a) for a in left for b in right if a != b]
        links = [self._link(a, b) for a, b in dict.fromkeys(pairs)]
        for link in links:
            link.cuts += 1

        def heal() -> None:
            for link in links:
                link.cuts = max(0, link.cuts - 1)
            links.clear()

        return heal

    def heal_all(self) -> None:
        """Heal all network partitions and reset every link to the default profile."""
        for link in self._links.values():
            link.cuts = 0
            link.profile = None

    def is_cut(self, source: str, target: str) -> bool:
        link = self._links.get((source, target))
        return link is not None and link.cuts > 0

    def used_after(self, source: str, target: str, moment: float) -> bool:
        """Whether the link from ``source`` to ``target`` has carried any traffic after ``moment``."""
        return self._link(source, target).last_arrival > moment

    def delay(self, source: str, target: str) -> float | None:
        """Seconds until something sent now arrives, in order; None where the link is cut. For byte streams."""
        link = self._link(source, target)
        if link.cuts:
            return None
        profile, now = link.profile or self.default, self._loop.now_s
        arrival = max(
            now + link.distance_s + profile.delay_s + self._rng.random() * profile.jitter_s, link.last_arrival
        )
        link.last_arrival = arrival
        return arrival - now

    def send(self, source: str, target: str, payload: bytes) -> None:
        """Send a message over the simulated network. A node's messages to itself are never lost or delayed."""
        counters, loop, rng = self.counters, self._loop, self._rng
        counters.sent += 1
        link = self._links.get((source, target)) or self._link(source, target)
        if source == target:
            loop.call_soon(self._arrive, link, payload, context=loop.harness)
            return
        if link.cuts:
            counters.cut += 1
            return
        delay_s, jitter_s, loss, duplicate, reorder, reorder_s, byte_s, byte_damage = link.profile or self.default
        if loss and rng.random() < loss:
            counters.lost += 1
            return
        arrival = loop.now_s + link.distance_s + delay_s + rng.random() * jitter_s
        if byte_s:
            arrival = max(arrival, link.last_arrival) + len(payload) * byte_s
        if reorder and rng.random() < reorder:
            arrival += rng.random() * reorder_s
        else:
            if arrival < link.last_arrival:
                arrival = link.last_arrival
            link.last_arrival = arrival
        if byte_damage and rng.random() > (1 - byte_damage) ** len(payload):
            counters.damaged += 1
            loop.post(arrival, (self._arrival, link, self._damaged_frame(payload), True), loop.harness)
            return
        loop.post(arrival, (self._arrival, link, payload), loop.harness)
        if duplicate and rng.random() < duplicate:
            counters.duplicated += 1
            again = arrival + rng.random() * _DUPLICATE_DELAY_S
            loop.post(again, (partial(self._arrive_again, self._endpoints.get(target)), link, payload), loop.harness)

    def _damaged_frame(self, payload: bytes) -> bytes:
        """The frame in which a real node would send a message, with one bit of the message flipped afterwards."""
        frame = bytearray(frames.encode(frames.MESSAGE, payload))
        byte, bit = divmod(self._rng.randrange(8 * len(payload)), 8)
        frame[frames.HEADER_BYTES + byte] ^= 1 << bit
        return bytes(frame)

    def _arrive_again(self, endpoint: SimEndpoint | None, link: _Link, payload: bytes) -> None:
        """Deliver a duplicate, unless the node has restarted: real nodes write a message to one connection only."""
        if self._endpoints.get(link.target) is endpoint:
            self._arrive(link, payload)

    def _arrive(self, link: _Link, payload: bytes, damaged: bool = False) -> None:
        endpoint = self._endpoints.get(link.target)
        if link.cuts:
            self.counters.cut += 1
        elif endpoint is None:
            self.counters.unreachable += 1
        elif (deliver := endpoint.deliver_damaged if damaged else endpoint.deliver) is None:
            self.counters.lost += 1
        else:
            self.counters.delivered += 1
            loop = self._loop
            self.fingerprint = _extend(self.fingerprint, _stamp(loop.now_s) + link.name + payload)
            if self.watch is not None and not damaged:
                self.watch(loop.now_s, link.source, link.target, payload)
            life = endpoint.life
            if life is None:
                deliver(link.source, payload)
            elif life.halted:
                loop.hold_back(life, deliver, link.source, payload)
            else:  # in the node's own context: what it starts is the node's, what escapes its bug
                try:
                    life.context.run(deliver, link.source, payload)
                except NodeEnded:
                    return
                except Exception as error:
                    loop.on_error(life, error)
