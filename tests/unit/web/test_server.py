"""Idle and slow callers neither use up a server's files, nor keep others out."""

import asyncio
import signal
import socket
import ssl
import subprocess
import sys
from contextlib import ExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route

from blackstart._shared.open_files import raise_open_files_limit
from blackstart._shared.web.server import BackgroundServer, Limits, Server
from tests.helpers.servers.certificates import chain

HEAD = b"POST /echo HTTP/1.1\r\nHost: here\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n"
QUICK = Limits(request_s=0.2, answer_s=0.2)
FEW = Limits(connections=8, request_s=600)
UNDER_A_LIMIT = """
import resource, socket, sys
from blackstart._shared.web.server import BackgroundServer
resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
listener = socket.create_server(("127.0.0.1", 0), backlog=2048)
BackgroundServer("test", [], listener).start()
print(listener.getsockname()[1], flush=True)
sys.stdin.read()
"""


async def echo(request):
    try:
        return Response(await request.body())
    except ClientDisconnect:
        return Response(status_code=400)


async def stream(request):
    async def late():
        await asyncio.sleep(3 * QUICK.request_s)
        yield b"at last"

    return StreamingResponse(late())


class Port(ExitStack):
    def serve(self, limits, routes=(), **settings):
        listener = socket.create_server(("127.0.0.1", 0))
        self.number = listener.getsockname()[1]
        routes = [Route("/echo", echo, methods=["POST"]), Route("/stream", stream), *routes]
        self.enter_context(closing(BackgroundServer("test", routes, listener, limits=limits, **settings))).start()

    def call(self, said=b""):
        caller = self.enter_context(socket.create_connection(("127.0.0.1", self.number), timeout=8))
        caller.sendall(said)
        return caller

    def busy(self):
        """A caller whose body the server awaits."""
        caller = self.call(HEAD)
        assert b"100 Continue" in caller.recv(999)
        return caller


@pytest.fixture
def port():
    with Port() as it:
        yield it


def all_from(caller):
    return b"".join(iter(lambda: caller.recv(9999), b""))


@pytest.mark.parametrize("said", [b"", HEAD[:20], HEAD + b"a", HEAD + b"ab" + HEAD[:20]])
def test_a_caller_that_stalls_is_hung_up_on(port, said):
    port.serve(QUICK, timeout_keep_alive=600)
    assert (b"200 OK" in all_from(port.call(said))) == (b"ab" in said)


def test_a_caller_that_takes_no_answer_is_hung_up_on(port):
    async def endless(request):
        async def parts():
            while True:
                await asyncio.sleep(0)
                yield bytes(1 << 20)

        return StreamingResponse(parts())

    port.serve(QUICK, [Route("/endless", endless)])
    deaf = port.call(b"GET /endless HTTP/1.1\r\nHost: here\r\n\r\n")
    assert b"at last" in all_from(port.call(b"GET /stream HTTP/1.1\r\nHost: here\r\n\r\n")), "a slow answer is not cut"
    assert len(deaf.makefile("rb").read(64 << 20)) < 64 << 20


def test_the_oldest_idle_callers_make_room_and_a_request_under_way_goes_on(port):
    port.serve(FEW)
    honest = port.busy()
    idle = [port.call() for _ in range(30)]
    assert [all_from(one) for one in idle[:23]] == [b""] * 23
    for caller, rest in (honest, b"ab"), (idle[23], HEAD.replace(b"Expect", b"Other") + b"ab"):
        caller.sendall(rest)
        assert b"200 OK" in caller.recv(999)


def test_slow_requests_leave_room_for_a_caller_that_has_yet_to_speak(port):
    port.serve(FEW)
    slow = [port.busy() for _ in range(8)]
    honest = port.call()
    port.busy()
    honest.sendall(HEAD)
    assert b"100 Continue" in honest.recv(999)
    assert all_from(slow[0]) == b""


def test_callers_that_begin_no_handshake_count_too(port, tmp_path):
    root, _ = chain(tmp_path)
    port.serve(FEW, ssl_certfile=tmp_path / "chain.pem", ssl_keyfile=tmp_path / "chain.key")
    idle = [port.call() for _ in range(30)]
    with ssl.create_default_context(cafile=root).wrap_socket(port.call(), server_hostname="127.0.0.1") as honest:
        honest.sendall(HEAD)
        assert b"100 Continue" in honest.recv(999)
    assert all_from(idle[0]) == b""


@pytest.mark.skipif(sys.platform != "linux", reason="counts files in /proc")
def test_more_callers_than_files(port):
    raise_open_files_limit()
    with subprocess.Popen(
        [sys.executable, "-c", UNDER_A_LIMIT], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as child:
        port.number = int(child.stdout.readline())
        for _ in range(1100):
            port.call()
        assert b"404" in port.call(HEAD).recv(999)
        assert len(list(Path(f"/proc/{child.pid}/fd").iterdir())) < 160


def test_a_second_ctrl_c_lets_the_application_end_in_order():
    ended = []

    @asynccontextmanager
    async def lifespan(_):
        yield
        ended.append(True)

    def press_twice():
        for _ in range(2):
            asyncio.get_running_loop().call_soon(signal.raise_signal, signal.SIGINT)

    server = Server(Starlette(lifespan=lifespan), press_twice, lifespan="on")
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)  # the server raises them again when it has ended
    try:
        server.run([socket.create_server(("127.0.0.1", 0))])
    finally:
        signal.signal(signal.SIGINT, before)
    assert ended
