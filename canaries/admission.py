"""Lets a canary write through a journey or client only after a trial has shown that it works.

One that a reload of the watch file has added or changed still needs that trial.
"""

from __future__ import annotations

import threading
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from canaries.config import Endpoint
from canaries.orders import ClientOrders, JourneyOrders
from canaries.probing import Failure, Recorder
from canaries.writer import WritingCanary, prove, store_of

RETRY_S: Final = 30.0
"""It doubles each time, since a trial may leave writes behind."""


class Admission:
    """Runs a writing canary's rounds once its journey or client has passed a trial.

    While that cannot work, each round is a failed probe that says why.
    """

    def __init__(
        self,
        orders: JourneyOrders | ClientOrders,
        endpoint: Endpoint,
        write_logs: Path,
        recorder: Recorder,
        stopping: threading.Event,
        limit_s: float,
    ) -> None:
        self._orders = orders
        self._endpoint = endpoint
        self._write_logs = write_logs
        self._recorder = recorder
        self._stopping = stopping
        self._limit_s = limit_s
        self._opened = ExitStack()
        self._turn = threading.Lock()
        self._canary: WritingCanary | None = None
        self._problem = ""
        self._due_s = 0.0
        self._pause_s = RETRY_S

    def round(self) -> None:
        if self._turn.acquire(blocking=False):
            if self._canary is None and time.monotonic() >= self._due_s:
                self._admit()
            self._turn.release()
        if self._canary is not None:
            self._canary.round()
        elif self._problem:
            with suppress(Failure), self._recorder.probe(self._endpoint, "write"):
                raise Failure("wrong", f"it cannot be watched: {self._problem}")

    def close(self) -> None:
        self._opened.close()

    def _admit(self) -> None:
        orders, limit_s = self._orders, self._limit_s
        try:
            store, write_log = self._opened.enter_context(store_of(orders, self._write_logs, limit_s))
            if prove(store, write_log):
                self._recorder.event("note", text=f"the earlier writes to {orders.name} are no longer checked")
            self._canary = WritingCanary(
                orders, self._endpoint, store, write_log, self._recorder, self._stopping, limit_s
            )
        except Exception as error:  # a user's plug-in may raise anything, and must not end the other probes
            self.close()
            self._problem = str(error) or type(error).__name__
            self._due_s = time.monotonic() + self._pause_s
            self._pause_s *= 2
