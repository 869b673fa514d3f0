"""Servers from Debian, and a monitor whose pages a test awaits."""

import json
import shutil
import subprocess
import urllib.request
from contextlib import contextmanager, suppress

import psutil

from reports.rundir import read_probes
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import lacks
from tests.helpers.servers.receiver import receiving
from tests.helpers.watching import watching

CALM_PROBES = 30


def answers(url):
    with suppress(OSError), urllib.request.urlopen(urllib.request.Request(url, headers={"User-Agent": "blackstart"})):
        return True
    return False


def program(name):
    return shutil.which(name, path="/usr/sbin:/usr/bin") or lacks(f"{name} is not installed")


@contextmanager
def running(*command):
    with subprocess.Popen(list(map(str, command))) as process:
        try:
            yield process
        finally:
            process.terminate()


class Pager:
    def __init__(self, receiver, home, monitor):
        self.monitor = psutil.Process(monitor.pid)
        self._receiver, self._home, self._taken = receiver, home, 0

    def pages(self):
        return self._receiver.taken()

    def probes(self):
        return [probe for path in self._home.glob("runs/*/canaries") for probe in read_probes(path)[0]]

    def awaits(self, alarm, state):
        """The message, which must be newer than the last one that was awaited."""

        def found():
            for number, heard in enumerate(self._receiver.heard[self._taken :], self._taken + 1):
                if (heard.body["alarm"], heard.body["state"]) == (alarm, state):
                    self._taken = number
                    return json.dumps(heard.body)
            return None

        return wait_until(found, 150, lambda: str(self._receiver.taken()))

    def awaits_calm(self, *names):
        """Until these endpoints have been well for some windows, and any alarm of a server's start has cleared."""

        def is_calm(name):
            recent = [probe.good for probe in self.probes() if probe.endpoint_az == name][-CALM_PROBES:]
            is_firing = dict(self._receiver.taken()).get(f"cfa-endpoint-{name}") == "fired"
            return recent == [True] * CALM_PROBES and not is_firing

        wait_until(lambda: all(map(is_calm, names)), 150, every_s=0.5)
        self._taken = len(self._receiver.heard)


@contextmanager
def paged(home, *endpoints, **fields):
    with receiving() as receiver:
        (home / "notify.json").write_text(
            json.dumps({"version": 1, "receivers": [{"name": "p", "webhook": receiver.url}]})
        )
        with watching(home, {"endpoints": endpoints, **fields}, "--notify=notify.json") as monitor:
            yield Pager(receiver, home, monitor)
