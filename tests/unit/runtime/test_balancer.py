"""A zone's load balancer prefers its own router, leaves it while it is silent, and returns."""

import asyncio
import json

from cluster.runtime import balancer


def test_one_missed_check_changes_nothing_and_two_do():
    router = balancer.Router(1)
    states = []
    for has_answered in (False, True, False, False, True, False, True, True):
        router.note(has_answered)
        states.append(router.is_healthy)
    assert states == [True, True, True, False, False, False, False, True]


def test_one_address_fails_over_and_back(tmp_path, monkeypatch):
    monkeypatch.setattr(balancer, "CHECK_EVERY_S", 0.01)
    monkeypatch.setattr(balancer, "CHECK_TIMEOUT_S", 0.1)
    silent = set()

    async def router(name):
        async def serve(reader, writer):
            await reader.readline()
            if name not in silent:
                writer.write(f"HTTP/1.1 200 {name}\r\n".encode())
            await reader.read()
            writer.close()

        return await asyncio.start_server(serve, "127.0.0.1", 0)

    async def served_by(port):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"POST / HTTP/1.1\r\n")
        try:
            async with asyncio.timeout(0.1):
                return (await reader.readline()).split()[-1].decode()
        except TimeoutError:
            return None
        finally:
            writer.close()

    async def scenario():
        a, b = [(await router(name)).sockets[0].getsockname()[1] for name in "ab"]
        ready = tmp_path / "ports.json"
        balancing = asyncio.create_task(balancer.balance({"a": [a, b], "b": [b, a]}, ready))
        while not ready.exists():  # noqa: ASYNC110 (a file has no event)
            await asyncio.sleep(0.001)
        ports = json.loads(ready.read_text())
        for gone, expected in (("", "ab"), ("a", "bb"), ("b", "aa"), ("", "ab")):
            silent.clear()
            silent.add(gone)
            while [await served_by(port) for port in ports.values()] != list(expected):
                pass
        assert not balancing.done()

    asyncio.run(asyncio.wait_for(scenario(), 60))
