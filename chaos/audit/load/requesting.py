"""Requests URLs of an audit's private copy from this process, to see whether they work or to wait until they do."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import partial

from blackstart import Node
from chaos.audit.copy.startup import PATIENCE_S
from chaos.audit.docker.sandbox import Sandbox, address_of
from chaos.audit.model.layout import Traffic, role_of
from chaos.machines.docker import engine
from loadgen import urls
from loadgen.recorder import Orders

POLL_S = 0.5
PAGE_TRIALS = 3


def orders_for(sandbox: Sandbox, traffic: Traffic) -> Orders:
    """They hold until a container starts again, and may get another address."""
    nodes = [Node(name, address_of(first), "", role_of(name)) for name, (first, *_) in sandbox.running().items()]
    return Orders(run="", nodes=nodes, ports=traffic.destinations(), aliases=list(traffic.aliases), host=traffic.host)


def errors_at(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Request each URL once, and return the errors of those that do not work."""
    results = engine.at_once(partial(urls.get, orders=orders_for(sandbox, traffic)), wanted)
    return {url: error for url, error in zip(wanted, results, strict=True) if error}


def await_urls(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Wait until the URLs work; return the errors of those that do not."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        errors = errors_at(sandbox, traffic, wanted)
        # A client error is the application's own answer, which waiting does not change.
        if all(error.startswith("HTTP 4") for error in errors.values()) or time.monotonic() > deadline:
            return errors
        sandbox.say("waiting for the routes to answer")
        sandbox.sleep(POLL_S)


def await_load(sandbox: Sandbox, traffic: Traffic) -> dict[str, str]:
    """Like :func:`await_urls`, for a load that has worked before. Of a journey, only the host is awaited."""
    if traffic.host and not traffic.urls:
        await_urls(sandbox, traffic, [f"{traffic.host}/"])
    return await_urls(sandbox, traffic, traffic.urls)


def redirects_at(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Request each URL once, and return the answers of those that redirect."""
    if not wanted:
        return {}
    replies = engine.at_once(partial(urls.reply_to, orders=orders_for(sandbox, traffic)), wanted)
    return {url: reply.redirect for url, reply in zip(wanted, replies, strict=True) if reply.redirect}


def pages_of(sandbox: Sandbox, traffic: Traffic) -> list[str]:
    """The load's URLs that do not redirect at present, not even now and then."""
    pages = list(traffic.urls)
    for _ in range(PAGE_TRIALS):
        redirects = redirects_at(sandbox, traffic, pages)
        pages = [url for url in pages if url not in redirects]
    return pages


def await_pages(sandbox: Sandbox, traffic: Traffic, pages: Sequence[str]) -> dict[str, str]:
    """Wait until URLs no longer redirect, as they may during a start. Returns the lasting redirects by route."""
    deadline = time.monotonic() + PATIENCE_S
    redirects = redirects_at(sandbox, traffic, pages)
    while redirects and time.monotonic() < deadline:
        sandbox.say("waiting for the routes to stop redirecting")
        sandbox.sleep(POLL_S)
        redirects = redirects_at(sandbox, traffic, list(redirects))
    routes = urls.routes_of(list(traffic.urls))
    return {route: redirects[url] for route, url in routes.items() if url in redirects}
