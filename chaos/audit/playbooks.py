"""An experiment as an ordinary playbook and target file."""

from __future__ import annotations

import math
from typing import Any

import yaml

from chaos.audit.analysis import can_hang, is_cache_outage
from chaos.audit.model import Layout, role_of
from chaos.audit.routes import slow_above_s
from chaos.audit.series import Experiment, tiers
from chaos.engine.records import written
from loadgen.distributions import KEYS_MAX

PROJECT_VARIABLE = "BLACKSTART_PROJECT"
BRIEF_S, BEFORE_S, AFTER_S, BASELINE_S = 3.0, 2.5, 3.0, 6.0
DELAY_S = 0.3
STOP_S, TIER_S = 11.0, 7.0
"""In ``restart-all``, callers stop first, lest they die by themselves. They start first too, but only after the time
that Docker gives the others to stop."""
OVERHEAD_S = 7.0
RATE_A_ROUTE, RATE_MAX, LOCUST_USERS = 5, 40, 10

Document = dict[str, Any]


def target_file(experiment: Experiment, layout: Layout, timeout_s: float) -> Document:
    """The target file, without the project's name."""
    nodes: Document = {}
    for name, service in layout.services.items():
        if name == experiment.service or not experiment.writes:
            node = nodes[role_of(name)] = {"service": name}
            node |= {"health": {"tcp": service.port}} if service.port and not service.has_health_check else {}
            node |= {"data": service.store.data} if service.store and service.store.data else {}
    if experiment.writes:
        store = layout.services[experiment.service].store
        assert store is not None
        promise = {"consistency": "at-least-once"} if store.kind == "rabbitmq" else {}
        load = {"client": store.kind, "settings": dict(store.settings or {}), "timeout": 3, "settle": "1s"}
        return {"nodes": nodes, "load": load, "durability": "all", **promise}
    if not (traffic := layout.traffic):
        return {"nodes": nodes}
    ports = {port: f"{role_of(name)}:{inside}" for port, (name, inside) in traffic.ports.items()}
    source = {"urls": list(traffic.urls), "locustfile": traffic.locustfile, "host": traffic.host}
    return {
        "nodes": nodes,
        "load": {key: it for key, it in source.items() if it} | {"ports": ports, "timeout": timeout_s},
    }


def playbook(
    experiment: Experiment, layout: Layout, timeout_s: float, recovery_s: float, after_s: float = AFTER_S
) -> Document:
    targets, method = _method(experiment, layout, timeout_s)
    load, before_s = _load(experiment, layout)
    return {
        "title": experiment.title[:120],
        **({"load": load} if load else {}),
        "steady-state-hypothesis": {"within": recovery_s, "probes": _probes(experiment, layout, timeout_s)},
        "targets": targets,
        "safety": {
            "budget": {"az": sum(it.replicas for it in layout.services.values())},
            "max-duration": 600 + timeout_s + experiment.longer_s + recovery_s,
        },
        "method": method,
        "report": {"before": before_s, "after": after_s},
    }


def duration_s(experiment: Experiment, layout: Layout, timeout_s: float) -> float:
    """About how long the experiment takes if it finds nothing."""
    longest_s: float = max(action["for"] for action in _method(experiment, layout, timeout_s)[1])
    return _load(experiment, layout)[1] + longest_s + AFTER_S + OVERHEAD_S


def _load(experiment: Experiment, layout: Layout) -> tuple[Document, float]:
    """The load, and how long it runs before the fault."""
    if experiment.writes and (store := layout.services[experiment.service].store):
        if store.kind == "rabbitmq":  # slowly, so that one queue lasts until the fault
            return {"rate": 20, "users": 8, "keys": 1}, 10.0
        # With so many keys, no later write hides a lost one.
        return {"profile": "puts", "rate": 100, "users": 8, "keys": KEYS_MAX}, BEFORE_S
    if layout.traffic.locustfile:
        return {"users": LOCUST_USERS}, BASELINE_S
    rate = min(RATE_A_ROUTE * len(layout.traffic.urls), RATE_MAX)
    return {"rate": rate} if rate else {}, BASELINE_S if experiment.fault == "baseline" else BEFORE_S


def _probes(experiment: Experiment, layout: Layout, timeout_s: float) -> list[Document]:
    """They end the wait for recovery, and make the playbook fail by itself where the audit has a finding."""
    probes = [{"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}]
    if experiment.writes:
        return [*probes, {"name": "writable", "query": "operations-per-second", "tolerance": ">= 1"}]
    if not layout.usual_s:
        return probes
    least = 1 if layout.availability == 1 else max(0.01, round(layout.availability - 0.2, 2))
    limit_ms = math.ceil(1000 * slow_above_s(max(layout.usual_s.values())))
    probes.append({"name": "available", "query": "availability", "tolerance": f">= {least}"})
    probes.append({"name": "prompt", "query": "latency", "tolerance": f"p50 <= {limit_ms}ms"})
    if can_hang(experiment, layout):
        tolerance = f"p99.9 < {timeout_s * 950:.0f}ms"
        probes.append({"name": "no-hang", "query": "latency", "tolerance": tolerance, "mode": "continuous"})
    if is_cache_outage(experiment, layout):
        probes.append(
            {"name": "without-cache", "query": "availability", "tolerance": f">= {least}", "mode": "continuous"}
        )
    return probes


def _method(experiment: Experiment, layout: Layout, timeout_s: float) -> tuple[Document, list[Document]]:
    fault = experiment.fault
    # With patience, 'for' counts from the injection, however long a service takes to stop.
    common = {"name": fault, "action": fault, "targets": "victim", "patience": 1}
    if fault == "baseline":
        # A playbook needs an action. The audit asks nobody, so this one does nothing.
        return {}, [{"action": "human", "prompt": "Does everything work?"}]
    if fault == "restart-all":
        groups = {
            f"tier-{n}": {"select": [f"role={role_of(it)}" for it in tier]} for n, tier in enumerate(tiers(layout))
        }
        return groups, [
            common | {"name": name, "action": "restart", "targets": name, "at": n / 4, "for": STOP_S + n * TIER_S}
            for n, name in enumerate(groups)
        ]
    caller = f"role={role_of(experiment.caller)}" if experiment.caller else ""
    on_links: dict[str, Document] = {
        "slow": {"action": "latency", "with": {"peers": caller, "delay": f"{DELAY_S:g}s"}},
        "cut": {"action": "partition", "with": {"from": caller}},
        "reset": {"action": "connection-reset", "with": {"peers": caller}},
    }
    silent = any(can_hang(experiment, layout, route) for route in layout.usual_s or [""])
    length_s = BRIEF_S
    if silent:
        length_s = timeout_s + 2 + experiment.longer_s
    elif fault == "disk-full":
        length_s = 2 * BRIEF_S
    victim = {"select": f"role={role_of(experiment.service)}", "mode": "all" if caller else "one"}
    return {"victim": victim}, [
        common | on_links.get(fault, {}) | {"for": length_s + BRIEF_S * bool(layout.traffic.locustfile)}
    ]


def as_yaml(document: Document) -> str:
    return str(yaml.safe_dump(written(document), sort_keys=False, allow_unicode=True, width=120))


def file_names(experiment: Experiment) -> tuple[str, str]:
    """The names of the playbook and of its target file."""
    return experiment.name.replace(":", ".") + ".yaml", f"{experiment.service}." * experiment.writes + "targets.yaml"
