"""Sends a journey's requests within one user session, keeping cookies and captured values as a browser would."""

from __future__ import annotations

import base64
import re
import secrets
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from functools import partial
from http.cookiejar import parse_ns_headers  # type: ignore[attr-defined]
from urllib.parse import quote, unquote, urlencode, urlsplit

from blackstart._shared import timekeeping
from blackstart._shared.patterns import Match, TooSlow, search
from blackstart._shared.web.tls import Tls
from loadgen.journey.answers import Answer, Unreadable
from loadgen.journey.bodies import body_of, fields_of
from loadgen.journey.file import RANDOM, Capture, JourneyFile, Request
from loadgen.journey.site import Failed, Outgoing, Site, origin_of
from loadgen.journey.templates import NAME, Scope, Value
from reports.rundir.clock import boot_s

REDIRECTS_MAX = 5
REDIRECTS = (301, 302, 303, 307, 308)
SIGNED_OUT = (401, 403, 419, 440)
CAPTURED_CHARACTERS_MAX = 8192
SHARED_LOGIN_S = 2.0
POLL_S = 0.25
ONE_SESSION = (
    "a login ends the user's other sessions, so reads during the load share the writer's. They cannot prove that "
    "another session sees a write in time; the final reads have a new one"
)
LOGIN_PAGE = re.compile(r"\b(log|sign)[-_]?in\b", re.IGNORECASE)

Listener = Callable[[Request, Answer], None]
Names = dict[str, Value]
Cookies = defaultdict[str, dict[str, str]]
"""By the host of a login elsewhere; those of the application are under the empty text."""


class SessionLost(Failed):
    """Raised if the application answers a journey's request by asking for a login."""


class Incomplete(Failed):
    """A request has succeeded, but its response lacks something. A job in the background may still add that."""


class NotCaptured(Incomplete):
    """A response lacks a value that the journey captures."""


def _search(pattern: str, text: str) -> Match | None:
    try:
        return search(pattern, text)
    except TooSlow as error:
        raise Failed(str(error)) from None


class SharedLogin:
    """The cookies and captured values of the latest login, shared by all sessions that only read.

    Applications limit logins, some to 20 a day.
    """

    def __init__(self, *, is_the_only_one: bool = False) -> None:
        self.is_the_only_one = is_the_only_one
        """Whether another login would end it, so that writers must share it too."""
        self.lock = timekeeping.lock()
        self.number = 0
        self.cookies: Cookies = defaultdict(dict)
        self.names: Names = {}
        self.paths: set[str] = set()


class Session:
    """Sends a journey's requests. ``given`` are the values that its setup has captured."""

    def __init__(
        self,
        file: JourneyFile,
        site: Site,
        given: Mapping[str, Value],
        listener: Listener,
        shared: SharedLogin | None = None,
    ) -> None:
        self.journey = file.journey
        self.site = site
        self.logins = 0
        self._variables = file.variables
        self._tls = file.tls()
        self._given = given
        self._listener = listener
        self._cookies: Cookies = defaultdict(dict)
        self._login_origins = {origin_of(host) for host in file.login_hosts()}
        self._last_url = ""
        self._names: Names = dict(given)
        self._signed_in = False
        self._shared = shared or SharedLogin()
        self._login_number = 0
        self._login_paths = {step.url.partition("?")[0] for step in self.journey.login if step.method != "GET"}

    def sign_in(self) -> None:
        """Log in, unless that is done."""
        if self._signed_in:
            return
        # Not for long: a login that hangs must not keep the others from their own deadlines.
        if self._shared.lock.acquire(timeout=SHARED_LOGIN_S):
            try:
                self._share_login(self._shared)
            finally:
                self._shared.lock.release()
        else:
            self._log_in()
        self._signed_in = True

    def _share_login(self, shared: SharedLogin) -> None:
        if shared.number == self._login_number:  # there is none, or it is the one that this session has lost
            self._log_in()
            shared.number += 1
            shared.cookies, shared.names = deepcopy(self._cookies), dict(self._names)
            shared.paths |= self._login_paths
        self._cookies, self._names = deepcopy(shared.cookies), dict(shared.names)
        self._login_paths |= shared.paths
        self._login_number = shared.number

    def _log_in(self) -> None:
        self.logins += 1
        self._cookies.clear()
        self._names = dict(self._given)
        try:
            self.play(self.journey.login, self._names)
        except Failed as error:
            raise type(error)(f"login: {error}") from None

    def play(
        self, requests: Sequence[Request], names: Names, *, redirect_succeeds: bool = True, wait_s: float = 0.0
    ) -> list[Answer]:
        """Send requests in turn, and add what they capture to ``names``. Raises :class:`Failed`.

        A GET whose response is :class:`Incomplete` is repeated for up to ``wait_s``.
        """
        answers = []
        for request in requests:
            deadline = boot_s() + (wait_s if request.method == "GET" else 0.0)
            try:
                answers.append(self._poll(request, names, deadline, redirect_succeeds=redirect_succeeds))
            except (Failed, Unreadable) as error:
                kind = type(error) if isinstance(error, Failed) else Failed
                raise kind(f"{request.label}: {error}") from None
        return answers

    def _poll(self, request: Request, names: Names, deadline: float, *, redirect_succeeds: bool) -> Answer:
        while True:
            answer = self.send(request, names)
            has_time = boot_s() + POLL_S < deadline
            try:
                self.require_success(request, answer, names, redirect_succeeds=redirect_succeeds, is_polled=has_time)
                for name, capture in request.capture.items():
                    names[name] = self._required(name, self.find(capture, answer, names))
            except Incomplete:
                if not has_time:
                    raise
                timekeeping.sleep(POLL_S)
            else:
                return answer

    def send(self, request: Request, names: Names, url: str = "") -> Answer:
        """Send a request, or the same to another ``url``. Only a GET follows redirects, and only to known hosts."""
        scope = self._scope(names)
        url = url or self._url(request, scope)
        first_host = self._other_host(url)
        follows = request.method == "GET" and set(request.status).isdisjoint(REDIRECTS)
        location = ""
        for _ in range(REDIRECTS_MAX + 1):
            outgoing = self._outgoing(request, scope, url, has_moved=self._other_host(url) != first_host)
            answer = self.site.send(self._with_cookies(outgoing))
            self._last_url = url
            self._keep_cookies(answer)
            location = answer.location = answer.location or location
            self._listener(request, answer)
            if not self._signed_in and self.journey.login and answer.asks_for_password():
                self._login_paths.add(urlsplit(answer.url).path)
            if self._is_signed_out(request, answer):
                self.lose()
                raise SessionLost(f"HTTP {answer.status}, which asks for a login")
            if not (follows and answer.status in REDIRECTS):
                return answer
            url = self._resolved(answer.location, answer.url)
        raise Failed(f"more than {REDIRECTS_MAX} redirects")

    def lose(self) -> None:
        self._signed_in = False

    def require_success(
        self, request: Request, answer: Answer, names: Names, *, redirect_succeeds: bool, is_polled: bool = False
    ) -> None:
        if request.status:
            succeeded = answer.status in request.status
        else:
            succeeded = answer.status < 300 or (redirect_succeeds and answer.status in REDIRECTS)
        if succeeded and request.body is None:
            return
        if succeeded and _search(self._scope(names).text(str(request.body), re.escape), answer.text):
            return
        if answer.status < 500 and answer.status != 429 and not (succeeded and is_polled):
            self.lose()  # applications have many ways to say that a session or a token has expired
        if succeeded:
            raise Incomplete(f"HTTP {answer.status} without '{request.body}'")
        if request.status and answer.status < 400:
            raise Failed(f"HTTP {answer.status} instead of {request.status[0]}")
        raise Failed(f"HTTP {answer.status}")

    def find(self, capture: Capture, answer: Answer, names: Names) -> Value | None:
        """The value that a capture describes, if the answer has it."""
        scope = self._scope(names)
        found: Value | None = answer.text
        if capture.json_ is not None:
            found = answer.in_json(capture.json_)
        elif capture.header is not None:
            found = answer.header(capture.header)
        elif capture.cookie is not None:
            found = unquote(self._cookies[self._other_host(answer.url)].get(capture.cookie, ""))
        elif capture.html is not None:
            found = answer.in_html(capture.html, capture.attribute, scope.text(capture.containing or ""))
        if found is None or capture.pattern is None:
            return found
        match = _search(scope.text(capture.pattern, re.escape), str(found))
        if match is None:
            return None
        return match[1] if match.groups() else match[0]

    def _required(self, name: str, value: Value | None) -> Value:
        # In a path these three would name another resource, perhaps the whole collection.
        if value is None or value in ("", ".", ".."):
            raise NotCaptured(f"the response has no '{name}' to capture")
        if len(str(value)) > CAPTURED_CHARACTERS_MAX:
            raise Failed(f"the captured '{name}' is longer than {CAPTURED_CHARACTERS_MAX:,} characters")
        return value

    def _is_signed_out(self, request: Request, answer: Answer) -> bool:
        if not (self._signed_in and self.journey.login):
            return False
        if answer.status in SIGNED_OUT:
            return answer.status not in request.status
        if answer.status not in REDIRECTS:
            return False
        # A form is often acknowledged by a redirect, and so is a lost session.
        target = self.site.at_home(answer.location, answer.url, unless_on=self._login_origins)
        if self._other_host(target):
            return True
        path = urlsplit(target).path
        if path in ("/", urlsplit(answer.url).path):
            return False
        return path in self._login_paths or LOGIN_PAGE.search(path) is not None

    def _scope(self, names: Names) -> Scope:
        password = f"Aa1-{secrets.token_hex(10)}"  # rules for passwords want each kind of character
        return Scope({"host": self.site.origin(), RANDOM: password, **self._names, **names}, self._variables)

    def _other_host(self, url: str) -> str:
        """The origin of a URL if that is the login's own, and not the application's."""
        if not self._login_origins:
            return ""
        origin = origin_of(url)
        return origin if origin in self._login_origins and origin != self.site.origin() else ""

    def _resolved(self, url: str, beside: str = "") -> str:
        """A URL from a response. Only during the login can it lead to the login's host."""
        return self.site.at_home(url, beside, unless_on=() if self._signed_in else self._login_origins)

    def _url(self, request: Request, scope: Scope) -> str:
        encode = partial(quote, safe="")
        if captured := re.match(rf"\{{({NAME})\}}", request.url):
            beside = self._last_url if not self._signed_in and self._other_host(self._last_url) else ""
            url = self._resolved(str(scope.names[captured[1]]), beside)
            url += scope.text(request.url[captured.end() :], encode)
        elif host := request.other_host:
            url = scope.text(host).rstrip("/") + scope.text(request.url.removeprefix(host), encode)
        else:
            url = self.site.base() + scope.text(request.url, encode)
        parameters = fields_of(request.query, scope)
        if scope.names.get("next") == "":  # the first page has no cursor
            parameters = [(name, value) for name, value in parameters if request.query[name] != ["{next}"]]
        if not parameters:
            return url
        separator = "&" if "?" in url else "?"
        return url + separator + urlencode(parameters)

    def _outgoing(self, request: Request, scope: Scope, url: str, *, has_moved: bool) -> Outgoing:
        """Credentials stay with their host: the journey's with the application, a request's with the one it names."""
        content_type, body = body_of(request, scope)
        headers = {"content-type": content_type} if content_type else {}
        templates = [] if has_moved else list(request.headers.items())
        tls = Tls(self._tls.ca_file)
        if not self._other_host(url):
            tls = self._tls
            templates = [*self.journey.headers.items(), *templates]
            basic_auth = self.journey.basic_auth
            if basic_auth is not None and scope.has_all(basic_auth):
                headers["authorization"] = f"Basic {base64.b64encode(scope.text(basic_auth).encode()).decode()}"
        for name, template in templates:
            if scope.has_all(template):  # a token is not known before the login
                headers[name.lower()] = scope.text(template)
        return Outgoing(request.method, url, {name: value for name, value in headers.items() if value}, body, tls)

    def _with_cookies(self, outgoing: Outgoing) -> Outgoing:
        # Cookies go back to the host that set them, whatever their domain and path: those are often production's.
        cookies = [f"{name}={value}" for name, value in self._cookies[self._other_host(outgoing.url)].items()]
        if not cookies:
            return outgoing
        if written := outgoing.headers.get("cookie"):
            cookies.append(written)
        return outgoing._replace(headers={**outgoing.headers, "cookie": "; ".join(cookies)})

    def _keep_cookies(self, answer: Answer) -> None:
        cookies = self._cookies[self._other_host(answer.url)]
        for (name, value), *attributes in parse_ns_headers(answer.headers.get_all("Set-Cookie", [])):
            lifetime = dict(attributes)
            expires = lifetime.get("expires")
            if "max-age" in lifetime:
                has_expired = str(lifetime["max-age"]).startswith(("0", "-"))
            else:
                has_expired = expires is not None and expires <= timekeeping.wall_s()
            if value is None or has_expired:
                cookies.pop(name, None)
            else:
                cookies[name] = value
