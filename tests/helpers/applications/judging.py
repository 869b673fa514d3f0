"""The three ways in which Blackstart judges a generated application: an audit, a game day in place, and a canary.

Only containers, processes and threads are replaced. Journeys are played, checked and judged by the product's own code.
"""

import heapq
import math
import sqlite3
import tempfile
import threading
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

import msgspec

from blackstart.claims import Claim, Stop, decide
from blackstart.errors import Deviation
from canaries.config import Endpoint
from canaries.journey_store import JourneyOrders, JourneyStore
from canaries.probing import Recorder as ProbeRecorder
from canaries.write_log import WriteLog
from canaries.writer import WritingCanary
from chaos.audit.auditing.auditor import Auditor
from chaos.audit.auditing.copies import queue_of
from chaos.audit.auditing.scheduler import Turns
from chaos.audit.controls.baseline import FlawWithoutFault
from chaos.audit.discovery.description import describe
from chaos.audit.discovery.survey import Discovery
from chaos.audit.judging.observation import Observation
from chaos.audit.model.layout import Layout, Service, Store, Traffic
from chaos.audit.planning import gaps, playbooks
from chaos.audit.planning.series import Experiment, selected, series
from chaos.audit.playing.evidence import _requests_by_route, count_writes
from chaos.engine.game import SWEEP_S
from loadgen.journey import driver, file
from loadgen.journey.client import terms_of
from loadgen.journey.read_back import ReadBack
from loadgen.journey.site import Site
from loadgen.journey.trial import Trial
from loadgen.journey.updates import Updater
from loadgen.journey.visitor import writes_in
from loadgen.recorder import UNREAD_SHARE, Orders, Recorder
from reports.audit.result import Audit
from reports.checkers import application_writes as checker
from reports.checkers.evidence import History
from reports.checkers.promises.strikes import Strike
from reports.metrics import load_operations
from reports.rundir.clock import boot_ns
from reports.rundir.probes import Probe
from reports.rundir.verdict import STATES
from tests.helpers.applications.world import HOST, SOURCE, VARIABLES, journey_for

LINK = ("web", "db")
ONLY = ("power-off:db:writes", "response-lost")
RATE = 3.0


class Judgement(NamedTuple):
    verdict: str
    sentence: str


class MemoryRunner:
    """Stands in for the runner of a private copy with the services ``web`` and ``db``."""

    timeout_s = 10.0
    directory = Path()

    def __init__(self, world, patch):
        text = journey_for(world.traits)
        services = {"web": Service(port=8000), "db": Service(port=5432, store=Store("other", False, "/data"))}
        traffic = Traffic({8000: ("web", 8000)}, host=HOST, journeys={SOURCE: text})
        self.layout = Layout(services, traffic, write_links={LINK}, route_rate=RATE, write_rate=RATE)
        self.sandbox = SimpleNamespace(
            say=lambda text: None,
            sleep=world.clock.sleep,
            servers={},
            running=dict,
            services_by_address=dict,
            project=SimpleNamespace(services={name: {} for name in services}, redact=str),
        )
        self.restarts = SimpleNamespace(restart_callers=world.restart_callers, save=self._save, restore=self._restore)
        self.restart = world.start_afresh
        self._world = world
        self._file = file.parse(text, SOURCE, VARIABLES)
        self._plays = 0
        patch.setattr(driver, "await_restart", lambda path: world.restart_callers())
        patch.setattr(driver, "read_orders", lambda path: self._orders)

    def _save(self, places):
        self._world.application.work()
        self._saved = dict(self._world.store.rows)

    def _restore(self, places):
        self._world.application.work()
        self._world.store.rows = self._saved

    def proven_journeys(self):
        trial = Trial(SOURCE, self._file, Site(lambda: Orders(run="", nodes=[], host=HOST)))
        trial.prove(None)
        return [trial]

    def works(self):
        return True

    def files(self, experiment):
        return map(Path, playbooks.file_names(experiment, self.layout))

    def add_log_files(self, seen):
        """It has none."""

    def play(self, experiment, recovery_s, after_s=playbooks.AFTER_S):
        self._plays += 1
        load = playbooks.target_file(experiment, self.layout, self.timeout_s)["load"]
        with tempfile.TemporaryDirectory() as run:
            self._orders = Orders(
                run=run,
                nodes=[],
                host=HOST,
                journeys={SOURCE: self._file.journey.model_dump(mode="json", by_alias=True, exclude_unset=True)},
                seed=1000 * self._world.seed + self._plays,
                settle_s=2.0,
                unread_share=load.get("unread", UNREAD_SHARE),
                restarts_callers=bool(self.layout.callers_and_caches),
            )
            return self._game_day(playbooks.playbook(experiment, self.layout, self.timeout_s, recovery_s, after_s))

    def _game_day(self, playbook):
        path, start_ns = Path(self._orders.run, "orders.json"), boot_ns()
        player = driver.JourneyDriver(path, driver.Secrets(dict(VARIABLES)))
        if problem := player.prove().problem:
            return Observation(trouble=problem)
        strikes = self._load(player, playbook)
        seen = Observation("run", ended_s=(boot_ns() - start_ns) / 1e9, rates={LINK: RATE})
        for strike in strikes:
            seen.injected_s, seen.healing_s = (strike.began_ns - start_ns) / 1e9, (strike.healed_ns - start_ns) / 1e9
        writes = writes_in(History.read(path.with_name("history")).operations)
        path.with_name(driver.WRITES).write_bytes(msgspec.json.encode(writes))
        driver.sweep(path, player.visitor, SWEEP_S)
        history = History.read(path.with_name("history"), start_ns)
        evidence = SimpleNamespace(load=load_operations(history.operations), start_ns=start_ns)
        seen.requests = _requests_by_route(evidence, str)
        seen.journey = checker.check(history, strikes)
        count_writes(seen, history, [SOURCE])
        return seen

    def _load(self, player, playbook):
        """Play the load and the fault of a playbook, and return when that struck."""
        orders, world, action = self._orders, self._world, playbook["method"][-1]
        terms, rate = terms_of(SOURCE, self._file), playbook["load"]["rate"]
        read_back = ReadBack(orders.unread_share, orders.seed)
        with (
            closing(Recorder(orders, "requests")) as requests,
            closing(driver.value_log_of(orders, "load")) as value_log,
        ):
            reader = player.visitor(value_log, requests)
            updater = Updater(player.visitor(value_log, requests), terms, orders.settle_s)

            def write_for(seconds):
                for _ in range(round(seconds * rate)):
                    world.clock.sleep(1 / rate)
                    if terms.updates:
                        driver._update(updater, world.clock.time(), 0)
                    else:
                        player._step(terms, value_log, requests, read_back, world.clock.time(), 0)
                    while read_back._waiting and read_back._waiting[0][0] <= world.clock.time():
                        read_back.read(reader, heapq.heappop(read_back._waiting)[2])

            write_for(playbook["report"]["before"])
            strikes = []
            if "for" in action:
                began_ns = boot_ns()
                world.strike(action["action"], action.get("with", {}).get("percent", 0))
                write_for(action["for"])
                world.heal()
                strikes.append(Strike(action["action"], began_ns, began_ns, boot_ns(), action["name"]))
            write_for(playbook["report"]["after"])
        return strikes


def audit(world, accepted=(), budget_s=math.inf, only=ONLY):
    """The result of an audit, from its baseline and controls to its verdict."""
    result = Audit(project="shop", accepted=list(accepted))
    with world.connected() as patch:
        deadline = world.clock.time() + budget_s
        runner = MemoryRunner(world, patch)
        discovery = Discovery(runner)
        try:
            discovery._play_baseline()
            discovery._learn_from_baseline()
            discovery.play_controls()
        except Deviation as error:
            if isinstance(error, FlawWithoutFault):
                result.add(error.finding)
            result.conclude(Stop("aborted", error.message))
            return result
        describe(result, runner.layout, runner.sandbox.project)
        result.controls = discovery.controls
        result.untested += [gap.as_untested(()) for gap in discovery.gaps]
        queue = queue_of(selected(series(runner.layout), only, runner.layout), runner, deadline)
        auditor = Auditor(runner, result, 10, lambda finding: None, Turns(deadline))
        for experiment in iter(queue.take, None):
            auditor.examine(experiment)
    result.untested += gaps.of_budget(queue.left, runner.layout)
    result.conclude()
    return result


def on_a_copy(world):
    result = audit(world)
    return Judgement(result.verdict, result.headline)


def _fault_for(world):
    """The one that brings out the application's flaw. A sound one gets either."""
    if world.traits.flaw == "doubles" or (not world.traits.flaw and world.seed % 2):
        return Experiment("response-lost", "db", "web")
    return Experiment("crash", "db")


def in_place(world):
    with world.connected() as patch:
        seen = MemoryRunner(world, patch).play(_fault_for(world), 10)
    if seen.trouble:
        return Judgement("aborted", seen.trouble)
    check = seen.journey
    decision = decide([Claim(check.name, STATES[check.result], check.why, check.looked_at)], "The system")
    return Judgement(decision.word, decision.sentence)


def under_a_canary(world):
    """It has failed if an alarm about data fires, or a probe fails outside the fault or misses a write."""
    text, log = journey_for(world.traits), []
    orders = JourneyOrders(
        name="shop", host=HOST, what="", write_log="", ages_s=(24.0,), source=SOURCE, text=text, variables=VARIABLES
    )
    with world.connected(), closing(sqlite3.connect(":memory:", isolation_level=None)) as database:
        write_log = WriteLog(database)
        store = JourneyStore(orders, write_log, 1.0)
        store.prove()
        canary = WritingCanary(
            orders, Endpoint("shop", HOST), store, write_log, ProbeRecorder(log), threading.Event(), 1
        )

        def failures_in(rounds):
            known = len(log)
            for _ in range(rounds):
                world.clock.sleep(1)
                canary.round()
            return [line.error for line in log[known:] if isinstance(line, Probe) and not line.good]

        complaints = failures_in(12)
        fault = _fault_for(world).fault
        world.strike(fault)
        complaints += [error for error in failures_in(3 if fault == "crash" else 20) if "does not show" in error]
        world.heal()
        complaints += failures_in(52)
    complaints += [line["why"] for line in log if isinstance(line, dict) and line.get("why")]
    if complaints:
        return Judgement("failed", complaints[0])
    return Judgement("passed", store.blind_spots)
