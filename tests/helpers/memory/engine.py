"""Containers, disks and a network in memory. What a container does is a :class:`Program`."""

import itertools
from collections import Counter
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from random import Random
from typing import NamedTuple

from blackstart._shared import timekeeping
from reports.rundir.clock import boot_s

UNSYNCED_S = 1.5
"""How long it takes until a file that nobody syncs is on the disk."""
PATIENT_UNTIL_S = ContextVar("when the client of this request gives up", default=float("inf"))


class ClientGone(Exception):
    pass


class ProcessEnded(Exception):
    """Raised in whatever a program was doing when its container stopped."""


class NoAnswer(Exception):
    """A call from one container to another has failed."""


class AnswerLost(NoAnswer):
    """The other container may have done what it was asked."""


class DiskFull(Exception):
    pass


class File(NamedTuple):
    content: str
    written_wall_s: float
    is_synced: bool = True


@dataclass
class Disk:
    files: dict = field(default_factory=dict)
    """By their paths below the mount point."""
    saved: dict = field(default_factory=dict)
    is_full: object = bool
    """Tells whether it is full now."""

    def lose_power(self):
        synced_s = timekeeping.wall_s() - UNSYNCED_S
        self.files = {path: it for path, it in self.files.items() if it.is_synced or it.written_wall_s < synced_s}


class Program:
    """One process of a container, from its start until its end."""

    port = 0
    start_s = 0.2
    """How long it takes until it listens."""
    speaks_http = False
    heeds_its_stop = True

    def __init__(self, container):
        self.container = container
        self.engine = container.engine
        self.started_s = boot_s()
        self.is_ready = False

    def run(self):
        """It has started. Returns an exit code, or None to keep running."""

    def handle(self, method, url, headers, body):
        """Returns the status, the headers and the text of the response."""

    def stopping(self):
        """It has got its stop signal."""

    def check_takes_too_long(self):
        return False

    def sleep(self, seconds):
        """Time passes for it only while it is not paused. Raises if it has ended, or its client has gone."""
        self.engine.wait_until(lambda: False, seconds)
        self.engine.wait_until(lambda: not self.container.is_paused or self.container.program is not self)
        if self.container.program is not self:
            raise ProcessEnded

    def call(self, service, work, timeout_s=None):
        """Have another service's program do some work. Raises :class:`NoAnswer`."""
        engine, link = self.engine, (self.container.service, service)
        other = engine.first_running(service)
        if other is None or not other.program.is_ready or link in engine.reset_links:
            raise NoAnswer(f"{service}: connection refused")
        engine.packets[self.container.address, other.address] += 1
        program = other.program
        is_open = lambda: other.program is not program or not (other.is_paused or link in engine.cut_links)  # noqa: E731
        if not engine.wait_until(is_open, timeout_s):
            raise NoAnswer(f"{service}: timed out")
        if delay_s := engine.delays_s.get(link):
            self.sleep(delay_s)
        if other.program is not program:
            raise NoAnswer(f"{service}: connection reset")
        if self.container.program is not self:
            raise ProcessEnded
        result = work(program)
        if engine.random.random() < engine.lost_shares.get(link, 0.0):
            engine.lost_answers += 1
            raise AnswerLost(f"{service}: connection reset")
        return result


class Container:
    def __init__(self, engine, service, replica, settings, disks):
        self.engine, self.service, self.replica, self.settings = engine, service, replica, settings
        self.disks = disks
        """By mount point; the container's own files are at the root."""
        self.id = f"{service}-{next(engine.numbers)}"
        self.address = f"10.0.0.{next(engine.numbers)}"
        self.created_wall_s = timekeeping.wall_s()
        self.program = None
        self.process = self.exit_code = self.starts = 0
        self.is_paused = False
        self.processor_s, self.processor_share = 0.0, 1.0
        self.log = []
        self._by_length = sorted(disks, key=len, reverse=True)

    def start(self):
        if self.program is not None:
            return
        self.process, self.starts = next(self.engine.numbers), self.starts + 1
        program = self.program = self.engine.programs[self.settings["image"]](self)
        timekeeping.start(lambda: self._run(program), self.id)

    def _run(self, program):
        try:
            program.sleep(program.start_s)
            program.is_ready = True
            code = program.run()
        except ProcessEnded:
            return
        if code is not None:
            self.end(code)

    def end(self, exit_code):
        if self.program is not None:
            self.program, self.process, self.exit_code, self.is_paused = None, 0, exit_code, False
            self.engine.changed.notify_all()

    def stop(self):
        """Returns whether it had to be killed."""
        is_killed = self.program is not None and not self.program.heeds_its_stop
        if self.program is not None and not is_killed:
            self.program.stopping()
        self.end(137 if is_killed else 0)
        return is_killed

    def listens(self, port=None):
        program = self.program
        return program is not None and program.is_ready and bool(program.port) and port in (None, program.port)

    def print(self, line):
        self.log.append((timekeeping.wall_s(), line))

    def place_of(self, path):
        """The disk that has a path, and the path on it."""
        mount = next(mount for mount in self._by_length if f"{path}/".startswith(f"{mount}/"))
        return self.disks[mount], path.removeprefix(mount)

    def write(self, path, content, *, syncs=True):
        disk, below = self.place_of(path)
        if disk.is_full():
            raise DiskFull(f"{path}: no space left on device")
        disk.files[below] = File(content, timekeeping.wall_s(), syncs)

    def read(self, path):
        """None if there is no such file."""
        disk, below = self.place_of(path)
        return disk.files[below].content if below in disk.files else None

    def below(self, directory):
        """The files at or below a path, on its disk, by their whole paths."""
        directory = str(PurePosixPath(directory)).removesuffix("/")
        disk, below = self.place_of(directory)
        mount = directory.removesuffix(below)
        return {mount + path: file for path, file in disk.files.items() if f"{path}/".startswith(f"{below}/")}


class Engine:
    """``programs`` makes the program of each image."""

    def __init__(self, programs, seed):
        self.programs = programs
        self.random = Random(seed)
        self.numbers = itertools.count(2)
        self.containers = []
        self.changed = timekeeping.condition()
        self.packets = Counter()
        self.cut_links, self.reset_links = set(), set()
        self.delays_s, self.lost_shares = {}, {}
        self.lost_answers = 0
        self.injection_s = 0.0
        """How long an injection goes on after its fault has begun to do harm."""
        self.revert_s = 0.0
        """How long it takes to undo a fault."""
        self.has_slow_disks = False
        self.is_busy = False
        """Whether other work takes most of the host's processors."""

    def of(self, service):
        return sorted((one for one in self.containers if one.service == service), key=lambda one: one.replica)

    def first_running(self, service):
        return next((one for one in self.containers if one.service == service and one.program is not None), None)

    def wait_until(self, predicate, timeout_s=None):
        """Returns whether it came true in time. Raises :class:`ClientGone`."""
        if predicate():
            return True
        patience_s = PATIENT_UNTIL_S.get() - boot_s()
        if timeout_s is not None and timeout_s < patience_s:
            return self.changed.wait_for(predicate, timeout_s)
        if not self.changed.wait_for(predicate, None if patience_s == float("inf") else patience_s):
            raise ClientGone
        return True
