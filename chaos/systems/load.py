"""Starts and stops the user's own load for a game day, and collects its statistics.

The load is one process beside the controller, or one in each zone.
"""

from __future__ import annotations

import importlib.util
import json
import math
import os
import secrets
import shutil
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import msgspec

from blackstart import Node
from blackstart._shared import timekeeping
from blackstart._shared.home import write_private
from blackstart._shared.masking.known import KNOWN, redacted
from blackstart.capabilities import Clients
from blackstart.errors import InputError, PlatformError
from blackstart.machine import Machine
from blackstart.nodes import NodeRef, select
from canaries.checks.fleet import CanaryFleet
from canaries.model.config import CANARY, Endpoint
from chaos.engine.canary import RealCanaries
from chaos.engine.load_window import within
from chaos.engine.probes.asking import execute_here
from chaos.engine.system import Line, RunRecords
from chaos.machines.errors import RuntimeFailed, tail
from chaos.machines.linux import for_each
from chaos.planning.prepare import Prepared
from chaos.playbook.model import CanarySpec, LoadSpec
from chaos.systems.earlier_runs import EarlierRuns
from chaos.systems.file import OwnLoad
from chaos.systems.surges import curve_of
from loadgen import urls
from loadgen.clients.base import PASSWORD_VARIABLE
from loadgen.driver import FINAL_READS, SWEPT, final_reads, messages_for_later
from loadgen.fleet import Credentials, Driver
from loadgen.profiles import profile_named
from loadgen.recorder import ORDERS_VARIABLE, TABLE, Orders, encoded
from loadgen.workloads.register import LISTS, mix_of
from reports.judges.checkers.evidence import History
from reports.judges.checkers.promises.elements import form_of
from reports.judges.checkers.promises.losses import losses_of
from reports.judges.checkers.workloads.registry import DEFAULT
from reports.rundir import Operation, RunDir
from reports.rundir.clock import boot_s
from reports.rundir.history import SWEEP, Acknowledgements, read_history
from reports.rundir.records import Promises
from reports.rundir.tail import Tail

DRIVER = ("python", "-m", "loadgen.driver")
START_S = 60.0
STOP_S = 10.0
LOOK_S = 0.1
USERS_MAX = 500
"""Each user takes two threads of one process."""
NOTHING_READ = {"keys": 0, "answered": 0}
FOR_LATER = f"{SWEEP}-for-later"
"""The writer of the messages that a later run is to find."""
DETAILS = ("boot", "by_op", "latency", "routes", "statuses")
"""The fields of the statistics that stay out of the timeline."""

Launch = Callable[[Sequence[str], Path, Mapping[str, str]], Driver]
"""As :meth:`chaos.systems.access.Access.launch`."""
UNDERSTOOD = {"profile", "rate", "users", "floor", "keys"}


def check_load(own: OwnLoad, beside: Path, spec: LoadSpec, nodes: Sequence[NodeRef], promises: Promises | None) -> None:
    """Raise :class:`InputError` for a load that could not start. A client is imported, but not opened."""
    file = own.locustfile or str(own.client).rpartition(":")[0]
    if file and not (beside / file).is_file():
        raise InputError(f"load: there is no file {beside / file}")
    if not select(own.select, nodes):
        raise InputError(f"load.select: {', '.join(own.select)} matches none of {', '.join(it.name for it in nodes)}")
    if spec.locustfile is not None:
        hint = "For your own system, name it under 'load' in the target file."
        raise InputError("load.locustfile in a playbook is for Blackstart's own database", hint=hint)
    if ours := sorted(spec.model_dump(exclude_defaults=True, by_alias=True).keys() - UNDERSTOOD):
        raise InputError(f"load.{ours[0]} is for Blackstart's own load", hint="Leave it out of the playbook.")
    if own.client is None:
        _check_http(own, spec, nodes)
        return
    workload = own.workload or DEFAULT
    if promises and spec.profile != "mixed" and (workload != DEFAULT or profile_named(spec.profile).workload):
        hint = "Leave it out of the playbook, and choose with load.workload in the target file."
        raise InputError(f"load.profile: {spec.profile} is no profile of the {workload} workload", hint=hint)
    if not mix_of(spec.profile):
        raise InputError(f"a client cannot play the load profile {spec.profile}", hint=f"Take mixed or {LISTS}.")
    if spec.users > USERS_MAX:
        raise InputError(f"load.users is {spec.users}; the limit for a client is {USERS_MAX}")
    try:
        check = [sys.executable, *DRIVER[1:], "check", own.client_from(beside), spec.profile, workload, *own.settings]
        code, said = execute_here(check, START_S)
    except TimeoutError:
        code, said = 1, f"importing it took more than {START_S:g} s"
    if code:
        raise InputError(f"load.client: {own.client} cannot be used", hint="\n".join(said.splitlines()[-4:]))


def require_locust() -> None:
    if importlib.util.find_spec("locust") is None:
        raise InputError("a locustfile needs Locust", hint="pip install 'blackstart[load]'")


def _check_http(own: OwnLoad, spec: LoadSpec, nodes: Sequence[NodeRef]) -> None:
    roles = sorted({node.role for node in select(own.select, nodes)})
    for port, destination in own.ports.items():
        if destination.partition(":")[0] not in roles:
            raise InputError(f"load.ports.{port}: {destination} names none of the roles {', '.join(roles)}")
    if own.locustfile:
        require_locust()
    elif spec.rate > urls.RATE_MAX:
        limit = f"the limit for {'journeys' if own.journey else 'URLs'} is {urls.RATE_MAX}"
        raise InputError(f"load.rate is {spec.rate:g}; {limit}", hint="Use a locustfile.")
    elif own.journey and spec.users > USERS_MAX:
        raise InputError(f"load.users is {spec.users}; the limit for journeys is {USERS_MAX}")


def _load_zones(machine: Machine) -> tuple[str, ...]:
    """Where the load's drivers run. The controller's machine has no name."""
    return tuple(machine.client_zones() if isinstance(machine, Clients) else ()) or ("",)


def canary_zones(machine: Machine) -> list[str]:
    """Where a game day's canaries run: one beside each driver of the load."""
    return [zone or CANARY for zone in _load_zones(machine)]


class CustomLoad:
    """Runs the user's client or URLs as a game day's load. Without ``own``, probes alone judge."""

    def __init__(
        self,
        own: OwnLoad | None,
        cluster: Machine,
        prepared: Prepared,
        records: RunRecords,
        promises: Promises | None,
        password: str | None,
        launch: Launch,
    ) -> None:
        self._launch_here = launch
        self.started = False
        self.leaders: Callable[[], Collection[str]] = tuple
        """The nodes that lead now."""
        self._leader = ""
        self.earlier_runs: EarlierRuns | None = None
        """Set if a later run may read this one's writes again."""
        self._password = os.environ.get(PASSWORD_VARIABLE, "") if password is None else password
        KNOWN.add([self._password])
        self._own, self._cluster, self._emit = own, cluster, records.emit
        self._beside = prepared.topology_path.resolve().parent
        self._mounts = [records.run.path.resolve()]
        self._staged = ExitStack()
        self._client = own.client_from(self._beside) if own else ""
        self._locustfile = self._beside / own.locustfile if own and own.locustfile else None
        zones = _load_zones(cluster)
        if any(zones):
            self._stage_code()
        self._directory = records.run.load.resolve()
        self._history = records.run.history
        self._acknowledgements = Acknowledgements(self._history)
        self._names = [node.name for node in select(own.select, prepared.plan.nodes)] if own else []
        spec = prepared.playbook.load
        self._orders = Orders(
            run=str(records.run.path.resolve()), nodes=[], prefix=f"blackstart-{secrets.token_hex(4)}-",
            client=self._client, zones=zones, timeout_s=own.timeout if own else 0.0,
            profile=spec.profile, rate=spec.rate / len(zones), users=math.ceil(spec.users / len(zones)),
            keys=spec.keys, seed=prepared.seed, promises=promises or Promises(), urls=own.urls if own else [],
            settings={name: str(value) for name, value in own.settings.items()} if own else {},
            ports={int(port): destination for port, destination in own.ports.items()} if own else {},
            host=(own.host or "") if own else "", settle_s=own.settle if own else 0.0,
            aliases=[name.lower() for name in own.aliases] if own else [],
            follows_leader=(own.follow_leader or "") if own else "", is_drill=prepared.playbook.is_drill,
            curve=[] if prepared.playbook.is_drill else curve_of(prepared.plan, spec.rate),
        )  # fmt: skip
        self._lines: defaultdict[str, list[Line]] = defaultdict(list)
        self._drivers: dict[str, Driver] = {}
        self._given: dict[Path, Orders] = {}
        self._giving = timekeeping.lock()
        self._stopping = timekeeping.event()
        self._follower: timekeeping.Task | None = None

    def _stage_code(self) -> None:
        """Gather the Python files that the zones need. The rest of the user's directory stays on this machine."""
        file, _, name = self._client.rpartition(":")
        if main := self._locustfile or (file and Path(file)):
            staged = Path(self._staged.enter_context(tempfile.TemporaryDirectory(prefix="blackstart-")))
            for path in {main, *main.parent.glob("*.py"), *main.parent.glob("locust.conf")}:
                shutil.copyfile(path, staged / path.name)
            self._mounts.append(staged)
            self._locustfile = self._locustfile and staged / main.name
            self._client = file and f"{staged / main.name}:{name}"

    def start(self) -> None:
        if self._own is not None:
            self._launch(self._command(self._own), self._orders.zones)
            self._await_start()
            self._follower = timekeeping.start(self._follow, "load-statistics")
        self.started = True

    def _await_start(self) -> None:
        deadline = boot_s() + START_S
        while not all(self._orders_in(zone).statistics.exists() for zone in self._drivers):
            if (why := self.died()) or boot_s() > deadline:
                raise PlatformError(why or f"the load did not begin within {START_S:g} s")
            timekeeping.sleep(LOOK_S)

    def _command(self, own: OwnLoad) -> list[str]:
        return [*DRIVER, "load"] if own.client else ["python", "-m", urls.__name__]

    def _orders_in(self, zone: str) -> Orders:
        members = map(self._cluster.nodes.__getitem__, self._names)
        nodes = [Node(it.name, self._address(it.name), it.az, it.role) for it in members]
        if self._orders.follows_leader:
            # Without a leader the load stays with the last one, as an application would.
            self._leader = next((name for name in self.leaders() if name in self._names), self._leader)
        return msgspec.structs.replace(self._orders, zone=zone, nodes=nodes, leader=self._leader)

    def _log(self, zone: str) -> Path:
        return msgspec.structs.replace(self._orders, zone=zone).statistics.with_suffix(".log")

    def _launch(self, argv: Sequence[str], zones: Sequence[str]) -> None:
        def launch(zone: str) -> Driver:
            return self._with_orders(zone, argv, mounts=(), log=self._log(zone))

        # A local driver dies with the thread that started it.
        self._drivers = for_each(zones, launch) if any(zones) else {"": launch("")}

    def _with_orders(self, az: str, argv: Sequence[str], *, mounts: Sequence[Path], log: Path) -> Driver:
        """Launch a program that is given the path of its orders, which are kept up to date beside its log."""
        orders = self._orders_in(az if az in self._orders.zones else "")
        path = log.resolve().with_name(f"{orders.name('orders')}.json")
        path.parent.mkdir(exist_ok=True)
        self._give(path, orders)
        env = {ORDERS_VARIABLE: str(path), **self._secrets(), **KNOWN.handed_on()}
        if orders.zone and isinstance(self._cluster, Clients):
            return self._cluster.launch(az, argv, mounts=self._mounts, log=log.resolve(), env=env)
        return self._launch_here(argv, log, env)

    @contextmanager
    def more_visitors(self, directory: Path, rate: float, ramp_s: float) -> Iterator[Path]:
        """Within the block, request the URLs more often, with records in a directory. Yields the statistics' file."""
        curve = [(0.0, 0.0), (ramp_s, 1.0)] if ramp_s else []
        orders = msgspec.structs.replace(self._orders_in(""), run=str(directory), rate=rate, curve=curve)
        path = directory / "orders.json"
        for folder in (orders.statistics.parent, directory / "history"):
            folder.mkdir()
        self._give(path, orders)
        env = {ORDERS_VARIABLE: str(path), **KNOWN.handed_on()}
        driver = self._launch_here(["python", "-m", urls.__name__], directory / "log", env)
        try:
            yield orders.statistics
        finally:
            driver.kill()
            with self._giving:
                del self._given[path]

    def is_of_a_journey(self, route: str) -> bool:
        return False

    def _secrets(self) -> dict[str, str]:
        """The variables with what drivers need, but the orders must not hold."""
        return {PASSWORD_VARIABLE: self._password}

    def canaries(self, spec: CanarySpec, run: RunDir) -> RealCanaries:
        """Create a canary beside each driver, which probes the load's nodes through its client, or else its routes."""
        zones = canary_zones(self._cluster)
        if self._client:
            program = "canaries.checks.through_client"
            endpoints = [Endpoint(self._cluster.nodes[name].az, name) for name in self._names]
        else:
            # Which node answers an HTTP request is not known, so a zone's alarm is about the clients in that zone.
            program = "canaries.checks.through_http"
            endpoints = [Endpoint(zone, zone) for zone in zones]
        fleet = CanaryFleet(
            run.canaries.resolve(), run.path, zones, endpoints,
            Credentials("", "", ""), table=TABLE, interval_s=spec.interval, timeout_s=spec.timeout,
            window_s=spec.window, apart=True, program=program,
        )  # fmt: skip
        return RealCanaries(fleet, self._with_orders, spec, self._emit)

    def _give(self, path: Path, orders: Orders) -> None:
        if self._given.get(path) != orders:
            self._given[path] = orders
            write_private(path, encoded(orders))

    def _update_orders(self) -> None:
        with self._giving:
            for path, given in list(self._given.items()):
                now = self._orders_in(given.zone)
                self._give(path, msgspec.structs.replace(given, nodes=now.nodes, leader=now.leader))

    def _address(self, name: str) -> str:
        """A node's address; empty if it is off, since the engine may reassign it to an unrelated container."""
        try:
            return self._cluster.address(name)
        except (OSError, RuntimeFailed, PlatformError):
            return ""

    def _follow(self) -> None:
        tails = [Tail(self._orders_in(zone).statistics) for zone in self._orders.zones]
        while not self._stopping.wait(2 * LOOK_S):
            self._update_orders()
            for line in (json.loads(it) for statistics in tails for it in statistics.lines()):
                self._lines[line["az"]].append(line)
                self._emit("load", **{key: it for key, it in line.items() if key not in DETAILS})
        for statistics in tails:
            statistics.close()

    def recent(self, seconds: float) -> list[Line]:
        return within(dict(self._lines), boot_s(), seconds)

    def statistics(self) -> list[Line]:
        """Those of every second so far."""
        return [line for lines in list(self._lines.values()) for line in lines]

    def acknowledged_writes(self) -> int:
        return self._acknowledgements.count()

    def died(self) -> str | None:
        ended = [zone for zone, driver in self._drivers.items() if driver.poll() is not None]
        return f"the load ended by itself: {self._said(ended[0])}" if ended and not self._stopping.is_set() else None

    def _said(self, zone: str) -> str:
        return tail(self._log(zone), 3)

    def stop(self) -> list[str]:
        self._stopping.set()
        for driver in self._drivers.values():
            driver.terminate()
        return self._outwait(0.0, lambda: None)

    def in_vain(self) -> str | None:
        """A message if no operation of the load succeeded; None otherwise, or without a load."""
        told = (line["ok"] for lines in self._lines.values() for line in lines)  # lacks the last second
        if not self._drivers or any(told):
            return None
        operations = read_history(self._history)[0]
        if any(it.outcome == "ok" for it in operations):
            return None
        errors = Counter(it.error for it in operations if it.error).most_common(1)
        cause = f" (most often: {errors[0][0]})" if errors else ""
        zone = self._orders.zones[0]
        has_log = self._log(zone).exists() and self._log(zone).stat().st_size > 0
        problem = f"no operation of the load succeeded{cause}"
        if has_log or not cause:
            problem += f"; see {self._log(zone)}"
        return problem

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        if not self._orders.client or self.in_vain():
            return {**NOTHING_READ, "problems": []}
        swept = self._read_finally(limit_s, check)
        if self.earlier_runs is not None and form_of(self._orders.promises) == "queue" and not swept["problems"]:
            self.earlier_runs.messages = self._leave_messages(limit_s, check)
        return swept

    def _leave_messages(self, limit_s: float, check: Callable[[], None]) -> list[Operation]:
        """Fill a new queue. That belongs to the history of the run that drains it, and so is taken out of this one."""
        (self._directory / FINAL_READS).write_text(json.dumps(messages_for_later(self._orders)))
        apart = self._directory / FOR_LATER
        apart.mkdir()
        try:
            self._run_sweep([*DRIVER, FOR_LATER, str(limit_s)], limit_s, check)
        finally:
            for file in self._history.glob(f"{FOR_LATER}*.log"):
                file.rename(apart / file.name)
        return read_history(apart)[0]

    def _read_finally(self, limit_s: float, check: Callable[[], None]) -> Line:
        (self._directory / FINAL_READS).write_text(json.dumps(final_reads(self._orders)))
        if self._orders.promises.lagging:
            self._settle(check)
            return self._read_all(SWEEP, limit_s, check)
        swept = self._read_all(SWEEP, limit_s, check)
        if swept["problems"] or not self._seems_to_lose():
            return swept
        # A store may lag although it does not say so. Then the reads were stale, and nothing is lost.
        self._emit("note", text="acknowledged writes are missing; reading again after load.settle")
        self._settle(check)
        return self._read_all(f"{SWEEP}-again", limit_s, check)

    def _seems_to_lose(self) -> bool:
        """Whether the final reads lack a write, in a workload whose durability is checked."""
        promises = self._orders.promises
        return form_of(promises) is not None and bool(losses_of(History.read(self._history), promises).findings)

    def _settle(self, check: Callable[[], None]) -> None:
        settled = boot_s() + self._orders.settle_s
        while boot_s() < settled:
            check()
            timekeeping.sleep(LOOK_S)

    def _read_all(self, writer: str, limit_s: float, check: Callable[[], None]) -> Line:
        swept = self._run_sweep([*DRIVER, writer, str(limit_s)], limit_s, check)
        if swept["answered"] < swept["keys"]:
            zone = self._orders.zones[0]
            swept["problems"].append(f"the client's errors are in {self._log(zone)}: {self._said(zone)}")
        return swept

    def _run_sweep(self, argv: Sequence[str], limit_s: float, check: Callable[[], None]) -> Line:
        self._launch(argv, self._orders.zones[:1])
        problems = self._outwait(limit_s, check)
        swept = NOTHING_READ if problems else json.loads((self._directory / SWEPT).read_bytes())
        return {**swept, "problems": problems}

    def _outwait(self, limit_s: float, check: Callable[[], None]) -> list[str]:
        deadline = boot_s() + limit_s + 2 * self._orders.timeout_s + STOP_S
        while any(it.poll() is None for it in self._drivers.values()) and boot_s() < deadline:
            check()
            timekeeping.sleep(LOOK_S)
        failed = [zone for zone, driver in self._drivers.items() if driver.poll() != 0]
        self._kill()
        return [f"the load did not exit cleanly: {self._said(zone)}" for zone in failed]

    def _kill(self) -> None:
        self._stopping.set()
        if self._follower is not None:
            self._follower.join(STOP_S)
        for driver in self._drivers.values():
            driver.kill()

    def close(self) -> None:
        with self._staged:
            self._kill()
        for log in self._directory.glob("*.log"):  # the user's code prints what it likes
            log.write_text(redacted(log.read_text(errors="replace")))
