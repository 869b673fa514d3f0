"""One report over the game days of a suite: ``report.html``, ``junit.xml`` and ``suite.json``."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as Xml

import jinja2

SUMMARY = "suite.json"
TEMPLATES = Path(__file__).with_name("templates")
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


def exit_code(played: Sequence[Played]) -> int:
    return next((code for code in WEIGHTIEST_FIRST if any(one.exit_code == code for one in played)), 0)


def publish(directory: Path, played: Sequence[Played]) -> None:
    """Write a suite's ``suite.json``, ``junit.xml`` and ``report.html`` to ``directory``."""
    code = exit_code(played)
    verdict = {0: "passed", 1: "failed"}.get(code, "invalid")
    summary = {"schema": 1, "verdict": verdict, "exit_code": code, "runs": [one._asdict() for one in played]}
    (directory / SUMMARY).write_text(json.dumps(summary) + "\n")
    suites = Xml.Element("testsuites")
    for one in played:
        suites.extend(Xml.parse(directory / one.run / "junit.xml").getroot() if one.run else [_without_run(one)])
    Xml.ElementTree(suites).write(directory / "junit.xml", encoding="utf-8", xml_declaration=True)
    page = plain_page("suite.html.j2", name=directory.name, verdict=verdict, played=played)
    (directory / "report.html").write_text(page, encoding="utf-8")


def plain_page(template: str, **values: object) -> str:
    """Render a page that has the report's style and no script."""
    templates = jinja2.Environment(loader=jinja2.FileSystemLoader(TEMPLATES), autoescape=True)
    style = "".join((TEMPLATES / name).read_text(encoding="utf-8") for name in ("base.css", "report.css"))
    return templates.get_template(template).render(style=style, **values)


def _without_run(one: Played) -> Xml.Element:
    element, count = ("skipped", "skipped") if one.verdict == NOT_PLAYED else ("error", "errors")
    suite = Xml.Element("testsuite", {"name": one.playbook, "tests": "1", count: "1"})
    case = Xml.SubElement(suite, "testcase", classname=f"{one.playbook}.run", name=one.verdict)
    Xml.SubElement(case, element, message="".join(it if it.isprintable() else " " for it in one.why))
    return suite
