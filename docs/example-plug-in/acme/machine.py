"""A machine whose nodes are local processes with pidfiles."""

import fcntl
import os
import signal
import subprocess
import sys

from blackstart import Kill


class Processes(Kill):  # a Machine that has the capability Kill
    name = "acme.processes"

    def directory(self, node):
        return self.nodes[node].settings["directory"]

    def process(self, node):
        # The state is in files, because the reaper makes an instance of this class in another process.
        try:
            with open(f"{self.directory(node)}/{self.address(node)}.pid") as pidfile:
                pid = pidfile.read()
                fcntl.flock(pidfile, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:  # the server holds its lock, so the pid is still its own
            return int(pid) if pid else None
        except FileNotFoundError:
            pass
        return None

    def start(self, nodes):
        for node in nodes:
            if self.process(node) is None:
                argv = [sys.executable, "-m", "acme.store", self.directory(node), self.address(node)]
                subprocess.run(argv, check=True)

    def stop(self, nodes):
        self.send(nodes, signal.SIGTERM)

    def kill(self, nodes):
        self.send(nodes, signal.SIGKILL)

    def send(self, nodes, number):
        for pid in filter(None, map(self.process, nodes)):
            os.kill(pid, number)
        self.running(nodes, wait_s=10)
