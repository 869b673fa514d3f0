"""Runs a deployment on a real or simulated cluster: observe, decide, record, restart."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from typing import Final, NamedTuple

from blackstart.errors import InputError
from cluster.gameday.playbook.deploy import RolloutPace
from cluster.gameday.releases import decide
from cluster.gameday.releases.fleet import DeployableFleet
from cluster.gameday.releases.health import Health
from cluster.gameday.releases.ledger import Ledger, Superseded
from cluster.gameday.releases.plan import Deployment, RollbackCause, RollbackLimits, waves_of
from cluster.gameday.releases.restart import TELL_S, Restarts
from cluster.gameday.releases.signals import Signals
from cluster.runtime.base import NodeFailed
from cluster.runtime.releases import Release
from reports.rundir.vocabulary.database import DeploymentCause, DeploymentStep

LOOK_S: Final = 0.4
ZONES_MIN: Final = 3


class Surroundings(NamedTuple):
    """A deployment's callbacks: firing alarms, nodes under fault, and the sink for ``deployment`` events."""

    alarms: Callable[[], Sequence[str]]
    under_fault: Callable[[], Collection[str]]
    tell: Callable[[DeploymentStep], object]


def plan(
    fleet: DeployableFleet, number: int, release: Release, nodes: Collection[str], pace: RolloutPace
) -> Deployment:
    """Plan a deployment. Raises :class:`InputError` if the cluster cannot run it."""
    if len({node.az for node in fleet.nodes if node.az}) < ZONES_MIN:
        raise InputError(
            f"with fewer than {ZONES_MIN} zones no node can be stopped without an outage",
            hint="Start a new cluster with the release instead.",
        )
    health = fleet.look()
    if release.reads < health.format:
        raise InputError(
            f"{release.name} reads formats up to {release.reads}, and the cluster has format {health.format}",
            hint="Nothing was changed. A cluster cannot go back beyond the release that brought its format.",
        )
    chosen = [node for node in fleet.nodes if node.name in nodes]
    if not chosen:
        raise InputError(f"there is no node to deploy {release.name} to")
    leads = Counter(leader for leader, _ in health.leaders().values())
    return Deployment(
        number=number,
        release=release,
        previous={node.name: fleet.assigned(node.name) for node in chosen},
        waves=waves_of(chosen, leads, pace.batch, pace.bake if pace.node_bake is None else pace.node_bake, pace.bake),
        limits=RollbackLimits(pace.error_rate, pace.latency),
        patience_s=pace.patience,
    )


class Deployer:
    """Drives one deployment, from the start or resumed from its record."""

    def __init__(self, deployment: Deployment, fleet: DeployableFleet, ledger: Ledger, around: Surroundings) -> None:
        self.deployment = deployment
        self.fleet = fleet
        self.ledger = ledger
        self.around = around
        self.signals = Signals(deployment.limits)
        self.restarts = Restarts(fleet, lambda: self._look(restarting=True))
        self._looked_at = fleet.now()
        self._said = ""

    def step(self) -> float:
        """Advance the deployment one step and return the seconds until the next. No node stays stopped between."""
        it = self.deployment
        try:
            with self.ledger.turn(it.number):
                if not self._said:
                    self._take_over()
                wait_s = self._step()
                it.longest_pause_s = max(it.longest_pause_s, self.restarts.longest_pause_s)
                self._record()
        except Superseded as newer:
            it.state, it.doing, wait_s = "superseded", str(newer), 0.0
            self._tell()
        self._looked_at = self.fleet.now()
        return wait_s

    def _take_over(self) -> None:
        it, before = self.deployment, self.ledger.read()
        if before is not None and before.number != it.number and before.unfinished:
            decide.take_over(it, before)

    def _step(self) -> float:
        it, around = self.deployment, self.around
        elapsed_s, health = self.fleet.now() - self._looked_at, self._look()
        order, breach = self.ledger.order(it.number), self.signals.breach()
        seen = decide.Observation(elapsed_s, health, order, around.alarms(), breach, around.under_fault())
        calm = it.state == "rolling" and not (seen.alarms or breach or seen.under_fault or health.unwell())
        if calm and self.restarts.hand_back(health):
            return 0.0
        if batch := decide.decide(it, seen):
            self._change(batch, health)
        return LOOK_S if it.under_way and not batch else 0.0

    def _look(self, *, restarting: bool = False) -> Health:
        health = self.fleet.look()
        said, silent = dict(health.said), []
        for router in health.routers():
            status = said[router] = {**(said[router] or {}), "latency": self.fleet.ask(router, "latency", None, TELL_S)}
            if status["latency"] is None:
                silent.append(router)  # its latency cannot be judged, so this time must not count as baking
        self.signals.take(self.fleet.now(), said, restarting=restarting)
        return health if restarting else health.without(silent)

    def _change(self, batch: list[str], health: Health) -> None:
        it = self.deployment
        back = it.state == "rolling-back"
        releases = {node: it.previous[node] if back else it.release for node in batch}
        if older := [release for release in releases.values() if release.reads < health.format]:
            it.state, it.doing = "stuck", f"{older[0].name} cannot read format {health.format}, which disks have by now"
            return
        decide.begin(it, batch)
        self._record()
        self.restarts.stop(batch, health)
        self.signals.restarted(batch)
        try:
            self.restarts.start(releases)
        except NodeFailed as error:
            lines = str(error).splitlines()
            why = ": ".join(dict.fromkeys((lines[0], lines[-1])))
            if back:
                it.state, it.doing = "stuck", why
            else:
                decide.turn_back(it, RollbackCause("node", why))
        else:
            decide.finish(it)

    def _record(self) -> None:
        if self.deployment.says() != self._said:
            self.ledger.write(self.deployment)
            self._tell()

    def _tell(self) -> None:
        it = self.deployment
        self._said = it.says()
        cause = DeploymentCause(cause=it.cause.kind, why=it.cause.text) if it.cause is not None else DeploymentCause()
        self.around.tell(
            {"number": it.number, "release": it.release.name, "state": it.state, "text": it.says(), **cause,
             "restarting": it.in_hand, "runs": self.fleet.running(), "longest_pause_s": round(it.longest_pause_s, 4)}
        )  # fmt: skip
