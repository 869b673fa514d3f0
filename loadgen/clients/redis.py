"""Redis and Valkey, through redis-py."""

from __future__ import annotations

from typing import Any, ClassVar

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from blackstart import Node
from loadgen.clients.base import TABLE, TIMEOUT_S, Persistence, StoreClient

SWAP = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0"


class Redis(StoreClient):
    defaults: ClassVar = {"port": "6379", "user": "", "database": "0"}

    def open(self, node: Node) -> None:
        self.connection: Any = redis.Redis(
            node.address,
            self.port,
            int(self.setting("database")),
            username=self.setting("user") or None,
            password=self.password or None,
            socket_timeout=TIMEOUT_S,
            retry=Retry(NoBackoff(), 0),
            protocol=2,
            decode_responses=True,
        )
        self.connection.exists(TABLE)  # connects; unlike PING, it works while the disk is full

    def read(self, key: str) -> str | None:
        value: str | None = self.connection.get(key)
        return value

    def write(self, key: str, value: str) -> None:
        self.connection.set(key, value)

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return bool(self.connection.eval(SWAP, 1, key, expected, value))

    def append(self, key: str, value: str) -> None:
        self.connection.append(key, value)

    def persistence(self) -> Persistence:
        try:
            found = self.connection.config_get()
        except redis.ResponseError:  # CONFIG is often disabled
            return Persistence()
        safe = {"appendonly": "yes", "appendfsync": "always"}
        unsafe = tuple(f"{name}={found[name]}" for name, value in safe.items() if found.get(name, value) != value)
        saves = found.get("appendonly") == "yes" or found.get("save")
        return Persistence(found.get("dir", ""), unsafe, not saves or "allkeys" in found.get("maxmemory-policy", ""))

    def sync_every_write(self) -> None:
        # Not appendonly: after the power cut, the server would start without reading that file.
        self.connection.config_set("appendfsync", "always")
