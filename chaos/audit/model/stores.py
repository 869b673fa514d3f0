"""Recognizes data stores by image and protocol, and knows their logins and the settings that sync every write. Pure.

An audit knows those that have a shipped client, and some that have none.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence

from loadgen.clients import SHIPPED
from loadgen.clients.base import Container, Greeting, Login, StoreClient

WITHOUT_CLIENT = {
    "other": "mongo(db)?|cassandra|(elastic|open)search|(cp-)?kafka|minio|clickhouse(-server)?|couchdb|influxdb|neo4j",
}
"""A pattern for the images of each kind."""


def client_of(kind: str) -> type[StoreClient]:
    """The client of a kind of store. For one without a client it is the base class, whose attributes are defaults."""
    return SHIPPED.get(kind, StoreClient)


def images() -> dict[str, str]:
    """A pattern for the images of each kind of store."""
    return {client.name: client.images for client in SHIPPED.values()} | WITHOUT_CLIENT


def greetings() -> dict[str, Greeting]:
    """How to recognise each kind of store on a port."""
    return {client.name: client.greeting for client in SHIPPED.values()}


def image_name(image: str) -> str:
    """An image's name without registry, owner, tag and digest."""
    without_digest = image.partition("@")[0]
    name_and_tag = without_digest.rpartition("/")[2]
    return name_and_tag.partition(":")[0]


def kind_by_image(image: str) -> str:
    """The kind of store that an image has; empty if it is none that an audit knows."""
    name = image_name(image)
    for kind, pattern in images().items():
        if re.fullmatch(pattern, name):
            return kind
    return ""


def identify(by_image: str, protocols: Mapping[int, str]) -> tuple[str, int]:
    """The kind of store in a container, if any, and its main port, from what answers on its ports; 0 if it has none.

    A known image wins, because some stores also speak the protocols of others.
    """
    possible = [by_image] if by_image else images()
    for port, protocol in protocols.items():
        if protocol in possible:
            return protocol, port
    return by_image, next(iter(protocols), 0)


def safe_command(kind: str, command: Sequence[str]) -> list[str] | None:
    """The server's command with settings that sync every write; None if it is a script, which may ignore them."""
    if not command:
        return None
    client = client_of(kind)
    # An image's entry point hands a command that begins with an option to the server.
    if command[0].startswith("-") or re.fullmatch(rf"(.*/)?({client.programs})", command[0]):
        return [*command, *client.safe_arguments]
    return None


def made_safe(kind: str, setting: str) -> str:
    """An unsafe ``name=value``, with the value that syncs every write."""
    name = setting.partition("=")[0]
    return f"{name}={client_of(kind).safe_values.get(name, 'on')}"


def logins(kind: str, variable: Callable[[str], str], command: Sequence[str]) -> Iterator[Login]:
    """The logins to try, the most privileged first. ``variable`` reads the container's environment."""
    yield from client_of(kind).logins(Container(variable, command))
    yield Login()
