"""Stand-ins for machines, and the contract that every real one must keep."""

import json
from types import SimpleNamespace

from blackstart.capabilities import Disk, Kill, Network, Power
from blackstart.change import Lease
from blackstart.fault import Spec
from blackstart.machine import Machine, MachineNode
from chaos.faults.registry import faults
from chaos.nemesis.nemesis import Nemesis

PORTABLE = [
    name
    for name, fault in faults().items()
    if set(fault.requires) <= {Kill, Power, Network, Disk} and not fault.permanent and name != "command"
]
"""The faults that are written against the public capabilities, and are reverted."""


class PaperMachine(Machine):
    """The smallest machine: its nodes are counters."""

    name = "paper"

    def __init__(self, state_dir, names="abc"):
        super().__init__("bs123456", [MachineNode(name=name, role="db", az=name) for name in names], state_dir)
        self.starts, self.down = dict.fromkeys(names, 1), set()

    def process(self, node):
        return None if node in self.down else self.starts[node]

    def start(self, nodes):
        for node in self.down.intersection(nodes):
            self.starts[node] += 1
            self.down.remove(node)

    def stop(self, nodes):
        self.down.update(nodes)


def paper_node(name, **fields):
    """What a ClusterMachine reads of a deployed node."""
    defaults = {"role": "storage", "az": "", "rack": "", "address": "", "data": "/data", "disk": None}
    return SimpleNamespace(name=name, **defaults | fields)


def inject(machine, kind, spec, lease_s=60.0, fault_id="f0"):
    nemesis = Nemesis(machine, lease_s)
    nemesis.preflight(kind, spec)
    fault = nemesis.prepare(kind, fault_id, spec)
    fault.inject()
    return fault


def keeps_the_contract(machine, kind, node, peer):
    """One fault through its whole life on one machine."""
    spec = Spec(kind, (node,), dict(faults()[kind].example), frozenset({(node, peer), (peer, node)}))
    before, nemesis = {name: machine.process(name) for name in (node, peer)}, Nemesis(machine, 60.0)
    assert None not in before.values()
    nemesis.preflight(kind, spec)
    fault = nemesis.prepare(kind, "c0", spec)
    machine.start([node])
    assert machine.process(node) == before[node], "neither preparing nor starting a running node changes it"
    undo = json.loads(json.dumps(fault.entry().undo["steps"]))

    fault.inject()
    try:
        effect, was_down = fault.verify(), machine.process(node) is None
    finally:
        at_end = fault.heal()
    assert effect.state == "confirmed", effect.detail
    assert at_end is None or at_end.state == "confirmed", at_end

    machine.sleep(0.0)
    after = machine.process(node)
    assert after is not None
    assert after != before[node] or not was_down, "each start has another identity"
    machine.revert(Lease("c0", 60.0), undo)
    assert machine.process(node) == after, "the undo is data, and running it again changes nothing"
    assert machine.process(peer) == before[peer]
    if isinstance(machine, Network):
        assert "silent" not in machine.probe(machine.links(node, peer))
    if isinstance(machine, Disk):
        assert machine.free_bytes(node) > 2 << 20
