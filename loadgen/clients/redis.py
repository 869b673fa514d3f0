"""The built-in load client for Redis and Valkey, through redis-py."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, ClassVar

from blackstart import Node
from loadgen.clients.base import (
    PING,
    TABLE,
    TIMEOUT_S,
    Consumer,
    Container,
    Greeting,
    Login,
    Persistence,
    StoreClient,
    Usage,
)

SWAP = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) return 1 end return 0"
BLOCKING = {"blpop", "brpop", "blmove", "blmpop", "brpoplpush", "bzpopmin", "bzpopmax", "bzmpop", "xread", "xreadgroup"}
CONSUMING = BLOCKING | {"lpop", "rpop", "lmove", "lmpop", "rpoplpush", "zpopmin", "zpopmax", "zmpop"}
QUEUEING = CONSUMING | {"lpush", "rpush", "xadd", "xgroup"}
STRUCTURING = {"hset", "hmset", "hsetnx", "hincrby", "sadd", "zadd", "zincrby", "append", "json.set"}
MESSAGING = {"publish", "spublish", "subscribe", "psubscribe", "ssubscribe"}
KEYLESS = MESSAGING | {
    "auth", "client", "command", "config", "dbsize", "echo", "exec", "hello", "info", "latency", "monitor", "multi",
    "ping", "pubsub", "punsubscribe", "quit", "select", "slowlog", "sunsubscribe", "time", "unsubscribe",
}  # fmt: skip
OWN = {"del", "exists", "scan", "set"}
"""The commands on keys that this client has sent by the time it is asked for the server's usage."""
WATCH_S = 1.0
MONITORED = re.compile(rb'\S+ \[\d+ (\S+?)(?::(\d+))?\] "(\w+)"')
"""The sender's address and port, and the command, in a line of MONITOR."""
REFUSAL = re.compile(r"(OOM )?command not allowed when|MISCONF|NOREPLICAS|(MASTERDOWN )?Link with MASTER|WRONGTYPE")
"""The driver removes the codes that it knows."""


class Redis(StoreClient):
    """The shipped client for Redis and Valkey."""

    name = "redis"
    driver = "redis"
    extra = "redis"
    defaults: ClassVar = {"port": "6379", "user": "", "database": "0"}
    images = "redis|valkey|redis-stack(-server)?|keydb"
    greeting = Greeting(PING, rb"\+PONG|-(NOAUTH|DENIED|LOADING|MISCONF)")
    programs = "(redis|valkey|keydb)-server"
    safe_arguments = ("--appendonly", "yes", "--appendfsync", "always")
    safe_values: ClassVar = {"appendonly": "yes", "appendfsync": "always"}
    is_often_a_cache = True

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        prefixes = ("REDIS", "VALKEY")
        arguments = [*container.command, container.first(prefixes, "ARGS", "EXTRA_FLAGS")]
        yield Login(password=_requirepass(arguments, container))
        yield Login(password=container.first(prefixes, "PASSWORD"))

    @classmethod
    def is_set_up_to_last(cls, persistence: Persistence) -> bool:
        is_known = bool(persistence.directory)
        return is_known and "appendonly=no" not in persistence.unsafe

    def open(self, node: Node) -> None:
        import redis
        from redis.backoff import NoBackoff
        from redis.retry import Retry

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

    def close(self) -> None:
        self.connection.close()

    def is_refusal(self, error: Exception) -> bool:
        import redis

        # Not every error reply: a proxy also answers with one when its own request has timed out.
        known = (redis.ReadOnlyError, redis.BusyLoadingError, redis.exceptions.NoPermissionError)
        return isinstance(error, known) or (isinstance(error, redis.ResponseError) and bool(REFUSAL.match(str(error))))

    def read(self, key: str) -> str | None:
        value: str | None = self.connection.get(key)
        return value

    def write(self, key: str, value: str) -> None:
        self.connection.set(key, value)

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        return bool(self.connection.eval(SWAP, 1, key, expected, value))

    def append(self, key: str, value: str) -> None:
        self.connection.append(key, value)

    def increment(self, key: str) -> int:
        return int(self.connection.incr(key))

    def persistence(self) -> Persistence:
        import redis

        try:
            found = self.connection.config_get()
        except redis.ResponseError:  # CONFIG is often disabled
            return Persistence()
        unsafe = tuple(
            f"{name}={found[name]}" for name, value in self.safe_values.items() if found.get(name, value) != value
        )
        has_limit = found.get("maxmemory", "0") != "0"  # without one, the policy never applies
        evicts = has_limit and "allkeys" in found.get("maxmemory-policy", "")
        return Persistence(found.get("dir", ""), unsafe, evicts)

    def usage(self) -> Usage:
        self.connection.delete(TABLE)
        received = {name.removeprefix("cmdstat_").partition("|")[0] for name in self.connection.info("commandstats")}
        # A command that blocks may be counted only when it ends.
        received.update(client["cmd"].partition("|")[0] for client in self.connection.client_list())
        databases = self.connection.info("keyspace").values()
        expiring = sum(database["expires"] for database in databases)
        return Usage(
            queue_commands=tuple(sorted(map(str.upper, received & QUEUEING))),
            structure_commands=tuple(sorted(map(str.upper, received & STRUCTURING))),
            lasting_keys=sum(database["keys"] for database in databases) - expiring,
            expiring_keys=expiring + self.connection.info("stats")["expired_keys"],
            has_sessions=bool(self.connection.scan(match="*[Ss][Ee][Ss][Ss][:Ii]*", count=1000)[1]),
            only_passes_messages=self._only_passes_messages(received),
        )

    def _only_passes_messages(self, received: set[str]) -> bool:
        commands = received - {"NULL"}  # of a connection that has sent nothing yet
        if not commands & MESSAGING or commands - KEYLESS - OWN:
            return False
        # Sentinels find each other through a channel of the store that they watch.
        return not self.connection.pubsub_channels("__sentinel__:*")

    def consumers(self, execute: Callable[[Sequence[str]], str]) -> set[Consumer]:
        found = self._polling()
        for client in self.connection.client_list():
            if "b" in client["flags"] and client["cmd"] in BLOCKING:
                address, _, port = client["addr"].rpartition(":")
                found.add(Consumer(address, int(port), waiting=1))
        return found

    def _polling(self) -> set[Consumer]:
        """The clients that ask for a job within :data:`WATCH_S`."""
        found = set()
        sender = Consumer("")
        deadline = time.monotonic() + WATCH_S
        with self.connection.monitor() as monitor:
            stream = monitor.connection
            while (left_s := deadline - time.monotonic()) > 0 and stream.can_read(left_s):
                line = MONITORED.match(stream.read_response(disable_decoding=True))
                if line is None:
                    continue
                if line[1] != b"lua":  # a script's commands follow the one that has started it
                    sender = Consumer(line[1].decode(), int(line[2] or 0))
                if line[3].decode().lower() in CONSUMING:
                    found.add(sender)
        return found

    def sync_every_write(self) -> None:
        # Not appendonly: after the power cut, the server would start without reading that file.
        self.connection.config_set("appendfsync", "always")

    def empty(self) -> None:
        self.connection.flushall()


def _requirepass(arguments: list[str], container: Container) -> str:
    """The password among the server's arguments, or in a shell script that is one of them."""
    if "--requirepass" in arguments[:-1]:
        return arguments[arguments.index("--requirepass") + 1]
    in_script = re.search(r"""--requirepass +(?:"([^"]*)"|'([^']*)'|(\S+))""", " ".join(arguments))
    if in_script is None:
        return ""
    text = "".join(in_script.groups(""))
    return re.sub(r"\$\{?(\w+)(?:[:?][^}]*)?\}?", lambda use: container.variable(use[1]), text)
