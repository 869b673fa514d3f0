"""The user's own load, as the controller sees it: one process, and the statistics that it writes."""

from __future__ import annotations

import importlib.util
import json
import secrets
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from blackstart import Node
from blackstart.errors import InputError, PlatformError
from blackstart.machine import Machine
from blackstart.nodes import NodeRef, select
from canaries.config import CANARY, Endpoint
from canaries.fleet import CanaryFleet
from chaos.engine.canary import RealCanaries
from chaos.engine.load_window import within
from chaos.engine.probes.asking import execute_here
from chaos.engine.system import Line, RunRecords
from chaos.planning.prepare import Prepared
from chaos.playbook.model import CanarySpec, LoadSpec
from chaos.playbook.questions import ADDRESS
from chaos.systems.external.file import OwnLoad
from cluster.runtime.base import RuntimeFailed, tail
from cluster.runtime.state import write_private
from loadgen.custom import urls
from loadgen.custom.driver import SWEPT
from loadgen.custom.recorder import ORDERS_VARIABLE, STATISTICS, TABLE, Orders
from loadgen.custom.workload import LISTS, mix_of
from loadgen.fleet import Credentials, Driver, on_this_host
from loadgen.profiles import profile_named
from reports.rundir import RunDir
from reports.rundir.clock import boot_s
from reports.rundir.history import read_history
from reports.rundir.records import Promises
from reports.rundir.tail import Tail

DRIVER = (sys.executable, "-m", "loadgen.custom.driver")
RECORDER = "loadgen.custom.locust_recorder"
START_S = 60.0
STOP_S = 10.0
LOOK_S = 0.1
USERS_MAX = 500
"""Each user takes two threads of one process."""
UNDERSTOOD = {"profile", "rate", "users", "floor", "keys"}


def check_load(own: OwnLoad, beside: Path, spec: LoadSpec, nodes: Sequence[NodeRef], promises: Promises | None) -> None:
    """Raise :class:`InputError` for a load that could not start. A client is imported, but not opened."""
    file = own.locustfile or str(own.client).rpartition(":")[0]
    if file and not (beside / file).is_file():
        raise InputError(f"load: there is no file {beside / file}")
    if not select(own.select, nodes):
        raise InputError(f"load.select: {', '.join(own.select)} matches none of {', '.join(it.name for it in nodes)}")
    if ours := sorted(spec.model_dump(exclude_defaults=True, by_alias=True).keys() - UNDERSTOOD):
        raise InputError(f"load.{ours[0]} is for Blackstart's own load", hint="Leave it out of the playbook.")
    if own.client is None:
        _check_http(own, spec, nodes)
        return
    workload = own.workload or "register"
    if promises and spec.profile != "mixed" and (workload != "register" or profile_named(spec.profile).workload):
        hint = "Leave it out of the playbook, and choose with load.workload in the target file."
        raise InputError(f"load.profile: {spec.profile} is no profile of the {workload} workload", hint=hint)
    if not mix_of(spec.profile):
        raise InputError(f"a client cannot play the load profile {spec.profile}", hint=f"Take mixed or {LISTS}.")
    if spec.users > USERS_MAX:
        raise InputError(f"load.users is {spec.users}; the limit for a client is {USERS_MAX}")
    try:
        check = [*DRIVER, "check", own.client_from(beside), spec.profile, workload, *own.settings]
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
        raise InputError(f"load.rate is {spec.rate:g}; the limit for URLs is {urls.RATE_MAX}", hint="Use a locustfile.")


class CustomLoad:
    """Runs the user's client, locustfile or URLs as the load. Without ``own``, probes alone judge."""

    def __init__(
        self, own: OwnLoad | None, cluster: Machine, prepared: Prepared, records: RunRecords, promises: Promises | None
    ) -> None:
        self.started = False
        self._own, self._cluster, self._emit = own, cluster, records.emit
        self._beside = prepared.topology_path.resolve().parent
        self._directory = records.run.load.resolve()
        self._history = records.run.history
        self._names = [node.name for node in select(own.select, prepared.plan.nodes)] if own else []
        spec = prepared.playbook.load
        self._orders = Orders(
            run=str(records.run.path.resolve()), nodes=[], prefix=f"blackstart-{secrets.token_hex(4)}-",
            client=own.client_from(self._beside) if own else "", timeout_s=own.timeout if own else 0.0,
            profile=spec.profile, rate=spec.rate, users=spec.users, keys=spec.keys, seed=prepared.seed,
            promises=promises or Promises(), urls=own.urls if own else [],
            settings={name: str(value) for name, value in own.settings.items()} if own else {},
            ports={int(port): destination for port, destination in own.ports.items()} if own else {},
        )  # fmt: skip
        self._lines: defaultdict[str, list[Line]] = defaultdict(list)
        self._process: Driver | None = None
        self._stopping = threading.Event()
        self._follower = threading.Thread(target=self._follow, name="load-statistics", daemon=True)

    def start(self) -> None:
        if self._own is not None:
            self._launch(self._command(self._own))
            deadline = time.monotonic() + START_S
            while not (self._directory / STATISTICS).exists():
                if (why := self.died()) or time.monotonic() > deadline:
                    raise PlatformError(why or f"the load did not begin within {START_S:g} s")
                time.sleep(LOOK_S)
            self._follower.start()
        self.started = True

    def _command(self, own: OwnLoad) -> list[str]:
        if not own.locustfile:
            return [*DRIVER, "load"] if own.client else [sys.executable, "-m", urls.__name__]
        recorder = importlib.util.find_spec(RECORDER)
        assert recorder is not None
        # The recorder first: it applies load.ports before any of the user's code runs.
        users, files = str(self._orders.users), f"{recorder.origin},{self._beside / own.locustfile}"
        host = ["--host", own.host.replace(ADDRESS, self._cluster.nodes[self._names[0]].address)] if own.host else []
        quiet = ["--headless", "--only-summary", "--exit-code-on-error", "0"]
        return [sys.executable, "-m", "locust", "-f", files, "--users", users, "--spawn-rate", users, *quiet, *host]

    def _launch(self, argv: Sequence[str]) -> None:
        self._process = self._with_orders("", argv, mounts=(), log=self._directory / "own.log")

    def _with_orders(self, az: str, argv: Sequence[str], *, mounts: Sequence[Path], log: Path) -> Driver:
        """Write the node addresses to ``orders.json``, and launch a program on this host that is given its path."""
        self._directory.mkdir(exist_ok=True)
        self._give_orders()
        program = sys.executable if argv[0] == "python" else argv[0]
        told = ["env", f"{ORDERS_VARIABLE}={self._directory / 'orders.json'}", program, *argv[1:]]
        return on_this_host(az, told, mounts=mounts, log=log)

    def canaries(self, spec: CanarySpec, run: RunDir) -> RealCanaries:
        """Create one canary on this machine that probes the load's nodes through the user's client."""
        endpoints = [Endpoint(self._cluster.nodes[name].az, name) for name in self._names]
        fleet = CanaryFleet(
            run.canaries, run.path, [CANARY], endpoints, Credentials("", "", ""), table=TABLE,
            interval_s=spec.interval, timeout_s=spec.timeout, window_s=spec.window, apart=True,
            program="canaries.through_client",
        )  # fmt: skip
        return RealCanaries(fleet, self._with_orders, spec, self._emit)

    def _give_orders(self) -> None:
        members = map(self._cluster.nodes.__getitem__, self._names)
        nodes = [Node(it.name, self._address(it.name), it.az, it.role) for it in members]
        if nodes != self._orders.nodes:
            self._orders = msgspec.structs.replace(self._orders, nodes=nodes)
            write_private(self._directory / "orders.json", msgspec.json.encode(self._orders))

    def _address(self, name: str) -> str:
        """A node's address; empty if it is off, since the engine may reassign it to an unrelated container."""
        try:
            return self._cluster.address(name)
        except (OSError, RuntimeFailed):
            return ""

    def _follow(self) -> None:
        statistics = Tail(self._directory / STATISTICS)
        while not self._stopping.wait(2 * LOOK_S):
            self._give_orders()
            for line in map(json.loads, statistics.lines()):
                self._lines[line["az"]].append(line)
                self._emit("load", **{key: it for key, it in line.items() if key not in ("boot", "by_op", "latency")})
        statistics.close()

    def recent(self, seconds: float) -> list[Line]:
        return within(dict(self._lines), boot_s(), seconds)

    def died(self) -> str | None:
        if self._process is None or self._process.poll() is None or self._stopping.is_set():
            return None
        return f"the load ended by itself: {self._said()}"

    def _said(self) -> str:
        return tail(self._directory / "own.log", 3)

    def stop(self) -> list[str]:
        self._stopping.set()
        if self._process is None:
            return []
        self._process.terminate()
        return self._outwait(0.0, lambda: None)

    def in_vain(self) -> str | None:
        """A message if no operation of the load succeeded; None otherwise, or without a load."""
        told = (line["ok"] for lines in self._lines.values() for line in lines)  # lacks the last second
        if self._process is None or any(told) or any(it.outcome == "ok" for it in read_history(self._history)[0]):
            return None
        return f"no operation of the load succeeded; see {self._directory / 'own.log'}"

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        nothing = {"keys": 0, "answered": 0}
        if not self._orders.client or self.in_vain():
            return {**nothing, "problems": []}
        settled = time.monotonic() + (self._own.settle if self._own and self._orders.promises.lagging else 0.0)
        while time.monotonic() < settled:
            check()
            time.sleep(LOOK_S)
        self._launch([*DRIVER, "sweep", str(limit_s)])
        problems = self._outwait(limit_s, check)
        swept = nothing if problems else json.loads((self._directory / SWEPT).read_bytes())
        if swept["answered"] < swept["keys"]:
            problems.append(f"the client's errors are in {self._directory / 'own.log'}: {self._said()}")
        return {**swept, "problems": problems}

    def _outwait(self, limit_s: float, check: Callable[[], None]) -> list[str]:
        assert self._process is not None
        deadline = time.monotonic() + limit_s + 2 * self._orders.timeout_s + STOP_S
        while (code := self._process.poll()) is None and time.monotonic() < deadline:
            check()
            time.sleep(LOOK_S)
        self.close()
        return [] if code == 0 else [f"the load did not exit cleanly: {self._said()}"]

    def close(self) -> None:
        self._stopping.set()
        if self._follower.is_alive():
            self._follower.join(STOP_S)
        if self._process is not None:
            self._process.kill()
