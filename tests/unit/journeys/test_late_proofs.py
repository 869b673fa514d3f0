"""What a trial makes of writes that show later than the read's ``within``."""

import math

import pytest

from loadgen.journey import file
from loadgen.journey.proof import GRACE_S, Late, Unproven
from loadgen.journey.trial import Trial
from reports.rundir.clock import boot_s
from tests.helpers.in_process.uploads import JOURNEY

WITHIN_S = 2


def trial_of(uploads):
    text = JOURNEY.replace('{id}"}', f'{{id}}", within: {WITHIN_S}s}}') + 'list: {get: /files, items: "@"}'
    return Trial("files", file.parse(text, "files", {}), uploads)


@pytest.mark.parametrize("delays_s", [{0: 3}, {1: 3}, {1: 60}, {0: 3, 2: 3}])
def test_another_write_takes_the_place_of_a_late_one(uploads, delays_s):
    uploads.delays_s = delays_s
    trial_of(uploads).prove(None)
    assert len(uploads.rows) == 2 + len(delays_s)


@pytest.mark.parametrize(("options", "writes"), [({}, 3), ({"spare_writes": 0}, 1)])
def test_a_journey_whose_writes_are_all_late_is_refused(uploads, options, writes):
    uploads.delays_s = dict.fromkeys(range(10), 3)
    with pytest.raises(Late):
        trial_of(uploads).prove(None, **options)
    assert len(uploads.rows) == writes


def test_a_journey_whose_writes_never_show_is_refused_after_one(uploads):
    uploads.delays_s = dict.fromkeys(range(10), math.inf)
    began_s = boot_s()
    with pytest.raises(Unproven, match="does not show a value that was written"):
        trial_of(uploads).prove(None)
    assert len(uploads.rows) == 1
    assert boot_s() - began_s < WITHIN_S + GRACE_S + 0.5


def test_a_slow_read_that_began_in_time_makes_no_write_late(uploads):
    uploads.delays_s = {0: 1}
    uploads.error_for = lambda number: uploads.reads == 1 and uploads.clock.sleep(9)
    trial_of(uploads).prove(None, spare_writes=0)
