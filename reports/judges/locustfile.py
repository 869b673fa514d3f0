"""What a locustfile has found, as checks and expectations of the verdict. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from blackstart._shared.phrases import counted, seconds
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.evidence import result_with
from reports.rundir import CheckResult, Expectation
from reports.rundir.locust import LocustResults

ASSERTIONS = "assertions"
EXIT_CODE = "the locustfile's exit code"
DECIDED = ("ok", "failed")


def stated_checks(results: LocustResults | None, start_boot_s: float, taken: Collection[str]) -> list[CheckResult]:
    """Its failed assertions and its named checks. A name that is ``taken`` by one of our checks gets a prefix."""
    if results is None:
        return []
    taken = {*taken, ASSERTIONS}
    named = [
        replace(check, name=f"locustfile:{check.name}") if check.name in taken else check for check in results.checks
    ]
    return [*_failed_assertions(results, start_boot_s), *named]


def _failed_assertions(results: LocustResults, start_boot_s: float) -> Iterator[CheckResult]:
    """Nothing tells that an assertion was ever reached, so none is claimed to have held."""
    if not results.assertions:
        return
    findings = [
        {"what": it.text, "where": it.place, "times": it.count, "invoked_s": round(it.boot_s - start_boot_s, 3)}
        for it in results.assertions
    ]
    first, times = results.assertions[0], sum(assertion.count for assertion in results.assertions)
    when = f"{counted(times, 'time')}, first at" if times > 1 else "at"
    why = f"an assertion failed {when} {seconds(first.boot_s - start_boot_s)}: {first.text} ({first.place})"
    result = result_with(ASSERTIONS, "failed", why, times, findings)
    yield replace(result, title="The locustfile's assertions hold", found=times)


def expectations(results: LocustResults | None) -> Iterator[Expectation]:
    """An exit code of 0 is also that of a file which has looked at nothing, so it is no claim."""
    if results is None:
        return
    if code := results.exit_code:
        why = f"the locustfile set its exit code to {code}"
        yield Expectation(name=EXIT_CODE, expected="0", measured=str(code), result="failed", why=why)
    elif results.unheard:
        yield Expectation(name=EXIT_CODE, expected="0", measured="not known", result="unknown", why=results.unheard)


def unvalidated(results: LocustResults | None, checks: Sequence[CheckResult]) -> list[str]:
    """The tables that it wrote to, and that neither a named check nor the reading of its declared writes has judged."""
    if results is None:
        return []
    decided = [check for check in checks if check.result in DECIDED]
    validated = {table for check in decided for table in check.tables}
    if any(check.name == JOURNEY for check in decided):
        validated.update(results.read_back)
    return [table for table in results.written if table not in validated]
