"""The messages between a place and its monitor, and what makes one acceptable. Pure.

Times are on the place's boot clock, of which each report has a reading. So its wall clock may be anything.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from canaries.model.catalog import Entry, QuietPeriod
from canaries.model.config import ENDPOINT_NAME, INTERVAL_MAX_S, ConditionKind, Endpoint
from canaries.model.counts import LABELS_MAX, Labels, Requests
from canaries.watch.endpoint import OWN_LABELS
from canaries.watch.file import PAGES_MAX
from reports.rundir.probes import Probe
from reports.rundir.vocabulary.alarms import Severity

PATH: Final = "/report"
VERSION: Final = 1
BODY_BYTES_MAX: Final = 4 << 20
UNPACKED_BYTES_MAX: Final = 32 << 20
RESULTS_MAX: Final = 50_000
RECORDS_MAX: Final = 500
TEXT_MAX: Final = 1000
LABEL_MAX: Final = 255
ALARMS_MAX: Final = 20
KEPT_S: Final = 3 * 86400.0
"""The age up to which records are delivered."""
SLICE_MAX_S: Final = 300.0

Name = Annotated[str, Meta(pattern=rf"\A{ENDPOINT_NAME}\Z")]
Text = Annotated[str, Meta(max_length=TEXT_MAX)]
Id = Annotated[str, Meta(max_length=64)]
Time = Annotated[float, Meta(ge=-1e11, le=1e11)]
Length = Annotated[float, Meta(ge=0, le=SLICE_MAX_S)]
Period = tuple[Length, Length, Annotated[float, Meta(ge=0, le=1)]]
"""A begin and an end within a slice, and the share of probes that failed meanwhile."""


class BadReport(ValueError):
    """A report is refused. The message quotes nothing of it but the names of fields."""

    def __init__(self, why: str, *, is_too_long: bool = False) -> None:
        super().__init__(why)
        self.is_too_long = is_too_long


class Description(Struct, frozen=True):
    """What the monitor must know of an endpoint to judge its results. ``digest`` is that of its entry in the file."""

    endpoint: Endpoint
    entry: Entry
    digest: Id
    only_reads: bool = False


class Condition(Struct, frozen=True, tag=True):
    """Something that a canary has found besides an outage, such as lost data."""

    endpoint: Name
    kind: ConditionKind
    why: Text


class Slice(Struct, frozen=True, tag=True):
    """A place's history of up to a minute. Its ``endpoints`` were up all the time, but for the ``exceptions``."""

    length_s: Length
    endpoints: Annotated[list[Name], Meta(max_length=PAGES_MAX)]
    exceptions: dict[Name, Annotated[list[Period], Meta(max_length=5000)]]
    """The periods in which each of these was watched."""


class Reading(Struct, frozen=True, tag=True):
    """The customers' requests that one of a place's sources has counted in a step."""

    source: Name
    length_s: Annotated[float, Meta(ge=0, le=INTERVAL_MAX_S)]
    counts: Annotated[list[tuple[Labels, Requests]], Meta(max_length=LABELS_MAX + 1)]
    unanswered: Annotated[float, Meta(ge=0, le=1e12)] = 0


class Record(Struct, frozen=True):
    """Something that the monitor must get once, however late. ``at_s`` is when it ended."""

    id: Id
    at_s: Time
    content: Slice | Reading | Condition


class OwnAlarm(Struct, frozen=True):
    """An alarm of a place about itself, such as a full disk."""

    name: Annotated[str, Meta(pattern=r"\Ablackstart-[\w.:\[\]-]{1,100}\Z")]
    severity: Severity
    why: Text


class Report(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a place sends every second."""

    version: int
    place: Name
    session: Id
    """Differs from one start of the place to the next."""
    clock_s: Time
    wall: Time
    descriptions: Annotated[list[Description], Meta(max_length=PAGES_MAX)] | None = None
    """Sent when they change, and whenever the monitor may lack them."""
    latest: Annotated[list[Probe], Meta(max_length=RESULTS_MAX)] = []
    """With the descriptions: the last result of each endpoint, since the next may be hours away."""
    results: Annotated[list[Probe], Meta(max_length=RESULTS_MAX)] = []
    undecided: Annotated[list[Name], Meta(max_length=PAGES_MAX)] = []
    conditions: Annotated[list[Condition], Meta(max_length=2 * PAGES_MAX)] = []
    alarms: Annotated[list[OwnAlarm], Meta(max_length=ALARMS_MAX)] = []
    """Both are all that hold now."""
    records: Annotated[list[Record], Meta(max_length=RECORDS_MAX)] = []
    waiting: Annotated[int, Meta(ge=0, le=10**9)] = 0
    is_trial: bool = False
    """Whether it only asks if the place is expected."""


class Standing(Struct, frozen=True, kw_only=True):
    """What a place must know to page in its monitor's stead."""

    monitor: str = ""
    """Its label ``watched``."""
    quiet: tuple[QuietPeriod, ...] = ()
    """With their patterns, on the monitor's wall clock."""
    acknowledged: tuple[str, ...] = ()
    """Alarms."""


class Answer(Struct, frozen=True, kw_only=True):
    """The monitor's answer. It never has work for the place."""

    stored: list[str]
    """The ids of the records that the place may delete."""
    wants_descriptions: bool
    has_receivers: bool
    standing: Standing = Standing()
    wall: float = 0.0


def packed(report: Report) -> bytes:
    return zlib.compress(msgspec.json.encode(report), 1, wbits=31)


def unpacked(body: bytes, *, is_gzipped: bool) -> Report:
    """Raises :class:`BadReport`."""
    try:
        if is_gzipped:
            unpacker = zlib.decompressobj(wbits=31)
            body = unpacker.decompress(body, UNPACKED_BYTES_MAX)
            if unpacker.unconsumed_tail:
                raise BadReport(f"it has over {UNPACKED_BYTES_MAX >> 20} MiB", is_too_long=True)
            if not unpacker.eof:
                raise BadReport("it is incomplete")
        report = msgspec.json.decode(body, type=Report)
    except (zlib.error, msgspec.DecodeError, UnicodeError, RecursionError) as error:
        where = re.search(r"at `(\$[\w.\[\]]*)`$", str(error))
        raise BadReport(f"it is malformed at {where[1]}" if where else "it is malformed") from None
    if objection := next(_objections(report), ""):
        raise BadReport(objection)
    return report


def _objections(report: Report) -> Iterator[str]:
    if report.version != VERSION:
        yield f"its version is not {VERSION}: upgrade the monitor before its places"
    if not all(map(_is_sound_description, report.descriptions or ())):
        yield "the description of an endpoint is malformed"
    if not all(_is_sound_result(probe) for probe in (*report.results, *report.latest)):
        yield "a result is malformed"
    if not all(is_sound(record.content) for record in report.records):
        yield "a record is malformed"


def is_sound(content: Slice | Reading | Condition) -> bool:
    """Whether the monitor accepts a record that has this content."""
    if isinstance(content, Reading):
        return all(_is_sound_count(*count) for count in content.counts)
    return isinstance(content, Condition) or _is_sound_slice(content)


def _is_sound_description(description: Description) -> bool:
    endpoint, entry = description.endpoint, description.entry
    texts = [endpoint.url, entry.url, entry.title, entry.group, *entry.labels.values(), *dict(endpoint.steps).values()]
    checks = [
        re.fullmatch(ENDPOINT_NAME, endpoint.az) and entry.name == endpoint.az,
        0.1 <= entry.interval_s <= INTERVAL_MAX_S and 0 <= endpoint.interval_s <= INTERVAL_MAX_S,
        0 <= endpoint.limit_s <= 120 and 1 <= (entry.failures or 1) <= 100 and 0 <= (entry.latency_ms or 0) <= 120_000,
        all(len(text) <= 10 * TEXT_MAX for text in texts) and len(entry.labels) <= 20,
        all(re.fullmatch(r"[A-Za-z]\w*", name, re.ASCII) and name not in OWN_LABELS for name in entry.labels),
    ]
    return all(checks)


def _is_sound_result(probe: Probe) -> bool:
    times = [probe.ms, abs(probe.boot), abs(probe.certificate_expires or 0), *(probe.phases_ms or {}).values()]
    is_short = len(probe.error or "") <= TEXT_MAX and len(probe.answer or "") <= TEXT_MAX
    return is_short and 0 <= probe.status < 1000 and min(times) >= 0 and max(times) <= 1e12


def _is_sound_slice(content: Slice) -> bool:
    periods = (period for own in content.exceptions.values() for period in own)
    return all(since_s <= until_s <= content.length_s for since_s, until_s, _ in periods)


def _is_sound_count(labels: Labels, requests: Requests) -> bool:
    numbers = list(requests.by_result.values())
    numbers += [*requests.times, *requests.times.values(), *requests.statuses, *requests.statuses.values()]
    return max(map(len, labels)) <= LABEL_MAX and min(numbers) >= 0 and max(numbers) <= 1e12
