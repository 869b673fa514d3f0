"""An audit of a shop with a worker waits for `within` only where that can change its answer."""

from dataclasses import replace

import pytest

from chaos.audit.auditing import whole
from chaos.audit.auditing.copies import Fit
from tests.helpers.applications.queues import QUEUEING, WithQueue
from tests.helpers.applications.whole import audit

WITHIN_S = 45
SOUND = WithQueue().careful()


def test_the_controls_and_a_fault_beside_the_jobs_end_when_the_last_write_is_seen():
    # With a store beside its queue, web could hand on a job again from an outbox.
    result = audit(replace(SOUND, queue="db"), only=["crash:web"], shop=QUEUEING)
    (control,), (experiment,) = result.controls, result.experiments
    assert (result.verdict, control.missing) == ("passed", control.planted)
    assert max(experiment.seconds, *(phase.seconds for phase in result.times)) < WITHIN_S


@pytest.mark.parametrize(("listing", "waits"), [(SOUND.traits.listing, True), ("", False)])
def test_a_job_that_may_run_twice_is_waited_for_only_if_a_list_could_show_that(listing, waits):
    result = audit(replace(SOUND, traits=replace(SOUND.traits, listing=listing)), only=["crash:worker"], shop=QUEUEING)
    assert (result.findings, result.experiments[0].seconds > WITHIN_S) == ([], waits)


def test_other_copies_play_meanwhile(monkeypatch):
    monkeypatch.setattr(whole, "_fit", lambda *_: Fit(copies=2, busy=1))
    result = audit(SOUND, only=["worker", "queue"], copies=None, shop=QUEUEING)
    (phase,) = (phase for phase in result.times if phase.phase == "experiments")
    assert result.copies == 2
    assert phase.seconds < 0.7 * sum(experiment.seconds for experiment in result.experiments)
