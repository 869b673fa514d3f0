"""Launches, monitors and stops the canary processes of all zones. Used by runs and ``blackstart canaries``."""

from __future__ import annotations

import contextlib
import math
import os
import time
from collections.abc import Collection, Mapping, Sequence
from itertools import groupby, zip_longest
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from blackstart._shared.files import replace_file
from canaries.checks.orders import ServiceOrders
from canaries.model.config import (
    GAME_DAY,
    OWNER,
    RENEWED,
    SERVICES,
    UNJUDGED_S,
    CanaryConfig,
    Endpoint,
    Probing,
    write_credentials,
)
from canaries.model.timing import RECORD_S, overdue_after
from loadgen.fleet import Credentials, Driver, Launcher, log_tail
from reports.rundir.probes import Probe, parse_probe
from reports.rundir.tail import Tail

SERVICES_PROGRAM = "canaries.checks.driver"
POLL_S = 0.05
STOP_MARGIN_S = 3.0
LOG_BYTES_MAX = 1 << 20


class CanaryFailed(RuntimeError):
    """A canary failed; the message includes its output."""


class CanaryPlant(NamedTuple):
    """A seeded bug that canaries load: the file ``module`` in ``directory``, outside the packages."""

    directory: Path
    module: str


class CanaryFleet:
    """Runs one canary process per zone, with files in ``directory``. ``endpoints`` are as the canaries see them.

    ``mount`` is what a canary's container must see: the run directory. Credentials stay in their file only until every
    canary has read them. ``apart``: the endpoints are databases of their own. ``window_s`` is that of the alarms.
    ``services`` are the orders for the endpoints other than DynamoDB's, which have one more process. With
    ``regions``, each canary probes only the zones of its own.
    """

    def __init__(
        self,
        directory: Path,
        mount: Path,
        zones: Sequence[str],
        endpoints: Sequence[Endpoint],
        credentials: Credentials,
        *,
        table: str,
        interval_s: float,
        timeout_s: float,
        window_s: float = math.inf,
        keep_bytes: int = 0,
        indexed: bool = False,
        apart: bool = False,
        probing: Probing = GAME_DAY,
        plant: CanaryPlant | None = None,
        unjudged_s: float = UNJUDGED_S,
        program: str = "canaries.dynamodb.driver",
        services: ServiceOrders | None = None,
        regions: Mapping[str, Sequence[str]] | None = None,
    ) -> None:
        if not zones or not (endpoints or apart):
            raise CanaryFailed("canaries need at least one zone and one endpoint")
        self.directory = directory
        self.regions = regions or {}
        self._logs = directory
        self.mount = mount
        self.zones = tuple(sorted(zones))
        self.endpoints = tuple(sorted(endpoints, key=lambda endpoint: endpoint.az))
        self.table = table
        self.interval_s = interval_s
        self.timeout_s = timeout_s
        self.overdue_s = overdue_after(timeout_s, window_s)
        self.keep_bytes = keep_bytes
        self.indexed = indexed
        self.apart = apart
        self.probing = probing
        self.plant = plant
        self.unjudged_s = unjudged_s
        self.events: list[dict[str, Any]] = []
        """The conditions and notes that the canaries have recorded, until the reader removes them."""
        self.unwell: Collection[str] = ()
        """The endpoints whose alarms fire, for a canary that is started next."""
        self._services = services
        self._programs: dict[str, str] = {}
        """By the name of each process, which is also that of its files."""
        if not all(endpoint.steps for endpoint in endpoints):
            self._programs = dict.fromkeys(self.zones, program)
        if services is not None:
            self._programs[SERVICES] = SERVICES_PROGRAM
        self.finished: dict[str, dict[str, Any]] = {}
        self._ready: set[str] = set()
        self.ready_s: float | None = None
        """When the last of them became ready, on the boot clock. It sends its first probes at once."""
        self._early: list[Probe] = []
        """Those that were read while waiting for the canaries to be ready."""
        self._credentials = credentials
        self._secret = directory / ".secret"
        self._orders = directory / ".orders"
        # Distinct between two flocks on one table, so that neither finds the other's values under its keys.
        self._unique = f"{time.time_ns() // 1_000_000:x}"
        self._drivers: dict[str, Driver] = {}
        self._tails: dict[str, Tail] = {}

    @property
    def grace_s(self) -> float:
        """How long after it was sent a probe may take to be recorded and read."""
        return max([self.overdue_s, *(endpoint.limit_s for endpoint in self.endpoints)]) + RECORD_S

    @property
    def only_reading(self) -> Collection[str]:
        """The services whose checks write nothing."""
        return () if self._services is None else {one.name for one in self._services.services if not one.what}

    def launch(self, launcher: Launcher) -> None:
        """Start every canary; returns at once."""
        self.directory.mkdir(parents=True, exist_ok=True)
        (self.directory / OWNER).write_text(self._unique)
        for az in self._programs:
            # What an earlier canary left in this directory is not ours to count again.
            record = self.directory / f"{az}.jsonl"
            self._tails[az] = Tail(record, last_bytes=0 if record.exists() else None)
            self._tails[az].lines()
            self._start(az, launcher)

    def _start(self, az: str, launcher: Launcher) -> None:
        if self._services is not None and az == SERVICES:
            replace_file(self._orders, self._services.encoded(), mode=0o600)
        else:
            write_credentials(self._secret, self._credentials)
        config = self.directory / f"{az}.json"
        config.write_bytes(msgspec.json.encode(self._config(list(self._programs).index(az), az)))
        argv = ["python", "-m", self._programs[az], "--config", str(config)]
        mounts = [self.mount]
        if self.plant is not None:
            argv += ["--plant", str(self.plant.directory / self.plant.module)]
            mounts.append(self.plant.directory)
        self._ready.discard(az)
        self._drivers[az] = launcher(az, argv, mounts=mounts, log=self._logs / f"{az}.log")

    def _config(self, index: int, az: str) -> CanaryConfig:
        has_services = self._services is not None and az == SERVICES
        abroad = {zone for zones in self.regions.values() if az not in zones for zone in zones}
        endpoints = [one for one in self.endpoints if bool(one.steps) == has_services and one.az not in abroad]
        return CanaryConfig(
            az=self.zones[0] if has_services else az,
            name=f"canary-{self._unique}-{az}",
            endpoints=_zones_in_turn(endpoints),
            credentials_file=str(self._orders if has_services else self._secret),
            table=self.table,
            record=str(self.directory / f"{az}.jsonl"),
            interval_s=self.interval_s,
            timeout_s=self.timeout_s,
            overdue_s=self.overdue_s if self.overdue_s < 2 * self.timeout_s else None,
            offset=index,
            keep_bytes=self.keep_bytes,
            indexed=self.indexed,
            apart=self.apart,
            probing=self.probing,
            owner=self._unique,
            unjudged_s=self.unjudged_s,
            unwell=tuple(self.unwell) if has_services else (),
        )

    def await_ready(self, limit_s: float) -> None:
        """Wait until every canary is ready, and the credentials file is deleted. Raises :class:`CanaryFailed`."""
        deadline = time.monotonic() + limit_s
        while True:
            self._early = self.probes()
            waiting = [az for az in self._programs if az not in self._ready]
            if not waiting:
                return
            for az in waiting:
                if (code := self._drivers[az].poll()) is not None:
                    raise CanaryFailed(f"{self._named(az)} ended with code {code}: {self._said(az)}")
            if time.monotonic() > deadline:
                raise CanaryFailed(f"canaries not ready after {limit_s:g} s: {', '.join(waiting)}")
            time.sleep(POLL_S)

    def beat(self) -> None:
        """Touch the owner file: the heartbeat that canaries need to keep running, and that the dashboard reads."""
        # Where the file is gone, the canaries end by themselves.
        with contextlib.suppress(OSError):
            os.utime(self.directory / OWNER)

    def renew(self, credentials: Credentials) -> None:
        """Give the canaries other credentials, because theirs expire. Raises :class:`OSError`."""
        self._credentials = credentials
        for az in self.zones:
            write_credentials(self.directory / f"{RENEWED}{az}", credentials)

    def probes(self) -> list[Probe]:
        """The probes recorded since the last call. Events of the drivers are kept aside."""
        self.beat()
        found, self._early = self._early, []
        for az in self._programs:
            if self.keep_bytes:
                self._trim_log(az)
            for line in self._lines(az):
                entry = parse_probe(line)
                if isinstance(entry, Probe):
                    found.append(entry)
                elif entry["event"] == "ready":
                    self._take_ready(az, entry["boot"])
                elif entry["event"] == "finished":
                    self.finished[az] = entry
                elif entry["event"] in ("condition", "note", "undecided", "stall", "job-run"):
                    self.events.append(entry)
        return found

    def _lines(self, az: str) -> list[bytes]:
        return self._tails[az].lines() if az in self._tails else []

    def _take_ready(self, az: str, at_s: float) -> None:
        self._ready.add(az)
        self.ready_s = max(at_s, self.ready_s or at_s)
        if self._ready >= self._programs.keys():
            self._secret.unlink(missing_ok=True)
            self._orders.unlink(missing_ok=True)

    def died(self) -> str | None:
        """A message about the first canary that exited unexpectedly, if any."""
        for az, driver in self._drivers.items():
            if driver.poll() is not None:
                return f"{self._named(az)} exited unexpectedly; its output is in canaries/{az}.log: " + (self._said(az))
        return None

    def stop(self) -> list[str]:
        """End every canary and wait for it; a sentence for each that did not exit cleanly."""
        for driver in self._drivers.values():
            if driver.poll() is None:
                driver.terminate()
        deadline = time.monotonic() + self.grace_s + STOP_MARGIN_S
        while time.monotonic() < deadline and any(driver.poll() is None for driver in self._drivers.values()):
            time.sleep(POLL_S)
        problems = [
            f"{self._named(az)} did not exit cleanly (code {driver.poll()}): {self._said(az)}"
            for az, driver in self._drivers.items()
            if driver.poll() != 0
        ]
        self.kill()
        return problems

    def kill(self) -> None:
        """End every canary without waiting; idempotent."""
        for file in (self._secret, self._orders, *(self.directory / f"{RENEWED}{az}" for az in self.zones)):
            file.unlink(missing_ok=True)
        for driver in self._drivers.values():
            if driver.poll() is None:
                driver.kill()

    def _trim_log(self, az: str) -> None:
        """Cut an oversized log to its tail, in place: the canary has it open."""
        log = self._logs / f"{az}.log"
        with contextlib.suppress(OSError):
            if log.stat().st_size > LOG_BYTES_MAX:
                log.write_text(self._said(az) + "\n")

    def _named(self, az: str) -> str:
        return "the canary" if self.apart else f"the canary of zone {az}"

    def _said(self, az: str) -> str:
        return log_tail(self._logs / f"{az}.log")


def _zones_in_turn(endpoints: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Each zone's first, then each one's second: however many routers there are, no zone waits long for a probe."""
    by_zone = [list(own) for _, own in groupby(endpoints, lambda endpoint: endpoint.az)]
    return tuple(endpoint for turn in zip_longest(*by_zone) for endpoint in turn if endpoint is not None)
