"""Decides by ``HTTP_PROXY``, ``HTTPS_PROXY`` and ``NO_PROXY`` which proxy a request takes, for all our HTTP clients."""

from __future__ import annotations

import ipaddress
from contextlib import suppress
from urllib.parse import urlsplit


def proxy_url_for(url: str) -> str:
    """The URL of the proxy that the environment names for a URL, with a scheme; empty for a direct connection."""
    import urllib.request  # slow to import, and a load on our own clusters never asks

    wanted = urlsplit(url)
    settings = urllib.request.getproxies()
    proxy = settings.get(wanted.scheme)
    if not proxy:
        return ""
    host_and_port = wanted.netloc.rpartition("@")[2]
    if urllib.request.proxy_bypass(host_and_port) or _is_in_a_range(wanted.hostname or "", settings.get("no", "")):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _is_in_a_range(host: str, no_proxy: str) -> bool:
    """Whether a host is an address that an entry such as ``10.0.0.0/8`` or ``::1`` covers.

    As in curl, a name is not looked up for this: only the proxy may be able to.
    """
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    for entry in no_proxy.replace(",", " ").split():
        with suppress(ValueError):  # the entry is a name
            if address in ipaddress.ip_network(entry.replace("[", "").replace("]", ""), strict=False):
                return True
    return False
