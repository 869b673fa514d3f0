"""A pause by signals stops every descendant of a process."""

import os
import signal
import subprocess

from chaos.machines.agent.processes import start_time
from chaos.machines.agent.targetops import inside
from tests.helpers.blackstart import wait_until


def test_a_child_that_is_forked_just_before_its_parent_stops_is_stopped_too(monkeypatch):
    argv = ["sh", "-c", "read line; sleep 600 & wait"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, start_new_session=True) as parent:
        process, kill = [parent.pid, start_time(parent.pid)], inside.kill

        def kill_after_a_fork(members, number):
            parent.stdin.close()
            wait_until(lambda: len(inside.family(process)) == 2)
            kill(members, number)

        monkeypatch.setattr(inside, "kill", kill_after_a_fork)
        try:
            inside.signal_family(process, "SIGSTOP")
            assert inside.is_stopped(process, timeout_s=30)
        finally:
            os.killpg(parent.pid, signal.SIGKILL)
