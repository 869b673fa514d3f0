"""The base class of the built-in clients of data stores, and the types in which they describe a server to an audit."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import ClassVar, NamedTuple

from blackstart import Client

PASSWORD_VARIABLE = "BLACKSTART_CLIENT_PASSWORD"
"""A password is no setting, because settings are stored with the run."""
TABLE = "blackstart_load"
TIMEOUT_S = 5

PING = b"PING\r\n\r\n"
"""A request that most servers answer in their own way, if only with an error."""
HTTP_HEAD = b" HTTP/1.0\r\nHost: localhost\r\n"
GET_VERSION = b"GET /version" + HTTP_HEAD + b"\r\n"


class Greeting(NamedTuple):
    """How to recognise a server on a port: a harmless request, and a pattern for the start of its answer."""

    request: bytes
    answer: bytes
    needs_http: bool = False
    """Whether to send it only to a port that has answered another HTTP request."""


class Login(NamedTuple):
    """The user, password and database for logging in to a server. Empty fields stand for the client's defaults."""

    user: str = ""
    password: str = ""
    database: str = ""


class Container(NamedTuple):
    """The environment and command of a server's container, from which its logins are inferred."""

    variable: Callable[[str], str]
    """Reads its environment; empty for a variable that is not set."""
    command: Sequence[str]

    def first(self, prefixes: Sequence[str], *names: str) -> str:
        """The first of the variables ``PREFIX_NAME`` that has a value."""
        for prefix in prefixes:
            for name in names:
                if value := self.variable(f"{prefix}_{name}"):
                    return value
        return ""


class Persistence(NamedTuple):
    """How a server is configured to keep its data."""

    directory: str = ""
    unsafe: tuple[str, ...] = ()
    """The settings that let a power cut lose acknowledged writes, as ``name=value``."""
    evicts: bool = False
    """It drops any of its data when memory is short."""


class Volatile(NamedTuple):
    """Tables, queues or roles of one kind whose writes a power cut can lose, however the server is configured."""

    kind: str
    """Such as ``unlogged tables``."""
    names: Sequence[str]
    remedy: str


class Usage(NamedTuple):
    """Evidence of how applications use a server, which tells whether it is a cache, a queue or a store."""

    queue_commands: tuple[str, ...] = ()
    """The commands that it has received which hand out jobs, or add them."""
    structure_commands: tuple[str, ...] = ()
    """Those that change a part of a value, which could not simply be computed again."""
    lasting_keys: int = 0
    expiring_keys: int = 0
    """With those that have expired."""
    has_sessions: bool = False
    only_passes_messages: bool = False
    """Whether it is used to publish and subscribe, and nobody has even asked for a key."""


class Consumer(NamedTuple):
    """A worker's connection to a queue server, over which it takes jobs."""

    address: str
    port: int = 0
    waiting: int = 0
    """How many consumers wait for a job on it. With none, it has just asked for one, and may be closed by now."""


class StoreClient(Client):
    """The base class of the shipped clients, with all that an audit needs to know about their servers."""

    reusable_after_refusal = True

    name: ClassVar[str]
    """The kind of store, in an audit's results."""
    driver: ClassVar[str]
    """The module that it imports."""
    extra: ClassVar[str]
    """The extra of Blackstart that installs the driver."""
    defaults: ClassVar[Mapping[str, str]]
    """The settings that it takes."""
    workload: ClassVar[str] = "register"
    """Its workload, unless a target file names one."""

    has_table: ClassVar[bool] = False
    """Whether it creates :data:`TABLE` for its keys."""

    images: ClassVar[str]
    """A pattern for the names of the server's images."""
    greeting: ClassVar[Greeting]
    programs: ClassVar[str] = ""
    """A pattern for the names of the server's programs, which take :attr:`safe_arguments`."""
    safe_arguments: ClassVar[Sequence[str]] = ()
    """They make the server sync every write."""
    safe_values: ClassVar[Mapping[str, str]] = {}
    """The safe value of each setting in :attr:`Persistence.unsafe`, if it is not ``on``."""
    promises: ClassVar[Mapping[str, str]] = {}
    """What an audit expects of it, as fields of a target file, if that differs from the workload's strongest model."""
    can_have_volatile_objects: ClassVar[bool] = False
    """Whether an application can choose less durability than this client gets; see :meth:`volatile_objects`."""
    is_often_a_cache: ClassVar[bool] = False
    is_in_memory: ClassVar[bool] = False
    """Whether the server never has data on disk, and so is always a cache."""
    disk_retry_s: ClassVar[float] = 0.0
    """How long the server waits before it tries a full disk again."""
    is_queue: ClassVar[bool] = False
    """Whether the server is a queue, whatever it is sent."""
    recheck_s: ClassVar[float] = 0.5
    """How soon after its start, and how often, its container's health check may be run."""

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        """The logins that the server's usual images create, the most privileged first."""
        yield from ()

    @classmethod
    def is_set_up_to_last(cls, persistence: Persistence) -> bool:
        """Whether the settings of a server that is often a cache show that somebody wants its data kept."""
        return False

    def is_refusal(self, error: Exception) -> bool:
        """Whether an error is the server's answer that the operation has had no effect."""
        return False

    def setting(self, name: str) -> str:
        return self.settings.get(name, self.defaults[name])

    @property
    def port(self) -> int:
        return int(self.setting("port"))

    @cached_property
    def password(self) -> str:
        return os.environ.get(PASSWORD_VARIABLE, "")

    def persistence(self) -> Persistence:
        return Persistence()

    def volatile_objects(self, execute: Callable[[Sequence[str]], str]) -> Iterator[Volatile]:
        """The objects that applications have made less durable. ``execute`` runs a program beside the server."""
        yield from ()

    def usage(self) -> Usage:
        """For a server that is often a cache. What this client has written does not count."""
        return Usage()

    def consumers(self, execute: Callable[[Sequence[str]], str]) -> set[Consumer]:
        """Who takes jobs from the server, in a look of about a second. ``execute`` runs a program beside it."""
        return set()

    def sync_every_write(self) -> None:
        """Reconfigure the running server for durability, as far as it allows. Only for an audit's private copy."""

    def empty(self) -> None:
        """Remove all data that a restart would keep. Only for a cache in an audit's private copy."""
