"""The interface through which a game day reaches an external system: its nodes, their faults, and its load."""

from __future__ import annotations

import secrets
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path

from blackstart.fault import Spec
from blackstart.machine import Machine
from chaos.engine.host_sampler import host_sampled
from chaos.engine.system import About, Faults
from chaos.machines.claims import GAME_DAY
from chaos.machines.record import TargetRecord
from chaos.machines.registry import connect, release
from chaos.nemesis import reaper
from chaos.nemesis.journal import Journal
from chaos.nemesis.nemesis import Nemesis
from chaos.systems.discovery import discover
from chaos.systems.file import TargetFile
from chaos.systems.health import TargetHealth
from chaos.systems.locks import occupied
from loadgen.fleet import Driver, on_this_host

FaultCheck = Callable[[str, Spec], object]
"""Raises if a fault of some kind cannot be injected."""


class Access:
    """Access to real nodes, from this machine. A system in memory overrides every method."""

    def discover(self, targets: TargetFile, path: Path) -> TargetRecord:
        """Look up the nodes that a target file names. Raises :class:`~blackstart.errors.InputError`."""
        return discover(targets, path, f"bs{secrets.token_hex(3)}")

    @contextmanager
    def inspected(self, record: TargetRecord) -> Iterator[Machine]:
        """The nodes' machine, for planning a run."""
        machine = connect(record)
        try:
            yield machine
        finally:
            release(machine)

    def fault_check(self, machine: Machine, *, running: bool) -> FaultCheck:
        """Unless the nodes are ``running``, it checks only the machine's capabilities."""
        nemesis = Nemesis(machine)
        return nemesis.preflight if running else nemesis.supported

    def occupied(self, record: TargetRecord, run: str) -> AbstractContextManager[Machine]:
        """The nodes' machine, which no other controller gets meanwhile."""
        return occupied(record, GAME_DAY, run)

    @contextmanager
    def faults(
        self,
        record: TargetRecord,
        machine: Machine,
        lease_s: float,
        health: TargetHealth,
        note: Callable[[str], object],
    ) -> Iterator[Faults]:
        """What injects faults. They are reverted even if this process dies."""
        guardian = reaper.start(machine.id, record.directory)
        try:
            with closing(Nemesis(machine, lease_s, health)) as nemesis:
                nemesis.hold(note)
                yield nemesis
        finally:
            self._dismiss(guardian, record)

    def _dismiss(self, guardian: subprocess.Popen[bytes], record: TargetRecord) -> None:
        if not self.has_fault(record):
            guardian.terminate()
            guardian.wait(10.0)

    def has_fault(self, record: TargetRecord) -> bool:
        return bool(Journal(record.directory).entries())

    def launch(self, argv: Sequence[str], log: Path, variables: Mapping[str, str]) -> Driver:
        """Start a driver of the load beside the controller."""
        return on_this_host("", argv, mounts=(), log=log, env=variables)

    def host_sampled(self, path: Path, now: Callable[[], float], about: About) -> AbstractContextManager[None]:
        """Within the block, record in a file who uses the processors of the controller's machine."""
        return host_sampled(path, now, about.cluster, about.unmarked, about.copies)


REAL = Access()
