"""Game days on containers in memory: their machine, their faults, and the load's drivers as tasks."""

from contextlib import contextmanager, nullcontext
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from blackstart._shared import timekeeping
from blackstart._shared.background import in_background
from blackstart.change import Effect
from blackstart.machine import HealthCheck, Machine
from chaos.machines.record import TargetRecord
from chaos.systems.access import Access
from loadgen import urls
from loadgen.journey import driver as journeys
from loadgen.recorder import ORDERS_VARIABLE
from reports.rundir.clock import boot_s
from reports.rundir.host import HostSample


def health_check_of(container):
    now_s = timekeeping.wall_s()
    if container.program is None or not container.program.is_ready:
        return HealthCheck("its last health check exited with 1", now_s, 0.0)
    if container.is_paused or container.program.check_takes_too_long():
        return HealthCheck("its last health check took more than 1 s", now_s, 0.0, has_timed_out=True)
    return HealthCheck("", now_s, 0.0)


class MemoryAccess(Access):
    def __init__(self, engine, transport):
        self._engine = engine
        self._transport = transport
        self._active = set()

    def discover(self, targets, path):
        members = []
        for role, written in targets.nodes.items():
            containers = self._engine.of(written.service or role)
            for container in containers:
                name = f"{role}-{container.replica + 1}" if len(containers) > 1 else role
                node = targets.node(name, written, role)
                place = {"place": [container.service, container.replica]}
                members.append(msgspec.structs.replace(node, address=container.address, settings=node.settings | place))
        return TargetRecord(id="bs000000", source=str(path), members=tuple(members), machine=MemoryMachine.name)

    def inspected(self, record):
        return nullcontext(MemoryMachine(self._engine, record))

    def occupied(self, record, run):
        return self.inspected(record)

    def fault_check(self, machine, *, running):
        return lambda kind, spec: FAULTS[kind]

    def faults(self, record, machine, lease_s, health, note):
        return nullcontext(MemoryFaults(machine, health, self._active))

    def has_fault(self, record):
        return bool(self._active)

    def launch(self, argv, log, variables):
        _, _, module, *arguments = argv
        if module == urls.__name__:
            stopping, orders = timekeeping.event(), Path(variables[ORDERS_VARIABLE])
            return MemoryDriver(lambda: urls.drive(orders, stopping, self._transport.reply_to), stopping)
        driver = journeys.driver_for(variables, self._transport)
        # A game day draws its seed, and a test must not depend on luck.
        driver.orders = msgspec.structs.replace(driver.orders, seed=self._engine.random.getrandbits(32))
        return MemoryDriver(lambda: journeys.work(driver, *arguments), driver.stopping)

    @contextmanager
    def host_sampled(self, path, now, about):
        def sample(closing):
            with path.open("ab", buffering=0) as file:
                while not closing.wait(1.0):
                    other = 0.7 if self._engine.is_busy else 0.0
                    file.write(msgspec.json.encode(HostSample(now() - 1, now(), 0.25, other, 0.0, 0.0)) + b"\n")

        with in_background(sample, "host-sampler"):
            yield


class MemoryDriver:
    def __init__(self, work, stopping):
        self._task = timekeeping.start(work, "driver")
        self.terminate = self.kill = stopping.set

    def poll(self):
        return None if self._task.is_alive() else 0


class MemoryMachine(Machine):
    """A node follows its replica, whichever container that is."""

    name = "memory"

    def __init__(self, engine, record):
        super().__init__(record.id, record.members, None)
        self.engine = engine

    def container(self, node):
        service, replica = self.nodes[node].settings["place"]
        return next((one for one in self.engine.containers if (one.service, one.replica) == (service, replica)), None)

    def process(self, node):
        container = self.container(node)
        return (container and container.process) or None

    def start(self, nodes):
        for node in nodes:
            self.container(node).start()

    def stop(self, nodes):
        for node in nodes:
            self.container(node).stop()

    def address(self, node):
        return self.container(node).address if self.process(node) else ""

    def instance(self, node):
        container = self.container(node)
        return container.id if container else ""

    def check_port(self, node, port, timeout_s):
        if not (self.process(node) and self.container(node).listens(port)):
            raise ConnectionRefusedError("refused")

    def health_check(self, node):
        container = self.container(node)
        return health_check_of(container) if "healthcheck" in container.settings else None

    def output(self, node, since_wall_s):
        return "".join(f"{line}\n" for _, line in self._log(node, since_wall_s)).encode()

    def timed_output(self, node, since_wall_s):
        lines = [(datetime.fromtimestamp(at_s, UTC).isoformat(), line) for at_s, line in self._log(node, since_wall_s)]
        return "".join(f"{moment} {line}\n" for moment, line in lines).encode()

    def _log(self, node, since_wall_s):
        container = self.container(node)
        return [entry for entry in container.log if entry[0] >= since_wall_s] if container else []


class MemoryFaults:
    def __init__(self, machine, health, active):
        self._machine, self._health, self._active = machine, health, active

    def preflight(self, kind, spec):
        assert kind in FAULTS

    def prepare(self, kind, fault_id, spec):
        fault = FAULTS[kind](self._machine, spec)
        return MemoryInjection(self._machine.engine, fault, spec, self._health, self._active)

    def close(self):
        pass


class MemoryInjection:
    """``fault`` is a generator that injects the fault, yields, and reverts it."""

    damage = no_path = ()

    def __init__(self, engine, fault, spec, health, active):
        self._engine = engine
        self._fault, self._spec, self._health, self._active = fault, spec, health, active

    def inject(self):
        if self._spec.cue is not None:
            self._spec.cue()
        self._active.add(self)
        self._health.ending(self._spec.targets)
        next(self._fault)
        if self._engine.injection_s:
            timekeeping.sleep(self._engine.injection_s)
        return ""

    def verify(self):
        return Effect("confirmed", "it is in memory")

    def heal(self):
        if self._engine.revert_s:
            timekeeping.sleep(self._engine.revert_s)
        next(self._fault, None)
        self._active.discard(self)
        self._health.reverted()
        self._health.booted(self._spec.targets)
        hits, self._engine.lost_answers = self._engine.lost_answers, 0
        return Effect("confirmed", "it is in memory", hits) if hits else None


def _crash(machine, spec):
    for node in spec.targets:
        machine.container(node).end(137)
    yield
    machine.start(spec.targets)


def _restart(machine, spec):
    machine.stop(spec.targets)
    yield
    machine.start(spec.targets)


def _disks(machine, spec):
    nodes = [node for node in spec.targets if machine.nodes[node].data]
    return [machine.container(node).disks[machine.nodes[node].data] for node in nodes]


def _power_off(machine, spec):
    for disk in _disks(machine, spec):
        disk.lose_power()
    yield from _crash(machine, spec)


def _disk_full(machine, spec):
    every_s = spec.options.get("every")
    for disk in _disks(machine, spec):
        disk.is_full = lambda: not every_s or boot_s() % every_s < every_s / 2
    yield
    for disk in _disks(machine, spec):
        disk.is_full = bool


def _pause(machine, spec):
    containers = list(map(machine.container, spec.targets))
    for container in containers:
        container.is_paused = True
    yield
    for container in containers:
        container.is_paused = False
    machine.engine.changed.notify_all()


def _on_links(attribute, value_of=None):
    """A fault of the links from the services that ``peers`` or ``from`` names by role."""

    def fault(machine, spec):
        callers = spec.options.get("peers") or spec.options["from"]
        callers = [callers] if isinstance(callers, str) else callers
        links = {
            (caller.removeprefix("role="), machine.nodes[node].role) for caller in callers for node in spec.targets
        }
        changed = getattr(machine.engine, attribute)
        changed.update(dict.fromkeys(links, value_of(spec.options)) if value_of else links)
        yield
        changed.clear()
        machine.engine.changed.notify_all()

    return fault


def _command(machine, spec):
    """Its ``run`` and ``undo`` name what the containers' programs do."""
    for node in spec.targets:
        machine.container(node).program.command(*spec.options["run"])
    yield
    for node in spec.targets:
        machine.container(node).program.command(*spec.options["undo"])


def _slow_disk(machine, spec):
    machine.engine.has_slow_disks = True
    yield
    machine.engine.has_slow_disks = False


FAULTS = {
    "crash": _crash,
    "restart": _restart,
    "power-off": _power_off,
    "disk-full": _disk_full,
    "slow-disk": _slow_disk,
    "pause": _pause,
    "command": _command,
    "partition": _on_links("cut_links"),
    "connection-reset": _on_links("reset_links"),
    "latency": _on_links("delays_s", lambda options: options["delay"]),
    "response-lost": _on_links("lost_shares", lambda options: options["percent"] / 100),
}
