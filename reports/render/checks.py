"""The report's sections on the verdict: the checks with their evidence, the expectations, and the claims."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from blackstart._shared.phrases import capitalised, counted, every, listed
from blackstart.claims import Claim
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.registry import checks
from reports.judges.violations import by_time
from reports.judges.words import wording
from reports.judges.words.rehearsals import wording_of
from reports.judges.words.relevance import could_apply, for_display
from reports.render import anomaly
from reports.render.layout import Section, html, list_section
from reports.render.run import ReportedRun
from reports.rundir import CheckResult, Finding

FACTS_FIRST = ("operation", "op", "key", "value", "observed", "outcome", "invoked_s", "ended_s")
NO_FACTS = ("what", "related", "writer")
RECOVERED = (
    "The system recovered",
    "Every node runs and passes its health check, if it has one, and each role with a leader probe has a leader.",
)
"""The title and the meaning of a check that is made during the run, and so is in no registry."""

Facts = list[tuple[str, str]]


class Example(NamedTuple):
    """One finding of a checker as the report shows it: its sentence, and the details of the operations involved."""

    what: str
    facts: list[Facts]


class CheckView(NamedTuple):
    """A check as the report shows it: its result, its meaning, and examples of its findings."""

    result: CheckResult
    heading: str
    meaning: str
    examples: list[Example]
    pictures: list[anomaly.Picture]


def check_sections(run: ReportedRun) -> Iterator[Section]:
    """A section for each check that has failed or is undecided, and one for all others."""
    views = [_view(check) for check in for_display(run.verdict, run.plan).checks if check.result != "skipped"]
    workload = run.plan.promises and run.plan.promises.workload
    for view in views:
        name, result = view.result.name, view.result.result
        if result != "ok":
            body = html("sections/check", check=view, workload=workload)
            label = "Writes" if name == JOURNEY else capitalised(name.replace("_", " "))  # also those of a locustfile
            yield Section(f"check-{name}", label, view.heading, body, result)
    passed = [view for view in views if view.result.result == "ok"]
    skipped = [check for check in run.verdict.checks if check.result == "skipped" and could_apply(check, run.plan)]
    if passed or skipped:
        body = html("sections/passed-checks", checks=passed, skipped=skipped, workload=workload)
        yield Section("checks", "Checks", f"{counted(len(passed), 'check')} passed", body, "ok" if passed else "")
    problems = [*map(str, run.evidence.history.problems), *run.evidence.event_problems]
    if problems:
        yield list_section("unreadable", "Unreadable", "Some evidence could not be read", problems, "unknown")


def _view(check: CheckResult) -> CheckView:
    title, meaning = (check.title, "The locustfile states it.") if check.title else _title_and_meaning(check.name)
    heading = title
    if check.result == "failed":
        heading = capitalised(wording.failed_check(check))
    elif check.result == "unknown":
        heading = _undecided(check.name, title)
    elif check.name == "durability" and check.found:
        heading, meaning = "Losses stayed within the promised window", ""
    drawn = [finding for finding in check.findings if "operations" in finding and "anomaly" in finding]
    told = [finding for finding in check.findings if finding not in drawn]
    examples = [_example(finding) for finding in by_time(check.name, told)]
    return CheckView(check, heading, meaning, examples, list(map(anomaly.picture, drawn)))


def _title_and_meaning(name: str) -> tuple[str, str]:
    if name in checks():
        return checks()[name].title, checks()[name].meaning
    if name == "recovered":
        return RECOVERED
    if rehearsed := wording_of(name):
        return rehearsed.title, ""
    if "." in name:  # a plug-in
        return name, ""
    return name.replace("_", " ").capitalize(), ""


def _undecided(name: str, title: str) -> str:
    if name in checks() or name == "recovered" or wording_of(name):
        return f"No proof that {title[0].lower()}{title[1:]}"
    return f"The check {name} is undecided"


def _example(finding: Finding) -> Example:
    operations = [finding, *(finding.get("related") or ())]
    return Example(finding.get("what", ""), [_facts(operation) for operation in operations])


def _facts(finding: Finding) -> Facts:
    names = dict.fromkeys([*FACTS_FIRST, *finding])
    facts = []
    for name in names:
        if name in finding and name not in NO_FACTS:
            facts.append((name.removesuffix("_s").replace("_", " "), _fact(name, finding[name])))
    return facts


def _fact(name: str, value: Any) -> str:
    is_time = name.endswith("_s")
    if value is None and is_time:
        return "never"
    if value is None:
        return "no item" if name == "observed" else "–"
    if is_time:
        return f"{value:.3f} s"
    if isinstance(value, list):
        return ", ".join(map(str, value))
    return str(value)


def expectations(run: ReportedRun) -> Iterator[Section]:
    results = for_display(run.verdict, run.plan).expect
    if not results:
        return
    counts = Counter[str](result.result for result in results)
    heading = capitalised(every(len(results), "expectation was", "expectations were")) + " met"
    if counts["ok"] < len(results):
        words = {"failed": "not met", "unknown": "undecided", "skipped": "not judged", "ok": "met"}
        heading = _tallied("Expectations", [(counts[result], word) for result, word in words.items()])
    tone = next((result for result in ("failed", "unknown", "ok") if counts[result]), "")
    yield Section("expectations", "Expectations", heading, html("sections/expectations", results=results), tone)


def claims_section(claims: Sequence[Claim], sentences: Sequence[str]) -> Section:
    """The claims, and the verdict's own ``sentences`` with their labels."""
    counts = Counter(claim.state for claim in claims)
    heading = _tallied("Claims", [(counts[state], state) for state in ("refuted", "untested", "held")])
    ordered = sorted(claims, key=lambda claim: claim.state == "held" and not claim.excused)
    return Section("claims", "Claims", heading, html("sections/claims", claims=ordered, sentences=sentences))


def _tallied(noun: str, counts: Sequence[tuple[int, str]]) -> str:
    """``Claims: 1 refuted and 12 held``."""
    parts = [f"{count:,} {word}" for count, word in counts if count]
    return f"{noun}: {listed(parts) or 'none'}"
