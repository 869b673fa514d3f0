"""A pause or a crash by signals reaches every descendant of a process."""

import contextlib
import os
import signal
import subprocess

import pytest

from chaos.machines.agent.processes import start_time
from chaos.machines.agent.targetops import inside
from tests.helpers.blackstart import wait_until


@pytest.fixture
def members(monkeypatch):
    """A parent, and then also its child, which it forks just before the first signal."""
    argv = ["sh", "-c", "read line; sleep 600 & wait"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, start_new_session=True) as parent:
        process, kill = [parent.pid, start_time(parent.pid)], inside.kill
        found = [process]

        def kill_after_a_fork(*arguments):
            parent.stdin.close()
            wait_until(lambda: len(inside.family(process)) == 2)
            found[:] = inside.family(process)
            kill(*arguments)

        monkeypatch.setattr(inside, "kill", kill_after_a_fork)
        yield found
        with contextlib.suppress(ProcessLookupError):
            os.killpg(parent.pid, signal.SIGKILL)


def test_a_child_that_is_forked_just_before_its_parent_stops_is_stopped_too(members):
    inside.signal_family(members[0], "SIGSTOP")
    assert inside.is_stopped(members[0], timeout_s=30)


def test_a_child_that_is_forked_just_before_its_parent_is_killed_is_killed_too(members):
    inside.kill_family(members[0], timeout_s=30)
    assert list(map(inside.alive, members)) == [False, False]
