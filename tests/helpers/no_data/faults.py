"""What the confirmation of every fault says without evidence.

A name is ``PLACE/KIND``. The situations: ``empty``, no targets; ``unanswered``, no machine or node answers the
read-back; ``crash``, the read-back raises an unexpected error; ``late``, the target is dead by then.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, patch

from chaos.engine.corruption import CorruptionLedger
from chaos.engine.method import ActiveFault, Method, NoTargets
from chaos.engine.stop import StopRequest
from chaos.engine.system import Targets
from chaos.engine.watch import EMPTY
from chaos.faults.base import Effect, FaultUnavailable, Spec
from chaos.faults.containers import ON_CONTAINERS
from chaos.faults.hosts import OWN_FORMS, on_hosts
from chaos.faults.kind import Victim
from chaos.faults.registry import built_in, kinds
from chaos.faults.stepwise import Stepwise
from chaos.nemesis.forms import FAULTS
from chaos.nemesis.journal import JournalEntry
from chaos.planning.guard import NOTHING
from chaos.planning.plan import Planned
from chaos.planning.targets import NodeRef
from chaos.simulated.system import SimulatedFaults
from cluster.runtime.host import HostError
from cluster.sim.simulation import Simulation

SIMULATED_KINDS = (
    "bandwidth", "clock-drift", "clock-skew", "connection-refused", "connection-reset", "cpu-pressure", "crash",
    "dependency-cut", "disk-error", "disk-read-only", "fd-exhaustion", "latency", "packet-duplication", "packet-loss",
    "pause", "slow-disk",
)  # fmt: skip
OF_MACHINES = ("disk-full", "partition", "power-off", "restart")
PAIRS = frozenset({("a", "b")})
DAMAGE = SimpleNamespace(node="a", file="f", offset=0, length=1, old="")
DEAD = {"alive": False, "descriptors": [], "try_disk": "ended", "is_frozen": True}
"""What a machine answers about a process that has ended; an empty control group counts as frozen. Other calls fail."""


def registered() -> set[str]:
    ours = list(built_in())
    simulated = [kind.name for kind in ours if not kind(kind.example).refusal(simulated=True)]
    places = {
        "nodes": [*FAULTS, *(kind.name for kind in ours)],
        "containers": ON_CONTAINERS,
        "hosts": OWN_FORMS,
        "simulated": [*FAULTS, *simulated],
    }
    return {f"{place}/{kind}" for place, names in places.items() for kind in names}


def method_in(directory: Path) -> Method:
    ledger = CorruptionLedger(directory / "ledger", 0.0, MagicMock())
    targets = Targets([], SimpleNamespace(view=EMPTY), MagicMock())
    return Method(MagicMock(), MagicMock(), targets, ledger, MagicMock(), MagicMock(), StopRequest())


def action_on(kind: str, targets: tuple[str, ...]) -> Planned:
    return Planned(0, kind, kind, 0.0, 1.0, "who", targets, False, {}, "")


def read_back(directory: Path, kind: str, verify: Callable[[], Effect]) -> Effect:
    """The effect that a game day or ``fault inject`` would record."""
    fault = SimpleNamespace(verify=verify, damage=())
    return method_in(directory).verify(ActiveFault(action_on(kind, ("a",)), fault, NOTHING))


def spec_of(kind: str) -> Spec:
    options = {"what": "throttled", "share": 1.0, "lag": None} if kind == "api-fault" else {}
    return Spec(kind, ("a",), dict(kinds()[kind].example) if kind in kinds() else options, PAIRS)


def without_targets(kind: str, directory: Path) -> str:
    method = method_in(directory)
    try:
        return method.verify(method.inject(action_on(kind, ()), "f0")).state
    except NoTargets:
        return "refused"


def on_paper(place: str, kind: str, answer: Callable[[str], Any], directory: Path, *, dead: bool = False) -> str:
    """Read a fault of the node ``a`` back from a cluster whose machines and nodes all give ``answer``."""
    asked = []

    def ask(operation: str, /, *_: Any, **__: Any) -> Any:
        asked.append(operation)
        return answer(operation)

    host, cluster, spec = SimpleNamespace(call=ask), MagicMock(), spec_of(kind)
    cluster.nodes = {name: MagicMock(role="autoadmin") for name in "ab"}
    for name, node in cluster.nodes.items():
        node.name = name
    cluster.configure_mock(host=host, host_of=lambda _: host, on_bridges=ask, restart_policy=ask)
    cluster.process = cluster.nodes["a"].process = lambda *_: None if dead else ask("process")
    cluster.networks = lambda name: {} if dead and name == "a" else {"net": "192.0.2.1"}
    if dead:
        cluster.nodes["a"].pid = cluster.nodes["a"].data_mount = lambda: None
    undo = {"nodes": ["a"], "processes": {} if dead else {"a": [1, 1]}, "file": "f", "table": "t", "how": "drop"}
    undo |= {"routers": ["a"], "fault": {"id": "f0", "share": 1.0}}
    entry = JournalEntry("f0", "bs000001", "local", kind, kind, spec.targets, undo, 1.0, 1.0, "", 0.0)
    fault = {"containers": ON_CONTAINERS.get, "hosts": on_hosts, "nodes": FAULTS.get}[place](kind) or Stepwise(kind)
    if isinstance(fault, Stepwise):
        definition = fault.definition(spec.options)
        definition.witness = ("192.0.2.2", 1)
        where = {"process": [1, 1], "network": [1, 1], "cgroup": "a", "clock_file": "clock"}
        fault._aimed["a"] = definition, Victim(host=host, name="a", tag="t", **where)
    with (
        patch("cluster.runtime.control.Control") as control,
        patch("time.sleep"),
        patch("chaos.faults.node.bit_rot.damages", return_value=[DAMAGE]),
    ):
        control.return_value.__enter__.return_value.call = ask
        control.return_value.__exit__.return_value = False
        effect = read_back(directory, kind, partial(fault.verify, cluster, entry, spec))
    # Any error makes a fault unconfirmed, so a mistake in this function must not pass for one of the situation.
    assert asked or (dead and "Error" not in effect.detail.replace("PlatformError", "")), effect
    return effect.state


def no_answer(operation: str) -> Any:
    raise HostError(operation, "no answer")


def garbage(operation: str) -> Any:
    raise KeyError(operation)


def about_the_dead(operation: str) -> Any:
    return DEAD[operation] if operation in DEAD else no_answer(operation)


def simulated_off(kind: str, directory: Path) -> str:
    """Inject into a simulated node that is off."""

    async def main(world: Any) -> None:
        return

    with Simulation(1) as sim:
        for name in "ab":
            sim.add_node(name, main)
        sim.crash("a")
        faults = SimulatedFaults(sim, [NodeRef(name, "storage", name, "") for name in "ab"], {})
        fault = faults.prepare(kind, "f0", spec_of(kind))
        try:
            fault.inject()
        except FaultUnavailable:
            return "refused"
        return fault.verify().state


def real(place: str, names: Sequence[str], *, dead: bool = True) -> dict[str, dict[str, Callable[[Path], str]]]:
    return {
        f"{place}/{kind}": {
            "empty": partial(without_targets, kind),
            "unanswered": partial(on_paper, place, kind, no_answer),
            "crash": partial(on_paper, place, kind, garbage),
            **({"late": partial(on_paper, place, kind, about_the_dead, dead=True)} if dead else {}),
        }
        for kind in names
    }


CASES: dict[str, dict[str, Callable[[Path], str]]] = {
    **real("nodes", [*SIMULATED_KINDS, "dns-failure", "memory-pressure", *OF_MACHINES]),
    **real("containers", OF_MACHINES),
    **real("hosts", ["disk-full", "partition"]),
    # A dead target is no lack of evidence for these: it is the effect, or does not matter to it.
    **real("nodes", ["crash", "api-fault", "bit-rot", "drain"], dead=False),
    **real("containers", ["bit-rot", "restart-policy"], dead=False),
    **real("hosts", ["crash", "power-off", "restart"], dead=False),
    **{
        f"simulated/{kind}": {"empty": partial(without_targets, kind), "late": partial(simulated_off, kind)}
        for kind in (*SIMULATED_KINDS, *OF_MACHINES)
    },
    **{f"simulated/{kind}": {"empty": partial(without_targets, kind)} for kind in ("api-fault", "bit-rot", "drain")},
}
