"""Endpoint addresses and request timeouts."""

from __future__ import annotations

import ipaddress
import json
import re
import socket
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

PORTS: Final = {"http": 80, "https": 443}
_AWS = re.compile(r"\.(amazonaws\.com(\.cn)?|api\.aws|api\.amazonwebservices\.com\.cn)$")
_REGION = re.compile(r"[a-z]{2,4}(-[a-z]+)+-\d")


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
    """A parsed endpoint URL. Without an ``ip``, its host name is resolved for each connection."""

    url: str
    host: str
    port: int
    tls: bool = False
    ip: str = ""
    family: int = 0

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
            version = ipaddress.ip_address(parts.hostname).version
        except ValueError:
            return address
        return replace(address, ip=parts.hostname, family=int(socket.AF_INET6 if version == 6 else socket.AF_INET))

    @classmethod
    def of(cls, url: str) -> Address:
        """Parse a URL and resolve its host once, so that no operation waits for DNS. Raises :class:`ValueError`."""
        address = cls.parse(url)
        if address.ip:
            return address
        try:
            return address.at(socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM))
        except OSError as error:
            raise ValueError(f"endpoint {url!r}: cannot resolve {address.host}: {error}") from error

    def at(self, found: Sequence[tuple[Any, ...]]) -> Address:
        """A copy of this endpoint address with the first IP address of a DNS lookup's results."""
        family, _, _, _, place = found[0]
        return replace(self, ip=str(place[0]), family=int(family))

    @property
    def host_header(self) -> str:
        """The Host header: with the port unless it is the scheme's own."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == PORTS["https" if self.tls else "http"] else f"{host}:{self.port}"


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
    """Whether a host is one of AWS's."""
    return _AWS.search(host.lower()) is not None


def region_of(host: str) -> str:
    """The region in the name of an AWS endpoint; empty for any other host."""
    labels = host.lower().split(".") if on_aws(host) else ()
    return next((label for label in labels if _REGION.fullmatch(label)), "")
