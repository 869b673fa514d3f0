"""Probes a URL as a new visitor would, on a connection of its own, and checks the answer."""

from __future__ import annotations

import re
import socket
import ssl
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

from blackstart._shared.web.bodies import body_objection
from blackstart._shared.web.client import Response, exchange
from blackstart._shared.web.network import Deadline, connect_tcp
from blackstart._shared.web.timing import Stopwatch
from canaries.config import Endpoint
from canaries.orders import Page
from canaries.probing import Failure, Recorder, excerpt, network_failures
from loadgen.address import Address, proxy_for
from reports.phrases import moment

REDIRECTS: Final = (301, 302, 303, 307, 308)
KEEPING_METHOD: Final = (307, 308)
LOGIN: Final = re.compile(r"log.?in|sign.?in|oauth|/auth\b|/tokens?\b|/sessions?\b|passw|client_secret", re.IGNORECASE)
"""In the path or the body of a request."""
REDIRECTS_MAX: Final = 10
CERTIFICATE_S: Final = 14 * 86400.0
LIFETIME_SHARE: Final = 0.2
"""A certificate is renewed when about a third of its life is left, which for some is less than two weeks."""


def origin_of(url: str) -> Address:
    """Raises :class:`ValueError`."""
    parts = urlsplit(url)
    return Address.parse(f"{parts.scheme}://{parts.netloc}")


def _cookies_of(response: Response) -> dict[str, str]:
    """Their attributes do not matter, since a probe is short and stays at one host."""
    cookies = {}
    for header in response.headers.get_all("Set-Cookie", []):
        name, _, value = header.partition(";")[0].partition("=")
        cookies[name.strip()] = value.strip()
    return cookies


def _with_cookies(headers: Mapping[str, str], cookies: Mapping[str, str]) -> Mapping[str, str]:
    pairs = [f"{name}={value}" for name, value in cookies.items() if value]
    if not pairs:
        return headers
    given = [value for name, value in headers.items() if name.lower() == "cookie"]
    return {**headers, "Cookie": "; ".join(pairs + given)}


def _beginning_of(response: Response) -> str:
    # httpcore raises RuntimeError for a body that has been read, and was empty.
    with suppress(OSError, RuntimeError):
        if not response.beginning:
            next(response.pieces(), None)
    return response.decode(response.beginning)


class PageCanary:
    """A canary that requests a URL and checks the answer. ``limit_s`` covers a whole probe, with its redirects."""

    def __init__(self, page: Page, endpoint: Endpoint, recorder: Recorder, limit_s: float) -> None:
        self._page = page
        self._endpoint = endpoint
        self._recorder = recorder
        self._limit_s = limit_s
        self._origin = origin_of(page.url)
        self._use_proxy = proxy_for(self._origin) is not None

    def round(self) -> None:
        stopwatch = Stopwatch()
        with suppress(Failure), self._recorder.probe(self._endpoint, "request") as fields:
            fields["phases_ms"] = stopwatch.phases_ms
            with network_failures(self._limit_s):
                self._visit(stopwatch, fields)

    def _visit(self, stopwatch: Stopwatch, fields: dict[str, Any]) -> None:
        def connect(host: str, port: int, timeout_s: float) -> socket.socket:
            return connect_tcp(host, port, timeout_s, stopwatch.lap)

        page, deadline = self._page, Deadline(self._limit_s)
        url, method = page.url, page.method
        body = None if page.sent_body is None else page.sent_body.encode()
        cookies: dict[str, str] = {}
        for _ in range(REDIRECTS_MAX + 1):
            with exchange(
                url,
                timeout_s=deadline.left_s(),
                method=method,
                headers=_with_cookies(page.headers, cookies),
                body=body,
                connect=connect,
                tls=page.tls.context() if urlsplit(url).scheme == "https" else None,
                server_name=page.tls.server_name,
                use_proxy=self._use_proxy,
                lap=stopwatch.lap,
            ) as response:
                fields["status"] = response.status
                if response.certificate and "certificate_expires" not in fields:
                    fields["certificate_expires"] = self._check_certificate(response.certificate)
                if response.status in page.statuses or response.status not in REDIRECTS:
                    self._judge(response, url, cookies)
                    stopwatch.lap("answer")
                    return
                url = self._follow(url, response)
                cookies.update(_cookies_of(response))
                if response.status not in KEEPING_METHOD and method != "HEAD":
                    method, body = "GET", None
        raise Failure("wrong", f"more than {REDIRECTS_MAX} redirects", fields["status"])

    def _follow(self, url: str, response: Response) -> str:
        """Where a redirect leads. Another host must not get the headers, and its answer says nothing about this one."""
        status = response.status
        try:
            following = urljoin(url, response.headers.get("Location", ""))
            here, there = origin_of(url), origin_of(following)
        except ValueError:
            raise Failure("wrong", f"HTTP {status} to a URL that is not valid", status) from None
        is_same = (here.tls, here.port) == (there.tls, there.port)
        is_upgrade = there.tls and not here.tls
        if here.host != there.host or not (is_same or is_upgrade):
            advice = "watch that URL, or expect the status"
            raise Failure("wrong", f"HTTP {status} to {there.url[:80]}, which is not followed: {advice}", status)
        return following

    def _judge(self, response: Response, url: str, cookies: Mapping[str, str]) -> None:
        try:
            self._check(response)
        except Failure as failure:
            if not LOGIN.search(f"{urlsplit(url).path} {self._page.sent_body}"):
                failure.answer = excerpt(_beginning_of(response), [*self._page.secrets, *cookies.values()])
            raise

    def _check(self, response: Response) -> None:
        page, status = self._page, response.status
        if status not in (page.statuses or range(200, 300)):
            raise Failure("fail" if status >= 500 else "wrong", f"HTTP {status}", status)
        for name, pattern in page.wanted_headers.items():
            if not any(re.search(pattern, value) for value in response.headers.get_all(name, [])):
                raise Failure("wrong", f"no header {name} with '{pattern}'", status)
        if why := body_objection(page.body, response, self._limit_s):
            raise Failure("wrong", why, status)

    def _check_certificate(self, certificate: Mapping[str, Any]) -> float:
        """Report whether it expires soon, and return when."""
        begins, expires = (ssl.cert_time_to_seconds(certificate[field]) for field in ("notBefore", "notAfter"))
        least_s = self._page.certificate_s
        if least_s is None:
            least_s = min(CERTIFICATE_S, LIFETIME_SHARE * (expires - begins))
        why = ""
        if expires - time.time() < least_s:
            why = f"the certificate of {self._origin.host_header} expires at {moment(expires)}"
        self._recorder.condition(self._page.name, "certificate-expires", why)
        return expires
