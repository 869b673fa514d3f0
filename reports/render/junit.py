"""Renders a run's verdict as ``junit.xml``: one suite for the playbook, one case for each check and expectation.

Failed is a failure, unknown an error, skipped skipped: what CI systems make of a JUnit file then agrees with the
verdict. A verdict that no case explains (an unconfirmed fault, a person's interruption) gets a case of its own.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import NamedTuple
from xml.etree import ElementTree as Xml

from reports.rundir import Verdict

_ELEMENTS = {"failed": "failure", "unknown": "error", "skipped": "skipped"}
_FORBIDDEN = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


class Case(NamedTuple):
    """One test case of ``junit.xml``."""

    group: str
    name: str
    result: str
    why: str
    seconds: float
    evidence: str


def junit(verdict: Verdict) -> bytes:
    """Render a verdict as JUnit XML (UTF-8, with declaration), with one test case per check and expectation."""
    cases = _cases(verdict)
    results = Counter(case.result for case in cases)
    root = Xml.Element("testsuites")
    suite = Xml.SubElement(
        root,
        "testsuite",
        name=_clean(verdict.playbook or "run"),
        tests=str(len(cases)),
        failures=str(results["failed"]),
        errors=str(results["unknown"]),
        skipped=str(results["skipped"]),
        time=f"{verdict.seconds:.3f}",
    )
    if verdict.started:
        suite.set("timestamp", _clean(verdict.started))
    properties = Xml.SubElement(suite, "properties")
    for name in ("verdict", "runtime", "seed", "commit"):
        Xml.SubElement(properties, "property", name=name, value=_clean(str(getattr(verdict, name))))
    for case in cases:
        suite.append(_element(case, verdict.playbook))
    Xml.indent(root)
    return bytes(Xml.tostring(root, encoding="utf-8", xml_declaration=True)) + b"\n"


def _cases(verdict: Verdict) -> list[Case]:
    cases = []
    for check in verdict.checks:
        cases.append(Case("checks", check.name, check.result, check.why, check.seconds, _evidence(check.findings)))
    for promise in verdict.expect:
        cases.append(Case("promises", promise.name, promise.result, promise.why or promise.measured, 0.0, ""))
    if verdict.verdict == "passed":
        # Whatever is unknown then, the user has accepted.
        return [_accepted(case) for case in cases]
    if not any(case.result in ("failed", "unknown") for case in cases):
        cases.append(Case("run", verdict.verdict, "unknown", "; ".join(verdict.why), 0.0, ""))
    return cases


def _element(case: Case, playbook: str) -> Xml.Element:
    classname = _clean(f"{playbook}.{case.group}")
    element = Xml.Element("testcase", classname=classname, name=_clean(case.name), time=f"{case.seconds:.3f}")
    if case.result in _ELEMENTS:
        outcome = Xml.SubElement(element, _ELEMENTS[case.result], message=_clean(case.why))
        outcome.text = _clean(case.evidence) or None
    return element


def _accepted(case: Case) -> Case:
    if case.result != "unknown":
        return case
    return case._replace(result="skipped", why=f"accepted: {case.why}")


def _evidence(findings: list[dict[str, object]]) -> str:
    return "\n".join(str(finding.get("what", finding)) for finding in findings)


def _clean(text: str) -> str:
    """Replace the characters that XML forbids with U+FFFD."""
    return _FORBIDDEN.sub("\ufffd", text)
