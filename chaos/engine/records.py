"""Writes the files that a run stores before it begins: the plan for the report, and the resolved playbook."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import cache
from importlib import metadata
from pathlib import Path
from typing import Any

import yaml

from blackstart._shared.documents.units import format_duration
from blackstart._shared.masking.files import as_written, shown, variables_in
from chaos.engine.system import About, RunOptions
from chaos.faults.registry import faults as all_faults
from chaos.planning.prepare import Prepared
from chaos.playbook.load import PLAYBOOKS
from reports.judges.checkers.registry import checks
from reports.rundir import LoadPlan, NodeInfo, Plan, PlannedFault, RunDir

ROOT = Path(__file__).resolve().parents[2]
KINDS = {
    "power-off": "power loss",
    "partition": "network partitions",
    "bit-rot": "disk corruption",
    "disk-full": "full disks",
    "slow-disk": "slow disks",
    "disk-error": "disk errors",
    "clock-skew": "clock jumps",
    "clock-drift": "clock drift",
    "latency": "network latency",
    "packet-loss": "packet loss",
    "restart": "graceful restarts",
}


def _planned_faults(prepared: Prepared) -> list[PlannedFault]:
    return [
        PlannedFault(
            name=action.name,
            kind=action.kind,
            targets=list(action.targets) or [f"{action.target_set} (decided at injection)"],
            at_s=action.start_s,
            for_s=action.end_s - action.start_s,
            options=shown(action.options),
            undo=action.undo,
        )
        for action in prepared.plan.actions
        if action.kind != "human"
    ]


def plan_record(prepared: Prepared, run: RunDir, about: About, options: RunOptions) -> Plan:
    """Build the content of ``plan.json``: the faults, load and checks chosen before the run changes anything."""
    playbook, plan = prepared.playbook, prepared.plan
    load, probes = playbook.load, playbook.steady_state_hypothesis.probes
    faults = _planned_faults(prepared)
    return Plan(
        playbook=prepared.name,
        title=playbook.title,
        description=playbook.description,
        tags=list(playbook.tags),
        runtime=about.kind,
        seed=prepared.seed,
        commit=commit(),
        started=datetime.now(UTC).isoformat(timespec="seconds"),
        start_boot_s=run.start_boot_s,
        cluster=about.cluster,
        region=prepared.subject.region,
        topology=prepared.subject.name,
        nodes=[
            NodeInfo(name=n.name, role=n.role, az=n.az, rack=n.rack, region=n.region)
            for n in plan.nodes
            if n.role != "client"
        ],
        load=LoadPlan(
            profile=load.profile,
            rate=load.rate,
            users=load.users,
            floor=load.floor,
            keys=load.keys,
            item_bytes=load.item_bytes,
        ),
        faults=faults,
        expect=playbook.expect.model_dump(exclude_none=True),
        checks=required_checks(prepared, about, options),
        shared=list(about.shared),
        not_tested=[*about.left_out, *not_tested({fault.kind for fault in faults}, about.own_faults)],
        plant=options.plant,
        promises=about.promises,
        caches=list(about.caches),
        extra={
            "verbs": {fault.kind: all_faults()[fault.kind].verb for fault in faults if fault.kind in all_faults()},
            "partitions": load.partitions,
            "provisioned": {name: [*it.units, it.partitions] for name, it in load.tables.items() if it.units},
            "neighbours": list(load.neighbours),
            "probes": [[probe.name, probe.mode] for probe in probes],
            "availability_probes": [probe.mode for probe in probes if probe.query == "availability"],
            "known_checks": list(checks()),
            "accepted": list(options.accepted),
            "left_out": left_out(prepared, about, options),
            "canaries": playbook.canaries.enabled,
            "unworkable": list(prepared.unworkable),
            "before_s": plan.before_s,
            "after_s": plan.after_s,
            "headline": playbook.report.headline,
            "chart": playbook.report.chart,
            **({"drill": _drill(prepared, options)} if playbook.is_drill else {}),
            # Such a playbook can be played again by its name, wherever Blackstart is.
            "shipped": prepared.path.resolve().parent == PLAYBOOKS and not (prepared.variables or options.cluster),
            **prepared.subject.plan_fields(),
            **({"private_copy": True, "copy_options": list(prepared.copy_options)} if prepared.on_copy else {}),
            **({"nodes_move": True} if about.nodes_move else {}),
        },
    )


def _drill(prepared: Prepared, options: RunOptions) -> dict[str, Any]:
    """A drill's settings as its pages show them."""
    settings = prepared.playbook.drill_settings
    return settings.model_dump(exclude={"distraction"}) | {
        "runbook": prepared.runbook,
        "limit": prepared.limit_in_words,
        "solution": [step.line for step in settings.solution],
        "open_items": list(options.drill.open_items),
    }


def left_out(prepared: Prepared, about: About, options: RunOptions) -> list[str]:
    """The checks that could run on this system, but that the playbook or --keep switches off."""
    names = []
    if prepared.playbook.verify.logical == "none":
        names += ["durability", "linearizability", "eventual_reads", "transactions", "journey"]
    if options.keep:
        names.append("leftovers")
    return [name for name in names if name not in about.unseen]


def required_checks(prepared: Prepared, about: About, options: RunOptions) -> list[str]:
    """The checks that this run must pass: all but those that the playbook, the system or --keep leaves out."""
    verify = prepared.playbook.verify
    without = {*about.unseen, *left_out(prepared, about, options)}
    if not prepared.playbook.canaries.enabled:
        without |= {"canaries", "alarms"}
    if about.promises is None:
        without.add("consistency")
    if not any(action.kind == "bit-rot" for action in prepared.plan.actions):
        without.add("corruption")
    return [check for check in checks() if check not in without] + list(dict.fromkeys(verify.checks))


def not_tested(tried: set[str], own_faults: Mapping[str, str]) -> list[str]:
    """Sentences listing the faults that were not injected."""
    available = {**KINDS, **own_faults}
    missing = [text for kind, text in available.items() if kind not in tried]
    return [f"Faults that were not injected: {', '.join([*missing, 'disks that ignore fsync'])}."]


def write_resolved(prepared: Prepared, run: RunDir) -> None:
    """Write the resolved playbook, and its topology unless that ships with Blackstart."""
    run.playbook.write_text(resolved_playbook(prepared), encoding="utf-8")
    if not prepared.has_shipped_topology and (topology := prepared.subject.as_data()):
        text = str(yaml.safe_dump(written(topology), sort_keys=False, allow_unicode=True))
        run.path.joinpath(TOPOLOGY).write_text(text, encoding="utf-8")


def resolved_playbook(prepared: Prepared) -> str:
    """The playbook with its defaults, its seed and all but secret variables written out, to be played again."""
    value = prepared.playbook.model_dump(by_alias=True, mode="json")
    value["seed"] = prepared.seed
    value["topology"] = prepared.topology_path.stem if prepared.has_shipped_topology else TOPOLOGY
    head = f"# {prepared.path.name} as resolved: blackstart run on this file plays the same schedule again.\n"
    if not prepared.playbook.method:
        head = "# The control of a search: its playbook without any fault. It cannot be played by itself.\n"
    return head + str(yaml.safe_dump(written(value), sort_keys=False, allow_unicode=True))


def written(document: Mapping[str, Any]) -> Any:
    """A file's content as it is stored: without null fields, with units, and with variables in place of secrets."""
    stored = as_written(_with_units(document))
    needs = variables_in(stored)
    return {"needs": needs, **stored} if needs and "method" in stored else stored


def _with_units(item: Any, key: str = "") -> Any:
    if isinstance(item, dict):
        return {k: _with_units(v, k) for k, v in item.items() if v is not None}
    if isinstance(item, list):
        return [_with_units(v, key) for v in item]
    return format_duration(item) if key in DURATIONS and isinstance(item, int | float) else item


TOPOLOGY = "topology.yaml"
"""File name in a run directory, referenced by its playbook."""
DURATIONS = {
    "max-duration", "lease", "at", "for", "timeout", "writes", "redundancy", "before", "after", "boot-stagger",
    "interval", "window", "within", "clears-within", "patience", "every", "down", "lag", "latency",
    "shortest", "longest", "settle",
    "bake", "node-bake", "ramp", "to", "from", "until",
    "back-within", "well-for", "alert", "acknowledged", "cause", "mitigated",
}  # fmt: skip


@cache  # a process keeps the code that it has loaded, and an audit plays dozens of game days
def commit() -> str:
    """This code's commit, with ``-dirty`` if modified; empty if unknown."""
    if not (ROOT / ".git").exists():
        return installed_commit()
    argv = ["git", "-C", str(ROOT), "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"]
    try:
        return subprocess.run(argv, capture_output=True, text=True, timeout=5.0, check=True).stdout.strip()
    except (OSError, subprocess.SubprocessError):
        return ""


def installed_commit() -> str:
    """The commit of an installation from a git URL, which pip notes beside it (PEP 610)."""
    try:
        origin = json.loads(metadata.distribution("blackstart").read_text("direct_url.json") or "{}")
    except (metadata.PackageNotFoundError, ValueError):
        return ""
    return str(origin.get("vcs_info", {}).get("commit_id", ""))[:12]
