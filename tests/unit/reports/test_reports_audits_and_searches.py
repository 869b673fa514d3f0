"""The reports of audits and searches, and ``blackstart report`` on their directories."""

import json
import re

import pytest

from chaos.cli import run as blackstart
from chaos.search.record import Record
from chaos.search.result import Coverage, Violation
from reports.conclude import conclude
from reports.render.audit.render import publish
from tests.helpers.in_process.audits import HANG, PAUSE, audited, seen
from tests.helpers.report_runs import Shape, make_run


def first_screen(directory):
    """The text above the contents, once the command has rendered the page anew."""
    (directory / "report.html").unlink(missing_ok=True)
    assert blackstart(["report", str(directory)]) == 0
    page = (directory / "report.html").read_text()
    return " ".join(re.sub(r"<[^>]+>", " ", page[page.index("<body") : page.index("<nav")]).split())


def test_an_audit_opens_with_its_worst_finding_without_its_id(tmp_path):
    publish(audited(PAUSE, seen(HANG), seen(HANG)), tmp_path)
    text = first_screen(tmp_path)
    assert "Failed" in text
    assert "db" in text
    assert "hang" in text
    assert "hang:db" not in text


def test_an_audit_that_stored_no_claims_still_shows_its_gaps(tmp_path):
    publish(audited(PAUSE, *[seen(trouble="the fault is not-confirmed")] * 3), tmp_path)
    today = first_screen(tmp_path)
    stored = json.loads((tmp_path / "audit.json").read_text())
    del stored["claims"]
    (tmp_path / "audit.json").write_text(json.dumps(stored))
    assert first_screen(tmp_path) == today
    assert "No verdict" in today
    assert "not-confirmed" in today


@pytest.mark.parametrize(
    ("cause", "headline"),
    [
        ("faults", "acknowledged writes were lost when zone b"),
        ("no-fault", "Writes were lost; this happens without any fault"),
        ("not-established", "Writes were lost; the cause is not established"),
    ],
)
def test_a_search_opens_with_its_loss_wherever_it_was_moved_and_blames_only_a_proven_cause(tmp_path, cause, headline):
    run = make_run(tmp_path, Shape(lose=2))
    conclude(run)
    elsewhere = f"/elsewhere/{run.path.name}"
    violation = Violation(
        kind="durability", seed=1, why="writes were lost", playbook="smallest.yaml", run=elsewhere, first_faults=7
    )
    violation.faults, violation.is_finished, violation.played, violation.failed = ["crash"], True, 10, 9
    violation.cause, violation.shrinking_plays, violation.repeats = cause, 5, 4
    violation.pairs = violation.pairs_played = violation.played_without = 10
    Record(targets_digest="", seed=1, verdict="failed", violation=violation).write(tmp_path)
    text = first_screen(tmp_path)
    assert headline in text
    assert ("were lost when zone b" in text) == (cause == "faults")
    assert "From a schedule of 7 faults to 1." in text
    assert "fails in 9 of 10 runs, and in 0 of 10 without any fault" in text
    assert "--repeat 4" in text


def test_a_clean_search_says_how_much_it_has_played(tmp_path):
    coverage = Coverage(schedules=3, faults={"crash": {"leader": 4}})
    Record(targets_digest="", seed=1, verdict="passed", coverage=coverage).write(tmp_path)
    assert "The system kept its promises through 4 faults in 3 schedules" in first_screen(tmp_path)


@pytest.mark.parametrize("name", ["audit.json", "search.json"])
def test_a_damaged_result_is_named(tmp_path, capsys, name):
    (tmp_path / name).write_text("{")
    assert blackstart(["report", str(tmp_path)]) == 2
    assert name in capsys.readouterr().err.replace("\n", "")
