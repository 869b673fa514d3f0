"""Connects to the Kubernetes API server through an HTTP, HTTPS or SOCKS5 proxy, as ``kubectl`` does."""

from __future__ import annotations

import ipaddress
from base64 import b64encode
from typing import Any
from urllib.parse import unquote, urlsplit

from chaos.kubernetes.credentials import CredentialsError

PORTS = {"http": 80, "https": 443, "socks5": 1080}


class Proxy:
    """An HTTP, HTTPS or SOCKS5 proxy through which the Kubernetes API server is reached.

    ``url`` is a kubeconfig's ``proxy-url``, or comes from the environment. It may hold a password.
    """

    def __init__(self, url: str) -> None:
        self._parts = parts = urlsplit(url if "://" in url else f"http://{url}")
        self._scheme = parts.scheme.replace("socks5h", "socks5")
        if self._scheme not in PORTS or not parts.hostname:
            raise CredentialsError("its proxy must be a URL that begins with http, https or socks5")
        self._port = parts.port or PORTS[self._scheme]
        self._login = (unquote(parts.username), unquote(parts.password or "")) if parts.username else None

    def configure(self, configuration: Any) -> None:
        """Set it in the official client, which would resolve names here, and send no password to an HTTP proxy."""
        configuration.no_proxy = None
        if self._scheme == "socks5":
            configuration.proxy = self._parts._replace(scheme="socks5h").geturl()
            return
        configuration.proxy = f"{self._scheme}://{self._parts.netloc.rpartition('@')[2]}"
        if self._login is not None:
            token = b64encode(":".join(self._login).encode()).decode()
            configuration.proxy_headers = {"Proxy-Authorization": f"Basic {token}"}

    def websocket_options(self) -> dict[str, Any]:
        """The same for websocket-client."""
        if self._scheme == "https":
            raise CredentialsError("streams cannot go through a proxy with https; use one with http or socks5")
        return {
            "proxy_type": "socks5h" if self._scheme == "socks5" else "http",
            "http_proxy_host": self._parts.hostname,
            "http_proxy_port": self._port,
            "http_proxy_auth": self._login,
            "http_no_proxy": ["-"],  # no host; it would else read no_proxy, which does not apply to this proxy
        }


def is_local(url: str) -> bool:
    host = urlsplit(url).hostname or ""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
