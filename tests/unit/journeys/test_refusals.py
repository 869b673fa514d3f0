"""When a read that keeps failing is a loss, and when it is not."""

from contextlib import closing
from random import Random

import pytest

from loadgen.journey import file
from loadgen.journey.site import Failed
from loadgen.journey.trial import Trial
from loadgen.journey.verification import Verification, sightings_in
from loadgen.journey.visitor import ValueLog
from reports.judges.checkers import application_writes as checker
from reports.judges.checkers.evidence import History
from reports.rundir.history import SWEEP, SWEEP_PAST_CACHES, UNANSWERED
from tests.helpers.in_process.uploads import JOURNEY

OLD = 10
"""The files that are there before the final reads: two of the proof, and eight of the load."""


class Run:
    def __init__(self, folder, uploads, text=JOURNEY):
        self._folder = folder
        trial = Trial("files", file.parse(text, "files", {}), uploads)
        trial.prove(None)
        with self._log("load") as log:
            visitor = trial.new_visitor(log)
            self.writes = [visitor.write(trial.terms) for _ in range(OLD - 2)]
            assert visitor.read(self.writes[0])
            assert not visitor.read(self.writes[0], log.new_value(control=True))
        self._verification = Verification(lambda _, log: trial.new_visitor(log), 0.0, 15.0, lambda _: None)

    def _log(self, name):
        return closing(ValueLog(self._folder / f"{name}.log"))

    def check(self, restart=None):
        with self._log(SWEEP) as first, self._log(SWEEP_PAST_CACHES) as second:
            if restart is None:
                sightings = self._verification.sightings_of(self.writes, first)
            else:
                sightings = sightings_in(self._verification.read_past_caches(self.writes, first, second, restart))
        self.sightings = [sightings[written.value] for written in self.writes]
        return checker.check(History.read(self._folder), [])


@pytest.mark.parametrize("restart", [None, lambda: None], ids=["once", "past caches"])
@pytest.mark.parametrize("listing", ["", 'list: {get: /files, items: "@"}'], ids=["no list", "rows are listed"])
def test_files_that_answer_500_while_new_ones_are_read_are_lost(tmp_path, uploads, listing, restart):
    run = Run(tmp_path, uploads, JOURNEY + listing)
    uploads.error_for = lambda number: number < OLD and 500
    result = run.check(restart)
    assert (result.result, result.counts["lost"], run.sightings) == ("failed", 8, [False] * 8)
    error = "GET /files/{id}: HTTP 500"
    assert {(finding["read"], finding["error"]) for finding in result.findings} == {("GET /files/{id}", error)}
    assert error in result.why
    assert error in result.findings[0]["what"]


@pytest.mark.parametrize("status", [400, 403, 422, 500])
def test_one_refused_write_among_others_is_lost_despite_a_stray_error(tmp_path, uploads, status):
    run = Run(tmp_path, uploads)
    uploads.error_for = lambda number: (number == 5 and status) or (uploads.reads == 50 and 500)
    assert run.check().counts["lost"] == 1


def time_out():
    raise Failed(UNANSWERED)


NO_LOSS = {
    "an outage": lambda uploads, number: 500,
    "a rate limit": lambda uploads, number: number < OLD and 429,
    "a gateway without its service": lambda uploads, number: number < OLD and 503,
    "a timeout": lambda uploads, number: number < OLD and time_out(),
    "signed links that have expired": lambda uploads, number: number < 6 and 403,
    "a broken replica that the URL chooses": lambda uploads, number: number % 4 == 3 and 500,
    "a quota that runs out": lambda uploads, number: (number == 5 or uploads.reads > 50) and 403,
}


@pytest.mark.parametrize("cause", NO_LOSS)
def test_other_lasting_errors_leave_the_check_undecided(tmp_path, uploads, cause):
    run = Run(tmp_path, uploads)
    uploads.error_for = lambda number: NO_LOSS[cause](uploads, number)
    assert run.check().result == "unknown"
    assert False not in run.sightings


def test_a_list_does_not_vouch_for_a_file_that_cannot_be_read(tmp_path, uploads):
    run = Run(tmp_path, uploads, JOURNEY + 'list: {get: /files, items: "@"}')
    uploads.error_for = lambda number: number < 6 and 503
    result = run.check()
    assert (result.result, result.counts[checker.DISAGREEING]) == ("unknown", 1)


def test_a_cache_that_shows_some_writes_while_the_store_is_down_makes_no_loss(tmp_path, uploads):
    run = Run(tmp_path, uploads)
    uploads.takes_writes = False
    uploads.error_for = lambda number: number > 5 and 500
    assert run.check().result == "unknown"


@pytest.mark.parametrize("replicas", [2, 3, 4, 5])
@pytest.mark.parametrize("status", [403, 500])
def test_one_working_replica_or_one_broken_one_behind_a_balancer_makes_no_loss(tmp_path, uploads, replicas, status):
    for name, is_broken in {"broken": lambda turn: turn == 0, "working": lambda turn: turn != 0}.items():
        (tmp_path / name).mkdir()
        uploads.error_for = lambda number: None
        run = Run(tmp_path / name, uploads)
        uploads.error_for = lambda number, is_broken=is_broken: is_broken(uploads.reads % replicas) and status
        assert run.check().result != "failed"


@pytest.mark.parametrize("share", [0.3, 0.6, 0.9])
@pytest.mark.parametrize("seed", range(5))
def test_stray_errors_make_no_loss(tmp_path, uploads, share, seed):
    run, random = Run(tmp_path, uploads), Random(seed)
    uploads.error_for = lambda number: random.random() < share and 500
    assert run.check().result != "failed"


def test_an_outage_that_ends_when_the_reads_give_up_passes(tmp_path, uploads):
    run = Run(tmp_path, uploads)
    uploads.error_for = lambda number: len(uploads.rows) == OLD and 500
    assert run.check().result == "ok"


def test_refusals_that_the_restart_mends_are_neither_lost_nor_late(tmp_path, uploads):
    run = Run(tmp_path, uploads)
    uploads.error_for = lambda number: number < OLD and 500
    assert run.check(restart=lambda: setattr(uploads, "error_for", lambda number: None)).result == "ok"
