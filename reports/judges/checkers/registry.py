"""Lists Blackstart's built-in checkers by name, and runs those that a run's plan requires."""

from __future__ import annotations

import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial

from msgspec.structs import replace

from blackstart._shared.by_name import ByName
from blackstart.errors import InputError
from blackstart.plugins import shipped
from reports.judges.checkers.evidence import Check, History
from reports.judges.checkers.plug_ins import installed, run_checker
from reports.rundir import CheckResult, RunDir

OF_THE_HISTORY = {
    "durability": "reports.judges.checkers.promises.window:CHECK",
    "linearizability": "reports.judges.checkers.linearizability:CHECK",
    "eventual_reads": "reports.judges.checkers.eventual_reads:CHECK",
    "transactions": "reports.judges.checkers.transactions:CHECK",
    "consistency": "reports.judges.checkers.promises.consistency:CHECK",
    "journey": "reports.judges.checkers.application_writes:CHECK",
}
OF_THE_RUN = {
    "corruption": "reports.judges.checkers.corruption:CHECK",
    "canaries": "reports.judges.checkers.canaries:CHECK",
    "alarms": "reports.judges.checkers.alarms:CHECK",
    "leftovers": "reports.judges.checkers.leftovers:CHECK",
}


@cache
def checks() -> Mapping[str, Check]:
    """The checks that come with Blackstart, in the order of the report. A run requires all that apply to its system."""
    return ByName(OF_THE_HISTORY | shipped("checker") | OF_THE_RUN)


def check_safely(name: str, check: Callable[[], CheckResult]) -> CheckResult:
    """Run one check; a checker that crashes proves nothing, so its result is unknown. Its time is noted."""
    began = time.perf_counter()
    try:
        result = check()
    except InputError as error:  # a plug-in is missing or faulty
        result = CheckResult(name=name, result="unknown", why=error.message)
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
    results = [check_safely(name, partial(_run_check, name, run, history)) for name in required]
    for name in checks():
        if name in required:
            continue
        why = "the run does not ask for it"
        if name not in known:
            why += ", or is older than this check"
        results.append(CheckResult(name=name, result="skipped", why=why))
    return results


def _run_check(name: str, run: RunDir, history: History) -> CheckResult:
    if name in checks():
        return checks()[name].run(run, history)
    if name in installed():
        return run_checker(installed()[name], run, history)
    return CheckResult(name=name, result="unknown", why=f"there is no check named {name!r}")
