"""The controller that the self-test kills: brings faults in, prints their effects, and renews their leases.

``python -m chaos.nemesis.selftest CLUSTER '{"NODE": "KIND"}'``
"""

from __future__ import annotations

import json
import sys

from chaos.faults.base import FaultUnavailable, Spec
from chaos.faults.registry import kinds
from chaos.faults.stepwise import for_each
from chaos.nemesis.nemesis import LeasedFaults
from chaos.nemesis.selftest import WITNESS
from cluster.runtime import attach

LEASE_S = 4.0


def main(cluster_id: str, wanted: dict[str, str]) -> None:
    faults = LeasedFaults(attach(cluster_id), LEASE_S)
    faults.hold(lambda text: print(text, file=sys.stderr))

    def bring_in(node: str) -> tuple[str, str]:
        kind = wanted[node]
        spec = Spec(kind, (node,), dict(kinds()[kind].example) if kind in kinds() else {}, frozenset({(node, WITNESS)}))
        try:
            faults.preflight(kind, spec)
            fault = faults.prepare(kind, f"t{list(wanted).index(node)}", spec)
            fault.inject()
            return fault.verify()
        except Exception as error:
            return "unavailable" if isinstance(error, FaultUnavailable) else "error", str(error)

    # The proofs of the others look at any node that is up, so those take turns.
    effects = for_each([node for node in wanted if wanted[node] in kinds()], bring_in)
    effects |= {node: bring_in(node) for node in wanted if node not in effects}
    print(json.dumps(effects), flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main(sys.argv[1], json.loads(sys.argv[2]))
