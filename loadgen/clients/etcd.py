"""etcd 3.4 or newer, through etcd3gw."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from blackstart import Node
from loadgen.clients.base import GET_VERSION, TIMEOUT_S, Container, Greeting, Login, StoreClient


class Etcd(StoreClient):
    name = "etcd"
    driver = "etcd3gw.client"
    extra = "etcd"
    defaults: ClassVar = {"port": "2379", "user": "root"}
    images = "etcd"
    greeting = Greeting(GET_VERSION, rb'HTTP/.*"etcdserver"')

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        yield Login(password=container.variable("ETCD_ROOT_PASSWORD"))

    def open(self, node: Node) -> None:
        from etcd3gw.client import Etcd3Client

        etcd = self.etcd = Etcd3Client(node.address, self.port, timeout=TIMEOUT_S, api_path="/v3/")
        etcd.session.trust_env = False  # no proxy
        if self.password:
            login = {"name": self.setting("user"), "password": self.password}
            etcd.session.headers["Authorization"] = etcd.post(etcd.get_url("/auth/authenticate"), json=login)["token"]
        etcd.status()

    def read(self, key: str) -> str | None:
        return next((value.decode() for value in self.etcd.get(key)), None)

    def write(self, key: str, value: str) -> None:
        self.etcd.put(key, value)

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return self.etcd.replace(key, expected, value)
