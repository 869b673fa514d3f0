"""Runs a command in a container."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from typing import Any

from chaos.machines.errors import RuntimeFailed

_own: deque[str] = deque(maxlen=1000)
"""The ids of the latest commands that this process has started."""


def is_own(execution: str) -> bool:
    return execution in list(_own)


def begin_command(
    api: Any, container: str, argv: Sequence[str], variables: Mapping[str, str] | None = None
) -> Future[tuple[int, str]]:
    """Start a command in a container. Its result is the exit code and the output, or :class:`RuntimeFailed`."""
    result: Future[tuple[int, str]] = Future()

    def run() -> None:
        try:
            made = api.exec_create(container, list(argv), environment=variables)
            _own.append(made["Id"])
            output = api.exec_start(made).decode(errors="replace")
            result.set_result((api.exec_inspect(made)["ExitCode"], output))
        except Exception as error:
            result.set_exception(RuntimeFailed(str(getattr(error, "explanation", error))))

    threading.Thread(target=run, daemon=True).start()
    return result
