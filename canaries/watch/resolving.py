"""Turns the entries of a watch file into the endpoints and probe settings that canary processes are given."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import parse_qsl, urlsplit

import msgspec

from blackstart._shared.documents import source
from blackstart._shared.web.tls import USUAL, Tls, UnusableFiles
from blackstart._shared.web.tls_settings import tls_of
from blackstart.errors import InputError
from canaries.config import Endpoint
from canaries.history.catalog import Entry
from canaries.orders import ClientOrders, JourneyOrders, Page, Port, Service
from canaries.page import origin_of
from canaries.rechecks import EXPIRY_MARGIN
from canaries.watch.endpoint import READING, WatchedEndpoint
from loadgen.address import proxy_for, region_of
from loadgen.clients import SHIPPED
from loadgen.clients.base import PASSWORD_VARIABLE, TABLE
from loadgen.journey.templates import without_secrets

if TYPE_CHECKING:
    from loadgen.journey.file import Journey


class Resolved(NamedTuple):
    """A watch file's entry, resolved into an endpoint, the settings of its canary, and warnings."""

    endpoint: Endpoint
    service: Service | None = None
    """None for DynamoDB."""
    warnings: tuple[str, ...] = ()
    """What its canary cannot see."""


def resolved(entry: WatchedEndpoint, variables: Mapping[str, str]) -> Resolved:
    """``variables`` were put into the entry. Raises errors with exit code 2; nothing is sent."""
    if entry.http is not None:
        return _page(entry, entry.http, variables)
    if entry.tcp is not None:
        return _port(entry, f"tcp://{entry.tcp}")
    if entry.journey is not None:
        return _journey(entry, Path(entry.journey), variables)
    if entry.client is not None:
        return _client(entry, entry.client)
    url = str(entry.url)
    region = entry.region or region_of(origin_of(url).host)
    return Resolved(_endpoint(entry, url, region=region, table=entry.table or ""))


def catalog_entry(entry: WatchedEndpoint, url: str, interval_s: float) -> Entry:
    """``interval_s`` is the file's. Raises :class:`InputError`."""
    targets = Path(entry.targets).expanduser().resolve() if entry.targets else None
    if targets is not None and not targets.is_file():
        raise InputError(f"endpoint {entry.called}: there is no target file {targets}")
    return Entry(
        name=entry.called,
        url=url,
        title=entry.title,
        group=entry.group,
        labels=entry.labels,
        public=entry.public,
        interval_s=entry.interval or interval_s,
        latency_ms=entry.latency and entry.latency * 1000,
        targets=str(targets or ""),
    )


def _port(entry: WatchedEndpoint, url: str) -> Resolved:
    parts = urlsplit(url)
    port = Port(name=entry.called, host=str(parts.hostname), port=parts.port or 0)
    return Resolved(_endpoint(entry, url, steps=(("request", "connect"),)), port)


def _endpoint(entry: WatchedEndpoint, url: str, **fields: Any) -> Endpoint:
    return Endpoint(entry.called, url, zone=entry.az or "", service=entry.service or "", **fields)


def _shown(url: str, variables: Mapping[str, str]) -> str:
    """A URL for records and pages: without its query, and without the values of variables in its path."""
    return origin_of(url).url + without_secrets(urlsplit(url).path, variables)


def _content_type(body: str | None) -> dict[str, str]:
    if body is None:
        return {}
    is_json = body.lstrip().startswith(("{", "["))
    return {"Content-Type": "application/json" if is_json else "application/x-www-form-urlencoded"}


def _usable(tls: Tls, entry: WatchedEndpoint) -> Tls:
    """Raises :class:`InputError`: a mistake in the settings must not look like an outage."""
    try:
        if tls != USUAL:
            tls.context()
    except UnusableFiles as error:
        raise InputError(f"endpoint {entry.called}: {error}") from None
    return tls


def _page(entry: WatchedEndpoint, url: str, variables: Mapping[str, str]) -> Resolved:
    try:
        proxy_for(origin_of(url))
    except ValueError as error:
        raise InputError(str(error)) from None
    tls = Tls(entry.ca_file) if entry.ca_file else tls_of(entry.tls)
    shown = _shown(url, variables)
    sent = [url, entry.body or "", *entry.headers.values()]
    secrets = [value for value in variables.values() if any(value in text for text in sent)]
    secrets += [value for _, value in parse_qsl(urlsplit(url).query)]
    secrets += [value.rpartition(" ")[2] for value in entry.headers.values()]
    page = Page(
        name=entry.called,
        url=url,
        method=entry.method,
        headers=_content_type(entry.body) | entry.headers,
        tls=_usable(tls, entry),
        statuses=tuple(entry.expect.status),
        body=entry.expect.body,
        wanted_headers=entry.expect.headers,
        certificate_s=entry.expect.certificate,
        sent_body=entry.body,
        secrets=tuple(secrets),
        what="" if entry.method in READING else f"{entry.method} {shown} in every round",
    )
    step = f"{entry.method} {urlsplit(shown).path or '/'}"
    return Resolved(_endpoint(entry, shown, steps=(("request", step),)), page)


def _writing(entry: WatchedEndpoint, *identity: object) -> dict[str, Any]:
    """The fields of all orders that write. Another ``identity`` begins another write log."""
    ages_s = sorted(set(entry.recheck))
    if entry.expires is not None and ages_s:
        # A read must have time to be confirmed before the write may be gone.
        ages_s = [age_s for age_s in ages_s if age_s <= entry.expires * EXPIRY_MARGIN**2] or [entry.expires / 2]
    digest = hashlib.sha256(msgspec.json.encode([entry.called, entry.host, *identity])).hexdigest()
    return {
        "name": entry.called,
        "host": entry.host,
        "write_log": f"{digest[:16]}.sqlite",
        "ages_s": tuple(ages_s),
        "expires_s": entry.expires,
    }


def _journey(entry: WatchedEndpoint, path: Path, variables: Mapping[str, str]) -> Resolved:
    from loadgen.journey.file import parse  # only here, since it needs an HTML parser

    text = source.read_text(path)
    journey, used = file = parse(text, str(path), os.environ)
    _usable(file.tls(), entry)
    if journey.updates:
        hint = "Record how you create and delete an item."
        raise InputError(f"{path} replaces one value, and canaries need writes that they can read again", hint=hint)
    if not journey.delete and entry.limit is None:
        raise InputError(
            f"{path} has no 'delete', so a canary would fill {entry.called} without end",
            hint="Add 'delete' to it, or limit its writes: 'limit' in a watch file, or --write-limit.",
        )
    steps = [("write", journey.write_label), ("read", journey.read.label)]
    host = _shown(str(entry.host), variables)
    if journey.delete:
        steps.append(("delete", journey.delete[-1].label))
        what = f"{journey.write_label} at {host}, and deletes them with {journey.delete[-1].label}"
    else:
        what = f"{journey.write_label} at {host}, at most {entry.limit:,} times in all, and deletes nothing"
    orders = JourneyOrders(
        **_writing(entry, journey.write_label, journey.read.label),
        what=f"values with {what}",
        limit=entry.limit,
        source=path.name,
        text=text,
        variables=dict(used),
    )
    return Resolved(_endpoint(entry, host, steps=tuple(steps)), orders, _warnings_of(journey, entry))


def _warnings_of(journey: Journey, entry: WatchedEndpoint) -> tuple[str, ...]:
    warnings = []
    if any(step.command for step in journey.setup):
        warnings.append(f"endpoint {entry.called}: canaries do not run the commands of a journey's setup")
    if entry.recheck and not journey.names_the_write(journey.read):
        why = "its read is a list, so a loss is seen only while that shows an older write; read by {value} or by an id"
        warnings.append(f"endpoint {entry.called}: {why}")
    return tuple(warnings)


def _client(entry: WatchedEndpoint, client: str) -> Resolved:
    settings = {name: str(value) for name, value in entry.settings.items()}
    shipped = SHIPPED.get(client)
    port = settings.get("port") or (shipped.defaults["port"] if shipped else "")
    host = f"[{entry.host}]" if ":" in str(entry.host) else entry.host
    place = f"{host}:{port}" if port else str(host)
    fields = _writing(entry, client, sorted(settings.items()))
    warnings: tuple[str, ...] = ()
    if shipped and (shipped.is_queue or (shipped.is_in_memory and entry.expires is None)):
        fields["ages_s"] = ()
        why = "reading a queue empties it" if shipped.is_queue else "it may drop any key; give it 'expires'"
        if entry.recheck:
            warnings = (f"endpoint {entry.called} is not watched for lost data: {why}",)
    what = ["queues" if shipped and shipped.is_queue else "keys", "called blackstart-canary-*"]
    if shipped and shipped.has_table:
        what.append(f"in the table {TABLE}")
    orders = ClientOrders(
        **fields,
        what=f"{' '.join(what)} at {place}, through the client {client}",
        client=str(Path(client).absolute()) if ":" in client else client,
        settings=settings,
        password=entry.password if entry.password is not None else os.environ.get(PASSWORD_VARIABLE),
    )
    url = f"{client}://{place}" if shipped else f"client://{place}"
    return Resolved(_endpoint(entry, url, steps=(("write", ""), ("read", ""))), orders, warnings)
