"""Runs a command in a container."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from concurrent.futures import Future
from typing import Any

from chaos.machines.errors import RuntimeFailed


def begin_command(api: Any, container: str, argv: Sequence[str]) -> Future[tuple[int, str]]:
    """Start a command in a container. Its result is the exit code and the output, or :class:`RuntimeFailed`."""
    result: Future[tuple[int, str]] = Future()

    def run() -> None:
        try:
            made = api.exec_create(container, list(argv))
            output = api.exec_start(made).decode(errors="replace")
            result.set_result((api.exec_inspect(made)["ExitCode"], output))
        except Exception as error:
            result.set_exception(RuntimeFailed(str(getattr(error, "explanation", error))))

    threading.Thread(target=run, daemon=True).start()
    return result
