"""Builds the monitor's target from a list of endpoints, and parses those given on the command line.

An endpoint is DynamoDB on AWS, a compatible database, another cluster, or another service.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from blackstart._shared.phrases import counted, named, shortened
from blackstart.errors import InputError
from canaries.model.config import CANARY, ENDPOINT_NAME, Endpoint
from canaries.model.operations import STEPS
from canaries.monitor.canary_run import MonitorTarget
from canaries.monitor.endpoint_tables import FOR_A_PAGE, EndpointTables
from canaries.watch.argument import split_name
from loadgen.address import Address, on_aws, proxy_for, region_of
from loadgen.dynamodb.aws_credentials import KeyChain
from loadgen.fleet import Credentials, on_this_host
from loadgen.profiles import OpName
from reports.rundir import Plan

EACH: Final = "endpoint"
NAMED_MAX: Final = 5


def parse_endpoints(texts: Sequence[str]) -> tuple[Endpoint, ...]:
    """Parse ``[NAME=]URL`` arguments into endpoints, named by host and port by default. Raises ``InputError``."""
    found: dict[str, Endpoint] = {}
    for text in texts:
        name, url = split_name(text)
        try:
            address = Address.parse(url)
        except ValueError as error:
            hint = f"Or NAME=URL, such as --endpoint a=http://10.0.0.1:8000. {FOR_A_PAGE}"
            raise InputError(f"--endpoint: {error}", hint=hint) from error
        name = name or address.host_header
        if not re.fullmatch(ENDPOINT_NAME, name):
            raise InputError(f"--endpoint: {name!r} is not a name: use up to 63 letters, digits, dots, colons, dashes")
        if name in found:
            raise InputError(f"--endpoint: two are called {name}", hint="Give each a name of its own: NAME=URL.")
        found[name] = Endpoint(name, url, region=region_of(address.host))
    return tuple(found[name] for name in sorted(found))


def is_paid(endpoint: Endpoint) -> bool:
    """Whether AWS charges for requests to the endpoint."""
    return on_aws(Address.parse(endpoint.url).host)


def endpoints_watched(
    endpoints: Sequence[Endpoint],
    keys: KeyChain | None,
    *,
    keep_table: bool,
    say: Callable[[str], object],
    operations: Sequence[OpName] = STEPS,
    plan: Plan | None = None,
) -> MonitorTarget:
    """Build a monitoring target from endpoints, treated as independent databases and probed by one local canary.

    ``say`` prints notes for the user. ``plan`` is from :func:`plan_of`. Only DynamoDB needs ``keys``.
    """
    if keys is not None and keys.throw_away:
        say("throw-away keys are used: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, name others")
    for endpoint in (endpoint for endpoint in endpoints if not endpoint.steps):
        try:
            if proxy := proxy_for(Address.parse(endpoint.url)):
                say(f"endpoint {endpoint.az} is reached through the proxy {proxy.address.url}")
        except ValueError as error:
            raise InputError(str(error)) from None
    plan = plan or plan_of(endpoints, None)
    name = plan.extra["subject"]
    return MonitorTarget(
        id=plan.extra["fingerprint"],
        name=name,
        each=EACH,
        canaries=(CANARY,),
        endpoints=tuple(endpoints),
        credentials=keys.credentials() if keys else Credentials("", "", ""),
        launcher=on_this_host,
        plan=msgspec.structs.replace(plan, region=keys.region if keys else "", extra=plan.extra | {"watched": name}),
        observer=partial(EndpointTables, keys=keys, keep=keep_table, say=say, operations=operations),
    )


def plan_of(
    endpoints: Sequence[Endpoint], watch_file: str | None, name: str = "", place: str = "", places: Sequence[str] = ()
) -> Plan:
    """The part of a run's plan that follows the endpoints, the monitor's name and place, and its other places."""
    given = [f"{endpoint.az}={endpoint.url}" for endpoint in endpoints]
    if watch_file:
        given.append("watch")  # it counts by other rules, so it gets a directory of its own
    if places:
        given += ["places", *sorted(places)]
    subject = _name_of(endpoints) if endpoints and not places else name or _places_of(places, place)
    extra = {
        "subject": subject,
        "name": ", ".join(filter(None, [name, place and f"place {place}"])),
        "each": EACH,
        "endpoints": [endpoint.az for endpoint in endpoints],
        "fingerprint": f"endpoints-{hashlib.sha256(' '.join(given).encode()).hexdigest()[:8]}",
        "watch_file": str(Path(watch_file).absolute()) if watch_file and watch_file != "-" else None,
    }
    is_many = len(endpoints) > NAMED_MAX and not places
    probed = f"Canaries at {counted(len(endpoints), EACH) if is_many else subject}"
    title = str(extra["name"]) or (probed if endpoints or places else "Customers' requests")
    return Plan(playbook="canaries", title=title, tags=["canaries"], checks=[], extra=extra)


def _places_of(places: Sequence[str], place: str) -> str:
    return named("place", places or [place]) if places or place else "sources"


def _name_of(endpoints: Sequence[Endpoint]) -> str:
    names = [endpoint.az for endpoint in endpoints]
    if len(names) > NAMED_MAX and any(endpoint.steps for endpoint in endpoints):
        return f"{EACH}s {shortened(names, NAMED_MAX)}"
    return named(EACH, names)
