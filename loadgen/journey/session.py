"""One session with an application: its cookies and captured values, as a browser would keep them."""

from __future__ import annotations

import base64
import json
import re
import secrets
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from http.cookiejar import parse_ns_headers  # type: ignore[attr-defined]
from urllib.parse import quote, unquote, urlencode, urlsplit

from loadgen.journey.answers import Answer, Unreadable
from loadgen.journey.file import Capture, JourneyFile, Request
from loadgen.journey.site import Failed, Outgoing, Site
from loadgen.journey.templates import NAME, Scope, Value

REDIRECTS_MAX = 5
REDIRECTS = (301, 302, 303, 307, 308)
SIGNED_OUT = (401, 403, 419, 440)
CAPTURED_CHARACTERS_MAX = 8192
SHARED_LOGIN_S = 2.0
LOGIN_PAGE = re.compile(r"\b(log|sign)[-_]?in\b", re.IGNORECASE)

Listener = Callable[[Request, Answer], None]
Names = dict[str, Value]


class SessionLost(Failed):
    """The application asks for a login."""


class NotCaptured(Failed):
    """A request has succeeded, but its response lacks a value."""


class SharedLogin:
    """What the latest login has given, for all sessions that only read. Applications limit logins, some to 20 a day."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.number = 0
        self.cookies: dict[str, str] = {}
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
        self._variables = file.variables
        self._given = given
        self._listener = listener
        self._cookies: dict[str, str] = {}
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
            shared.cookies, shared.names = dict(self._cookies), dict(self._names)
            shared.paths |= self._login_paths
        self._cookies, self._names = dict(shared.cookies), dict(shared.names)
        self._login_paths |= shared.paths
        self._login_number = shared.number

    def _log_in(self) -> None:
        self._cookies.clear()
        self._names = dict(self._given)
        try:
            self.play(self.journey.login, self._names)
        except Failed as error:
            raise type(error)(f"login: {error}") from None

    def play(self, requests: Sequence[Request], names: Names, *, redirect_succeeds: bool = True) -> list[Answer]:
        """Send requests in turn, and add what they capture to ``names``. Raises :class:`Failed`."""
        answers = []
        for request in requests:
            try:
                answer = self.send(request, names)
                self.require_success(request, answer, names, redirect_succeeds=redirect_succeeds)
                for name, capture in request.capture.items():
                    names[name] = self._required(name, self.find(capture, answer, names))
            except (Failed, Unreadable) as error:
                kind = type(error) if isinstance(error, Failed) else Failed
                raise kind(f"{request.label}: {error}") from None
            answers.append(answer)
        return answers

    def send(self, request: Request, names: Names, url: str = "") -> Answer:
        """Send a request, or the same to another ``url``. Only a GET follows redirects, and only within the host."""
        scope = self._scope(names)
        outgoing = self._outgoing(request, scope, url or self._url(request, scope))
        follows = request.method == "GET" and set(request.status).isdisjoint(REDIRECTS)
        location = ""
        for _ in range(REDIRECTS_MAX + 1):
            answer = self.site.send(self._with_cookies(outgoing))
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
            outgoing = outgoing._replace(url=self.site.at_home(answer.location, answer.url))
        raise Failed(f"more than {REDIRECTS_MAX} redirects")

    def lose(self) -> None:
        self._signed_in = False

    def require_success(self, request: Request, answer: Answer, names: Names, *, redirect_succeeds: bool) -> None:
        if request.status:
            succeeded = answer.status in request.status
        else:
            succeeded = answer.status < 300 or (redirect_succeeds and answer.status in REDIRECTS)
        if succeeded and request.body is None:
            return
        if succeeded and re.search(self._scope(names).text(str(request.body), re.escape), answer.text):
            return
        if answer.status < 500 and answer.status != 429:
            self.lose()  # applications have many ways to say that a session or a token has expired
        if succeeded:
            raise Failed(f"HTTP {answer.status} without '{request.body}'")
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
            found = unquote(self._cookies.get(capture.cookie, ""))
        elif capture.html is not None:
            found = answer.in_html(capture.html, capture.attribute, scope.text(capture.containing or ""))
        if found is None or capture.pattern is None:
            return found
        match = re.search(scope.text(capture.pattern, re.escape), str(found))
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
        path = urlsplit(self.site.at_home(answer.location, answer.url)).path
        if path in ("/", urlsplit(answer.url).path):
            return False
        return path in self._login_paths or LOGIN_PAGE.search(path) is not None

    def _scope(self, names: Names) -> Scope:
        return Scope({"host": self.site.origin(), **self._names, **names}, self._variables)

    def _url(self, request: Request, scope: Scope) -> str:
        encode = partial(quote, safe="")
        if captured := re.match(rf"\{{({NAME})\}}", request.url):
            url = self.site.at_home(str(scope.names[captured[1]])) + scope.text(request.url[captured.end() :], encode)
        else:
            url = self.site.base() + scope.text(request.url, encode)
        parameters = _fields(request.query, scope)
        if scope.names.get("next") == "":  # the first page has no cursor
            parameters = [(name, value) for name, value in parameters if request.query[name] != ["{next}"]]
        if not parameters:
            return url
        separator = "&" if "?" in url else "?"
        return url + separator + urlencode(parameters)

    def _outgoing(self, request: Request, scope: Scope, url: str) -> Outgoing:
        content_type, body = _body(request, scope)
        headers = {"content-type": content_type} if content_type else {}
        basic_auth = self.journey.basic_auth
        if basic_auth is not None and scope.has_all(basic_auth):
            headers["authorization"] = f"Basic {base64.b64encode(scope.text(basic_auth).encode()).decode()}"
        for name, template in (*self.journey.headers.items(), *request.headers.items()):
            if scope.has_all(template):  # a token is not known before the login
                headers[name.lower()] = scope.text(template)
        return Outgoing(request.method, url, {name: value for name, value in headers.items() if value}, body)

    def _with_cookies(self, outgoing: Outgoing) -> Outgoing:
        # All cookies go to our one host, whatever their domain and path: those are often production's.
        cookies = [f"{name}={value}" for name, value in self._cookies.items()]
        if not cookies:
            return outgoing
        if written := outgoing.headers.get("cookie"):
            cookies.append(written)
        return outgoing._replace(headers={**outgoing.headers, "cookie": "; ".join(cookies)})

    def _keep_cookies(self, answer: Answer) -> None:
        for (name, value), *attributes in parse_ns_headers(answer.headers.get_all("Set-Cookie", [])):
            lifetime = dict(attributes)
            expires = lifetime.get("expires")
            if "max-age" in lifetime:
                has_expired = str(lifetime["max-age"]).startswith(("0", "-"))
            else:
                has_expired = expires is not None and expires <= time.time()
            if value is None or has_expired:
                self._cookies.pop(name, None)
            else:
                self._cookies[name] = value


def _fields(templates: Mapping[str, Sequence[str]], scope: Scope) -> list[tuple[str, str]]:
    return [(name, scope.text(template)) for name, values in templates.items() for template in values]


def _body(request: Request, scope: Scope) -> tuple[str, bytes | None]:
    """A request's content type and body."""
    if request.json_ is not None:
        return "application/json", json.dumps(scope.json(request.json_)).encode()
    if request.form is not None:
        return "application/x-www-form-urlencoded", urlencode(_fields(request.form, scope)).encode()
    if request.multipart is not None:
        boundary = secrets.token_hex(16)
        parts = []
        for name, value in _fields(request.multipart, scope):
            quoted = re.sub(r'["\r\n]', lambda character: quote(character[0]), name)
            parts.append(f'--{boundary}\r\nContent-Disposition: form-data; name="{quoted}"\r\n\r\n{value}\r\n')
        return f"multipart/form-data; boundary={boundary}", f"{''.join(parts)}--{boundary}--\r\n".encode()
    if request.text is not None:
        return "text/plain; charset=utf-8", scope.text(request.text).encode()
    return "", None
