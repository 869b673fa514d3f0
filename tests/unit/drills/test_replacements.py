"""A node of a Compose project is a replica, whichever container stands for it."""

import os
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from docker.errors import NotFound

from blackstart.fault import Spec
from blackstart.machine import MachineNode
from chaos.machines.docker.machine import DockerMachine
from chaos.machines.docker.replicas import NUMBER, ONE_OFF, SETTING
from chaos.machines.docker.sharing import PROJECT, SERVICE
from chaos.machines.record import TargetRecord
from chaos.nemesis.healing import heal_all
from chaos.nemesis.journal import Journal
from chaos.nemesis.nemesis import Nemesis
from chaos.systems.logs import NodeLogs
from reports.rundir.logs import TIMED


class Engine:
    """Containers by id, and all that was done to them."""

    def __init__(self):
        self.there, self.done = {}, []

    def add(self, name, service="web", number="1", project="shop", network="default", **labels):
        self.there[name] = {
            "Id": name,
            "Name": f"/{name}",
            "Config": {"Labels": {PROJECT: project, SERVICE: service, NUMBER: number, **labels}, "Env": []},
            "HostConfig": {
                "NetworkMode": network,
                "PidMode": "",
                "AutoRemove": False,
                "RestartPolicy": {"Name": "always"},
            },
            "State": {"Pid": os.getpid(), "Running": True, "Restarting": False},
            "NetworkSettings": {"Networks": {"default": {"IPAddress": f"address of {name}"}}},
            "Mounts": [],
        }

    def inspect_container(self, name):
        if name not in self.there:
            raise NotFound("404", SimpleNamespace(status_code=404), "No such container")
        return self.there[name]

    def containers(self, quiet):
        return [found for found in self.there.values() if found["State"]["Running"]]

    def update_container(self, name, restart_policy):
        self.inspect_container(name)["HostConfig"]["RestartPolicy"] = restart_policy
        self.done.append(("policy", name))

    def stop(self, name):
        self.inspect_container(name)["State"].update(Pid=0, Running=False)

    def start(self, name):
        self.inspect_container(name)["State"].update(Pid=os.getpid(), Running=True)
        self.done.append(("start", name))

    def exec_create(self, name, argv, environment):
        self.done.append((argv[0], self.inspect_container(name)["Id"]))

    def exec_start(self, made):
        return b""

    def exec_inspect(self, made):
        return {"ExitCode": 0}

    def logs(self, name, timestamps, **_):
        return f"{'2027-01-01T00:00:00Z ' * timestamps}a line of {self.inspect_container(name)['Id']}\n".encode()


class Machine(DockerMachine):
    def process(self, node):
        self._known.clear()  # every container has this process
        return super().process(node)


@pytest.fixture
def engine(monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    made = Engine()
    made.add("old")
    made.add("sibling", number="2")
    return made


def machine_on(engine, *, in_project=True):
    members = []
    for number, container in enumerate(("old", "sibling"), 1):
        settings = {SETTING: ["shop", "web", str(number)]} if in_project else {}
        members.append(MachineNode(name=f"web-{number}", role="web", az="a", container=container, settings=settings))
    record = TargetRecord(id="bs000001", source="", members=tuple(members))
    record.save()
    return Machine(record, engine, SimpleNamespace())


@pytest.mark.parametrize(
    ("new", "is_followed"),
    [
        ({}, True),
        ({"number": "3"}, True),
        ({"number": "2"}, False),
        ({"service": "db"}, False),
        ({"project": "other"}, False),
        ({"network": "host"}, False),
        ({ONE_OFF: "True"}, False),
    ],
)
def test_which_container_takes_a_node_over(engine, new, is_followed):
    machine = machine_on(engine)
    engine.add("new", **new)
    assert machine.address("web-1") == "address of old"
    del engine.there["old"]
    assert machine.address("web-1") == ("address of new" if is_followed else "")


def test_outside_a_project_no_other_container_is_touched(engine):
    machine = machine_on(engine, in_project=False)
    del engine.there["old"]
    engine.add("new")
    assert machine.process("web-1") is None


COMMAND = {"run": ["break"], "confirm": ["look"], "undo": ["mend"]}


def inject(engine, kind, *, may_be_repaired):
    spec = Spec(kind, ("web-1",), COMMAND if kind == "command" else {}, may_be_repaired=may_be_repaired)
    fault = Nemesis(machine_on(engine)).prepare(kind, "f0", spec)
    fault.inject()
    return fault


def replace(engine):
    engine.there.pop(next(name for name in engine.there if name != "sibling"))
    engine.add("new")
    engine.done.clear()


@pytest.mark.parametrize("kind", ["restart", "command"])
@pytest.mark.parametrize("may_be_repaired", [True, False])
def test_a_fault_is_never_reverted_in_a_replacement_and_only_a_drill_may_end_so(engine, kind, may_be_repaired):
    fault = inject(engine, kind, may_be_repaired=may_be_repaired)
    replace(engine)
    effect = fault.heal()
    assert engine.done == []
    assert (effect is None or effect.state == "confirmed") == may_be_repaired


def test_the_reaper_reverts_a_fault_of_a_replacement(engine):
    replace(engine)
    inject(engine, "restart", may_be_repaired=False)
    reapers = machine_on(engine)
    assert [healed.error for healed in heal_all(reapers, Journal(reapers.state_dir))] == [None]
    assert engine.there["new"]["State"]["Running"]
    assert engine.there["new"]["HostConfig"]["RestartPolicy"] == {"Name": "always"}


def test_a_node_keeps_the_log_of_the_container_that_is_gone(engine, tmp_path):
    logs = NodeLogs(machine_on(engine), ())
    for _ in range(2):
        logs.collect(0)
    replace(engine)
    logs.collect(0)
    logs.store(tmp_path)
    assert (tmp_path / "web-1.err").read_text() == "a line of old\na line of new\n"


@pytest.mark.parametrize("afterwards", ["2 new\n", "1 old\n2 new\n"])
def test_a_machine_that_names_no_instances_has_each_line_once(tmp_path, afterwards):
    pods = Mock(nodes={"web": Mock(role="web")}, instance=lambda node: "", credentials=lambda node: ())
    pods.first_output.return_value = b""
    logs = NodeLogs(pods, ())
    pods.timed_output.return_value = b"1 old\n"
    logs.collect(0)
    pods.timed_output.return_value = pods.output.return_value = afterwards.encode()
    logs.collect(0)
    logs.store(tmp_path)
    assert (tmp_path / f"web{TIMED}").read_text() == "1 old\n2 new\n"
