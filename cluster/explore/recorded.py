"""Runs a scenario as a game day, with a run directory, a verdict and a report, so that ``blackstart run`` and
``blackstart recheck`` work on the output of ``--shrink``.

The check ``explored`` covers the additional properties (invariants, progress, recovery).
"""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from blackstart.errors import InputError
from chaos.engine import records
from cluster.explore import features
from cluster.explore.cluster import ExploredCluster
from cluster.explore.database import ITEM_BYTES
from cluster.explore.faults import ExploredFaults
from cluster.explore.language.file import to_yaml
from cluster.explore.picture import draw
from cluster.explore.plain_words import in_plain_words
from cluster.explore.play import PROPERTIES, ScenarioOutcome, play
from cluster.explore.scenario import Scenario
from cluster.gameday.plants import Planted
from cluster.gameday.simulated.clock import START_BOOT_S
from cluster.gameday.simulated.system import SHARED
from cluster.sim.properties import PROPERTIES as INVARIANTS
from reports.conclude import publish
from reports.judges.judge import gather, judge
from reports.rundir import CheckResult, Event, HistoryWriter, LoadPlan, NodeInfo, Plan, PlannedFault, RunDir, Verdict
from reports.rundir.vocabulary.game_days import FaultEvent

CHECKS: Final = ("durability", "linearizability", "eventual_reads")
"""Checks for every scenario; features add their own."""
EXPLORED: Final = "explored"
NOT_TESTED: Final = (
    "HTTP, signatures and admission: clients reach the groups as routers do, by the routers' own code",
)
_encode = msgspec.json.Encoder(enc_hook=str).encode


def with_options(scenario: Scenario, seed: int | None, plant: str | None) -> Scenario:
    """Apply command-line overrides to the scenario. Raises :class:`InputError`."""
    if plant is not None and scenario.plant not in (None, plant):
        raise InputError(f"the scenario was made for the plant {scenario.plant}, not for {plant}")
    changes: dict[str, Any] = {} if seed is None else {"seed": seed}
    return msgspec.structs.replace(scenario, plant=plant or scenario.plant, **changes)


def play_recorded(scenario: Scenario, planted: Planted | None, name: str, out: Path) -> tuple[RunDir, Verdict]:
    """Run and check a scenario, and write a run directory."""
    created = RunDir.create(out, name, scenario.seed)
    run = RunDir(created.path, START_BOOT_S)
    run.playbook.write_text(to_yaml(scenario))
    run.write_plan(_plan(scenario, name, planted))
    outcome = play(scenario, planted, on_end=lambda cluster, faults: _record(run, cluster, faults))
    evidence = gather(run)
    verdict = judge(evidence, also=[explored(outcome)])
    if outcome.finding is not None:
        headline, *reasons = verdict.why
        verdict = msgspec.structs.replace(verdict, why=[headline, in_plain_words(outcome.finding.prop), *reasons])
    run.write_verdict(verdict)
    publish(evidence, verdict)
    if outcome.finding is not None:
        (run.path / "messages.svg").write_text(draw(scenario, planted))
    return run, verdict


def explored(outcome: ScenarioOutcome) -> CheckResult:
    """The result of the explorer's own properties, as a check of the run."""
    looked = len(INVARIANTS) + len(PROPERTIES)
    if finding := outcome.finding:
        why = f"{finding.prop} at {finding.at_s:.3f} s: {finding.text}"
        return CheckResult(name=EXPLORED, result="failed", looked_at=looked, why=why)
    if outcome.missed_probe:
        return CheckResult(name=EXPLORED, result="unknown", why="; ".join(outcome.unplayed))
    return CheckResult(name=EXPLORED, result="ok", looked_at=looked, why=f"{looked} properties held")


def _plan(scenario: Scenario, name: str, planted: Planted | None) -> Plan:
    return Plan(
        playbook=name,
        title=scenario.title or f"Explored: seed {scenario.seed}",
        description="A scenario of blackstart explore.",
        runtime="simulated",
        seed=scenario.seed,
        commit=records.commit(),
        started=datetime.now(UTC).isoformat(timespec="seconds"),
        start_boot_s=START_BOOT_S,
        cluster=f"bs{scenario.seed & 0xFFFFFF:06x}",
        region="simulated-1",
        topology=f"{scenario.storage} storage nodes",
        nodes=[NodeInfo(name=node, role=role, az=az, rack=rack) for node, role, az, rack in _nodes(scenario)],
        load=LoadPlan(profile="explored", rate=scenario.rate, keys=scenario.keys, item_bytes=ITEM_BYTES),
        faults=[
            PlannedFault(name=title, kind=kind, targets=targets, at_s=at, for_s=for_, options=options)
            for title, kind, targets, at, for_, options in _faults(scenario)
        ],
        checks=[*CHECKS, *(features.CHECKS[name] for name in features.of(scenario) if name in features.CHECKS)],
        shared=list(SHARED),
        not_tested=[] if scenario.api else list(NOT_TESTED),
        plant=planted.name if planted is not None else None,
        extra={"partitions": scenario.partitions},
    )


def _nodes(scenario: Scenario) -> list[tuple[str, str, str, str]]:
    return scenario.nodes() + [node for node in scenario.client_nodes() if node[1] == "router"]


def _faults(scenario: Scenario) -> list[tuple[str, str, list[str], float, float, dict[str, Any]]]:
    return [
        (f"{number} {a.action}", a.action, a.targets, a.at, a.for_, a.with_)
        for number, a in enumerate(scenario.method, 1)
    ]


def _record(run: RunDir, cluster: ExploredCluster, faults: ExploredFaults) -> None:
    """Write the run's evidence, before cluster teardown."""
    (run.nodes / "simulation.jsonl").write_bytes(cluster.sim.log_lines())
    if cluster.index_rows is not None:
        run.write_index_rows(cluster.index_rows)
    if cluster.restores is not None and cluster.restores.read is not None:
        run.write_restores(cluster.restores.read.later(int(START_BOOT_S * 1e9)))
    if cluster.streaming is not None and cluster.streaming.read is not None:
        run.write_stream(cluster.streaming.read)
    if cluster.scrub is not None:
        run.write_scrub(cluster.scrub)
    start_ns = int(START_BOOT_S * 1e9)
    for writer in sorted({op.writer for op in cluster.history}):
        with HistoryWriter(run.history / f"{writer}.log", writer) as history:
            for op in [op for op in cluster.history if op.writer == writer]:
                sent = start_ns + op.invoked_ns
                identity = history.invoke(op.op, op.table, op.key, op.value, op.expect, az=op.az, t_ns=sent)
                if op.outcome != "unknown":
                    history.complete(
                        identity, op.outcome, status=op.status, error=op.error, value=op.observed,
                        t_ns=start_ns + op.answered_ns,
                    )  # fmt: skip
    with run.events.open("xb") as file:
        for t, fields in sorted(_timeline(cluster, faults), key=lambda entry: entry[0]):
            file.write(_encode({"t": round(t, 6), "boot": round(START_BOOT_S + t, 6), **fields}) + b"\n")


def _timeline(cluster: ExploredCluster, faults: ExploredFaults) -> list[tuple[float, Event]]:
    began, end = faults.began_s, cluster.sim.now
    found: list[tuple[float, Event]] = [
        (0.0, {"event": "run", "state": "begin", "seed": cluster.scenario.seed}),
        (began, {"event": "phase", "phase": "method", "state": "begin"}),
        (end, {"event": "phase", "phase": "method", "state": "end"}),
        (end, {"event": "run", "state": "end", "ended": "completed", "reason": ""}),
    ]
    done = {number: (at, until, targets) for number, at, until, targets in faults.done}
    for number, (title, kind, targets, at, _, _) in enumerate(_faults(cluster.scenario), 1):
        told = partial(FaultEvent, event="fault", name=title, fault_kind=kind)
        if number not in done:
            late = began + at > end
            detail = "the run ended before it" if late else "it was impossible when due, or its probe was not hit"
            found.append((min(began + at, end), told(targets=targets, state="skipped", detail=detail)))
            continue
        since, until, met = done[number]
        found += [(since, told(targets=met, state="injected")), (since, told(targets=met, state="confirmed"))]
        found.append((min(until, end), told(targets=met, state="healed")))
    return found
