"""One entry of a watch file's ``endpoints``: a DynamoDB endpoint, a URL, a port, a journey or a client."""

from __future__ import annotations

import re
from typing import Annotated, Any, Final, Literal
from urllib.parse import urlsplit

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema, model_validator

from blackstart._shared.web.tls_settings import TlsSection
from blackstart.options import Strict, dashed
from blackstart.plugins import NAME_PATTERN
from canaries.config import ENDPOINT_NAME
from canaries.notify.file import Seconds
from canaries.page import origin_of
from loadgen.address import Address
from loadgen.clients import SHIPPED

AGES_S: Final = (60.0, 3600.0, 86400.0)
READING: Final = ("GET", "HEAD")
_WRITING: Final = ("host", "recheck", "expires")
FIELDS: Final = {
    "url": ("table", "region"),
    "http": ("method", "headers", "body", "tls", "ca_file", "expect"),
    "tcp": (),
    "journey": (*_WRITING, "limit"),
    "client": (*_WRITING, "settings", "password"),
}
"""The kinds of endpoint, each with the fields that not all others have."""


def _database_url(text: str) -> str:
    if "@" in text:  # said without the URL, which has a password in it
        raise ValueError("the URL must not contain credentials: set AWS_ACCESS_KEY_ID, or AWS_PROFILE")
    try:
        return Address.parse(text).url
    except ValueError as error:
        raise ValueError(f"{error}; 'url' is for DynamoDB, and 'http' for a web page") from None


def _web_url(text: str) -> str:
    try:
        origin_of(text)
    except ValueError:
        raise ValueError(
            "write a URL such as https://HOST/PATH, with its scheme; credentials go into a header"
        ) from None
    return text


def _port(text: str) -> str:
    if not re.fullmatch(r"([\w.-]+|\[[\da-fA-F:]+\]):\d+", text, re.ASCII) or not urlsplit(f"//{text}").port:
        raise ValueError("write HOST:PORT")
    return text


def _label_name(text: str) -> str:
    if not re.fullmatch(r"[A-Za-z]\w*", text, re.ASCII):
        raise ValueError("is not the name of a label: letters, digits and _")
    if text in ("alertname", "watched", "az", "game_day"):
        raise ValueError("is a label that Blackstart sets")
    return text


def _pattern(text: str) -> str:
    try:
        re.compile(text)
    except re.error as error:
        raise ValueError(f"is not a regular expression: {error}") from None
    return text


def _header_name(text: str) -> str:
    if not re.fullmatch(r"[!#-'*+.^-`|~\w-]+", text, re.ASCII):
        raise ValueError("is not the name of a header")
    return text


def _header_value(text: str) -> str:
    if not (text.isascii() and text.isprintable()):
        raise ValueError("a header's value is one line of ASCII")
    return text


def _one_or_many(value: Any) -> Any:
    return value if isinstance(value, list) else [value]


URL_SCHEMA: Final = WithJsonSchema({"type": "string", "pattern": "^https?://[^ ]+$"})
Name = Annotated[str, Field(pattern=f"^{ENDPOINT_NAME}$")]
Table = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]{3,255}$")]
Pattern = Annotated[str, AfterValidator(_pattern)]
HeaderName = Annotated[str, AfterValidator(_header_name)]
Statuses = Annotated[
    list[Annotated[int, Field(ge=200, le=599)]],
    BeforeValidator(_one_or_many),
    WithJsonSchema({"anyOf": [{"type": "integer"}, {"type": "array", "items": {"type": "integer"}}]}),
]


class Expected(Strict):
    """The conditions that the answer to a request for a URL must meet."""

    status: Statuses = Field(default=[], description="one or several; by default, 2xx")
    body: Pattern | None = Field(default=None, description="a regular expression to be found in it")
    headers: dict[HeaderName, Pattern] = Field(default={}, description="a regular expression for each")
    certificate: Seconds | None = Field(
        default=None, description="how long it must still be valid; by default 14d, or a fifth of a shorter life"
    )


class WatchedEndpoint(Strict):
    """One thing to watch: exactly one of ``url``, ``http``, ``tcp``, ``journey`` and ``client``."""

    url: Annotated[str, AfterValidator(_database_url), URL_SCHEMA] | None = Field(
        default=None, description="a DynamoDB endpoint: http://HOST:PORT or https://HOST"
    )
    http: Annotated[str, AfterValidator(_web_url), URL_SCHEMA] | None = Field(
        default=None, description="or a URL to request"
    )
    tcp: Annotated[str, AfterValidator(_port)] | None = Field(default=None, description="or HOST:PORT to connect to")
    journey: str | None = Field(default=None, description="or a journey file, which writes")
    client: str | None = Field(
        default=None,
        pattern=rf"^.+\.py:\w+$|{NAME_PATTERN}|^({'|'.join(SHIPPED)})$",
        description=f"or a client, which writes: {', '.join(SHIPPED)}, FILE.py:CLASS, or the name of a plug-in",
    )
    name: Name | None = Field(default=None, description="in alarms, rules and pages; else its zone, or host and port")
    title: str = Field(default="", max_length=100, description="for people")
    group: str = Field(default="", max_length=100, description="its heading on pages, and the label `group`")
    labels: dict[Annotated[str, AfterValidator(_label_name)], str] = Field(
        default={}, max_length=20, description="of its alarms, by which receivers can choose"
    )
    public: bool = Field(default=False, description="whether the status page shows it; it then needs a title")
    interval: Annotated[Seconds, Field(ge=0.1, le=600)] | None = Field(default=None, description="overrides the file's")
    timeout: Annotated[Seconds, Field(ge=0.1, le=60)] | None = Field(default=None, description="overrides the file's")
    latency: Annotated[Seconds, Field(gt=0, le=120)] | None = Field(
        default=None, description="nine in ten answers must be as fast, or `slow-NAME` warns"
    )
    targets: str | None = Field(default=None, description="a target file, whose faults label its alarms `game_day`")
    az: Name | None = Field(default=None, description="its zone")
    service: Name | None = Field(default=None, description="which service it belongs to, if you watch several")
    table: Table | None = Field(default=None, description="with url: overrides the top-level table")
    region: Name | None = Field(default=None, description="with url: for which requests are signed")
    method: Literal["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"] = Field(
        default="GET", description="with http; all but GET and HEAD need --allow-writes"
    )
    body: str | None = Field(
        default=None, description="with http and a method that writes: JSON or a form, or as a header says"
    )
    headers: dict[HeaderName, Annotated[str, AfterValidator(_header_value)]] = Field(
        default={}, description="with http: to send, such as {Authorization: 'Bearer ${TOKEN}'}"
    )
    tls: TlsSection = None
    ca_file: str | None = Field(default=None, description="with http: short for tls.ca-file")
    expect: Expected = Expected()
    host: str | None = Field(default=None, description="where it writes: a journey's URL, or a client's host name")
    settings: dict[str, str | int] = Field(default={}, description="for the client, such as port, user and database")
    password: str | None = Field(default=None, description="for a shipped client, such as ${PGPASSWORD}")
    recheck: list[Annotated[Seconds, Field(ge=1)]] = Field(
        default=list(AGES_S), max_length=8, description="the ages at which a sample of the writes is read again"
    )
    expires: Annotated[Seconds, Field(ge=2)] | None = Field(
        default=None, description="the age from which the service may drop a write"
    )
    limit: int | None = Field(
        default=None, ge=1, description="how many writes of a journey may stay for good; required without its 'delete'"
    )

    @model_validator(mode="after")
    def is_one_thing(self) -> WatchedEndpoint:
        kinds = [kind for kind in FIELDS if getattr(self, kind) is not None]
        if len(kinds) != 1:
            raise ValueError("give exactly one of url (for DynamoDB), http, tcp, journey and client")
        for field in sorted(self.model_fields_set - set(FIELDS[kinds[0]])):
            if owners := [f"'{kind}'" for kind, fields in FIELDS.items() if field in fields]:
                raise ValueError(f"'{dashed(field)}' belongs to {' and '.join(owners)}")
        if self.method == "HEAD" and self.expect.body is not None:
            raise ValueError("the answer to HEAD has no body to expect anything of")
        if self.expect.certificate is not None and not str(self.http).startswith("https:"):
            raise ValueError("only an https URL has a certificate")
        if "password" in self.settings:
            raise ValueError("write 'password' beside 'settings'")
        return self

    @model_validator(mode="after")
    def has_what_its_fields_need(self) -> WatchedEndpoint:
        if self.body is not None and self.method in READING:
            raise ValueError("a 'body' to send needs a method such as POST; one to look for belongs in 'expect'")
        if self.ca_file and self.tls:
            raise ValueError("write 'ca-file' into 'tls'")
        if self.public and not self.title:
            raise ValueError("a public endpoint needs a 'title', since its name may be an address")
        return self

    @model_validator(mode="after")
    def has_a_host(self) -> WatchedEndpoint:
        if self.journey is not None:
            if self.host is None:
                raise ValueError("a journey needs the 'host' that it may write to, such as https://shop.example.org")
            _web_url(self.host)
        if self.client is not None and not re.fullmatch(
            r"[\w.-]+|[\da-fA-F:]*:[\da-fA-F:]*:[\da-fA-F]*", self.host or ""
        ):
            raise ValueError("a client needs its 'host': a name or an address alone; the port is one of its 'settings'")
        return self

    @property
    def called(self) -> str:
        """Its name in alarms."""
        if name := self.name or self.az or self.tcp:
            return name
        if self.client is not None:
            return ":".join(map(str, filter(None, [self.host, self.settings.get("port")])))
        return origin_of(str(self.url or self.http or self.host)).host_header
