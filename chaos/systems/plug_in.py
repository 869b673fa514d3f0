"""Calls a system plug-in's methods with a timeout, and names the plug-in and the method in any error."""

from __future__ import annotations

import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any

from blackstart.errors import PlatformError
from blackstart.system import System
from chaos.engine.stop import Stopped

POLL_S = 0.1
GRACE_S = 5.0
"""How long an interrupted call may still take, so that a tear-down seldom overtakes the set-up."""


def call(system: System, method: str, limit_s: float, interrupted: Callable[[], bool]) -> Any:
    """Call a plug-in's method in a thread; abandon it on an interruption (:class:`Stopped`) or after ``limit_s``."""
    name, result, deadline = f"{method}() of {system.name}", Future[Any](), time.monotonic() + limit_s
    hint = f"These nodes may still be running: {', '.join(system.nodes)}." if method == "tear_down" else None

    def work() -> None:
        try:
            result.set_result(getattr(system, method)())
        except BaseException as error:
            result.set_exception(error)

    threading.Thread(target=work, name=name, daemon=True).start()
    while not wait([result], POLL_S).done:
        if interrupted() and not wait([result], GRACE_S).done:
            raise Stopped(f"{name} was abandoned")
        if time.monotonic() > deadline:
            raise PlatformError(f"{name} took longer than safety.max-duration ({limit_s:g} s)", hint=hint)
    if (error := result.exception()) is not None:
        frames = traceback.extract_tb(error.__traceback__)
        own = frames[min(1, len(frames) - 1)]
        raise PlatformError(
            f"{name} raised {type(error).__name__}: {error} ({own.filename}:{own.lineno})", hint=hint
        ) from error
    return result.result()
