"""Finds and runs the checkers that plug-ins install in the entry point group ``blackstart.checkers``."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from functools import cache

from blackstart._shared.phrases import counted
from blackstart.checker import Checker, Evidence, Operation, Result
from blackstart.plugins import plug_ins
from reports.judges.checkers.evidence import History, conclude, seconds
from reports.rundir import CheckResult, RunDir, read_events
from reports.rundir import Operation as RecordedOperation


@cache
def installed() -> Mapping[str, type[Checker]]:
    return plug_ins("checker", (Checker,), ("__doc__",))


def run_checker(checker: type[Checker], run: RunDir, history: History) -> CheckResult:
    """Run a plug-in checker on a run, treating missing or damaged evidence as the built-in checks do."""
    operations = [_public(operation, history.start_ns) for operation in history.operations]
    result = checker().check(Evidence(operations, read_events(run.events)[0], run.path))
    if not isinstance(result, Result):
        raise TypeError(f"check() must return a blackstart.Result, not {type(result).__name__}")
    findings = [{"what": str(violation)} for violation in result.violations]
    claim = inspect.cleandoc(checker.__doc__ or "").partition("\n")[0].removesuffix(".")
    return conclude(
        checker.name,
        history,
        int(result.examined),
        findings,
        unsure=str(result.doubt or ""),
        fine=claim,
        bad=lambda count: f"{counted(count, 'violation')}: {findings[0]['what']}",
    )


def _public(operation: RecordedOperation, start_ns: int) -> Operation:
    return Operation(
        operation.op,
        operation.key,
        operation.value,
        operation.observed if operation.observes else None,
        operation.outcome,
        (operation.invoked_ns - start_ns) / 1e9,
        seconds(operation.ended_ns, start_ns),
        operation.endpoint,
        operation.error,
    )
