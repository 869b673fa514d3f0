"""Under CRI-O, a pod's network is known only by the container that a power-off ends."""

import os
import subprocess

import pytest

from chaos.machines.agent.hostops import OpFailed, start_time
from chaos.machines.agent.targetops.inside import has_network, hold_network, in_network, release_network

pytestmark = pytest.mark.root


def own_network():
    return os.readlink("/proc/thread-self/ns/net")


def test_a_network_that_is_held_can_be_entered_after_its_last_process_has_ended():
    command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        container.stdout.readline()
        process = [container.pid, start_time(container.pid)]
        expected = in_network(process, own_network)
        hold_network(process)
    assert has_network(process)
    assert in_network(process, own_network) == expected != own_network()
    release_network(process)
    assert not has_network(process)
    with pytest.raises(OpFailed, match="has ended"):
        in_network(process, own_network)


def test_the_machines_own_network_is_refused():
    with pytest.raises(OpFailed, match="no network of its own"):
        hold_network([os.getpid(), start_time(os.getpid())])
