"""Reads what services that do not print their log have added to their log files."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.model.layout import Layout
from chaos.machines.agent.host import HostError

SIZE_MAX = 64 << 20
TAIL_BYTES = 256 << 10


class LogFiles:
    """Notes the sizes of the services' log files at one moment, to read later what has been added."""

    def __init__(self, sandbox: Sandbox, layout: Layout) -> None:
        self._sandbox = sandbox
        self._sizes: dict[tuple[str, str], int] = {}
        with_logs = {name: service.log_files for name, service in layout.services.items() if service.log_files}
        running = sandbox.running() if with_logs else {}
        for name in with_logs.keys() & running.keys():
            for path in with_logs[name]:
                with suppress(HostError):  # it is not there yet, or has been rotated
                    for file in sandbox.files(running[name][0], path, 0.0):
                        self._sizes[name, path] = file.size

    def added(self) -> Iterator[tuple[str, str]]:
        """Each file's service, and what has been added to the file since."""
        containers = self._sandbox.containers()
        for (name, path), size in self._sizes.items():
            if size > SIZE_MAX or name not in containers:
                continue
            with tempfile.TemporaryDirectory(prefix="blackstart-") as directory:
                copy = Path(directory, "log")
                if self._sandbox.copy_out(containers[name][0], path, copy) is not None:
                    text = copy.read_bytes()[size:][-TAIL_BYTES:].decode(errors="replace")
                    yield name, self._sandbox.project.redact(text)
