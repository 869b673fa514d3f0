"""Merges the options and the watch file of ``blackstart canaries`` into the endpoints to watch and the settings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec
from pydantic import TypeAdapter, ValidationError, field_validator, model_validator

from blackstart.errors import InputError
from canaries.alarms.availability import overdue_after, window_for
from canaries.config import FRESH_EVERY, INTERVAL_MAX_S, TABLE, Endpoint, Probing
from canaries.dynamodb.plan import ALL_OPERATIONS
from canaries.kinds.journey import JourneyEndpoint
from canaries.masking import masked, secrets_of
from canaries.monitor.endpoints import parse_endpoints
from canaries.monitor.watchlist import Watchlist
from canaries.orders import Service
from canaries.watch.argument import entry_of
from canaries.watch.endpoint import AlarmSettings, Resolved, WatchedEndpoint
from canaries.watch.file import KIND, WatchFile, load
from canaries.watch.maintenance import PlannedPeriod, is_chosen
from canaries.watch.places import MonitorAccess
from canaries.watch.registry import AnyEndpoint
from canaries.watch.resolving import catalog_entry, resolved
from canaries.watch.source import SecondSource
from chaos.playbook.model import CanarySpec

WINDOW_MIN_S = 0.2


class EndpointCanarySpec(CanarySpec):
    """Settings of the endpoint canary, which probes every endpoint in each interval."""

    @field_validator("interval")
    @classmethod
    def interval_bounds(cls, value: float) -> float:
        if not 0.1 <= value <= INTERVAL_MAX_S:
            raise ValueError("a canary's interval must be between 100ms and 1d")
        return value

    @model_validator(mode="after")
    def window_of_some_rounds(self) -> EndpointCanarySpec:
        """Overrides the rule for zones: each endpoint gets a window that fits its interval."""
        if self.window < WINDOW_MIN_S * (1 - 1e-9):
            raise ValueError("a window lasts at least 200ms")
        return self


class WatchRequest(NamedTuple):
    """The canaries' settings, merged from the options and the watch file. Without endpoints, they probe a cluster."""

    spec: CanarySpec
    table: str
    endpoints: Sequence[Endpoint]
    probing: Probing
    sources: Sequence[SecondSource] = ()
    watch_file: str | None = None
    services: Sequence[Service] = ()
    """The orders for those of the endpoints that are not DynamoDB's."""
    warnings: Sequence[str] = ()
    watchlist: Watchlist = Watchlist()
    """As far as the watch file says it."""
    name: str = ""
    monitor: MonitorAccess = MonitorAccess()
    is_place: bool = False

    @property
    def is_at_endpoints(self) -> bool:
        """Whether they watch anything but a cluster. A web host may be a place with only its log."""
        return bool(self.endpoints or self.watchlist.places or (self.is_place and self.sources))

    @property
    def databases(self) -> list[Endpoint]:
        """The DynamoDB endpoints."""
        return [endpoint for endpoint in self.endpoints if not endpoint.steps]

    def with_endpoints(self, found: Sequence[Resolved]) -> WatchRequest:
        return self._replace(
            endpoints=sorted((entry.endpoint for entry in found), key=lambda endpoint: endpoint.az),
            services=[entry.service for entry in found if entry.service is not None],
            warnings=[warning for entry in found for warning in entry.warnings],
        )


def wanted_by(
    watch_file: str | None,
    arguments: Sequence[str],
    table: str | None,
    asked: dict[str, Any],
    write_limit: int | None = None,
    *,
    is_place: bool = False,
) -> WatchRequest:
    """Merge the watch file with the options, which take precedence. ``arguments`` are those of ``--endpoint``.

    A place reports to a monitor, which alone has a status page.
    """
    if watch_file is None:
        spec = checked(asked, at_endpoints=bool(arguments))
        wanted = WatchRequest(spec, table or TABLE, (), Probing(timed=True, fresh_every=FRESH_EVERY))
        return wanted.with_endpoints(_of_arguments(arguments, write_limit))
    file = load(watch_file)
    if arguments:
        raise InputError("give --watch or --endpoint, not both", hint="A watch file has its own 'endpoints'.")
    settings = file.model_dump(include={"interval", "window", "timeout"}) | asked
    spec = checked(settings, at_endpoints=bool(file.endpoints or file.places or is_place))
    operations = tuple(op for op in ALL_OPERATIONS if op in file.operations or not file.operations)
    probing = Probing(operations=operations, fresh_every=file.fresh_every, timed=True, excusing=True)
    found, entries = [], []
    for entry in file.endpoints:
        one = resolved(_limited(entry, write_limit), file.variables)
        found.append(one._replace(endpoint=_timed(one.endpoint, entry, spec)))
        entries.append(catalog_entry(entry, one.endpoint.url, spec.interval, file.alarm))
    maintenance, silences = (_masked(periods, file) for periods in (file.maintenance, file.silences))
    watchlist = Watchlist(
        entries,
        maintenance,
        silences,
        None if is_place else file.status_page,
        warnings=[*_idle_parts(file)],
        alarm=file.alarm if file.places else AlarmSettings(),
        places=file.places,
        digests=file.digests() if is_place or file.places else {},
    )
    wanted = WatchRequest(spec, table or file.table, (), probing, file.sources, watch_file, watchlist=watchlist)
    return wanted._replace(name=file.name, monitor=file.monitor, is_place=is_place).with_endpoints(found)


def _masked(periods: Sequence[PlannedPeriod], file: WatchFile) -> list[PlannedPeriod]:
    reasons = "\n".join(period.reason for period in periods)
    used = {name: value for name, value in file.variables.items() if value in reasons}
    secrets = secrets_of(used, readable=[entry.called for entry in file.endpoints])
    return [period.model_copy(update={"reason": masked(period.reason, secrets)}) for period in periods]


def _timed(endpoint: Endpoint, entry: WatchedEndpoint, spec: CanarySpec) -> Endpoint:
    """The endpoint with its own interval and timeout. A service always has them, since a reload may change them."""
    if not (endpoint.steps or entry.interval or entry.timeout):
        return endpoint
    interval_s, timeout_s = entry.interval or spec.interval, entry.timeout or spec.timeout
    limit_s = overdue_after(timeout_s, window_for(interval_s, spec.window))
    return msgspec.structs.replace(endpoint, interval_s=interval_s, timeout_s=timeout_s, limit_s=limit_s)


def _idle_parts(file: WatchFile) -> Iterator[str]:
    """Warnings of what may be misread or has no effect. As errors, they could stop a restart."""
    yield from file.warnings
    names = [(entry.called, entry.group) for entry in file.endpoints]
    names += [(source.name, "") for source in file.sources if names]
    for pattern in {pattern: None for period in (*file.maintenance, *file.silences) for pattern in period.endpoints}:
        if names and not file.places and not any(is_chosen([pattern], *endpoint) for endpoint in names):
            yield f"maintenance or a silence is planned for '{pattern}', which is no endpoint, group or source"
    if not (file.endpoints or file.places) and file.alarm != AlarmSettings():
        yield "'alarm' is for endpoints: the alarms of a cluster's zones go by windows"
    reported = file.places.endpoints if file.places else []
    has_public = any(entry.public for entry in file.endpoints) or any(entry.public for entry in reported)
    if file.status_page and not has_public:
        where = " under 'places.endpoints'" if file.places and not file.endpoints else ""
        yield f"the status page is empty: give endpoints a 'title' and 'public: true'{where}"


def _limited(entry: WatchedEndpoint, write_limit: int | None) -> WatchedEndpoint:
    if not isinstance(entry, JourneyEndpoint) or write_limit is None:
        return entry
    return entry.model_copy(update={"limit": write_limit})


def _of_arguments(arguments: Sequence[str], write_limit: int | None) -> list[Resolved]:
    entries = [_entry(text) for text in arguments]
    databases = parse_endpoints([text for text, entry in zip(arguments, entries, strict=True) if entry is None])
    found = {endpoint.az: Resolved(endpoint) for endpoint in databases}
    for entry in filter(None, entries):
        if entry.called in found:
            raise InputError(f"--endpoint: two are called {entry.called}", hint="Give each a name: NAME=...")
        found[entry.called] = resolved(_limited(entry, write_limit), {})
    return list(found.values())


def _entry(argument: str) -> WatchedEndpoint | None:
    """None for a DynamoDB endpoint."""
    try:
        fields = entry_of(argument)
        return None if fields is None else TypeAdapter(AnyEndpoint).validate_python(fields)
    except ValidationError as error:
        problem = error.errors()[0]
        message = str(problem["msg"]).removeprefix("Value error, ")
        if problem["loc"][-1:] == ("name",):
            message = f"{problem['input']!r} {KIND.hints['az']}"
        raise InputError(f"--endpoint: {message}") from None
    except ValueError as error:
        raise InputError(f"--endpoint: {error}") from None


def checked(asked: dict[str, Any], *, at_endpoints: bool = False) -> CanarySpec:
    """Validate canary options with the field names and bounds used in playbooks. Raises :class:`InputError`."""
    try:
        return (EndpointCanarySpec if at_endpoints else CanarySpec).model_validate(asked)
    except ValidationError as error:
        raise InputError("; ".join(describe(e) for e in error.errors())) from None


def describe(error: Mapping[str, Any]) -> str:
    """Format an option's validation error."""
    option = "--" + str(error["loc"][0]) if error["loc"] else "--window"
    return f"{option}: {str(error['msg']).removeprefix('Value error, ')}"
