"""Writes the combined ``report.html``, ``junit.xml`` and ``suite.json`` of a suite of game days."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as Xml

from blackstart._shared.phrases import counted, named, printable
from reports.judges.comparing.figures import SUITES
from reports.judges.lost_writes import unfinished_in, write_total
from reports.render.layout import html, style
from reports.rundir import Verdict

SUMMARY = "suite.json"
NOT_PLAYED = "not played"
WEIGHTIEST_FIRST = (1, 4, 2, 3)
"""Exit codes: a finding is never hidden behind a run that proved nothing."""


class Played(NamedTuple):
    """The result of one playbook in a suite. ``run`` is the name of its directory within the suite's."""

    playbook: str
    verdict: str = NOT_PLAYED
    why: str = "The suite did not get to it."
    exit_code: int = 3
    run: str = ""
    interrupted: bool = False
    needs_a_look: bool = False
    """Whether a person should see it before any further fault."""
    harm: str = ""
    """What it has lost, or has left broken."""


def exit_code(played: Sequence[Played]) -> int:
    codes = {entry.exit_code for entry in played}
    return next((code for code in WEIGHTIEST_FIRST if code in codes), 0)


def harm_in(verdict: Verdict) -> str:
    """What a run has lost, or has left broken; empty if nothing."""
    harms = []
    if (total := write_total(verdict.checks)) and total.lost > total.allowed:
        harms.append(f"it has lost {counted(total.lost - total.allowed, 'acknowledged write')}")
    if unfinished := unfinished_in(verdict.checks):
        harms.append(f"{counted(unfinished, 'acknowledged write was', 'acknowledged writes were')} never finished")
    if stuck := [fault.name for fault in verdict.faults if fault.injected_s is not None and fault.healed_s is None]:
        harms.append(f"{named('fault', stuck)} could not be reverted")
    return ", and ".join(harms)


def rounds_in(out: Path, schedule: str) -> list[tuple[Path, str]]:
    """The directories of a schedule's rounds, the oldest first, each with its verdict."""
    rounds = []
    for path in sorted(out.glob(f"{SUITES}/{SUMMARY}")):
        with suppress(OSError, ValueError):
            if (summary := json.loads(path.read_text())).get("schedule") == schedule:
                rounds.append((path.parent, summary["verdict"]))
    return rounds


def publish(directory: Path, played: Sequence[Played], schedule: str = "") -> None:
    """Write a suite's ``suite.json``, ``junit.xml`` and ``report.html`` to ``directory``."""
    code = exit_code(played)
    verdict = {0: "passed", 1: "failed"}.get(code, "invalid")
    summary = {"schema": 1, "verdict": verdict, "exit_code": code, "runs": [entry._asdict() for entry in played]}
    summary |= {"schedule": schedule} if schedule else {}
    (directory / SUMMARY).write_text(json.dumps(summary) + "\n")
    suites = Xml.Element("testsuites")
    for entry in played:
        if entry.run:
            suites.extend(Xml.parse(directory / entry.run / "junit.xml").getroot())
        else:
            suites.append(_without_run(entry))
    Xml.ElementTree(suites).write(directory / "junit.xml", encoding="utf-8", xml_declaration=True)
    page = html("suite", name=directory.name, verdict=verdict, played=played, style=style("report.css"))
    (directory / "report.html").write_text(page, encoding="utf-8")


def _without_run(entry: Played) -> Xml.Element:
    element, count = "error", "errors"
    if entry.verdict == NOT_PLAYED:
        element, count = "skipped", "skipped"
    suite = Xml.Element("testsuite", {"name": entry.playbook, "tests": "1", count: "1"})
    case = Xml.SubElement(suite, "testcase", classname=f"{entry.playbook}.run", name=entry.verdict)
    Xml.SubElement(case, element, message=printable(entry.why))
    return suite
