"""A pytest plug-in that limits deterministic tests by CPU time instead of wall time.

Their results do not depend on the clock, so CI runs them at idle priority, where they may wait minutes for a processor.
The limit is the test's usual timeout. It counts the test's own process; a child that hangs ends with its step of CI.
"""

import signal

import pytest

from tests.helpers.places import ROOT

DETERMINISTIC_FOLDERS = (ROOT / "tests/core", ROOT / "tests/sim")


def pytest_itemcollected(item):
    if any(map(item.path.is_relative_to, DETERMINISTIC_FOLDERS)):
        item.add_marker(pytest.mark.deterministic)


def pytest_timeout_set_timer(item, settings):
    """A hook of pytest-timeout, which sets its own timer if the result is None."""
    if item.get_closest_marker("deterministic") is None:
        return None

    def fail(number, frame):
        pytest.fail(f"Timeout: more than {settings.timeout:g} s of CPU time")

    signal.signal(signal.SIGPROF, fail)
    signal.setitimer(signal.ITIMER_PROF, settings.timeout)
    return True


def pytest_timeout_cancel_timer(item):
    if item.get_closest_marker("deterministic") is None:
        return None
    signal.setitimer(signal.ITIMER_PROF, 0)
    return True
