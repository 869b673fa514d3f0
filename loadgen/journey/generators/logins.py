"""Recognises a login in a recording, and which of its fields a person has typed. Pure.

A password can be in a field of any name. So all that a login sends counts as typed, unless it is known not to be.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from loadgen.journey.generators.login_paths import names_a_password
from loadgen.journey.generators.positions import Steps, leaves
from loadgen.journey.generators.recording import Exchange

PASSWORD = re.compile(
    r"(?i:pass(wor[dt]|wd|phrase|code)|secret|kennwort|wachtwoord|contrase|senha|(?<![a-z])(pass|pwd|pw|pin)(?![a-z]))"
    r"|[a-z](Pass|Pwd|Pin)(?![a-z])"
)
PASSWORD_IN_TEXT = re.compile(r"""(?i)(\bpass(?:word|wd)?["']?\s*(?:[:=]\s*["']|>))([^"'<$][^"'<]*)""")
"""As in a query of GraphQL, or in XML."""
NAMED_TEXT = re.compile(r'(?P<field>\w+)\s*:\s*"(?P<quoted>(?:[^"\\]|\\.)+)"|<(?P<tag>[\w:]+)[^<>]*>(?P<text>[^<]+)</')
"""A value within GraphQL or XML, with its name."""
_USER = re.compile(r"user|login|e-?mail|account|identi|^(name|u)$", re.IGNORECASE)
_OF_THE_PROTOCOL = re.compile(
    r"(?i)[@_]*(grant_?type|response_?(type|mode)|client_?id|scopes?|audience|realm|redirect.*|return.*|next|came_?from"
    r"|back_?url|callback_?url|state|code_?challenge(_method)?|method|jsonrpc|operation_?name|action|submit|commit|type"
    r"|remember.*|stay.*|locale|lang(uage)?|time_?zone|batch|utf8|execution|tab_?id|version|sha256Hash)"
)
_LOGIN = re.compile(r"(?i)(?<![a-z])((log|sign)[-_]?(in|on)|authenticate|token_?auth|auth[-_]?with[-_]?password)")
ONE_TIME_CODE = re.compile(r"(?i)(?<![a-z])(t?otp|[m2]fa|two[-_]?factor|one[-_]?time|(verification|auth)[-_]?code)")
_ACCESS_TOKEN = re.compile(r"(access_?|auth_?|id_?)?token|jwt|access", re.IGNORECASE)


def find_login(exchanges: Sequence[Exchange], write: Exchange) -> Exchange | None:
    """The last request before the write that sends a password; failing that, one that is called a login."""
    earlier = [exchange for exchange in exchanges if exchange.number < write.number]
    sending = [exchange for exchange in reversed(earlier) if exchange.method != "GET" and exchange.succeeded]
    sending.sort(key=lambda exchange: exchange.origin != write.origin)
    hidden = _password_inputs(earlier)
    for exchange in sending:
        for name, text in _texts(exchange):
            if _is_password(name, exchange, hidden) or PASSWORD_IN_TEXT.search(text):
                return exchange
    own = [exchange for exchange in sending if exchange.origin == write.origin]
    return next((exchange for exchange in own if is_called_login(exchange) or names_a_password(exchange.path)), None)


def further_steps(exchanges: Sequence[Exchange], login: Exchange, write: Exchange) -> Iterator[Exchange]:
    """The requests that complete a login, as with a one-time code."""
    for step in exchanges:
        is_between = login.number < step.number < write.number and step.method == "POST" and step.succeeded
        if is_between and (is_called_login(step) or ONE_TIME_CODE.search(" ".join([step.path, *step.field_names]))):
            yield step


def is_called_login(exchange: Exchange) -> bool:
    return _LOGIN.search(f"{exchange.path} {exchange.procedure}") is not None


def access_token_in(exchange: Exchange) -> Steps | None:
    """Where its response has a token."""
    found = (steps for steps, _ in leaves(exchange.answer.json) if steps and _ACCESS_TOKEN.fullmatch(str(steps[-1])))
    return next(found, None)


class Typed:
    """Decides which fields of a recorded login a person has typed, and names the journey's variables for them.

    ``exchanges`` have the login's form.
    """

    def __init__(self, exchanges: Sequence[Exchange]) -> None:
        self._hidden = _password_inputs(exchanges)
        self._given = set(_given_values(exchanges))

    def role_of(self, name: str, value: str, login: Exchange) -> str:
        """``password``, ``user``, or else the field's own name; empty if nobody has typed it."""
        if _is_password(name, login, self._hidden):
            return "password"
        if not self._is_typed(name, value):
            return ""
        if ONE_TIME_CODE.search(f"{login.path} {name}") and value.isdigit():
            return "code"
        typed = [field for field, text in _texts(login) if self._is_typed(field, text) and text != login.graphql]
        users = [field for field in typed if _USER.search(field) and not _is_password(field, login, self._hidden)]
        if users[:1] == [name]:
            return "user"
        has_password = any(_is_password(field, login, self._hidden) for field, _ in _texts(login))
        if not has_password and [field for field in typed if field not in users] == [name]:
            return "password"
        return name or "login"

    def passwords_of(self, login: Exchange) -> set[str]:
        """The values in its query and body that are known to be passwords."""
        passwords = set()
        for name, text in (*login.query, *_texts(login)):
            if text and _is_password(name, login, self._hidden):
                passwords.add(text)
            passwords.update(found[2] for found in PASSWORD_IN_TEXT.finditer(text))
        return passwords

    def _is_typed(self, name: str, value: str) -> bool:
        innermost = name.rstrip("]").rpartition("[")[2]  # as in user[remember_me]
        return bool(value) and (name, value) not in self._given and not _OF_THE_PROTOCOL.fullmatch(innermost)


def _texts(exchange: Exchange) -> list[tuple[str, str]]:
    """The names and values of all that a request's body has."""
    if exchange.kind in ("form", "multipart"):
        return list(exchange.payload)
    return [(str(steps[-1]) if steps else "", str(value)) for steps, value in leaves(exchange.payload)]


def _is_password(name: str, exchange: Exchange, hidden: set[str]) -> bool:
    arguments = re.findall(rf"(\w+)\s*:\s*\${re.escape(name)}\b", exchange.graphql)
    return name in hidden or any(PASSWORD.search(word) for word in (name, *arguments))


def _password_inputs(exchanges: Sequence[Exchange]) -> set[str]:
    pages = [page for page in exchanges if page.is_page and "password" in page.answer.text]
    fields = [field for page in pages for field in page.answer.html.css("input[type=password][name]")]
    return {field.attributes["name"] or "" for field in fields}


def _given_values(exchanges: Sequence[Exchange]) -> Iterator[tuple[str, str]]:
    """What login forms send by themselves."""
    untyped = "input[type=hidden], input[type=submit], input[type=checkbox], input[type=radio], button"
    for page in exchanges:
        if page.is_page and "<input" in page.answer.text:
            for field in page.answer.html.css(untyped):
                yield field.attributes.get("name") or "", field.attributes.get("value") or "on"
