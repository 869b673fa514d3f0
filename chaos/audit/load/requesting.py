"""Requests URLs of an audit's private copy from this process, to see whether they work or to wait until they do."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart import Node
from blackstart._shared import timekeeping
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.copy.startup import PATIENCE_S
from chaos.audit.judging.errors import is_client_error
from chaos.audit.model.layout import Traffic, role_of
from loadgen import urls
from loadgen.recorder import Orders

POLL_S = 0.5
PAGE_TRIALS = 3


def orders_for(sandbox: Sandbox, traffic: Traffic) -> Orders:
    """They hold until a container starts again, and may get another address."""
    nodes = [Node(name, first.address, "", role_of(name)) for name, (first, *_) in sandbox.running().items()]
    return Orders(run="", nodes=nodes, ports=traffic.destinations(), aliases=list(traffic.aliases), host=traffic.host)


def _replies(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, urls.Reply]:
    """Request each URL once."""
    if not wanted:
        return {}
    orders = orders_for(sandbox, traffic)
    replies = timekeeping.at_once(lambda url: sandbox.transport.reply_to(url, orders), wanted)
    return dict(zip(wanted, replies, strict=True))


def errors_at(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Request each URL once, and return the errors of those that do not work."""
    return {url: reply.error for url, reply in _replies(sandbox, traffic, wanted).items() if reply.error}


def await_urls(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Wait until each URL has worked once; return the errors of those that have not."""
    errors = dict.fromkeys(wanted, "")
    for _ in sandbox.attempts(PATIENCE_S, POLL_S):
        errors = errors_at(sandbox, traffic, list(errors))
        # A client error is the application's own answer, which waiting does not change.
        if all(map(is_client_error, errors.values())):
            break
        sandbox.say("waiting for the routes to answer")
    return errors


def await_load(sandbox: Sandbox, traffic: Traffic) -> dict[str, str]:
    """Like :func:`await_urls`, for a load that has worked before. Of a journey, only the host is awaited."""
    if traffic.host and not traffic.urls:
        await_urls(sandbox, traffic, [f"{traffic.host}/"])
    return await_urls(sandbox, traffic, traffic.urls)


def redirects_at(sandbox: Sandbox, traffic: Traffic, wanted: Sequence[str]) -> dict[str, str]:
    """Request each URL once, and return the answers of those that redirect."""
    return {url: reply.redirect for url, reply in _replies(sandbox, traffic, wanted).items() if reply.redirect}


def pages_of(sandbox: Sandbox, traffic: Traffic) -> list[str]:
    """The load's URLs that do not redirect at present, not even now and then."""
    pages = list(traffic.urls)
    for _ in range(PAGE_TRIALS):
        redirects = redirects_at(sandbox, traffic, pages)
        pages = [url for url in pages if url not in redirects]
    return pages


def await_pages(sandbox: Sandbox, traffic: Traffic, pages: Sequence[str]) -> dict[str, str]:
    """Wait until URLs no longer redirect, as they may during a start. Returns the lasting redirects by route."""
    redirects = dict.fromkeys(pages, "")
    for _ in sandbox.attempts(PATIENCE_S, POLL_S):
        redirects = redirects_at(sandbox, traffic, list(redirects))
        if not redirects:
            break
        sandbox.say("waiting for the routes to stop redirecting")
    routes = urls.routes_of(list(traffic.urls))
    return {route: redirects[url] for route, url in routes.items() if url in redirects}
