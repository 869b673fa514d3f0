"""The fields of a watch file, and how it is read."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Annotated, Final, Literal
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, WithJsonSchema, field_validator, model_validator

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import DocumentError, in_order
from blackstart._shared.documents.variables import Variables
from blackstart.options import Strict
from canaries.config import ENDPOINT_NAME, FRESH_EVERY, TABLE, Endpoint
from canaries.notify.file import Seconds
from canaries.plan import ALL_OPERATIONS
from canaries.sources.counts import CANARIES
from canaries.sources.prometheus import QUERY, WINDOW
from loadgen.address import Address, region_of
from reports.rundir.probes import ProbeOp

EXAMPLE: Final = Path(__file__).parent / "example.yaml"
ENDPOINTS_MAX: Final = 64
SOURCES_MAX: Final = 8


def _endpoint_url(text: str) -> str:
    if "@" in text:  # said without the URL, which has a password in it
        raise ValueError("the URL must not contain credentials: set AWS_ACCESS_KEY_ID, or AWS_PROFILE")
    return Address.parse(text).url


def _source_url(text: str) -> str:
    try:
        parts = urlsplit(text)
        Address.parse(f"{parts.scheme}://{parts.netloc}")
    except ValueError:
        raise ValueError(
            "write http://HOST:PORT or https://HOST/PATH; a password goes into authorization-file"
        ) from None
    return text


_URL: Final = WithJsonSchema({"type": "string", "pattern": "^https?://[^ ]+$"})
Name = Annotated[str, Field(pattern=f"^{ENDPOINT_NAME}$")]
Table = Annotated[str, Field(pattern=r"^[A-Za-z0-9_.-]{3,255}$")]


class WatchedEndpoint(Strict):
    """One DynamoDB endpoint."""

    url: Annotated[str, AfterValidator(_endpoint_url), _URL] = Field(description="http://HOST:PORT or https://HOST")
    name: Name | None = Field(default=None, description="in alarms, rules and pages; else its zone, or host and port")
    az: Name | None = Field(default=None, description="its zone")
    service: Name | None = Field(default=None, description="which database it belongs to, if you watch several")
    table: Table | None = Field(default=None, description="overrides the top-level table")
    region: Name | None = Field(default=None, description="for which requests are signed")

    def resolved(self) -> Endpoint:
        """Convert this entry to a canary's :class:`Endpoint`, filling in the default name and region."""
        address = Address.parse(self.url)
        return Endpoint(
            self.name or self.az or address.host_header,
            self.url,
            region=self.region or region_of(address.host),
            zone=self.az or "",
            service=self.service or "",
            table=self.table or "",
        )


class SecondSource(Strict):
    """A source of availability data besides the canaries: what servers or clients measured themselves."""

    name: Name = Field(description="such as servers or clients")
    prometheus: Annotated[str, AfterValidator(_source_url), _URL] | None = Field(
        default=None, description="the URL of a Prometheus, without /api/v1"
    )
    query: str = Field(default=QUERY, description="PromQL for the requests of one window")
    authorization_file: str | None = Field(default=None, description="holds the Authorization header: Bearer TOKEN")
    histories: str | None = Field(default=None, description="the --out of blackstart load, or one of its runs")

    @field_validator("query")
    @classmethod
    def is_of_one_window(cls, query: str) -> str:
        """Validate that the query's range is one window; any other would count requests twice, or never."""
        if WINDOW not in query:
            raise ValueError(f"must count the requests of one {WINDOW}, such as {QUERY}")
        return query

    @model_validator(mode="after")
    def is_one_thing(self) -> SecondSource:
        """Validate that the source is either Prometheus or histories, with only the options that apply to it."""
        if (self.prometheus is None) == (self.histories is None):
            raise ValueError("a source has either 'prometheus' or 'histories'")
        if self.prometheus is None and self.model_fields_set & {"query", "authorization_file"}:
            raise ValueError("only 'prometheus' has a 'query' or an 'authorization-file'")
        return self


class WatchFile(Strict):
    """What canaries watch. Without endpoints, that is the cluster that you started."""

    version: Literal[1] = Field(description="of this format")
    endpoints: list[WatchedEndpoint] = Field(default=[], min_length=1, max_length=ENDPOINTS_MAX)
    operations: list[ProbeOp] = Field(
        default=[], min_length=1, description=f"of {', '.join(ALL_OPERATIONS)}; all by default"
    )
    table: Table = Field(default=TABLE, description="created if it is missing")
    interval: Seconds = Field(default=1.0, ge=0.1, le=600, description="between two rounds of operations")
    window: Seconds = Field(default=300.0, gt=0, le=3600, description="over which availability is counted")
    timeout: Seconds = Field(default=1.5, ge=0.1, le=60, description="to connect, and again to answer")
    fresh_every: int = Field(default=FRESH_EVERY, ge=0, description="reconnect every this many rounds; 0: never")
    sources: list[SecondSource] = Field(default=[], max_length=SOURCES_MAX)

    @field_validator("endpoints")
    @classmethod
    def endpoints_are_named_apart(cls, endpoints: list[WatchedEndpoint]) -> list[WatchedEndpoint]:
        _each_once(endpoint.resolved().az for endpoint in endpoints)
        return endpoints

    @field_validator("sources")
    @classmethod
    def sources_are_named_apart(cls, sources: list[SecondSource]) -> list[SecondSource]:
        _each_once([CANARIES, *(one.name for one in sources)])
        return sources


def _each_once(names: Iterable[str]) -> None:
    for name, count in Counter(names).items():
        if count > 1:
            raise ValueError(f"two are called '{name}': give each a name of its own")


KIND: Final = DocumentKind(
    name="watch file",
    model=WatchFile,
    about="a watch file is a mapping with 'version' and 'endpoints'",
    hints={
        **dict.fromkeys(
            ("name", "az", "service", "region"), "is not a valid name: letters, digits, dots, colons and dashes"
        ),
        "table": "is not a valid table name: 3 to 255 letters, digits, '.', '-' and '_'",
    },
    elsewhere={"endpoints.zone": "write 'az'"},
    others={"method": "a playbook", "zones": "a topology", "receivers": "a notify file", "rules": "a rules file"},
)


def load(name: str, environment: Mapping[str, str] = os.environ) -> WatchFile:
    """Read and check a watch file; ``-`` is standard input. Raises :class:`DocumentError` with every mistake."""
    path = Path(source.STANDARD_INPUT if name == "-" else name)
    file, document = KIND.read(source.read_text(path), source.name_of(path), Variables(environment, settable=False))
    if file is None or document.problems:
        raise DocumentError(source.name_of(path), in_order(document.problems))
    return file
