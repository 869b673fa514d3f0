"""Puts a generated shop through a whole audit, a game day or a drill, on a private copy in memory.

Only the copy and the clock are others than in production. The product's own code finds the services, plans and runs the
game days, and judges their evidence.
"""

import math
import os
import tempfile
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import yaml

from blackstart._shared import timekeeping
from blackstart.errors import Deviation
from chaos.audit.auditing.whole import Display, Limits, WholeAudit
from chaos.audit.discovery.survey import Discovery
from chaos.audit.load.traffic import traffic_of
from chaos.audit.model.rehearsals import Rehearsals
from chaos.audit.playing.environment import CopyEnvironment
from chaos.audit.playing.runner import Runner
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from reports.judges.audit import Audit
from tests.helpers.applications.deployment import PORT
from tests.helpers.applications.programs import Shop, page_paths
from tests.helpers.applications.queues import QUEUEING
from tests.helpers.applications.world import HOST, SOURCE, VARIABLES, journey_for
from tests.helpers.memory.engine import Engine
from tests.helpers.memory.sandbox import MemorySandbox
from tests.helpers.memory.virtual_time import VirtualTime

LEFT_BROKEN = {
    "players-repair-only-reads": {"writes"},
    "players-leave-one-route-slow": {"speed"},
    "players-leave-some-errors": {"some"},
    "players-leave-the-worker-hung": {"jobs"},
}
REPAIR_S = 20.0
DEADLINE_S = 180
"""Stray errors that the baseline has missed delay a mitigation. And luck has that long to pass for one."""
WITHIN = "45s"
"""Longer than an audit keeps the store down, with its slowest start."""


class Copies:
    """The source of a generated shop's private copies."""

    allowed = ()
    sandbox = MemorySandbox

    def __init__(self, deployment, directory, seed, say=lambda text: None, shop=None):
        self.deployment, self.directory = deployment, directory
        self.project = deployment.project(directory)
        self.rehearsals = Rehearsals(deployment.backup(), "HEAD", has_surge=True)
        self.shops = []
        self._seed, self._say = seed, say
        self._shop = shop or (QUEUEING if deployment.queue else Shop)
        (directory / "config").mkdir()
        (directory / "config/key").write_text("the-key")
        journey = journey_for(deployment.traits, WITHIN)
        for name, value in VARIABLES.items():
            journey = journey.replace(f"${{{name}}}", value)
        (directory / SOURCE).write_text(journey)

    def first_copy(self):
        return self.copy(StopRequest())

    def copy(self, stop):
        self.shops.append(self._shop(self.deployment))
        engine = Engine(self.shops[-1].programs, f"{self._seed}/{len(self.shops)}")
        self.shops[-1].engine = engine
        engine.is_busy = self.deployment.is_host_busy
        return nullcontext(self.sandbox(engine, self.project, stop, self._say, self.older_project()))

    def older_project(self):
        return self.deployment.project(self.directory, release=1)


@contextmanager
def in_memory(deployment, seed=0, source=Copies, **options):
    """Within the block, time is virtual. Yields the source of the shop's copies."""
    # Runs sync their files, which on a disk takes longer than all the rest.
    with tempfile.TemporaryDirectory(dir="/dev/shm" if os.access("/dev/shm", os.W_OK) else None) as scratch:  # noqa: SIM117
        # 'blackstart stop' is about this machine's nodes, and its lock would be looked for five times a second.
        with VirtualTime().kept(), patch("chaos.engine.game.why_locked", str):
            yield source(deployment, Path(scratch).resolve(), seed, **options)


def audit(
    deployment,
    seed=0,
    accepted=(),
    only=None,
    budget_s=math.inf,
    copies=1,
    *,
    once_discovered=id,
    once_begun=id,
    once_refused=id,
    **options,
):
    """The result of ``blackstart audit --journey ... --only ...``, with all rehearsals."""
    with in_memory(deployment, seed, **options) as source:
        # A user names the routes that work, or leaves the audit to find them.
        paths = [] if deployment.broken_pages else page_paths(deployment)
        urls = [HOST + path for path in paths] or [HOST]
        traffic, _ = traffic_of(source.project, urls, None, None, [source.directory / SOURCE])
        result = Audit(project="shop", directory=str(source.directory), accepted=list(accepted))
        limits = Limits(budget_s=budget_s, copies=copies)
        wanted = [deployment.only] if only is None else only
        display = Display(
            discovered=lambda result: once_discovered(source),
            experiment=lambda experiment, *_: once_begun(experiment.name),
            gap=lambda gap: once_refused(gap.id),
        )
        try:
            WholeAudit(source, replace(traffic, follows_links=True), wanted, limits, result, display).run()
        except Deviation:
            assert result.verdict == "aborted"
    return result


def game_day(deployment, playbook, seed=0, on_event=lambda event, shop: None, **options):
    """The verdict of ``blackstart run``, with the journey and all pages as its load."""
    with in_memory(deployment, seed, **options) as source, source.first_copy() as sandbox:
        load = {"journey": SOURCE, "host": HOST, "ports": {PORT: f"web:{PORT}"}}
        load["urls"] = [HOST + path for path in page_paths(deployment)]
        nodes = {"web": {"health": {"tcp": PORT}}, "db": {"data": "/data"}}
        nodes |= {"worker": {}} if deployment.has_worker else {}
        nodes |= {name: {} for name in deployment.queue_workers()}
        files = {"targets": {"compose": "${BLACKSTART_PROJECT}", "nodes": nodes, "load": load}, "playbook": playbook}
        for name, document in files.items():
            (source.directory / f"{name}.yaml").write_text(yaml.safe_dump(document))
        runner = Runner(sandbox, source.directory, 10.0)
        Discovery(runner).identify()
        environment = CopyEnvironment(runner, source.directory / "targets.yaml")
        prepared = environment.prepare(str(source.directory / "playbook.yaml"), seed, ())
        out, hear = RunOptions(out=source.directory / "runs"), lambda event: on_event(event, source.shops[0])
        return environment.game_day(prepared, out, StopRequest(), hear, print).play()


def in_place(deployment, seed=0, **options):
    """The verdict of a game day that strikes the database, with no control before it."""
    fault = {"action": "crash", "targets": "db", "for": 3}
    targets = {"db": {"select": "role=db"}}
    if deployment.flaw == "doubles" or (not deployment.flaw and seed % 2):
        fault |= {"action": "response-lost", "for": 10, "with": {"peers": "role=web", "percent": 30, "how": "reset"}}
    playbook = {"title": "The database fails", "load": {"rate": 12}, "targets": targets, "method": [fault]}
    return game_day(deployment, playbook | {"report": {"before": 10, "after": 10}}, seed, **options)


def drill(deployment, seed=0):
    """The verdict of a drill whose players repair what their flaw lets them, some time after the harm."""
    commands = {"run": ["break", "reads", "writes", "jobs"], "confirm": ["true"], "undo": ["mend"]}
    fault = {"action": "command", "targets": "db", "until": "mitigated", "for": f"{DEADLINE_S}s", "with": commands}
    playbook = {
        "title": "A bad migration",
        "load": {"rate": min(40, 3 * (1 + len(page_paths(deployment))))},
        "targets": {"db": {"select": "role=db"}},
        "method": [fault],
        "report": {"before": 20, "after": 5},
    }

    def repair(shop):
        timekeeping.sleep(REPAIR_S)
        shop.broken = LEFT_BROKEN.get(deployment.flaw, set())
        if deployment.flaw == "players-leave-the-worker-dead":
            for container in shop.engine.of("worker"):
                container.stop()

    def on_event(event, shop):
        if event["event"] == "incident" and event["state"] == "harm":
            timekeeping.start(lambda: repair(shop), "players")

    return game_day(deployment, playbook, seed, on_event)
