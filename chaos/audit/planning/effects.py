"""What an experiment's fault can be expected to do to the load's routes. Pure."""

from __future__ import annotations

from collections import Counter

from chaos.audit.model.layout import Layout, Traffic, reachable
from chaos.audit.planning.series import SILENT, Experiment
from loadgen.ports import host_and_port
from loadgen.urls import routes_of
from reports.judges.harm.limits import Limits

LIMITS = Limits(failing_share=0.1, slowdown=5.0)
"""The lasting harm that is no finding after a fault, a restore or an upgrade."""
LIMITS_UNDER_WRITES = Limits(failing_share=0.99)
"""When the journeys write as often as they can. How far all routes recover is the question of the plain fault."""
LIMITS_AFTER_A_SURGE = Limits(failing_share=0.5)


def _is_entry(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    """Whether the fault stops the very service that the route, or any route, is sent to."""
    if experiment.caller:
        return False
    ports = layout.traffic.ports
    return any(ports[port][0] == experiment.service for port in _ports_of(layout.traffic, route) if port in ports)


def _ports_of(traffic: Traffic, route: str) -> list[int]:
    """The ports of localhost that a route is sent to; without a route, those that any is."""
    urls = routes_of(list(traffic.urls))
    sent_to = [*traffic.urls, traffic.host]
    if route in urls:
        sent_to = [urls[route]]
    elif route and traffic.host:
        sent_to = [traffic.host]
    ports = []
    for url in sent_to:
        if url and not url.startswith("/"):
            _, port = host_and_port(url)
            ports.append(port)
    # Before discovery, as in a dry run, a bare path may go to any port.
    return ports or list(traffic.ports)


def can_hang(experiment: Experiment, layout: Layout, route: str = "") -> bool:
    return experiment.fault in SILENT and not _is_entry(experiment, layout, route)


def may_repeat_work(experiment: Experiment, layout: Layout) -> bool:
    """Whether a job may be done again after the fault, long after its write was first seen."""
    if experiment.fault == "baseline":
        return False
    if experiment.fault == "response-lost" or not experiment.service or not layout.workers:
        return True
    involved = reachable(layout.workers | _relays(layout), layout.links.keys() | layout.consumers)
    return (experiment.caller or experiment.service) in involved


def _relays(layout: Layout) -> set[str]:
    """The services that may hand on jobs by themselves, as from an outbox."""
    pollers = {caller for (caller, name), rate in layout.idle.items() if rate and layout.store_of(name)}
    # One that polls rarely is not seen doing so. But it needs a store beside the queue.
    stores_called = Counter(caller for caller, name in layout.links if layout.store_of(name))
    return pollers | {caller for caller, count in stores_called.items() if count > 1}


def is_cache_outage(experiment: Experiment, layout: Layout) -> bool:
    store = layout.store_of(experiment.service)
    if store is None or not store.cache:
        return False
    return experiment.fault not in ("slow", "disk-full", "response-lost")  # under these, it still answers
