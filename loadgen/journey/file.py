"""Defines the model of a journey file, and reads such a file, reporting every mistake with its line."""

from __future__ import annotations

import base64
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple

from pydantic import AfterValidator, BeforeValidator, ConfigDict, Field, WithJsonSchema, model_validator

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.plain import Seconds
from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.problems import Path as FieldPath
from blackstart._shared.documents.schema import JSON
from blackstart._shared.documents.variables import Variables
from blackstart._shared.masking.values import with_names
from blackstart._shared.patterns import check_json_path, check_pattern
from blackstart._shared.web.tls import Tls
from blackstart._shared.web.tls_settings import TlsSection, tls_of
from blackstart.options import Strict
from loadgen.journey.answers import check_selector
from loadgen.journey.templates import NAME, Scope, names_in

EXAMPLE = Path(__file__).with_name("example.yaml")
METHODS = ("get", "post", "put", "patch", "delete")
OF_A_WRITE = ("value", "uuid", "number")
"""The names that are different for each write: a text, and two ids for applications that let clients choose them."""
OF_A_PAGE = ("page", "offset", "next")
PAGE_INDEX = "page_index"
RANDOM = "random"
"""Unlike the other names, these two yield to a capture."""
REQUESTS_MAX = 20
OTHER_HOST = re.compile(r"https?://[^/?#{}]+|\$\{[^}]*\}")
"""How the URL of a login begins that is not on the application's host."""
HOST_IS_GIVEN = "write only the path: the host is given by --url, or by load.host in the target file"


def _url(url: str) -> str:
    if OTHER_HOST.match(url):
        return url
    if re.match(r"\w+://|//", url):
        raise ValueError(HOST_IS_GIVEN)
    if not re.match(rf"/|\{{{NAME}\}}", url):
        raise ValueError("write a path that begins with /")
    return url


def _words(value: Any) -> Any:
    return shlex.split(value) if isinstance(value, str) else value


def _as_text(value: Any) -> Any:
    """``field: {value}`` without quotation marks is a mapping to YAML, and was meant as a text."""
    if isinstance(value, dict) and list(value.values()) == [None]:
        return f"{{{next(iter(value))}}}"
    return "" if value is None else value


def _one_or_many(value: Any) -> Any:
    return value if isinstance(value, list) else [value]


_TEXTS = {"anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "string"}}]}
Text = Annotated[str, BeforeValidator(_as_text)]
Texts = Annotated[list[Text], BeforeValidator(_one_or_many), WithJsonSchema(_TEXTS)]
Url = Annotated[Text, AfterValidator(_url)]
Pattern = Annotated[str, AfterValidator(check_pattern)]
Status = Annotated[int, Field(ge=200, le=599)]


class Block(Strict):
    model_config = ConfigDict(str_strip_whitespace=False)  # a body is sent as it is written


class Capture(Block):
    """Where in a response a value is."""

    json_: Annotated[str, AfterValidator(check_json_path)] | None = Field(
        default=None, description="a JMESPath expression, such as data.id"
    )
    header: str | None = Field(default=None, description="or a header; Location is that of a redirect")
    cookie: str | None = Field(default=None, description="or a cookie of the session")
    html: Annotated[str, AfterValidator(check_selector)] | None = Field(default=None, description="or a CSS selector")
    containing: Text | None = Field(default=None, description="with html: only an element with this text")
    attribute: str | None = Field(default=None, description="with html; by default value, content, href, or its text")
    pattern: Pattern | None = Field(
        default=None, description="a regular expression, whose first group is taken from that, or else from the body"
    )

    @model_validator(mode="after")
    def has_one_source(self) -> Capture:
        sources = sum(source is not None for source in (self.json_, self.header, self.cookie, self.html))
        if sources > 1 or not (sources or self.pattern):
            raise ValueError("give one of json, header, cookie and html, or only a pattern")
        if (self.containing or self.attribute) and not self.html:
            raise ValueError("'containing' and 'attribute' belong to 'html'")
        return self


class Upload(Block):
    """A small file that carries a text."""

    name: Text = Field(default="{value}.txt", description="with .png or .pdf, a valid file of that type is made")
    content: Text = Field(default="{value}", description="the text in it")
    type: str | None = Field(default=None, pattern=r"^[\w.+-]+/[\w.+-]+$", description="by default, as its name says")


class Request(Block):
    """One HTTP request, and the answers that count as its success."""

    get: Url | None = Field(default=None, description="the path of a GET")
    post: Url | None = Field(default=None, description="or of a POST")
    put: Url | None = Field(default=None, description="or of a PUT")
    patch: Url | None = Field(default=None, description="or of a PATCH")
    delete: Url | None = Field(default=None, description="or of a DELETE")
    query: dict[str, Texts] = Field(default={}, description="parameters to add to the path")
    headers: dict[str, Text] = Field(default={}, description="an empty value removes one of the journey's")
    json_: Any = Field(default=None, description="a JSON body", json_schema_extra=JSON)
    form: dict[str, Texts] | None = Field(default=None, description="or the fields of a form")
    multipart: dict[str, Texts] | None = Field(default=None, description="or the same as multipart/form-data")
    files: dict[str, Upload] = Field(default={}, description="files for such a body, by their fields")
    text: Text | None = Field(default=None, description="or any text, with a Content-Type among the headers")
    status: list[Status] = Field(default=[], description="the statuses of success; by default, 2xx")
    body: Pattern | None = Field(default=None, description="a regular expression that such a response must have")
    capture: dict[Annotated[str, Field(pattern=f"^{NAME}$")], Capture] = Field(
        default={}, description="values for later requests, by the names that these use"
    )

    def actions(self) -> dict[str, object]:
        """The fields of which exactly one must be given."""
        return {method: getattr(self, method) for method in METHODS}

    @model_validator(mode="after")
    def is_one_request(self) -> Request:
        if sum(action is not None for action in self.actions().values()) != 1:
            raise ValueError(f"give exactly one of {', '.join(self.actions())}")
        if sum(body is not None for body in (self.json_, self.form, self.files or self.multipart, self.text)) > 1:
            raise ValueError("give only one of json, form, multipart and text; files go with multipart")
        if self.body is not None and not self.body:
            raise ValueError("'body' is a pattern for the response; to send a body, use json, form or text")
        for name in self.capture.keys() & {"host", *OF_A_WRITE, *OF_A_PAGE}:
            raise ValueError(f"'{name}' has a meaning of its own: capture it under another name")
        return self

    @property
    def method(self) -> str:
        return next(method.upper() for method in METHODS if getattr(self, method) is not None)

    @property
    def url(self) -> str:
        return str(getattr(self, self.method.lower()))

    @property
    def other_host(self) -> str:
        """The beginning of its URL, if that names a host."""
        named = OTHER_HOST.match(self.url)
        return named[0] if named else ""

    @property
    def label(self) -> str:
        """Its name in reports. That leaves out the query, which may hold a token."""
        return f"{self.method} {self.url.partition('?')[0]}"

    def sent_names(self) -> set[str]:
        """The names whose values it sends."""
        files = [[upload.name, upload.content] for upload in self.files.values()]
        fields = (self.query, self.headers, self.json_, self.form, self.multipart, files, self.text)
        return set(names_in([*self.actions().values(), *fields]))

    def names(self) -> set[str]:
        """All names that it refers to."""
        looked_for = [[capture.containing, capture.pattern] for capture in self.capture.values()]
        return self.sent_names() | set(names_in([self.body, looked_for]))


class SetupStep(Request):
    """A request, or a command in one of the system's nodes."""

    command: Annotated[list[str], BeforeValidator(_words), WithJsonSchema(_TEXTS)] | None = Field(
        default=None, description="instead of a request: a program and its arguments, without a shell"
    )
    service: str | None = Field(default=None, description="where the command runs: a service, role or node")
    signed_in: bool = Field(default=False, description="whether the request comes after a login, as to make a project")

    def actions(self) -> dict[str, object]:
        return super().actions() | {"command": self.command}

    @model_validator(mode="after")
    def has_a_place(self) -> SetupStep:
        if bool(self.command) != bool(self.service):
            raise ValueError("'command' and 'service' go together")
        return self


class Lookup(Request):
    """A request whose response shows written values."""

    items: str | None = Field(
        default=None, description="where they are: a JMESPath expression for JSON, a CSS selector for HTML"
    )
    next: Capture | None = Field(
        default=None, description="the next page's URL, or a cursor for {next}; the usual links are followed anyway"
    )

    @model_validator(mode="after")
    def can_be_searched(self) -> Lookup:
        if self.items is not None:
            try:
                check_json_path(self.items)
            except ValueError:
                check_selector(self.items, "neither a JMESPath expression nor a CSS selector")
        if self.capture:
            raise ValueError("nothing follows it that could use 'capture'")
        return self


class Read(Lookup):
    within: Seconds = Field(default=0.0, ge=0, le=3600, description="how long after its write a value may be missing")


Requests = Annotated[list[Request], Field(max_length=REQUESTS_MAX)]


class WriteParts(NamedTuple):
    """The requests of a write, by what they do."""

    preparing: Sequence[Request]
    """They change nothing, as one that fetches a form."""
    changing: Sequence[Request]
    """The answer to the last one acknowledges the write."""
    finding: Sequence[Request]
    """They look up what was written, as for its id."""


class Journey(Block):
    """How to write a unique value to an application, and how to see that it is there."""

    version: Literal[1] = Field(default=1, description="of this format")
    caution: str | None = Field(
        default=None, description="what it changes besides data, such as accounts; canaries refuse it then"
    )
    headers: dict[str, Text] = Field(default={}, description="for every request, once their values are captured")
    basic_auth: Text | None = Field(default=None, description="USER:PASSWORD, for every request")
    tls: TlsSection = None
    setup: list[SetupStep] = Field(default=[], max_length=REQUESTS_MAX, description="once in a run; commands first")
    login: Requests = Field(default=[], description="for each session, and again when it is lost")
    write: Requests = Field(
        min_length=1, description="it is acknowledged by the last one that is no GET, or has a body"
    )
    updates: bool | None = Field(
        default=None, description="whether each write replaces the last; by default, for a PUT of one item"
    )
    read: Read = Field(description="it must show the value")
    list_: Lookup | None = Field(default=None, description="it shows a duplicate as a second item")
    delete: Requests = Field(default=[], description="removes a value after the final read")

    @property
    def write_label(self) -> str:
        """That of its last request which changes something."""
        changing = [request for request in self.write if request.method != "GET"]
        return (changing or self.write)[-1].label

    def parts_of_write(self) -> WriteParts:
        changing = [number for number, request in enumerate(self.write) if request.method != "GET"]
        confirming = [number for number, request in enumerate(self.write) if request.body is not None]
        if not changing:
            return WriteParts(self.write[:-1], self.write[-1:], [])
        start, end = changing[0], max(changing + confirming) + 1
        return WriteParts(self.write[:start], self.write[start:end], self.write[end:])

    def names_to_find_by(self) -> set[str]:
        """What the write has captured before its finding requests, and these need."""
        finding = self.parts_of_write().finding
        needed = {name for request in finding for name in request.names()}
        own = {name for request in finding for name in request.capture}
        return (needed - own) & self.captured_by_write()

    def captured_by_write(self) -> set[str]:
        return {name for request in self.write for name in request.capture}

    def kept_names(self) -> set[str]:
        """What the write captures for the requests that follow it. Only these values are recorded."""
        needed: set[str] = set()
        for request in reversed(self.delete):
            needed = (needed - request.capture.keys()) | request.names()
        for lookup in filter(None, (self.read, self.list_)):
            needed |= lookup.names()
        return needed & self.captured_by_write()

    @property
    def is_update(self) -> bool:
        """Whether its writes replace the value of one item."""
        if self.updates is not None:
            return self.updates
        return self.may_overwrite() and not (self.list_ or self.delete)

    def may_overwrite(self) -> bool:
        """Whether its writes seem to replace one item that is there already."""
        last = self.parts_of_write().changing[-1]
        is_one_item = set(names_in([last.url, last.query])).isdisjoint({*OF_A_WRITE, *self.captured_by_write()})
        is_read_alone = self.read.items is None and not self.names_the_write(self.read)
        return last.method in ("PUT", "PATCH") and is_one_item and is_read_alone

    def names_the_write(self, request: Request) -> bool:
        """Whether a request is a different one for each write."""
        return not request.sent_names().isdisjoint({*OF_A_WRITE, *self.captured_by_write()})


Problems = Iterator[tuple[FieldPath, str]]


def _problems_of(journey: Journey) -> Problems:
    """The mistakes that no single request shows."""
    yield from _unknown_names(journey)
    yield from _misplaced_hosts(journey)
    if not any("value" in request.sent_names() for request in journey.write):
        yield ("write",), "no request sends the unique value: put '{value}', in quotation marks, into its body"
    if journey.updates and (journey.list_ or journey.delete or journey.names_the_write(journey.read)):
        yield ("updates",), "an update has neither 'list' nor 'delete', and its read is the same for each write"
    if journey.list_ and journey.list_.items is None:
        yield ("list",), "'items' is required, to tell two items from one that shows its value twice"
    # The final read vouches only for the id that it has used. After a loss, another may be somebody else's.
    vouched = {*OF_A_WRITE, *(journey.read.sent_names() & journey.captured_by_write())}
    if journey.delete and all(vouched.isdisjoint(request.sent_names()) for request in journey.delete):
        yield ("delete",), "it could delete something else: find its target by {value}, or by the id that the read uses"
    for number, step in enumerate(journey.setup[1:], 1):
        if step.command and not journey.setup[number - 1].command:
            yield ("setup", number), "commands run before all requests, so write them first"


def _misplaced_hosts(journey: Journey) -> Problems:
    places: list[tuple[FieldPath, Request | None]] = [(("read",), journey.read), (("list",), journey.list_)]
    sections: dict[str, Sequence[Request]] = {"setup": journey.setup, "write": journey.write, "delete": journey.delete}
    for section, requests in sections.items():
        places += [((section, number), request) for number, request in enumerate(requests)]
    for place, request in places:
        if request is not None and not getattr(request, "command", None) and request.other_host:
            yield (*place, request.method.lower()), f"{HOST_IS_GIVEN}. Only a login may be on another"
    for number, request in enumerate(journey.login):
        if "@" in request.other_host:
            yield ("login", number), "its URL has a password, which reports would show: send it in a header"


def _unknown_names(journey: Journey) -> Problems:
    known = {"host", RANDOM, *OF_A_WRITE}
    yield from _not_among(set(names_in(list(tls_of(journey.tls)))), set(), ("tls",))
    of_the_login = {name for request in journey.login for name in request.capture}
    for number, step in enumerate(journey.setup):
        usable = known | of_the_login if step.signed_in else known
        if not step.command and not of_the_login.isdisjoint(step.names() - usable):
            yield ("setup", number), "to use what the login captures, add 'signed-in: true'"
        else:
            yield from _not_among(step.names(), set() if step.command else usable, ("setup", number))
        known.update(step.capture)
    known.difference_update(OF_A_WRITE)  # the setup's are its own
    yield from _follow(journey.login, "login", known)
    yield from _not_among(set(names_in([journey.headers, journey.basic_auth])), known, ("headers",))
    known.update(OF_A_WRITE)
    yield from _follow(journey.write, "write", known)
    for section, lookup in {"read": journey.read, "list": journey.list_}.items():
        if lookup is not None:
            yield from _not_among(lookup.names(), known | {PAGE_INDEX, *OF_A_PAGE}, (section,))
    yield from _follow(journey.delete, "delete", known)


def _follow(requests: Sequence[Request], section: str, known: set[str]) -> Problems:
    """Check a section's requests in turn, and add what they capture to ``known``."""
    for number, request in enumerate(requests):
        yield from _not_among(request.names(), known, (section, number))
        known.update(request.capture)


def _not_among(names: set[str], known: set[str], place: FieldPath) -> Problems:
    for name in sorted(names - known):
        hint = suggest(name, sorted(known)).removesuffix("?")
        yield place, f"{{{name}}} is not captured before{hint}. For that very text, write {{{{{name}}}"


KIND = DocumentKind(
    name="journey",
    model=Journey,
    about="a journey is a mapping with 'write' and 'read'",
    hints={"capture": "is not a name: letters, digits and _"},
    elsewhere={
        "host": "the host is given by --url, or by load.host in the target file",
        "write.within": "it belongs to 'read'",
        "write.url": "write the method as the field, as in 'post: /orders'",
        "read.url": "write the method as the field, as in 'get: /orders/{id}'",
    },
    others={
        "method": "a playbook",
        "nodes": "a target file",
        "services": "a Compose file",
        "paths": "an OpenAPI file",
        "log": "a HAR file",
    },
)


class JourneyFile(NamedTuple):
    """A journey that was read, with the values of its variables. The journey itself holds none of them."""

    journey: Journey
    variables: Mapping[str, str]

    def secrets(self) -> dict[str, str]:
        """By name, what no message may show."""
        scope, basic_auth = Scope({}, self.variables), self.journey.basic_auth
        if basic_auth is None or not scope.has_all(basic_auth):
            return dict(self.variables)
        return {**self.variables, "basic-auth": base64.b64encode(scope.text(basic_auth).encode()).decode()}

    def tls(self) -> Tls:
        scope = Scope({}, self.variables)
        return Tls(*(scope.text(setting) if setting else None for setting in tls_of(self.journey.tls)))

    def login_hosts(self) -> list[str]:
        """The URLs that its login goes to besides the application's."""
        named = dict.fromkeys(request.other_host for request in self.journey.login)
        return [Scope({}, self.variables).text(host).rstrip("/") for host in named if host]


def parse(text: str, name: str, environment: Mapping[str, str]) -> JourneyFile:
    """Raises :class:`DocumentError`."""
    variables = Variables(environment, settable=False, deferred=True)
    journey, document = KIND.read(text, name, variables)
    used = {name: environment[name] for name in variables.used if name in environment}
    problems = [with_names(problem, used) for problem in document.problems]
    if journey is not None:
        problems += [f"{document.where(place)}: {problem}" for place, problem in _problems_of(journey)]
    if journey is None or problems:
        raise DocumentError(name, in_order(problems), hint="'blackstart schema journeys --fields' lists every field.")
    file = JourneyFile(journey, used)
    if not all(re.fullmatch(r"https?://[^/?#@\s]+(/[^?#]*)?", host) for host in file.login_hosts()):
        raise DocumentError(name, [f"{document.where(('login',))}: its host is not of the form https://HOST"])
    return file


def load(path: Path, environment: Mapping[str, str]) -> JourneyFile:
    """Raises :class:`DocumentError`."""
    return parse(source.read_text(path), str(path), environment)
