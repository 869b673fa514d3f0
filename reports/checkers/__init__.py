"""Checkers: small pure functions from evidence to a :class:`reports.rundir.CheckResult`.

A result is ``ok``, ``failed`` (with findings that name operations or things), ``unknown`` (the evidence does not
suffice, a search gave up, the checker itself crashed) or ``skipped``. To add one, write a module with ``NAME`` and
``check`` and enter it in :data:`CHECKERS`.
"""

from __future__ import annotations

import time
import traceback
from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from cluster.gameday.checks import (
    archive_agrees,
    dependencies,
    deployments,
    fair_share,
    indexes,
    regions,
    replicas_agree,
    restores,
    stream,
)
from reports.checkers import (
    alarms,
    canaries,
    corruption,
    durability,
    eventual_reads,
    leftovers,
    linearizability,
    transactions,
)
from reports.checkers.evidence import History
from reports.checkers.plug_ins import installed, run_checker
from reports.checkers.promises import consistency, window
from reports.rundir import CheckResult, RunDir

__all__ = ["CHECKERS", "History", "check_safely", "run_checks"]

Check = Callable[[RunDir, History], CheckResult]

CHECKERS: dict[str, Check] = {
    durability.NAME: window.check_run,
    linearizability.NAME: lambda run, history: linearizability.check(history),
    eventual_reads.NAME: lambda run, history: eventual_reads.check(history),
    transactions.NAME: lambda run, history: transactions.check(history),
    consistency.NAME: consistency.check_run,
    replicas_agree.NAME: replicas_agree.check_run,
    archive_agrees.NAME: archive_agrees.check_run,
    indexes.NAME: indexes.check_run,
    stream.NAME: stream.check_run,
    restores.NAME: restores.check_run,
    regions.NAME: regions.check_run,
    corruption.NAME: corruption.check_run,
    fair_share.NAME: fair_share.check_run,
    dependencies.NAME: dependencies.check,
    deployments.NAME: deployments.check,
    canaries.NAME: canaries.check_run,
    alarms.NAME: alarms.check_run,
    leftovers.NAME: lambda run, history: leftovers.check(run.read_leftovers()),
}


def check_safely(name: str, check: Callable[[], CheckResult]) -> CheckResult:
    """Run one check; a checker that crashes proves nothing, so its result is unknown. Its time is noted."""
    began = time.perf_counter()
    try:
        result = check()
    except Exception as error:
        where = traceback.extract_tb(error.__traceback__)[-1]
        why = f"the checker itself failed: {type(error).__name__}: {error} ({where.name}, line {where.lineno})"
        result = CheckResult(name=name, result="unknown", why=why)
    return replace(result, seconds=round(time.perf_counter() - began, 3))


def run_checks(run: RunDir, history: History, required: Sequence[str], known: Sequence[str] = ()) -> list[CheckResult]:
    """Run the ``required`` checks in order and return their results, followed by all other checks as ``skipped``.

    A required check that does not exist is unknown, not ignored. ``known`` are the checks that existed when the run was
    recorded, if it says so.
    """
    results = []
    for name in required:
        check = CHECKERS.get(name) or (partial(run_checker, installed()[name]) if name in installed() else None)
        if check is None:
            results.append(CheckResult(name=name, result="unknown", why=f"there is no check named {name!r}"))
        else:
            results.append(check_safely(name, lambda check=check: check(run, history)))  # type: ignore[misc]
    for name in CHECKERS:
        if name not in required:
            older = "" if name in known else ", or is older than this check"
            results.append(CheckResult(name=name, result="skipped", why=f"the run does not ask for it{older}"))
    return results
