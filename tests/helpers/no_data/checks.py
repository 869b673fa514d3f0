"""The contract of checkers, built-in or plug-in: none passes without its evidence."""

import runpy
from functools import partial
from pathlib import Path
from unittest import mock

from reports.judges.checkers.evidence import Check, History
from reports.judges.checkers.registry import checks, run_checks
from reports.judges.judge import gather
from reports.rundir import LoadPlan, NodeInfo, Plan, PlannedFault, RunDir
from reports.rundir.records import Promises
from tests.helpers.places import DOCS
from tests.helpers.report_synth import operation, write_history

PLUG_INS = {"acme.prompt": runpy.run_path(str(DOCS / "example-plug-in/acme/checker.py"))["Prompt"]}


def registered() -> set[str]:
    return {*checks(), *PLUG_INS}


def requiring_everything(name: str, tmp_path: Path) -> RunDir:
    """A run whose plan gives every check something to look for."""
    run = RunDir.create(tmp_path, "p", 1)
    plan = Plan(
        playbook="p",
        nodes=[NodeInfo(name=role, role=role, az="a") for role in ("storage", "router", "archive", "memds")],
        faults=[PlannedFault(name=kind, kind=kind, targets=[], at_s=0) for kind in ("bit-rot", "deploy", "restore")],
        load=LoadPlan(profile="indexed"),
        checks=list(checks()),
        promises=Promises(consistency={"": "linearizable"}) if name == "consistency" else None,
        extra={"provisioned": {"t": [10, 10, 1]}, "canaries": True},
    )
    run.write_plan(plan)
    return run


def result_of(name: str, run: RunDir, history: History | None = None) -> str:
    with mock.patch("reports.judges.checkers.registry.installed", PLUG_INS.copy):
        found = run_checks(run, gather(run).history if history is None else history, [name])[0]
    assert found.name == name
    assert found.why
    assert "there is no check" not in found.why
    return found.result


def empty(name: str, tmp_path: Path) -> str:
    return result_of(name, requiring_everything(name, tmp_path))


def truncated(name: str, tmp_path: Path) -> str:
    """Every file is cut short. The history is cut between two records, where only the load's statistics show it."""
    run = requiring_everything(name, tmp_path)
    for path in (run.scrub, run.indexes, run.restores, run.stream, run.regions, run.leftovers, run.ledger):
        path.write_text('{"schema": 1, "gro')
    good = [operation("put", 1, 0, 1, value="x"), operation("final", 2, 2, 3, observed="x")]
    write_history(run.history, [*good, operation("eget", 3, 4, 5)])
    (run.load / "a.jsonl").write_text('{"second": 0, "boot": 0, "sent": 3}\n')
    return result_of(name, run)


def unanswered(name: str, tmp_path: Path) -> str:
    kinds = {"put": "x", "get": None, "eget": None, "final": None, "twrite": '[["append", "x", "1"]]'}
    history = History([operation(op, n, n, None, value=value) for n, (op, value) in enumerate(kinds.items())])
    return result_of(name, requiring_everything(name, tmp_path), history)


def crash(name: str, tmp_path: Path) -> str:
    with mock.patch(
        "reports.judges.checkers.registry.checks", {name: Check(mock.Mock(side_effect=MemoryError), "")}.copy
    ):
        return empty(name, tmp_path)


CASES = {
    name: {situation.__name__: partial(situation, name) for situation in (empty, truncated, unanswered, crash)}
    for name in (*checks(), *PLUG_INS)
}
