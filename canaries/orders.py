"""The configuration of the canary for services other than DynamoDB.

It has secrets, so it is on disk only until the canary has read it.
"""

from __future__ import annotations

import msgspec

from blackstart._shared.web.tls import USUAL, Tls


class Page(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """The settings for a URL that a canary requests: the request, and the status, headers and body that it expects."""

    name: str
    url: str
    method: str = "GET"
    headers: dict[str, str] = {}
    tls: Tls = USUAL
    statuses: tuple[int, ...] = ()
    """Empty for any of 2xx."""
    body: str | None = None
    wanted_headers: dict[str, str] = {}
    certificate_s: float | None = None
    """How long its certificate must still be valid; None for the default."""
    sent_body: str | None = None
    secrets: tuple[str, ...] = ()
    """To be masked in its answers."""
    what: str = ""
    """What it writes where, in words; empty if it only reads."""


class Port(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A TCP port that must accept connections."""

    name: str
    host: str
    port: int


class Writing(msgspec.Struct, frozen=True, kw_only=True):
    """The base of the settings for a service that the canary writes to."""

    name: str
    host: str
    what: str
    """What is written where, in words."""
    write_log: str
    """The file name of its write log."""
    ages_s: tuple[float, ...] = ()
    """When a sample of the writes is read again."""
    expires_s: float | None = None
    limit: int | None = None
    """How many writes may stay in the service for good."""


class JourneyOrders(Writing, frozen=True, kw_only=True, tag=True):
    """The settings for an application that the canary writes to with a journey."""

    source: str
    text: str
    variables: dict[str, str] = {}


class ClientOrders(Writing, frozen=True, kw_only=True, tag=True):
    """The settings for a data store that the canary writes to through a client."""

    client: str
    settings: dict[str, str] = {}
    password: str | None = None


Service = Page | Port | JourneyOrders | ClientOrders


class ServiceOrders(msgspec.Struct, frozen=True):
    """All services that the canary is to probe, and the directory of their write logs."""

    services: tuple[Service, ...]
    write_logs: str
    """Their directory."""
