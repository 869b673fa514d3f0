"""The built-in load client for Memcached, through pymemcache."""

from __future__ import annotations

from typing import Any, ClassVar

from blackstart import DidNotHappen, Node
from loadgen.clients.base import PING, TIMEOUT_S, Greeting, StoreClient


class Memcached(StoreClient):
    """The shipped client for Memcached."""

    name = "memcached"
    driver = "pymemcache"
    extra = "memcached"
    defaults: ClassVar = {"port": "11211"}
    images = "memcached"
    greeting = Greeting(PING, rb"ERROR\r\n")
    is_in_memory = True

    def open(self, node: Node) -> None:
        from pymemcache import Client

        # By default the driver does not wait for the answer to a write, and would acknowledge it by itself.
        self.connection: Any = Client(
            (node.address, self.port), connect_timeout=TIMEOUT_S, timeout=TIMEOUT_S, default_noreply=False
        )
        self.connection.version()  # connects

    def close(self) -> None:
        self.connection.close()

    def is_refusal(self, error: Exception) -> bool:
        from pymemcache import MemcacheClientError

        # Not the server's errors: a write for which it has no memory removes the old value.
        return isinstance(error, MemcacheClientError)

    def read(self, key: str) -> str | None:
        value: bytes | None = self.connection.get(key)
        return None if value is None else value.decode()

    def write(self, key: str, value: str) -> None:
        if not self.connection.set(key, value):
            raise DidNotHappen("NOT_STORED")

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        # The server compares versions, not values. After a conflict the next read tells whether the value has changed.
        while True:
            found, version = self.connection.gets(key)
            if found != expected.encode():
                return False
            if self.connection.cas(key, value, version):
                return True

    def append(self, key: str, value: str) -> None:
        # Only a key that exists can be appended to, and another client may create it at the same moment.
        while not self.connection.append(key, value):
            if self.connection.add(key, value):
                return
