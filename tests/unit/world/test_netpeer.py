"""Links between nodes on real sockets: messages arrive whole, strangers and garbage harm nobody."""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor

import msgspec
import pytest

from cluster.real.network import QUEUE_MESSAGES_MAX, PeerCounters, PeerNetwork, PeerOptions, SendQueue
from cluster.runtime.control import Control, RemoteError, Unreachable
from cluster.wire.frames import MESSAGE, PeerIdentity, encode
from tests.helpers.servers.ports import reserved_port

KEY = bytes(range(32))
CLUSTER = "bs000001"


class Node:
    """A node's network with everything it received."""

    def __init__(self, name: str, ports: dict[str, int], incarnation: int = 1, key: bytes = KEY) -> None:
        addresses = {peer: ("127.0.0.1", port) for peer, port in ports.items()}
        # Messages may grow old here while a busy machine does something else.
        options = PeerOptions(handshake_timeout_s=0.3, queue_age_s=60.0)
        self.network = PeerNetwork(PeerIdentity(CLUSTER, name, incarnation), key, addresses, lambda: 0.5, options)
        self.got: list[tuple[str, bytes]] = []
        self.network.set_handler(lambda sender, payload: self.got.append((sender, payload)))

    async def start(self, port: int) -> None:
        await self.network.start("127.0.0.1", port)


async def until(condition: Callable[[], bool], limit_s: float = 5.0) -> None:
    deadline = time.monotonic() + limit_s
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true in time"
        await asyncio.sleep(0.005)


def run(body: Callable[[dict[str, int]], Awaitable[None]]) -> None:
    ports = {"a": reserved_port(), "b": reserved_port()}
    asyncio.run(body(ports))  # type: ignore[arg-type]


def test_messages_arrive_in_both_directions_and_from_oneself() -> None:
    async def body(ports: dict[str, int]) -> None:
        a, b = Node("a", ports), Node("b", ports)
        await a.start(ports["a"])
        await b.start(ports["b"])
        sent = [b"%d" % n * (n + 1) for n in range(200)]
        for payload in sent:
            a.network.send("b", payload)
            b.network.send("a", payload)
        a.network.send("a", b"myself")
        await until(lambda: len(b.got) == 200 and len(a.got) == 201)
        assert [p for _, p in b.got] == sent
        assert {s for s, _ in b.got} == {"a"}
        assert ("a", b"myself") in a.got
        a.network.stop()
        b.network.stop()

    run(body)


def test_a_connection_that_times_out_as_it_is_made_is_forgotten() -> None:
    """Uvloop closes it without telling its protocol. That happens to a process that was paused."""

    async def body(ports: dict[str, int]) -> None:
        a, b, loop = Node("a", ports), Node("b", ports), asyncio.get_running_loop()
        await b.start(ports["b"])

        async def too_late(*given):
            del loop.create_connection
            await loop.create_connection(*given)
            await until(lambda: bool(b.got))
            raise TimeoutError

        loop.create_connection = too_late
        a.network.send("b", b"first")
        await until(lambda: bool(b.got) and a.network.connections == 0)
        a.network.send("b", b"second")
        await until(lambda: len(b.got) == 2)
        assert a.network.counters.connects == 2
        a.network.stop()
        b.network.stop()

    run(body)


def test_a_peer_that_comes_late_gets_what_waited_and_one_that_is_away_costs_a_bounded_queue() -> None:
    async def body(ports: dict[str, int]) -> None:
        a, b = Node("a", ports), Node("b", ports)
        for n in range(QUEUE_MESSAGES_MAX + 10):
            a.network.send("b", b"%d" % n)
        assert a.network.counters.dropped == 10
        await b.start(ports["b"])
        await until(lambda: len(b.got) == QUEUE_MESSAGES_MAX)
        assert b.got[0] == ("a", b"10")
        a.network.stop()
        b.network.stop()

    run(body)


def test_the_first_answer_to_a_peer_that_lost_its_power_reaches_its_new_life() -> None:
    async def body(ports: dict[str, int]) -> None:
        a, b, again = Node("a", ports), Node("b", ports), Node("b", ports, incarnation=2)
        a.network.set_handler(a.network.send)
        await a.start(ports["a"])
        await b.start(ports["b"])
        b.network.send("a", b"before")
        await until(lambda: bool(b.got))
        assert a.network.counters.connects == 2
        b.network._server.close()  # its connections stay open, as they seem to after a power cut
        await again.start(ports["b"])
        again.network.send("a", b"after")
        await until(lambda: len(b.got + again.got) == 2)
        assert again.got == [("a", b"after")]
        assert a.network.counters.connects == 4
        for node in (a, b, again):
            node.network.stop()

    run(body)


def test_a_restarted_peer_is_reconnected() -> None:
    async def body(ports: dict[str, int]) -> None:
        a, b = Node("a", ports), Node("b", ports)
        await b.start(ports["b"])
        a.network.send("b", b"before")
        await until(lambda: bool(b.got))
        b.network.stop()
        again = Node("b", ports, incarnation=2)
        await again.start(ports["b"])

        def arrived() -> bool:
            a.network.send("b", b"after")
            return bool(again.got)

        await until(arrived)
        assert again.got[0] == ("a", b"after")
        a.network.stop()
        again.network.stop()

    run(body)


@pytest.mark.parametrize(
    "garbage", [b"GET / HTTP/1.1\r\n\r\n" * 4, bytes(64), b"\xff" * 64, encode(MESSAGE, b"no handshake"), b"\x00\x00"]
)
def test_garbage_on_the_port_is_counted_and_closed_and_peers_go_on(garbage: bytes) -> None:
    async def body(ports: dict[str, int]) -> None:
        a, b = Node("a", ports), Node("b", ports)
        await b.start(ports["b"])
        reader, writer = await asyncio.open_connection("127.0.0.1", ports["b"])
        writer.write(garbage)
        try:
            assert await asyncio.wait_for(reader.read(), 3) == b""
        except ConnectionResetError:
            pass
        assert b.network.counters.refused == 1
        assert b.network.counters.last_refusal
        a.network.send("b", b"fine")
        await until(lambda: b.got == [("a", b"fine")])
        writer.close()
        a.network.stop()
        b.network.stop()

    run(body)


def test_a_node_with_another_key_or_an_unknown_name_is_not_heard() -> None:
    async def body(ports: dict[str, int]) -> None:
        b = Node("b", ports)
        await b.start(ports["b"])
        thief, stranger = Node("a", ports, key=bytes(32)), Node("nobody", ports)
        thief.network.send("b", b"x")
        stranger.network.send("b", b"x")
        await until(lambda: b.network.counters.refused >= 1 and thief.network.counters.refused >= 1)
        assert b.got == []
        for node in (b, thief, stranger):
            node.network.stop()

    run(body)


def test_a_new_connection_replaces_the_one_that_an_earlier_life_left_behind() -> None:
    async def body(ports: dict[str, int]) -> None:
        b = Node("b", ports)
        await b.start(ports["b"])
        lives = [Node("a", ports, incarnation=n) for n in (1, 2)]
        lives[0].network.send("b", b"first")
        await until(lambda: len(b.got) == 1)
        lives[1].network.send("b", b"second")
        await until(lambda: len(b.got) == 2)
        lives[0].network.send("b", b"lost")
        await until(lambda: b.network.connections == 1)
        assert [p for _, p in b.got] == [b"first", b"second"]
        for node in (b, *lives):
            node.network.stop()

    run(body)


def serve_calls(node: Node) -> None:
    """Answer in the envelope of cluster.node.rpc: ``echo`` its params, ``refuse`` with a code, else be silent."""

    def handler(sender: str, payload: bytes) -> None:
        _, call_id, method, params = msgspec.msgpack.decode(payload)
        if method == "echo":
            node.network.send(sender, msgspec.msgpack.encode((1, call_id, "", params)))
        elif method == "refuse":
            node.network.send(sender, msgspec.msgpack.encode((1, call_id, "not-leader", "storage-c1")))

    node.network.set_handler(handler)


def test_a_controller_calls_a_node() -> None:
    async def body(ports: dict[str, int]) -> None:
        b = Node("b", ports)
        serve_calls(b)
        await b.start(ports["b"])
        control = Control({name: ("127.0.0.1", port) for name, port in ports.items()}, KEY, CLUSTER)

        def calls() -> None:
            assert control.call("b", "echo", {"n": 1}) == {"n": 1}
            assert control.call("b", "echo", {"big": b"x" * 300_000}) == {"big": b"x" * 300_000}
            with pytest.raises(RemoteError, match="b refused refuse: not-leader: storage-c1") as refused:
                control.call("b", "refuse")
            assert refused.value.code == "not-leader"
            with pytest.raises(Unreachable, match=r"b: silent: .*"):
                control.call("b", "silent", timeout_s=0.1)
            assert control.call("b", "echo", {"after": "a timeout"}) == {"after": "a timeout"}
            with pytest.raises(Unreachable):
                control.call("a", "echo", timeout_s=0.2)
            with pytest.raises(ValueError, match="there are: a, b"):
                control.call("c", "echo")
            with pytest.raises(Unreachable, match="does not hold the cluster's key"):
                Control({"b": ("127.0.0.1", ports["b"])}, bytes(32), CLUSTER).call("b", "echo")

        with ThreadPoolExecutor(1) as pool:
            await asyncio.get_running_loop().run_in_executor(pool, calls)
            b.network.stop()
            again = Node("b", ports)
            serve_calls(again)
            await again.start(ports["b"])
            result = await asyncio.get_running_loop().run_in_executor(pool, control.call, "b", "echo", {"life": 2})
            assert result == {"life": 2}
        control.close()
        again.network.stop()

    run(body)


def test_a_long_call_of_a_controller_holds_up_none_of_its_others() -> None:
    async def body(ports: dict[str, int]) -> None:
        b, loop = Node("b", ports), asyncio.get_running_loop()
        asked: asyncio.Queue[tuple[str, int]] = asyncio.Queue()
        b.network.set_handler(lambda sender, payload: asked.put_nowait((sender, msgspec.msgpack.decode(payload)[1])))
        await b.start(ports["b"])

        def answer(sender: str, call_id: int, result: str) -> None:
            b.network.send(sender, msgspec.msgpack.encode((1, call_id, "", result)))

        with Control({"b": ("127.0.0.1", ports["b"])}, KEY, CLUSTER) as control, ThreadPoolExecutor(2) as pool:
            long = loop.run_in_executor(pool, control.call, "b", "scrub", None, 20)
            held = await asked.get()
            for _ in range(2):
                short = loop.run_in_executor(pool, control.call, "b", "status", None, 10)
                answer(*await asyncio.wait_for(asked.get(), 10), "up")
                assert await short == "up"
            answer(*held, "clean")
            assert await long == "clean"
            assert b.network.counters.connects == 2, "connections are used again"
        b.network.stop()

    run(body)


def test_a_message_waits_for_the_next_connection_when_its_own_closes_in_the_same_turn() -> None:
    async def play() -> None:
        loop, (near, far) = asyncio.get_running_loop(), socket.socketpair()
        with far:
            transport, _ = await loop.create_connection(asyncio.Protocol, sock=near)
            queue = SendQueue(loop, PeerCounters())
            queue.attach(transport, 60)
            queue.put(b"hello")
            transport.abort()
            await asyncio.sleep(0)
            assert len(queue) == 1

    asyncio.run(play())
