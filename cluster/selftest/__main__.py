"""The controller that the self-test kills: injects faults, prints their effects, and renews their leases.

``python -m cluster.selftest CLUSTER '{"NODE": "KIND"}'``
"""

from __future__ import annotations

import json
import sys

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from chaos.faults.per_node import PerNode
from chaos.faults.registry import faults
from chaos.machines.linux import Linux, for_each
from chaos.machines.registry import attach
from chaos.nemesis.nemesis import Nemesis
from cluster.selftest import WITNESS

LEASE_S = 4.0


def main(cluster_id: str, wanted: dict[str, str]) -> None:
    machine = attach(cluster_id)
    assert isinstance(machine, Linux)
    nemesis = Nemesis(machine, LEASE_S)
    nemesis.hold(lambda text: print(text, file=sys.stderr))

    def bring_in(node: str) -> tuple[str, str]:
        kind = wanted[node]
        spec = Spec(kind, (node,), dict(faults()[kind].example), frozenset({(node, WITNESS)}))
        try:
            nemesis.preflight(kind, spec)
            fault = nemesis.prepare(kind, f"t{list(wanted).index(node)}", spec)
            fault.inject()
            if faults()[kind].builds_up:
                _send_request(machine, node)
            return fault.verify()[:2]
        except Exception as error:
            return "unavailable" if isinstance(error, FaultRefused) else "error", str(error)

    # The other faults are verified against any running node, so they are injected serially.
    effects = for_each([node for node in wanted if issubclass(faults()[wanted[node]], PerNode)], bring_in)
    effects |= {node: bring_in(node) for node in wanted if node not in effects}
    print(json.dumps(effects), flush=True)
    sys.stdin.read()


def _send_request(machine: Linux, node: str) -> None:
    """Give a fault on requests something to hit. A storage node answers this one by hanging up."""
    to = {"address": machine.address(node), "port": machine.nodes[node].port}
    machine.host_of(WITNESS).call("reach", network=machine.identity(WITNESS), **to, talk="GET / HTTP/1.1\r\n\r\n")


if __name__ == "__main__":
    main(sys.argv[1], json.loads(sys.argv[2]))
