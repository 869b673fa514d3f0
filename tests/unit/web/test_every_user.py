"""Every user of HTTP meets every misbehaving server: it takes what is right, refuses the rest, and comes to an end."""

from __future__ import annotations

import threading
import tracemalloc
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import Mock
from urllib.parse import urlsplit

import pytest

from blackstart._shared.web import client, responses
from blackstart._shared.web.network import Deadline
from canaries.model.counts import UnreadableSource
from canaries.notify.delivery import request
from canaries.sources.prometheus import Prometheus
from chaos.engine.probes.asking import ProbeTarget, objection
from chaos.kubernetes import worker
from chaos.machines.docker import engine
from chaos.machines.errors import RuntimeFailed
from chaos.playbook.questions import Question
from cluster.commands.cluster import up
from cluster.runtime import bucket, embedded
from cluster.supervisor import observers
from loadgen import urls
from loadgen.address import Address, Timeouts
from loadgen.dynamodb import table
from loadgen.dynamodb.client import LoadClient, MaybeSent, signers_for
from loadgen.recorder import Orders
from tests.helpers.in_process.one_node import OneNode
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.misbehaving import BODY, BOMB_BYTES, WAYS, Way, bomb, serving

SHORT_S = 0.2
LONG_S = 20.0
HANG_S = 60.0
"""A user without a deadline would never return from a server that never ends."""


class Scene(NamedTuple):
    """Servers that all answer in one way, and the timeout of users that read the body."""

    url: str
    unix_socket: str
    timeout_s: float

    @property
    def question(self) -> dict[str, object]:
        return {"http": self.url, "body": "ready", "timeout": f"{self.timeout_s}s"}


def probe(scene: Scene) -> bool:
    return not objection(Question.model_validate(scene.question), ProbeTarget())


def health_check(scene: Scene) -> bool:
    node = OneNode(health=scene.question)
    node.poll()
    return not node.trouble


def leader_check(scene: Scene) -> bool:
    node = OneNode(leader=scene.question)
    node.poll()
    return node.leads


def url_load(scene: Scene) -> bool:
    return urls.reply_to(scene.url, Orders(run="", nodes=[], timeout_s=scene.timeout_s)).error is None


def prometheus(scene: Scene) -> bool:
    with suppress(UnreadableSource):
        assert Prometheus(scene.url, limit_s=scene.timeout_s).values(0.0) == [1.0]
        return True
    return False


def dynamodb_load(scene: Scene) -> bool:
    addresses = (Address.of(scene.url),)
    caller = LoadClient(addresses, signers_for(addresses, "AK", "SK", "local-1"), Timeouts(LONG_S, scene.timeout_s))
    with closing(caller), suppress(MaybeSent):
        assert caller.call(0, "GetItem", b"{}").body == BODY
        return True
    return False


def dynamodb_set_up(scene: Scene) -> bool:
    with suppress(table.TableFailed):
        assert table.Admin([scene.url], "AK", "SK", "local-1").call("ListTables", {})[1]["state"] == "ready"
        return True
    return False


def cluster_up(scene: Scene) -> bool:
    return up.refused(SimpleNamespace(access_key="AK", secret_key="SK", region="local-1"), scene.url) is None


def embedded_cluster(scene: Scene) -> bool:
    cluster = SimpleNamespace(id="one", ways=SimpleNamespace(desk=urlsplit(scene.url).port, token="token"))
    with suppress(RuntimeFailed):
        assert embedded.EmbeddedCluster.ask(cluster, "GET", "/")["state"] == "ready"
        return True
    return False


def docker_engine(scene: Scene) -> bool:
    with suppress(OSError):
        assert engine.ask(scene.unix_socket, "/info")["state"] == "ready"
        return True
    return False


def notification(scene: Scene) -> bool:
    return request(scene.url, b"{}", {}, scene.timeout_s).ok


def observer(scene: Scene) -> bool:
    return observers._answers(scene.url)


def bucket_region(scene: Scene) -> bool:
    return bucket.region_of_bucket(scene.url) == "local-1"


def kubernetes_worker(scene: Scene) -> bool:
    with suppress(OSError):
        worker.api_request("PATCH", "/scale", {})
        return True
    return False


User = Callable[[Scene], bool]
NEED_THE_BODY: tuple[User, ...] = (
    probe,
    health_check,
    leader_check,
    url_load,
    prometheus,
    dynamodb_load,
    dynamodb_set_up,
    cluster_up,
    embedded_cluster,
    docker_engine,
)
NEED_THE_HEAD: tuple[User, ...] = (notification, observer, bucket_region, kubernetes_worker)
TIMEOUTS = (
    (table, "CALL_TIMEOUT_S"),
    (up, "CALL_TIMEOUT_S"),
    (embedded, "ANSWER_S"),
    (engine, "ASK_TIMEOUT_S"),
)
HEAD_TIMEOUTS = (
    (observers, "ANSWER_S"),
    (bucket, "ANSWER_S"),
    (worker, "API_S"),
)


@pytest.fixture
def scene(way: Way, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Scene]:
    timeout_s = SHORT_S if way.slow else LONG_S
    # Users that never read the body must accept a good head at once. A short timeout would only fail them if busy.
    head_timeout_s = timeout_s if way.broken == "head" else LONG_S
    for module, name in TIMEOUTS:
        monkeypatch.setattr(module, name, timeout_s)
    for module, name in HEAD_TIMEOUTS:
        monkeypatch.setattr(module, name, head_timeout_s)
    home = tmp_path_factory.mktemp("web")
    authority, tls = certificate(home)
    authority.rename(home / "ca.crt")
    Path(home, "token").write_text("token")
    monkeypatch.setattr(worker, "ACCOUNT", home)
    monkeypatch.setenv("no_proxy", "*")
    with (
        serving(way.script) as plain,
        serving(way.script, tls=tls) as secure,
        serving(way.script, unix=home / "socket") as local,
    ):
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(urlsplit(secure.url).port))
        yield Scene(plain.url, local.url, timeout_s)


def started(user: User, scene: Scene) -> Future[bool]:
    result: Future[bool] = Future()

    def run() -> None:
        try:
            result.set_result(user(scene))
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return result


@pytest.mark.parametrize("way", WAYS.values(), ids=WAYS)
def test_each_user_accepts_an_answer_only_if_all_that_it_needs_is_right(way: Way, scene: Scene) -> None:
    expected = dict.fromkeys(NEED_THE_BODY, not way.broken) | dict.fromkeys(NEED_THE_HEAD, way.broken != "head")
    if way is WAYS["reset in the body"]:
        del expected[docker_engine]  # a Unix socket has no reset
    results = {user: started(user, scene) for user in expected}
    wrong = {}
    for user, result in results.items():
        try:
            if result.result(HANG_S) != expected[user]:
                wrong[user.__name__] = "refused it" if expected[user] else "accepted it"
        except Exception as error:
            wrong[user.__name__] = repr(error)
    assert wrong == {}


@pytest.mark.parametrize("way", [WAYS["closed at once"]._replace(slow=True)], ids=["short timeouts"])
def test_no_user_allows_itself_more_than_its_timeout(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    deadline = Mock(wraps=Deadline)
    monkeypatch.setattr(client, "Deadline", deadline)
    users = {*NEED_THE_BODY, *NEED_THE_HEAD} - {dynamodb_load, dynamodb_set_up}  # these have a client of their own
    for user in users:
        deadline.reset_mock()
        user(scene)
        assert max(call.args[0] for call in deadline.call_args_list) <= SHORT_S, user.__name__


@pytest.mark.parametrize("way", [Way(bomb, "body")], ids=["bomb"])
def test_no_user_unfolds_a_decompression_bomb_in_its_memory(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client.Response.read, "__defaults__", (1 << 20,))
    monkeypatch.setattr(responses, "BODY_BYTES_MAX", 1 << 20)
    tracemalloc.start()
    try:
        for user in NEED_THE_BODY:
            assert user(scene) == (user is url_load), user.__name__  # which keeps nothing of what it reads
            _, peak_bytes = tracemalloc.get_traced_memory()
            assert peak_bytes < BOMB_BYTES / 2, user.__name__
    finally:
        tracemalloc.stop()
