"""The built-in load client for etcd 3.4 or newer, through etcd3gw."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterator
from typing import Any, ClassVar

from blackstart import Node, Replaced
from blackstart.client import BadClient
from loadgen.clients.base import GET_VERSION, TIMEOUT_S, Container, Greeting, Login, StoreClient

READS = ("linearizable", "serializable")
REFUSALS = ("etcdserver: too many requests", "etcdserver: permission denied", "raft proposal dropped")
"""Errors from before a proposal. After a timeout or a change of leader, a write may still be committed."""


class Etcd(StoreClient):
    """The shipped client for etcd."""

    name = "etcd"
    driver = "etcd3gw.client"
    extra = "etcd"
    defaults: ClassVar = {"port": "2379", "user": "root", "reads": "linearizable"}
    images = "etcd"
    greeting = Greeting(GET_VERSION, rb'HTTP/.*"etcdserver"')

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        yield Login(password=container.variable("ETCD_ROOT_PASSWORD"))

    def open(self, node: Node) -> None:
        from etcd3gw.client import Etcd3Client

        if self.setting("reads") not in READS:
            raise BadClient(f"the setting 'reads' is {' or '.join(READS)}, not '{self.setting('reads')}'")
        etcd = self.etcd = Etcd3Client(node.address, self.port, timeout=TIMEOUT_S, api_path="/v3/")
        etcd.session.trust_env = False  # no proxy
        if self.password:
            login = {"name": self.setting("user"), "password": self.password}
            etcd.session.headers["Authorization"] = etcd.post(etcd.get_url("/auth/authenticate"), json=login)["token"]
        etcd.status()

    def close(self) -> None:
        self.etcd.session.close()

    def is_refusal(self, error: Exception) -> bool:
        answer = getattr(error, "detail_text", None) or ""
        return any(refusal in answer for refusal in REFUSALS)

    def read(self, key: str) -> str | None:
        found = self._call("range", key=_encoded(key), serializable=self.setting("reads") == "serializable")
        return _value_of(next(iter(found.get("kvs", ())), None))

    def write(self, key: str, value: str) -> Replaced:
        answer = self._call("put", key=_encoded(key), value=_encoded(value), prev_kv=True)
        return Replaced(_value_of(answer.get("prev_kv")))

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return self.etcd.replace(key, expected, value)

    def _call(self, method: str, **body: object) -> Any:
        return self.etcd.post(self.etcd.get_url(f"/kv/{method}"), json=body)


def _encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


def _value_of(pair: dict[str, str] | None) -> str | None:
    return b64decode(pair["value"]).decode() if pair else None
