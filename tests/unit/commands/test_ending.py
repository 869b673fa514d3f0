"""The end of a game day, for a person at a terminal and for a script."""

import io

import pytest
from rich.console import Console

from chaos.commands.following.ending import show_ending
from reports.conclude import conclude
from reports.judges.judge import gather
from reports.render.opening import opening
from reports.render.run import ReportedRun
from tests.helpers.report_runs import Shape, make_run

pytestmark = pytest.mark.long


class Terminal(io.StringIO):
    def isatty(self):
        return True


def ending(run, verdict, file):
    show_ending(verdict, run, Console(file=file, width=2000, color_system=None))
    return [line.strip() for line in file.getvalue().splitlines() if line.strip()]


def test_a_person_gets_the_headline_and_a_script_the_whole_sentence(tmp_path):
    run = make_run(tmp_path, Shape(rate=60))
    verdict = conclude(run)
    for_person, for_script = ending(run, verdict, Terminal()), ending(run, verdict, io.StringIO())
    assert for_person[0] == f"PASSED  {opening(ReportedRun(gather(run), verdict)).headline}"
    assert for_script[0] == f"PASSED  {verdict.why[0]}"
    for lines in (for_person, for_script):
        assert [line.partition(":")[0] for line in lines[-3:]] == ["Logical validation", "The scrub", "report"]


def test_the_headline_hides_no_gap_and_no_seeded_bug(tmp_path):
    run = make_run(tmp_path, Shape(rate=60, confirmed=False, plant="no-fsync"))
    verdict = conclude(run)
    text = "\n".join(ending(run, verdict, Terminal()))
    (gap,) = [claim for claim in verdict.claims if claim.blocks]
    assert text.startswith("INVALID")
    assert f"[{gap.label}]" in text
    assert text.count("storage-b1 still answers") == 1
    assert "no-fsync" in text
