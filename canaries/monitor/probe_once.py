"""Probes each endpoint once, for ``canaries --test``. It leaves no record, and creates no table."""

from __future__ import annotations

import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

from blackstart._shared.phrases import latency
from blackstart.errors import InputError
from canaries.checks.driver import round_of
from canaries.checks.orders import Context, Service, Writing
from canaries.checks.probing import Recorder
from canaries.model.config import Endpoint
from canaries.monitor.writers import InUse, Writers
from reports.rundir.probes import Probe

THREADS: Final = 50


class Tried(NamedTuple):
    """The result of one endpoint's trial, and its explanation."""

    name: str
    result: Literal["ok", "failed", "skipped"]
    why: str
    warnings: Sequence[str] = ()


class Trial:
    """Tries endpoints. ``objection_to`` says what is wrong with a DynamoDB endpoint, if anything."""

    def __init__(
        self, writers: Writers, limit_s: float, objection_to: Callable[[Endpoint], str], *, may_write: bool
    ) -> None:
        self._writers = writers
        self._limit_s = limit_s
        self._objection_to = objection_to
        self._may_write = may_write

    def of_all(self, endpoints: Sequence[Endpoint], services: Sequence[Service]) -> Iterator[Tried]:
        by_name = {service.name: service for service in services}
        with ThreadPoolExecutor(THREADS) as pool:
            yield from pool.map(lambda endpoint: self._of_one(endpoint, by_name.get(endpoint.az)), endpoints)

    def _of_one(self, endpoint: Endpoint, service: Service | None) -> Tried:
        if service is None:
            if why := self._objection_to(endpoint):
                return Tried(endpoint.az, "failed", why)
            return Tried(endpoint.az, "ok", "it answers as DynamoDB, and knows the credentials; nothing was written")
        if service.is_passive:
            return Tried(endpoint.az, "skipped", f"it must report at {endpoint.url}")
        if service.what and not self._may_write:
            return Tried(endpoint.az, "skipped", f"it would get {service.what}; add --allow-writes")
        if isinstance(service, Writing):
            return self._written_to(service)
        return self._probed(endpoint, service)

    def _written_to(self, service: Writing) -> Tried:
        try:
            self._writers.try_once(service)
        except InUse:
            return Tried(service.name, "skipped", "running canaries write to it")
        except InputError as error:
            return Tried(service.name, "failed", str(error))
        return Tried(service.name, "ok", "it took a write, and a read showed it")

    def _probed(self, endpoint: Endpoint, service: Service) -> Tried:
        lines: list[Probe | dict[str, Any]] = []
        limit_s = endpoint.limit_s or self._limit_s
        with tempfile.TemporaryDirectory() as directory, ExitStack() as closing:
            context = Context(endpoint, Recorder(lines), limit_s, Path(directory), threading.Event(), closing, {})
            round_of(service, context)()
        *events, probe = lines
        assert isinstance(probe, Probe)
        warnings = [event["why"] for event in events if isinstance(event, dict) and event.get("why")]
        if probe.good:
            return Tried(endpoint.az, "ok", f"it answered in {latency(probe.ms)}", warnings)
        why = str(probe.error)
        if isinstance(probe.answer, str) and probe.answer.strip():
            why += f"; its answer begins {' '.join(probe.answer.split())!r}"
        return Tried(endpoint.az, "failed", why, warnings)
