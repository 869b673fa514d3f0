"""Translates an audit's experiment into an ordinary playbook and target file."""

from __future__ import annotations

import math
import re
from typing import Any

import yaml

from chaos.audit.model.layout import WRITE_RATE_MAX, Layout, Service, Volume, role_of
from chaos.audit.model.stores import client_of
from chaos.audit.planning import rehearsals as rehearsal_playbooks
from chaos.audit.planning.effects import LIMITS, can_hang, is_cache_outage
from chaos.audit.planning.rehearsals import REHEARSED
from chaos.audit.planning.series import LOST_PERCENT, RECREATE, ROUND_TRIPS_MAX, Experiment, tiers
from chaos.engine.records import written
from chaos.systems.file import NO_DATA
from loadgen.distributions import KEYS_MAX

PROJECT_VARIABLE = "BLACKSTART_PROJECT"
SLOWING = "slowing"
"""The action that slows a disk before a power cut. That cut ends it before it can be confirmed."""
STALL, STALL_S = "stall", 2.0
"""The action that keeps jobs in a worker or a queue until that is struck. A kill seldom meets one of milliseconds."""
BRIEF_S, BEFORE_S, AFTER_S, BASELINE_S = 3.0, 2.5, 3.0, 6.0
DELAY_S = 0.3
REFILLING_S, REFILL_EVERY_S = 12.0, 0.02
STOP_S, TIER_S = 11.0, 7.0
"""In ``restart-all``, callers stop first, lest they die by themselves. They start first too, but only after the time
that Docker gives the others to stop."""
OVERHEAD_S = 4.0
RATE_MAX, LOCUST_USERS = 40, 10
RECREATE_S, REHEARSAL_S = 15.0, 60.0
JOURNEY_USERS = 4
"""Few, because each logs in, and hashing many passwords at once would be an overload of the audit's own making."""
EXPOSED_WRITES = 60
"""A fault that hits only some writes lasts as long as each journey needs for so many, however many routes share the
load. With two replicas, about nine lose their response."""
GROWING_WRITES = 240
"""A file that is rewritten in place gets its own blocks back, and fails only when it needs another. So many of a
journey's values are more than a block of 4 KiB."""

WRITABLE = "writable"

Document = dict[str, Any]
Stall = tuple[Document, Document]
"""The targets and the fault that hold up jobs."""


def target_file(experiment: Experiment, layout: Layout, timeout_s: float) -> Document:
    """The target file, without the project's name."""
    if experiment.uses_client(layout):
        return _store_target_file(experiment.service, layout)
    nodes = {role_of(name): _node(name, layout) for name in layout.services}
    if experiment.fault in REHEARSED:
        return {"nodes": nodes, "load": rehearsal_playbooks.load(experiment, layout, timeout_s)}
    if disk := experiment.disk(layout):
        nodes[role_of(experiment.service)] |= _on_disk(disk, layout.services[experiment.service])
        for name in set(disk.sharers) - {experiment.service}:
            nodes[role_of(name)]["data"] = NO_DATA
    document: Document = {"nodes": nodes}
    if experiment.alerts and layout.monitoring is not None:
        document |= {kind: dict(server) for kind, server in layout.monitoring.servers.items()}
        if layout.monitoring.pages:
            document["pages"] = layout.monitoring.pages
    traffic = layout.traffic
    if traffic:
        source = {
            "urls": [] if experiment.writes else list(traffic.urls),
            "journey": list(traffic.journeys),
            "signed-in": [] if experiment.writes else list(traffic.signed_in),
            "locustfile": traffic.locustfile,
            "host": traffic.host,
            "aliases": list(traffic.aliases),
            # A power cut may lose a single write, which no read must have put into a cache.
            "unread": int(experiment.writes),
        }
        load = {field: value for field, value in source.items() if value}
        document["load"] = {**load, "ports": traffic.destinations(), "timeout": timeout_s}
    return document


def _on_disk(disk: Volume, service: Service) -> Document:
    fields: Document = {"data": disk.path}
    if sharers := [*disk.sharers, *service.jobs]:
        fields["data-shared-with"] = sharers
    if disk.overlaps:
        fields["data-overlaps"] = list(disk.overlaps)
    return fields


def _store_target_file(name: str, layout: Layout) -> Document:
    """A store alone, with its client as the load."""
    store = layout.store_of(name)
    assert store is not None
    return {
        "nodes": {role_of(name): _node(name, layout)},
        "load": {"client": store.kind, "settings": dict(store.settings or {}), "timeout": 3, "settle": "1s"},
        "durability": "all",
        **client_of(store.kind).promises,
    }


def _node(name: str, layout: Layout) -> Document:
    service = layout.services[name]
    node: Document = {"service": name}
    if service.has_health_check:
        node["recheck"] = client_of(service.store.kind if service.store else "").recheck_s
    elif service.port:
        node["health"] = {"tcp": service.port}
    if service.sidecars:
        node["sidecars"] = list(service.sidecars)
    disks = service.disks()
    if disks and not disks[0].sharers:
        node |= _on_disk(disks[0], service)
    return node


def playbook(
    experiment: Experiment, layout: Layout, timeout_s: float, recovery_s: float, after_s: float = AFTER_S
) -> Document:
    if experiment.fault in REHEARSED:
        return rehearsal_playbooks.playbook(experiment, layout, recovery_s, after_s)
    targets, method = _method(experiment, layout, timeout_s)
    load, before_s = _load(experiment, layout)
    if notice_s := _notice_s(experiment, layout):
        before_s = notice_s  # a new Prometheus needs as long for its first values
    containers = sum(service.replicas for service in layout.services.values())
    document: Document = {"title": experiment.title[:120]}
    if load:
        document["load"] = load
    return document | {
        "steady-state-hypothesis": {"within": recovery_s, "probes": _probes(experiment, layout, timeout_s)},
        "targets": targets,
        "safety": {
            "budget": {"az": containers},  # each counts as a zone, and all may be down
            "max-duration": 600 + timeout_s + experiment.longer_s + recovery_s + 2 * notice_s,
        },
        "method": method,
        "report": {"before": before_s, "after": after_s},
    }


def duration_s(experiment: Experiment, layout: Layout, timeout_s: float) -> float:
    """About how long the experiment takes if it finds nothing."""
    if experiment == RECREATE:
        return RECREATE_S
    if experiment.fault in REHEARSED:
        return REHEARSAL_S
    _, method = _method(experiment, layout, timeout_s)
    _, before_s = _load(experiment, layout)
    longest_s: float = max(action.get("at", 0) + action["for"] for action in method)
    return max(before_s, _notice_s(experiment, layout)) + longest_s + AFTER_S + OVERHEAD_S


def _notice_s(experiment: Experiment, layout: Layout) -> float:
    return layout.monitoring.notice_s if experiment.alerts and layout.monitoring else 0.0


def _load(experiment: Experiment, layout: Layout) -> tuple[Document, float]:
    """The load, and how long it runs before the fault."""
    store = layout.store_of(experiment.service)
    if store is not None and experiment.uses_client(layout):
        if client_of(store.kind).workload == "queue":
            # Slowly, so that one queue lasts until the fault.
            return {"rate": 20, "users": 8, "keys": 1}, 10.0
        # With so many keys, no later write hides a lost one.
        return {"profile": "puts", "rate": 100, "users": 8, "keys": KEYS_MAX}, BEFORE_S
    if experiment.writes:
        return {"rate": _write_rate(layout), "users": JOURNEY_USERS}, BEFORE_S + 1
    if layout.traffic.locustfile:
        return {"users": LOCUST_USERS}, BASELINE_S
    if not _route_count(layout):
        return {}, BEFORE_S
    load = {"rate": round(_route_rate(layout) * _route_count(layout), 1)}
    if layout.traffic.journeys:
        load["users"] = JOURNEY_USERS
    return load, BEFORE_S


def _write_rate(layout: Layout) -> float:
    """Of all journeys together, while they are the only load."""
    return min(layout.write_rate * len(layout.traffic.journeys), WRITE_RATE_MAX)


def _route_count(layout: Layout) -> int:
    """The number of URLs and journeys, which share the load equally."""
    return len(layout.traffic.urls) + len(layout.traffic.signed_in) + len(layout.traffic.journeys)


def _route_rate(layout: Layout) -> float:
    return min(layout.route_rate, RATE_MAX / _route_count(layout))


def _probes(experiment: Experiment, layout: Layout, timeout_s: float) -> list[Document]:
    """They end the wait for recovery, and make the playbook fail by itself where the audit has a finding."""
    probes = [{"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}]
    if experiment.writes:
        # A store that is not writable is down. If a journey is not writing, any service may be at fault.
        name = WRITABLE if experiment.uses_client(layout) else "writing"
        # A slow application gets two writes a second, at random times.
        least = 1 if name == WRITABLE else 0.1
        return [*probes, {"name": name, "query": "operations-per-second", "tolerance": f">= {least}"}]
    if not layout.usual_s:
        return probes
    available = f">= {_least_availability(layout)}"
    limit_ms = math.ceil(1000 * LIMITS.slow_above_s(max(layout.usual_s.values())))
    probes.append({"name": "available", "query": "availability", "tolerance": available})
    probes.append({"name": "prompt", "query": "latency", "tolerance": f"p50 <= {limit_ms}ms"})
    if can_hang(experiment, layout):
        tolerance = f"p99.9 < {timeout_s * 950:.0f}ms"
        probes.append({"name": "no-hang", "query": "latency", "tolerance": tolerance, "mode": "continuous"})
    if is_cache_outage(experiment, layout) and not layout.health_routes:
        probes.append({"name": "without-cache", "query": "availability", "tolerance": available, "mode": "continuous"})
    return probes


def _least_availability(layout: Layout) -> float:
    if layout.availability == 1:
        return 1
    # Some requests fail even without a fault, and their share varies from window to window.
    return max(0.01, round(layout.availability - 0.2, 2))


def _method(experiment: Experiment, layout: Layout, timeout_s: float) -> tuple[Document, list[Document]]:
    """The target sets and the actions."""
    if experiment.fault == "baseline":
        # A playbook needs an action. The audit asks nobody, so this one does nothing.
        return {}, [{"action": "human", "prompt": "Does everything work?"}]
    if experiment.fault == "restart-all":
        return _restart_all(layout)
    # A link is that to every replica; other faults strike one, so that the rest can show that they take over.
    mode = "all" if experiment.caller else "one"
    disk = experiment.disk(layout)
    if disk is not None and disk.databases and not disk.sharers and layout.services[experiment.service].replicas > 1:
        mode = "count(1)"  # the first, whose files are checked afterwards
    target: Document = {"select": f"role={role_of(experiment.service)}", "mode": mode}
    action = _action(experiment.fault, experiment.fault, "victim")
    if experiment.caller:
        action |= _on_link(experiment)
    action["for"] = _length_s(experiment, layout, timeout_s)
    if _fills_many_times(experiment, layout):
        action["for"] = max(REFILLING_S, math.ceil(EXPOSED_WRITES / _route_rate(layout)))
        action["with"] = {"every": REFILL_EVERY_S}
    if experiment.fault == "power-off" and layout.traffic.journeys and not experiment.uses_client(layout):
        # Journeys write too seldom for chance to put a write between two syncs of a store.
        action["when"] = {"event": "acknowledgement", "within": BRIEF_S, "otherwise": "inject"}
    targets, method = {"victim": target}, [action]
    if disk is not None and disk.sharers and experiment.fault == "power-off":
        # They are on one machine, or they could not share a volume.
        users = dict.fromkeys((experiment.service, *disk.sharers))
        targets["victim"] = {"select": [f"role={role_of(name)}" for name in users]}
    if experiment.slow_disk:
        action["at"] = BEFORE_S
        method.insert(0, _action(SLOWING, "slow-disk", "victim") | {"for": BEFORE_S + BRIEF_S, "with": {"lag": 0.4}})
    if stall := _stall(experiment, layout):
        targets["stalled"], stalling = stall
        action["at"] = STALL_S
        method.insert(0, _action(STALL, "", "stalled") | stalling | {"for": STALL_S + 0.5})
    if stall and experiment.service in layout.workers:
        target["mode"] = "all"  # any replica may be the one that holds a job
        action["for"] -= STALL_S  # jobs wait no longer than without the stall
    if experiment.restarts:
        method.append(_action("restart", "restart", "victim") | {"at": action["for"] + BRIEF_S, "for": 1.0})
    return targets, method


def _stall(experiment: Experiment, layout: Layout) -> Stall | None:
    """For a worker or a queue that is to end, if a journey awaits its jobs."""
    if experiment.fault not in ("crash", "restart") or experiment.alerts:
        return None
    if experiment.service in layout.awaited_workers:
        return _stall_of_a_worker(experiment.service, layout)
    takers = {worker for worker, queue in layout.consumers | layout.pollers if queue == experiment.service}
    if workers := takers & layout.awaited_workers & layout.writing_workers():
        return {"select": [f"role={role_of(name)}" for name in sorted(workers)]}, {"action": "pause"}
    return None


def _stall_of_a_worker(worker: str, layout: Layout) -> Stall | None:
    queues = {name for caller, name in layout.consumers | layout.pollers if caller == worker}
    called = {name for caller, name in layout.write_links if caller == worker}
    if not called:
        return None
    role = f"role={role_of(worker)}"
    fault: Document = {"action": "partition", "with": {"from": role}}
    if called <= queues:  # a cut would keep it from taking a job
        fault = {"action": "latency", "with": {"peers": role, "delay": f"{DELAY_S:g}s"}}
    return {"select": [f"role={role_of(name)}" for name in sorted(called - queues or called)]}, fault


def _fills_many_times(experiment: Experiment, layout: Layout) -> bool:
    """An application may check for room at the beginning of a request, and ignore a write that fails later in it.

    The other experiments have a disk that stays full.
    """
    disk = experiment.disk(layout)
    if experiment.fault != "disk-full" or experiment.restarts or experiment.writes:
        return False
    if disk is None or layout.store_of(experiment.service):
        return False
    return (experiment.service, disk.path) in layout.journeys_data


def _action(name: str, fault: str, targets: str) -> Document:
    # With patience, 'for' counts from the injection, however long a service takes to stop.
    return {"name": name, "action": fault, "targets": targets, "patience": 1}


def _restart_all(layout: Layout) -> tuple[Document, list[Document]]:
    targets, method = {}, []
    for number, tier in enumerate(tiers(layout)):
        name = f"tier-{number}"
        targets[name] = {"select": [f"role={role_of(service)}" for service in tier]}
        method.append(_action(name, "restart", name) | {"at": number / 4, "for": STOP_S + number * TIER_S})
    return targets, method


def _on_link(experiment: Experiment) -> Document:
    """The action and its options for a fault between a service and its caller."""
    caller = f"role={role_of(experiment.caller)}"
    actions: dict[str, Document] = {
        "slow": {"action": "latency", "with": {"peers": caller, "delay": f"{DELAY_S:g}s"}},
        "cut": {"action": "partition", "with": {"from": caller}},
        "reset": {"action": "connection-reset", "with": {"peers": caller}},
        # A reset provokes a retry at once. Whether a caller has a timeout is the question of 'cut'.
        "response-lost": {"with": {"peers": caller, "percent": experiment.lost_percent, "how": "reset"}},
    }
    if experiment.at_commits:
        actions["response-lost"]["with"]["commits"] = True
    return actions[experiment.fault]


def _length_s(experiment: Experiment, layout: Layout, timeout_s: float) -> float:
    """How long the fault lasts."""
    if experiment.alerts:
        return _notice_s(experiment, layout)
    routes = layout.usual_s or [""]
    if any(can_hang(experiment, layout, route) for route in routes):
        length_s = timeout_s + 2 + experiment.longer_s  # long enough for a request to run into the time limit
    elif experiment.fault == "disk-full" and experiment.writes and not experiment.uses_client(layout):
        length_s = max(2 * BRIEF_S, math.ceil(GROWING_WRITES / _write_rate(layout) * len(layout.traffic.journeys)))
    elif experiment.fault == "disk-full":
        length_s = 2 * BRIEF_S
    elif experiment.fault == "response-lost":
        writes = EXPOSED_WRITES * LOST_PERCENT / max(LOST_PERCENT, experiment.lost_percent)
        length_s = math.ceil(writes / _share_that_commits(experiment, layout) / _route_rate(layout))
        length_s += experiment.longer_s
    else:
        length_s = BRIEF_S
    if layout.traffic.locustfile:
        length_s += BRIEF_S  # its users may pause between requests
    return length_s


def _share_that_commits(experiment: Experiment, layout: Layout) -> float:
    """Of the writes while responses are lost. A second play, which has seen that share, has its own length."""
    if experiment.at_commits or experiment.longer_s or not layout.store_of(experiment.service):
        return 1.0
    round_trips = layout.round_trips.get((experiment.caller, experiment.service), 1.0)
    return float((1 - experiment.lost_percent / 100) ** (min(max(round_trips, 1.0), ROUND_TRIPS_MAX) - 1))


def as_yaml(document: Document) -> str:
    return str(yaml.safe_dump(written(document), sort_keys=False, allow_unicode=True, width=120))


def file_names(experiment: Experiment, layout: Layout) -> tuple[str, str]:
    """The names of the playbook and of its target file, which experiments share where it is the same."""
    parts = []
    disk = experiment.disk(layout)
    if disk is not None and (experiment.writes or experiment.volume or disk.sharers):
        parts = [experiment.service, experiment.volume]
    if experiment.writes and not experiment.uses_client(layout):
        parts.append("journeys")
    if experiment.alerts:
        parts.append("alerts")
    if experiment.fault in REHEARSED:
        parts.append(experiment.fault)
    return _file_name(experiment.name), _file_name(":".join(filter(None, [*parts, "targets"])))


def _file_name(name: str) -> str:
    return re.sub(r"[^\w.-]", "-", re.sub(":/?", ".", name)) + ".yaml"
