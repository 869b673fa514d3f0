"""``disk-lost`` destroys data, so it is refused wherever Blackstart has not made the disk, at every level."""

import json
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from blackstart.change import Change, Lease
from blackstart.errors import FaultRefused, InputError
from blackstart.fault import Spec
from blackstart.machine import MachineNode
from blackstart.nodes import NodeRef
from chaos.faults.node.disk_lost import DiskLost
from chaos.machines import registry, state_dir
from chaos.machines.agent.host import DirectHost, HostError
from chaos.machines.agent.targetops import formatting
from chaos.machines.docker import machine as docker_machine
from chaos.machines.docker.private_copy import CopyMachine
from chaos.machines.record import TargetRecord
from chaos.nemesis.one_fault import one_action_playbook
from chaos.planning.plan import make_plan
from chaos.systems.resolve import refuse_impossible
from cluster.commands.environment import ClusterEnvironment
from cluster.explore.scenario import extra_faults
from cluster.gameday.planning.prepare import prepare
from cluster.selftest import testable as self_tested
from cluster.sim.simulation import Simulation
from tests.helpers.platform.machines import PaperMachine, inject
from tests.helpers.platform.simulator import simulated

COPY = "bs00c0de"
OURS = ["cluster", "copies", "simulator"]
WHY = "disk-lost destroys data for good, so it works only on disks that Blackstart has made"
SPEC = Spec("loss", ("a",), {})


@pytest.fixture(autouse=True)
def copy_directory(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (state_dir.copies() / COPY).mkdir(parents=True)


@pytest.fixture
def formatted(monkeypatch):
    """The devices that were formatted, on a host where only /dev/paper0 is a disk of the copy."""
    images = {f"{state_dir.copies()}/{COPY}/disks/0.img": "/dev/paper0", "/srv/disks/own.img": "/dev/paper1"}
    done = []
    monkeypatch.setattr(formatting, "loops", lambda top: {k: v for k, v in images.items() if k.startswith(top)})
    monkeypatch.setattr(formatting, "command", lambda argv: done.append(argv[-1]))
    monkeypatch.setattr(formatting, "wait_unmounted", Mock())
    monkeypatch.setattr(formatting, "while_mounted", Mock())
    return done


def record_of(*projects, device=""):
    members = [
        MachineNode(name=name, role="db", az=name, device=device, settings={"replica": [it, name, "1"]} if it else {})
        for name, it in zip("ab", projects, strict=False)
    ]
    return TargetRecord(id="bs000001", source="targets.yaml", members=tuple(members))


def test_only_our_own_machines_have_it():
    assert sorted(name for name, it in registry.machine_types().items() if not DiskLost.missing(it)) == OURS


def test_it_is_drawn_by_no_explorer_and_no_self_test():
    assert "disk-lost" not in [*extra_faults(), *self_tested()]


@pytest.mark.parametrize("running", [True, False])
@pytest.mark.parametrize(
    "kind", [it for name, it in registry.own_machines().items() if name not in OURS] + [PaperMachine]
)
def test_every_other_machine_refuses_the_plan_although_it_is_unsafe(kind, running):
    machine = object.__new__(kind)  # it has no connection, so it could not even look at a node
    machine.state_dir, machine.planning = None, lambda: closing(Mock())
    playbook = one_action_playbook("disk-lost", ["node=a"], "all", "5s", "", unsafe=True)
    plan = make_plan(playbook, [NodeRef("a", "db", "a", "")], 1)
    with pytest.raises(FaultRefused, match=WHY) as refusal:
        refuse_impossible(plan, playbook, machine, [], running=running)
    assert refusal.value.hint == "No flag or setting overrides that."


@pytest.mark.parametrize("where", ["kubernetes", "engines"])
def test_our_database_on_other_machines_refuses_the_plan(tmp_path, monkeypatch, where):
    method = [{"action": "disk-lost", "targets": "one", "for": "1s"}]
    day = {"title": "x", "targets": {"one": {"select": "node=storage-a1"}}, "method": method}
    (tmp_path / "day.yaml").write_text(json.dumps(day | {"safety": {"unsafe": True}}))
    prepared = prepare(str(tmp_path / "day.yaml"))
    monkeypatch.setattr(
        "cluster.commands.environment.topology_of", lambda _: SimpleNamespace(engines=where == "engines")
    )
    runtime = "docker" if where == "engines" else where
    with pytest.raises(InputError, match=WHY):
        ClusterEnvironment(runtime).refuse(prepared, runtime)


@pytest.mark.parametrize(
    ("projects", "machine"),
    [
        ([COPY, COPY], "copies"),
        ([COPY, "shop"], "containers"),
        ([COPY, ""], "containers"),
        (["shop"], "containers"),
        (["bs111111"], "containers"),  # only named like a copy
        (["."], "containers"),
        ([""], "containers"),
    ],
)
def test_containers_are_a_private_copy_only_if_all_belong_to_one_that_exists(monkeypatch, projects, machine):
    monkeypatch.setattr(docker_machine.engine, "connect", Mock())
    monkeypatch.setattr(docker_machine, "is_root", lambda: True)
    assert registry.connect(record_of(*projects)).name == machine


@pytest.mark.parametrize(
    ("device", "why"), [("", "has no disk of its own"), ("/dev/paper1", "is not a disk that Blackstart has made")]
)
def test_a_copy_refuses_a_bind_mount_and_the_users_own_disk(formatted, device, why):
    machine = CopyMachine(record_of(COPY, device=device), Mock(), DirectHost())
    machine.disk_root = lambda node: [0, 0, 0o755]
    with pytest.raises(FaultRefused, match=why):
        DiskLost({}).check(machine, SPEC)
    with pytest.raises((FaultRefused, HostError), match=why):
        machine.replace_disks(["a"]).apply()
    assert formatted == []


def test_the_agent_formats_only_a_loop_device_over_one_of_our_images(formatted):
    own = f"{state_dir.copies()}/{COPY}/disks"
    others = [("/dev/paper1", own), ("/dev/paper1", "/srv/disks"), ("/dev/paper1", "/"), ("/dev/paper2", own)]
    for device, directory in [*others, ("/dev/paper0", own.replace(COPY, "bs111111"))]:
        with pytest.raises(HostError, match="is not a disk that Blackstart has made"):
            DirectHost().call("format_disk", device=device, directory=directory, root=[0, 0, 0o755])
    DirectHost().call("format_disk", device="/dev/paper0", directory=own, root=[0, 0, 0o755])
    assert formatted == ["/dev/paper0"]


@pytest.mark.parametrize(("identity", "process", "count"), [("", None, 1), ("old or new", None, 0), ("", 1, 0)])
def test_the_undo_formats_only_a_disk_that_was_left_without_a_file_system(formatted, identity, process, count):
    machine = CopyMachine(record_of(COPY, device="/dev/paper0"), Mock(), DirectHost())
    vars(machine).update(disk_root=lambda _: [0, 0, 0o755], disk_identity=lambda _: identity, process=lambda _: process)
    machine.revert(Lease("f0", 1.0), json.loads(json.dumps(machine.replace_disks(["a"]).undo)))
    assert len(formatted) == count


@pytest.mark.parametrize("works", [True, False])
def test_it_is_confirmed_only_if_the_disk_is_another(works):
    async def idle(world):
        await world.sleep(1e6)

    with Simulation(1) as sim:
        sim.add_node("a", idle).disk.memory.log.write_small("mark", b"1")
        machine = simulated(sim)
        if not works:
            machine.replace_disks = lambda nodes: Change()
        fault = inject(machine, "disk-lost", SPEC)
        assert fault.verify().state == ("confirmed" if works else "mismatch")
        fault.heal()
        sim.run_for(0.1)
        assert (sim.running(), sim.nodes["a"].disk.memory.log.list()) == (["a"], [] if works else ["mark"])
