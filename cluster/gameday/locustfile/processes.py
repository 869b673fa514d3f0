"""Starts, watches and stops the processes that run a locustfile: the load balancers, the master and the workers."""

from __future__ import annotations

import json
import threading
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

import loadgen
from blackstart.errors import Deviation, PlatformError
from chaos.engine.load_window import within
from chaos.engine.system import Clock, Line, RunRecords
from chaos.machines.errors import tail
from chaos.systems.journeys import LOCUST_SWEEP
from chaos.systems.load import DETAILS, RECORDER
from cluster.gameday.locustfile.source import variables_for
from loadgen.driver import SWEPT
from loadgen.dynamodb.locust_files import DIRECTORY_VARIABLE, LocustFiles
from loadgen.fleet import Credentials, Driver, as_process
from loadgen.journey.driver import WRITES
from loadgen.journey.visitor import writes_in
from loadgen.recorder import ORDERS_VARIABLE, Orders
from reports.rundir.history import read_history
from reports.rundir.locust import TABLE, LocustStatistics
from reports.rundir.tail import Tail

HOOKS = Path(loadgen.__file__).with_name("dynamodb")
START_S = 120.0
"""For each process. The master's includes the locustfile's ``init``, which may create tables."""
FIRST_SUCCESS_S = 20.0
TIMEOUT_S = 10.0
"""A request that takes longer counts as failed, whatever comes of it."""
TASK_END_S = 5
"""How long a user that is stopped may go on with its task."""
EXIT_S = 30.0
LOOK_S = 0.1


class Routers(NamedTuple):
    """How processes on this machine reach a cluster."""

    ports: Mapping[str, int]
    """Of each zone's router, on loopback."""
    credentials: Credentials
    variables: Mapping[str, str] = {}
    """What else their environment must have."""


class LocustProcesses:
    """A locustfile as a game day's load. It waits by ``clock``, on which an embedded cluster goes on serving."""

    def __init__(self, file: Path, users: int, routers: Routers, records: RunRecords, clock: Clock) -> None:
        self._file, self._users, self._routers, self._clock = file, users, routers, clock
        self._run, self._emit = records.run, records.emit
        self._files = LocustFiles(self._run.path)
        self._processes: dict[str, Driver] = {}
        self._urls: dict[str, str] = {}
        self.lines: dict[str, list[Line]] = {zone: [] for zone in routers.ports}
        self._stopping = threading.Event()
        self._follower = threading.Thread(target=self._follow, name="locust-statistics", daemon=True)

    def start(self) -> None:
        """Return once the locustfile works. Raises :class:`Deviation` if it does not."""
        self._start_balancers()
        port = self._start_master()
        for zone in self._urls:
            files = [RECORDER, HOOKS / "locust_worker.py"]
            options = ["--worker", "--master-host=127.0.0.1", f"--master-port={port}"]
            self._start_locust(f"worker-{zone}", zone, files, options)
        self._await(lambda: all(self._orders(zone).statistics.exists() for zone in self._urls), "the workers")
        self._follower.start()
        limit_s = self._clock.now() + FIRST_SUCCESS_S
        while why := self._in_vain():
            if ended := self.died():
                raise Deviation(ended)
            if self._clock.now() > limit_s:
                raise Deviation(f"{self._file.name} does not work: {why}")
            self._clock.sleep(LOOK_S)

    def _start_balancers(self) -> None:
        ports = list(self._routers.ports.values())
        # Each zone falls back on the next one, so that no single router gets all who have lost theirs.
        choices = {zone: ports[place:] + ports[:place] for place, zone in enumerate(self._routers.ports)}
        ready = self._run.load / "locust-balancers.json"
        argv = ["python", "-m", "cluster.runtime.balancer", json.dumps(choices), str(ready)]
        self._processes["balancers"] = as_process(argv, self._log("balancers"))
        self._await(ready.exists, "the load balancers")
        self._urls = {zone: f"http://127.0.0.1:{port}" for zone, port in json.loads(ready.read_text()).items()}

    def _start_master(self) -> int:
        """Returns the port at which it awaits its workers."""
        options = ["--master", "--master-bind-host=127.0.0.1", "--master-bind-port=0"]
        options += ["--web-host=127.0.0.1", "--web-port=0", "--autostart", f"--expect-workers={len(self._urls)}"]
        options += [f"--users={self._users}", f"--spawn-rate={self._users}", f"--stop-timeout={TASK_END_S}"]
        self._start_locust("master", next(iter(self._urls)), [HOOKS / "locust_master.py"], options)
        self._await(self._files.master.exists, "the master")
        master = self._files.read_master()
        assert master is not None
        self._emit("page", name="Locust", url=f"http://127.0.0.1:{master.page_port}/")
        return master.port

    def _start_locust(self, name: str, zone: str, hooks: Sequence[Path], options: Sequence[str]) -> None:
        files = ",".join(map(str, [*hooks, self._file]))
        self._launch(name, zone, ["python", "-m", "locust", "-f", files, f"--host={self._urls[zone]}", *options])

    def _launch(self, name: str, zone: str, argv: Sequence[str]) -> None:
        orders = self._run.load / f"locust-{name}.orders.json"
        orders.write_bytes(msgspec.json.encode(self._orders(zone)))
        variables = variables_for(self._urls[zone], self._routers.credentials)
        variables |= self._routers.variables
        variables |= {ORDERS_VARIABLE: str(orders), DIRECTORY_VARIABLE: str(self._run.path)}
        self._processes[name] = as_process(argv, self._log(name), variables)

    def _orders(self, zone: str) -> Orders:
        return Orders(
            run=str(self._run.path),
            nodes=[],
            table=TABLE,
            host=self._urls[zone],
            timeout_s=TIMEOUT_S,
            late_is_failed=True,
            zones=tuple(self._urls),
            zone=zone,
        )

    def _log(self, name: str) -> Path:
        return self._run.load / f"locust-{name}.log"

    def _await(self, is_ready: Callable[[], bool], what: str) -> None:
        limit_s = self._clock.now() + START_S
        while not is_ready():
            if why := self.died():
                raise Deviation(why)
            if self._clock.now() > limit_s:
                raise PlatformError(f"Locust: {what} did not start within {START_S:g} s; see {self._log('*')}")
            self._clock.sleep(LOOK_S)

    def _in_vain(self) -> str | None:
        """Why nothing that the locustfile has done so far was of use; None once something was."""
        statistics = self._run.read_locust() or LocustStatistics()
        if statistics.exceptions and not statistics.finished_tasks:
            return f"every task has raised an exception, most often: {statistics.exceptions[0].text}"
        if any(task.requests > task.failures for task in statistics.tasks):
            return None
        if statistics.errors:
            failed = f"every request has failed, most often: {statistics.errors[0].text}"
            if all(task.method.isupper() for task in statistics.tasks):  # as HttpUser reports them
                return f"{failed}. Its host is a DynamoDB endpoint; for a web application, name it in a target file"
            return failed
        hint = "a client that is not Locust's own must fire events.request"
        return f"it has reported no request in {FIRST_SUCCESS_S:g} s ({hint}); see {self._log('worker-*')}"

    def _follow(self) -> None:
        tails = {zone: Tail(self._orders(zone).statistics) for zone in self._urls}
        while not self._stopping.wait(2 * LOOK_S):
            for zone, statistics in tails.items():
                for text in statistics.lines():
                    line = json.loads(text) | {"source": f"Locust {zone}"}
                    self.lines[zone].append(line)
                    self._emit("load", **{key: value for key, value in line.items() if key not in DETAILS})
        for statistics in tails.values():
            statistics.close()

    def recent(self, seconds: float) -> list[Line]:
        return within(self.lines, self._run.start_boot_s + self._clock.now(), seconds)

    def died(self) -> str | None:
        if self._stopping.is_set():
            return None
        for name, process in list(self._processes.items()):
            if process.poll() is not None:
                return f"Locust's {name} has ended: {tail(self._log(name), 2)}"
        if self._has_ended():
            return f"{self._file.name} has stopped before the game day's end: let its LoadTestShape go on"
        return None

    def _has_ended(self) -> bool:
        master = self._files.read_master()
        return master is not None and master.has_ended

    def stop(self) -> list[str]:
        """Stop the users and the workers. The master stays, since a locustfile may remove its tables when it quits."""
        self._stopping.set()
        if not self._follower.ident:
            return []
        self._follower.join()
        self._files.stop.touch()
        master = self._processes["master"]
        self._outwait(lambda: self._has_ended() or master.poll() is not None, EXIT_S)
        problems = self._terminate([f"worker-{zone}" for zone in self._urls])
        if not self._has_ended():
            problems.append("Locust's master did not stop its users, so its statistics are incomplete")
        return problems

    def _terminate(self, names: Sequence[str]) -> list[str]:
        processes = {name: self._processes[name] for name in names if name in self._processes}
        for process in processes.values():
            process.terminate()
        self._outwait(lambda: all(process.poll() is not None for process in processes.values()), EXIT_S)
        return [f"Locust's {name} did not exit" for name, process in processes.items() if process.poll() is None]

    def _outwait(self, is_done: Callable[[], bool], limit_s: float, check: Callable[[], None] = lambda: None) -> None:
        end_s = self._clock.now() + limit_s
        while not is_done() and self._clock.now() < end_s:
            check()
            self._clock.pause(LOOK_S)

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Counter[str]:
        """Read back the writes that the locustfile has declared with :mod:`blackstart.locust`, and count them."""
        writes = writes_in(read_history(self._run.history)[0])
        if not writes:
            return Counter()
        (self._run.load / WRITES).write_bytes(msgspec.json.encode(writes))
        self._launch("sweep", next(iter(self._urls)), [*LOCUST_SWEEP, str(self._file), str(limit_s)])
        self._outwait(lambda: self._processes["sweep"].poll() is not None, limit_s + START_S, check)
        swept = self._run.load / SWEPT
        if not swept.exists():
            raise PlatformError(f"the locustfile's writes could not be read back: {tail(self._log('sweep'), 2)}")
        return Counter(json.loads(swept.read_text()))

    def quit(self) -> None:
        """Let the locustfile clean up after itself."""
        self._stopping.set()
        for problem in self._terminate(["master"]):
            self._emit("note", text=problem)

    def close(self) -> None:
        self._stopping.set()
        for process in self._processes.values():
            process.kill()
