"""Endpoint addresses and request timeouts."""

from __future__ import annotations

import ipaddress
import json
import re
import socket
import time
from base64 import b64encode
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, zip_longest
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from blackstart._shared.web.proxies import proxy_url_for

PORTS: Final = {"http": 80, "https": 443}
_DYNAMODB = re.compile(
    r"(?:^|\.)(?:dynamodb|ddb)(?:-fips)?\.([a-z]{2,4}(?:-[a-z]+)+-\d+)(?:\.vpce)?"
    r"\.(?:amazonaws\.(?:com|com\.cn|eu)|api\.aws|api\.amazonwebservices\.(?:com\.cn|eu))\.?$"
)


@dataclass(frozen=True, slots=True)
class Timeouts:
    """The connect and response timeouts of one request attempt, in seconds."""

    connect_s: float = 1.0
    answer_s: float = 3.0

    @property
    def attempt_s(self) -> float:
        return self.connect_s + self.answer_s


@dataclass(frozen=True, slots=True)
class Address:
    """A parsed endpoint URL. Without ``ips``, its host name is resolved for each connection."""

    url: str
    host: str
    port: int
    tls: bool = False
    ips: tuple[str, ...] = ()

    @classmethod
    def parse(cls, url: str) -> Address:
        """Parse ``http://host[:port]`` or ``https://host[:port]`` without resolving it. Raises :class:`ValueError`."""
        wanted = f"endpoint {url!r}: expected http://HOST:PORT or https://HOST:PORT"
        try:
            parts = urlsplit(url)
            port = parts.port
        except ValueError as error:
            raise ValueError(f"{wanted} ({error})") from error
        if parts.scheme not in PORTS or not parts.hostname:
            raise ValueError(wanted)
        if parts.path not in ("", "/") or parts.query or parts.fragment or "@" in parts.netloc:
            raise ValueError(f"{wanted}, and nothing else")
        address = cls(url, parts.hostname, port or PORTS[parts.scheme], parts.scheme == "https")
        try:
            ipaddress.ip_address(parts.hostname)
        except ValueError:
            return address
        return replace(address, ips=(parts.hostname,))

    @classmethod
    def of(cls, url: str) -> Address:
        """Parse a URL and resolve its host once, so that no operation waits for DNS. Raises :class:`ValueError`."""
        address = cls.parse(url)
        if proxy_for(address) or address.ips:
            return address
        try:
            return address.at(socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM))
        except OSError as error:
            raise ValueError(f"endpoint {url!r}: cannot resolve {address.host}: {error}") from error

    def at(self, found: Sequence[tuple[Any, ...]]) -> Address:
        """A copy of this endpoint address with the results of a DNS lookup, IPv6 and IPv4 in turn (RFC 8305)."""
        families: dict[int, list[str]] = {}
        for family, *_, place in found:
            families.setdefault(family, []).append(place[0])
        return replace(self, ips=tuple(dict.fromkeys(filter(None, chain(*zip_longest(*families.values()))))))

    @property
    def host_header(self) -> str:
        """The Host header: with the port unless it is the scheme's own."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == PORTS["https" if self.tls else "http"] else f"{host}:{self.port}"


@dataclass(frozen=True, slots=True)
class Proxy:
    """An HTTP proxy: its address, and the headers to send to it."""

    address: Address
    headers: str = field(repr=False)
    """With the password, if there is one."""


def proxy_for(address: Address) -> Proxy | None:
    """The proxy that AWS's tools would use. Raises :class:`ValueError` if its URL is invalid.

    Plain HTTP to an IP address or to localhost is never proxied, because that is how our own clusters are reached.
    """
    if not address.tls and address.host in (*address.ips, "localhost"):
        return None
    scheme = "https" if address.tls else "http"
    url = proxy_url_for(f"{scheme}://{address.host_header}")
    if not url:
        return None
    try:
        parts = urlsplit(url)
        login, _, place = parts.netloc.rpartition("@")
        header = f"proxy-authorization: Basic {b64encode(unquote(login).encode()).decode()}\r\n"
        return Proxy(Address.parse(f"{parts.scheme}://{place}"), header if login else "")
    except ValueError:  # its message may hold a part of the password
        raise ValueError(f"{scheme.upper()}_PROXY: expected http://[USER:PASSWORD@]HOST:PORT, or https://") from None


class Diversions:
    """Redirects connections from a router that a deployment restarts to another, by a file that acts as DNS."""

    TTL_S: Final = 0.1

    def __init__(self, path: str) -> None:
        self._path = Path(path)
        self._known: dict[str, str] = {}
        self._until = 0.0

    def ip_for(self, ip: str) -> str:
        """The IP address to connect to: the substitute for ``ip`` while that is diverted, else ``ip`` itself."""
        now = time.monotonic()
        if now >= self._until:
            self._until = now + self.TTL_S
            try:
                self._known = json.loads(self._path.read_bytes())
            except OSError:
                self._known = {}
        return self._known.get(ip, ip)


def on_aws(host: str) -> bool:
    """Whether a host is AWS's DynamoDB. Load balancers and machines have names in the same domains."""
    return bool(region_of(host))


def region_of(host: str) -> str:
    """The region in the name of an AWS endpoint; empty for any other host."""
    return found[1] if (found := _DYNAMODB.search(host.lower())) else ""
