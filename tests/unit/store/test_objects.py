"""The object store by URL: a directory, S3 as another implementation of it serves, and our own."""

from __future__ import annotations

import asyncio
import http.server
import subprocess
import sys
import threading
import time
import urllib.request
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from blackstart.errors import InputError
from cluster.commands.backups import locations
from cluster.commands.cluster import recover
from cluster.store.objects import InThreads, Objects
from cluster.world import ObjectFailed
from tests.helpers.places import ROOT
from tests.helpers.servers.archive import ArchiveServer, serving
from tests.helpers.servers.ports import reserved_port

pytestmark = pytest.mark.long

pytest.importorskip("obstore")


@pytest.fixture(scope="module")
def moto() -> Iterator[str]:
    pytest.importorskip("moto.server")
    port = reserved_port()
    process = subprocess.Popen(
        [sys.executable, "-m", "moto.server", "-p", str(port)],
        cwd=ROOT,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    url = f"http://127.0.0.1:{port}/archive-bucket"
    try:
        deadline = time.monotonic() + 60
        while True:
            try:
                # Who asks for a bucket is given it: moto checks no signatures.
                urllib.request.urlopen(urllib.request.Request(url, method="PUT"), timeout=5).close()
                break
            except OSError:
                assert time.monotonic() < deadline
                time.sleep(0.1)
        yield url
    finally:
        process.kill()
        process.wait()


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ArchiveServer]:
    with serving(tmp_path_factory.mktemp("archive")) as server:
        yield server


@pytest.fixture(params=["directory", "s3", "ours"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Objects:
    if request.param == "directory":
        return Objects(f"file://{tmp_path}/store")
    if request.param == "ours":
        server: ArchiveServer = request.getfixturevalue("ours")
        return server.client()
    return Objects(request.getfixturevalue("moto"), "AKIDEXAMPLE", "secret", "eu-west-1")


def test_what_is_removed_is_gone_and_may_be_removed_again(store: Objects) -> None:
    async def use() -> None:
        await store.put("gone/!copy/t~index/1.log", b"one")
        for name in 2 * await store.list("gone"):
            await store.remove(name)
        assert await store.list("gone") == []

    asyncio.run(use())


def test_what_is_put_is_got_and_listed(store: Objects) -> None:
    async def use() -> None:
        assert await store.get("c/t/g/1.log") is None
        await store.put("c/t/g/1.log", b"one")
        await store.put("c/t/g/2.log", b"x" * 300_000)
        await store.put("c/t/g-2/1.log", b"")
        await store.put("c/t/g/1.log", b"one again")
        assert await store.get("c/t/g/1.log") == b"one again"
        assert await store.get("c/t/g-2/1.log") == b""
        assert await store.list("c/t/g") == ["c/t/g/1.log", "c/t/g/2.log"]
        assert await store.list("nothing/here") == []

    asyncio.run(use())
    assert store.get_now("c/t/g/2.log") == b"x" * 300_000
    assert store.get_now("c/t/g/3.log") is None
    assert store.list_now("c/t") == ["c/t/g-2/1.log", "c/t/g/1.log", "c/t/g/2.log"]


def test_names_are_whatever_a_table_and_its_index_are_called(store: Objects) -> None:
    """Clients send some of these encoded and sign them plain, or the other way round."""
    names = [f"bs1/{name}/g-1/1.log" for name in ("load~by-value", "a b", "a+b", "a.b_c-d", "a=b&c", "a%7Eb", "é")]

    async def use() -> None:
        for name in names:
            await store.put(name, name.encode())
        for name in names:
            assert await store.get(name) == name.encode()
            assert await store.list(name.rpartition("/")[0]) == [name]

    asyncio.run(use())


def test_a_put_is_believed_only_when_the_store_proves_it(
    store: Objects, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The store acknowledges, and keeps something else."""
    import obstore

    put = obstore.put_async

    async def lossy(where: Any, name: str, data: bytes, **options: Any) -> Any:
        return await put(where, name, data[:-1], **options)

    monkeypatch.setattr(obstore, "put_async", lossy)
    with pytest.raises(ObjectFailed, match="something else"):
        asyncio.run(store.put("c/lost", b"all of it"))
    monkeypatch.setattr(obstore, "put", lambda where, name, data, **options: {"e_tag": None})
    with pytest.raises(ObjectFailed, match="something else"):
        store.put_now("c/lost", b"all of it")


def test_commands_await_nothing_of_the_library(store: Objects, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its threads would abort the process, now and then, as it ends."""
    for name in ("put", "get", "list"):
        monkeypatch.delattr(Objects, name)
    monkeypatch.setattr(locations, "region_of_bucket", lambda url: "")
    monkeypatch.setattr(locations, "settings", lambda spec: {"url": ""})
    monkeypatch.setattr(locations, "Objects", lambda **_: store)
    locations.BucketFiles("s3://mine").write("exported/a", b"one")
    assert asyncio.run(InThreads(store).get("exported/a")) == b"one"

    monkeypatch.setattr("cluster.gameday.evidence.scrub.reader_of", lambda *_: store)
    monkeypatch.setattr(recover, "Control", lambda *_: nullcontext())
    state = SimpleNamespace(generations={}, directory=Path("/nowhere"))
    made: Any = SimpleNamespace(id="bs000001", peers={}, key=b"", nodes={}, state=state)
    with pytest.raises(InputError, match="bs000001"):
        recover.look(made, past_gaps=False, tell=lambda *_: None)


def test_a_store_that_is_not_there_fails_in_time() -> None:
    store = Objects(f"http://127.0.0.1:{reserved_port()}/bucket", "AKIDEXAMPLE", "secret")
    with pytest.raises(ObjectFailed, match="put a/b"):
        asyncio.run(store.put("a/b", b"x"))
    with pytest.raises(ObjectFailed):
        store.list_now("a")


@pytest.mark.parametrize("url", ["ftp://host/bucket", "http://host", "http://host/a/b", "bucket", "http:///bucket"])
def test_urls_that_mean_no_store_are_refused(url: str) -> None:
    with pytest.raises(ValueError, match="no object store"):
        Objects(url)


@pytest.mark.parametrize("url", ["file://archive/x", "file:///", "file://~/archive"])
def test_a_directory_has_an_absolute_path(url: str) -> None:
    with pytest.raises(ValueError, match="names no directory"):
        Objects(url)


def test_a_directory_may_have_a_space_in_its_name(tmp_path: Path) -> None:
    asyncio.run(Objects(f"file://{tmp_path}/a%20b").put("x", b"1"))
    assert (tmp_path / "a b" / "x").read_bytes() == b"1"


ELSEWHERE = {
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "AWS_ENDPOINT_URL_S3": "http://127.0.0.1:1",
    "AWS_PROXY_URL": "http://127.0.0.1:1",
    "http_proxy": "http://127.0.0.1:1",
    "ALL_PROXY": "http://127.0.0.1:1",
    "AWS_REGION": "mars-1",
    "AWS_SESSION_TOKEN": "of somebody's own account",
    "AWS_SKIP_SIGNATURE": "true",
    "AWS_UNSIGNED_PAYLOAD": "true",
    "AWS_REQUEST_PAYER": "true",
    "AWS_S3_EXPRESS": "true",
    "AWS_CHECKSUM_ALGORITHM": "sha256",
    "AWS_SERVER_SIDE_ENCRYPTION": "sse-c",
    "AWS_VIRTUAL_HOSTED_STYLE_REQUEST": "true",
}


@pytest.mark.parametrize("names", [list(ELSEWHERE), *([name] for name in ELSEWHERE)], ids=lambda names: names[-1])
def test_what_the_user_has_set_for_his_own_account_does_not_reach_the_archive(
    ours: ArchiveServer, monkeypatch: pytest.MonkeyPatch, names: list[str]
) -> None:
    for name in names:
        monkeypatch.setenv(name, ELSEWHERE[name])
    store = ours.client()
    asyncio.run(store.put("env/x", names[-1].encode()))
    assert store.get_now("env/x") == names[-1].encode()


@pytest.fixture
def refusing() -> Iterator[tuple[str, list[dict[str, str]]]]:
    """A store that refuses everything, and the headers of what it was asked."""
    asked: list[dict[str, str]] = []

    class Refusal(http.server.BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["content-length"]))
            asked.append({name.lower(): value for name, value in self.headers.items()} | {"path": self.path})
            body = (
                b'<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>AuthorizationHeaderMalformed</Code>'
                b"<Message>the region &apos;local-1&apos; is wrong; expecting &apos;eu-west-1&apos;</Message></Error>"
            )
            self.send_response(400)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: object) -> None: ...

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Refusal) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", asked
        server.shutdown()


def test_a_refusal_is_told_in_the_stores_own_words(refusing: tuple[str, list[dict[str, str]]]) -> None:
    store = Objects(f"{refusing[0]}/bucket", "AKIDEXAMPLE", "secret", "local-1", token="temporary")
    with pytest.raises(ObjectFailed) as failure:
        asyncio.run(store.put("a/b", b"x"))
    words = "AuthorizationHeaderMalformed: the region 'local-1' is wrong; expecting 'eu-west-1'"
    assert str(failure.value) == f"put a/b: {words}"
    assert refusing[1][0]["x-amz-security-token"] == "temporary"
    assert "/local-1/s3/" in refusing[1][0]["authorization"]


def test_a_proxy_is_used_where_one_was_asked_for(refusing: tuple[str, list[dict[str, str]]]) -> None:
    store = Objects("http://bucket.invalid/bucket", "AKIDEXAMPLE", "secret", proxy=refusing[0])
    with pytest.raises(ObjectFailed, match="AuthorizationHeaderMalformed"):
        asyncio.run(store.put("a/b", b"x"))
    assert refusing[1][0]["path"] == "http://bucket.invalid/bucket/a/b"


def test_what_kept_a_request_from_the_store_is_told() -> None:
    with pytest.raises(ObjectFailed, match="Connection refused"):
        asyncio.run(Objects(f"http://127.0.0.1:{reserved_port()}/bucket", "AKIDEXAMPLE", "secret").put("a/b", b"x"))
