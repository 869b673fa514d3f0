"""Injects, verifies and reverts the faults named as arguments on container a; prints a line of JSON for each."""

import json
import sys
from pathlib import Path

from blackstart.__main__ import home


def main():
    from blackstart._shared.documents.variables import Variables
    from blackstart.errors import FaultRefused
    from blackstart.fault import Spec
    from chaos.faults.registry import faults
    from chaos.machines.agent.targetops.inside import wait_until
    from chaos.nemesis.nemesis import Nemesis
    from chaos.systems.locks import occupied
    from chaos.systems.resolve import find

    with occupied(find(Path("/srv/targets.yaml"), Variables({})).record, "a test") as machine:
        nemesis = Nemesis(machine, 300)

        def condition():
            assert wait_until(lambda: machine.probe(machine.links("b", "a")) == ["connected"], 90)
            script = f"nft list ruleset; tc qdisc; ls {machine.data_path('a')}"
            limits = [path.read_text() for path in sorted(Path(machine.cgroup("a")).glob("*.max"))]
            return machine.host_of("a").call(
                "run_in", network=machine.identity("a"), argv=["/bin/sh", "-c", script]
            ), limits

        before = condition()
        for kind in sys.argv[1:]:
            spec = Spec(kind, ("a",), dict(faults()[kind].example), frozenset({("a", "b"), ("b", "a")}))
            try:
                nemesis.preflight(kind, spec)
            except FaultRefused as error:
                effects = [("refused", str(error))]
            else:
                (fault := nemesis.prepare(kind, "f0", spec)).inject()
                if faults()[kind].builds_up:  # it needs a request to hit
                    request = {"address": machine.address("a"), "port": 7000, "talk": "GET / HTTP/1.1\r\n\r\n"}
                    machine.host_of("b").call("reach", network=machine.identity("b"), timeout_s=10, **request)
                effects = [fault.verify(), *filter(None, [fault.heal()])]
            if (after := condition()) != before:
                effects.append(("not reverted", f"{before} became {after}"))
            print(json.dumps([kind, effects]), flush=True)


sys.path.insert(0, str(home()))
main()
