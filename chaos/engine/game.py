"""A game day from deployment to verdict: the phases, in order, whatever happens in between.

The order is guaranteed: faults are reverted before any check runs, the system is taken down before the host is searched
for leftovers, and a verdict is written even if the user, a stop condition or a platform failure cut the run short.
Evidence is written to the run directory immediately.
"""

from __future__ import annotations

import contextlib
import math
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from blackstart._shared.phrases import shortened
from blackstart.errors import BlackstartError, Deviation, InputError, PlatformError
from blackstart.system import Summary
from chaos.engine import records
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.drill.incident import IncidentWatch
from chaos.engine.drill.lobby import WAIT_MAX_S, await_facilitator, failing_routes
from chaos.engine.drill.restarts import RestartWatch
from chaos.engine.load_recovery import BASELINE_S, requests_in
from chaos.engine.method import Method
from chaos.engine.pause import MethodPause
from chaos.engine.steady import Monitor
from chaos.engine.stop import Stopped, StopRequest, aborts, thread_crashes
from chaos.engine.system import (
    Ask,
    InstrumentedSystem,
    OnHost,
    Parts,
    RunLog,
    RunOptions,
    RunRecords,
    unhealthy,
)
from chaos.engine.view import View
from chaos.nemesis.lockout import LockedOut, why_held, why_locked
from chaos.planning.prepare import Prepared, alerts_of
from chaos.playbook.model import AlarmPromise
from reports.conclude import conclude
from reports.judges.checkers.alarms.recorded import READ_S
from reports.rundir import CheckResult, Event, RunDir, Verdict, played
from reports.rundir.events import as_emit, unchecked
from reports.rundir.history import Acknowledgements, file_sizes, write_operations
from reports.rundir.summary import summary_fields
from reports.rundir.vocabulary.game_days import Phase, RunEvent

QUIESCE_S = 90.0
DOWN_S = 30.0
"""What is out of service for so long after the load has ended stays down. Copies may take longer to catch up."""
SWEEP_S = 60.0
LAST_TRY_S = 5.0
FIRST_SUCCESS_S = 10.0
CLEAR_LOOK_S = 0.25
ALERT_SLACK_S = 1.0
SHORT_WINDOW_S = 10.0
LISTENER_ERRORS_MAX = 10

Listener = Callable[[Event], None]


class GameDay:
    """One run of a playbook on a system. ``listener`` receives every event."""

    explains = True
    """Whether a note says, before each fault, which zones and quorums it disturbs."""

    def __init__(
        self, prepared: Prepared, options: RunOptions, stop: StopRequest, listener: Listener, system: InstrumentedSystem
    ) -> None:
        self.prepared = prepared
        self.playbook = prepared.playbook
        self.plan = prepared.plan
        self.options = options
        self.stop = stop
        self.listener = listener
        self.system = system
        self.clock = system.clock
        self.run: RunDir
        self.log: RunLog
        self.monitor: Monitor
        self.ledger: CorruptionLedger
        self.parts: Parts | None = None
        self.method: Method | None = None
        self.failure: BaseException | None = None
        """The first platform error. Stops caused by the database, the plan or the user do not count."""
        self.deviation: Deviation | None = None
        """The precondition that did not hold, if that has ended the run."""
        self.beyond_recovery = threading.Event()
        """Set by whoever knows that the steady state will not return, so that the run does not wait for it."""
        self._stays_down: list[str] = []
        self.is_also_steady: Callable[[], bool] = lambda: True
        """A condition beside the playbook's probes that the run waits for, within their time."""
        self._listener_errors: set[str] = set()
        self._look_away: Callable[[], None] = lambda: None
        self._first_window_s = math.inf

    # The run.

    def play(self) -> Verdict:
        """Run the game day and return its verdict. Raises only if no verdict can be written."""
        if why := self._locked_out():
            raise LockedOut(why)
        if not self.system.about.in_process and (why := why_held(self.options.out)):
            raise LockedOut(why)
        created = RunDir.create(self.options.out, self.prepared.name, self.prepared.seed)
        with played(created.path):
            return self._play(created)

    def _locked_out(self) -> str:
        """Why 'blackstart stop' forbids this run, if it does. In-process faults are harmless and exempt."""
        return "" if self.system.about.in_process else why_locked()

    def _play(self, created: RunDir) -> Verdict:
        self.run, self.log = self.clock.begin(created)
        self.ledger = CorruptionLedger(self.run.ledger, self.run.start_boot_s, self.emit, self._boot_s)
        self.system.records = RunRecords(self.run, self.emit, self.ledger)
        begin = RunEvent(
            state="begin", playbook=self.prepared.name, seed=self.prepared.seed, cluster=self.system.about.cluster
        )
        if self.playbook.is_hidden:
            begin["hidden"] = True
        self.emit("run", **begin)
        unsteady = False
        try:
            with aborts(self.stop, self.run.path, self._locked_out), thread_crashes(self.stop):
                self._forward()
        except Stopped:
            pass
        except Deviation as error:
            self.deviation = error
            unsteady = not self.stop.requested
            self.stop.request("aborted", str(error))
        except InputError as error:
            self.stop.request("aborted", str(error))
        except Exception as error:
            self.failure = self.failure or error
            known = isinstance(error, BlackstartError)
            self.stop.request("error", str(error) if known else f"{type(error).__name__}: {error}")
        if not self.prepared.unworkable:
            self._backward()
        ended, reason, sizes = self.stop.ended, self.stop.reason, file_sizes(self.run.history)
        self.emit("run", state="end", ended=ended, reason=reason, unsteady=unsteady, history_bytes=sizes)
        try:
            return self._conclude()
        except OSError as error:
            raise self._unwritable(error) from error

    def _forward(self) -> None:
        """Run the phases from resolving the plan to the final steady-state check; may be cut short anywhere."""
        self._phase("resolve", self._resolve)
        if isinstance(self.system, OnHost):
            self._phase("preflight", self.system.look_before)
        self._phase("deploy", self.system.set_up)
        self._phase("warm-up", self._warm_up)
        with self.system.host_sampled():
            self._phase("steady-before", self._steady_before)
            with self._with_players():
                self._phase("method", self._method)
            self._phase("steady-after", self._steady_after)

    def _backward(self) -> None:
        """Run the closing phases, each even if the previous one failed."""
        steps: dict[Phase, Callable[[], None]] = {
            "rollback": self._roll_back,
            "quiesce": self._quiesce,
            "verify": self._verify,
        }
        steps["tear-down"] = self.system.tear_down
        if isinstance(self.system, OnHost):
            steps["leftovers"] = self.system.look_after
        for name, step in steps.items():
            if name == "verify" and not self._worth_verifying():
                continue
            try:
                self._phase(name, step)
            except Stopped:
                self.emit("note", text=f"{name} was cut short")
            except Exception as error:
                self.failure = self.failure or error
                self.emit("note", text=f"{name} failed: {type(error).__name__}: {error}")
                self.stop.request("error", f"{name}: {error}")

    def _worth_verifying(self) -> bool:
        return self.parts is not None and self.parts.load.started and not self.stop.hurry.is_set()

    def _phase(self, name: Phase, work: Callable[[], None]) -> None:
        """Run a phase and log its begin and end, even if it fails."""
        self.emit("phase", phase=name, state="begin")
        try:
            work()
        finally:
            self.emit("phase", phase=name, state="end")

    @as_emit
    def emit(self, event: str, **fields: Any) -> None:
        """Write an event to the timeline and pass it to the listener. A write error requests a stop instead of raising,
        because rollback and tear-down must continue."""
        if event == "window":
            self._first_window_s = min(self._first_window_s, self.clock.now())
        try:
            line = self.log.append(event, **fields)
        except OSError as error:
            line = unchecked({"t": self.clock.now(), "event": event, **fields})
            self._unwritable(error)
        try:
            self.listener(line)
        except Exception as error:
            # A display or a notification must never be the reason that a run fails, nor fail unnoticed.
            text = f"a listener (the display, or --notify) failed: {type(error).__name__}: {error}"
            if text not in self._listener_errors and len(self._listener_errors) < LISTENER_ERRORS_MAX:
                self._listener_errors.add(text)
                with contextlib.suppress(OSError):
                    print(f"warning: {text}", file=sys.stderr)
                self.emit("note", text=text)

    def _boot_s(self) -> float:
        return self.run.start_boot_s + self.clock.now()

    def _unwritable(self, error: OSError) -> PlatformError:
        """Stop the run because its directory is unwritable, and return the error."""
        failure = PlatformError(
            f"the run's directory {self.run.path} cannot be written: {error.strerror}",
            hint="Faults were reverted and the cluster was taken down. To get a verdict, free some space there, "
            "or choose another place with --out.",
        )
        self.failure = self.failure or failure
        self.stop.request("error", failure.message)
        return failure

    # The phases.

    def _resolve(self) -> None:
        self.run.write_plan(records.plan_record(self.prepared, self.run, self.system.about, self.options))
        records.write_resolved(self.prepared, self.run)
        for sentence in self.system.about.left_out:
            self.emit("note", text=sentence)
        if self.prepared.unworkable:
            raise InputError("the playbook cannot work")

    def _warm_up(self) -> None:
        parts = self.parts = self.system.warm_up()
        self.stop.check()
        self.method = method = Method(
            self.playbook, self.plan, parts.targets, self.ledger, self.clock, self.emit, self.stop, self._ask(),
            explain=self.explains,
        )  # fmt: skip
        method.pause = MethodPause(self.run.path, self.clock, self.emit)
        method.is_firing = parts.is_firing
        if parts.practice is not None:
            method.permit = parts.practice.permit
        method.preflight()
        self.monitor = Monitor(self.playbook, parts, self.clock, self.emit, self.stop)
        self.monitor.fault_in = lambda: bool(method.active)

    def _ask(self) -> Ask | None:
        """The prompt callback, made interruptible so that an unanswered prompt cannot keep faults active."""
        ask = self.options.ask
        return None if ask is None else lambda prompt, timeout_s: self.stop.outwait(lambda: ask(prompt, timeout_s))

    def _steady_before(self) -> None:
        assert self.parts is not None
        assert self.method is not None
        if self.parts.practice is not None:
            self.parts.practice.begin(self.method.is_disturbing)
        self.parts.load.start()
        if self.parts.canaries is not None:
            self.parts.canaries.start()
        if self.parts.alerts is not None:
            self.parts.alerts.start()
        self._look_away = self.system.scheduler.keep_looking(self._look)
        self.clock.sleep(self.plan.before_s)
        limit_s = self.clock.now() + self.playbook.steady_state_hypothesis.settle
        while self.clock.now() < limit_s and not self.monitor.holds(self.plan.before_s):
            self.stop.check()
            self.clock.sleep(CLEAR_LOOK_S)
        if problems := self.monitor.edge("before", self.plan.before_s):
            raise Deviation(f"there was no steady state to begin with: {'; '.join(problems)}")
        if any(action.kind != "human" for action in self.plan.actions):
            self._await_load(self.parts)

    def _await_load(self, parts: Parts) -> None:
        """A run whose load never works is invalid, so its faults would do harm for nothing."""
        limit_s = self.clock.now() + FIRST_SUCCESS_S
        while why := parts.in_vain():
            if self.clock.now() > limit_s:
                raise Deviation(f"there was no steady state to begin with: {why}")
            self.clock.sleep(CLEAR_LOOK_S)

    def _look(self) -> None:
        self.monitor.look()
        if self.method is not None and self.monitor.phase == "during":
            self.method.pause.look()

    def _method(self) -> None:
        assert self.method is not None
        self.monitor.faults_begin()
        self.method.play(self.system.scheduler)

    @contextlib.contextmanager
    def _with_players(self) -> Iterator[None]:
        """Hold a drill's lobby, and within the block, watch its incident and what its players do."""
        if not self.playbook.is_drill:
            yield
            return
        assert self.parts is not None
        assert self.method is not None
        load, machine, options = self.parts.load, self.system.machine, self.options.drill
        left_out = failing_routes(requests_in(load.recent(BASELINE_S)), self.parts.is_of_a_journey)
        with contextlib.ExitStack() as stack:
            witness = stack.enter_context(options.witness(self.emit)) if options.witness else None
            witness = witness or RestartWatch(machine, self.emit)
            # By itself, since a host that is slow to answer must not delay the stop conditions.
            stack.callback(self.system.scheduler.keep_looking(witness.look))
            self.method.incident = IncidentWatch(
                self.playbook,
                options,
                load,
                machine,
                witness,
                self.clock,
                self.system.records,
                self.monitor.prolong,
                left_out,
            )
            self._lobby(left_out)
            yield

    def _lobby(self, left_out: Mapping[str, str]) -> None:
        self.emit("lobby", state="open", left_out=left_out)
        if self.options.drill.has_players and (ask := self._ask()):
            began_s = self.clock.now()
            self.monitor.prolong(WAIT_MAX_S)
            await_facilitator(ask, self.clock)
            self.monitor.prolong(self.clock.now() - began_s - WAIT_MAX_S)
        self.stop.check()
        self.emit("lobby", state="closed")

    def _steady_after(self) -> None:
        assert self.parts is not None
        self.monitor.faults_end(self._boot_s())
        if self.parts.has_given_up():
            self.beyond_recovery.set()
        healed_s = self.clock.now()
        self.clock.sleep(self.plan.after_s)
        limit_s = healed_s + (self.playbook.steady_state_hypothesis.within or 0.0)
        while self.clock.now() < limit_s and not (self.monitor.holds(self.plan.after_s) and self.is_also_steady()):
            if self.beyond_recovery.is_set():
                break
            self.clock.sleep(CLEAR_LOOK_S)
        self.monitor.edge("after", self.plan.after_s)
        for promise in self.playbook.expect.alarms:
            self._await_alarm(promise, self.parts, healed_s)
        if self.parts.canaries is not None and self.playbook.canaries.window <= SHORT_WINDOW_S:
            self._await_first_window()

    def _await_first_window(self) -> None:
        """The alarms cannot be checked without one, and a short playbook should not be invalid for that."""
        limit_s = self.clock.now() + 2 * SHORT_WINDOW_S
        while self.clock.now() <= min(self._first_window_s + READ_S, limit_s):
            self.clock.sleep(CLEAR_LOOK_S)

    def _await_alarm(self, promise: AlarmPromise, parts: Parts, healed_s: float) -> None:
        """Wait until an expected alarm has fired and cleared, or has missed its deadlines."""
        assert self.method is not None
        name, slack_s = promise.name, self.playbook.canaries.window
        if parts.alerts is not None and name in alerts_of(self.playbook):
            # A rule over a range of time may fire after its cause has gone.
            limit_s = (self.method.last_injection_s or 0.0) + promise.within + ALERT_SLACK_S
            while not parts.alerts.has_fired(name) and self.clock.now() < limit_s:
                self.clock.sleep(CLEAR_LOOK_S)
        limit_s = healed_s + (promise.clears_within or 0.0) + slack_s
        while parts.is_firing(name) and self.clock.now() < limit_s:
            self.clock.sleep(CLEAR_LOOK_S)

    def _roll_back(self) -> None:
        if self.parts is not None and self.parts.gone():
            return  # its faults went with the system
        if self.method is not None and (problems := self.method.heal_rest()):
            raise PlatformError("; ".join(problems))

    def _quiesce(self) -> None:
        """Stop the load, and wait for the system to recover before it is checked."""
        self._look_away()
        if self.parts is None:
            return
        if self.parts.practice is not None and not self.parts.gone():
            self.parts.practice.await_recovery()
        if self.parts.alerts is not None:
            self.parts.alerts.stop()  # first: without the load, rules on its traffic would fire
        clients = [self.parts.canaries, self.parts.load]
        for problem in [problem for one in clients if one is not None for problem in one.stop()]:
            self.emit("note", text=problem)
        if self._worth_verifying() and self._comes_back(self.parts):
            hypothesis, began_s = self.playbook.steady_state_hypothesis, self.clock.now()
            # Then 'within' is the nodes' limit too. Unless the run was cut short, they have had that time already.
            limited = hypothesis.within and any(probe.query == "redundancy" for probe in hypothesis.probes)
            watch = self.parts.targets.watch

            def give_up() -> bool:
                left_s = began_s + (hypothesis.within or 0.0) - self.clock.now() if self.stop.requested else 0.0
                return self.stop.hurry.is_set() or bool(limited and left_s <= 0 and watch.redundancy < 1)

            if not watch.wait_for(lambda view: view.lacking == 0, QUIESCE_S, give_up):
                late = f"the system had not recovered {self.clock.now() - began_s:.0f} s after the load ended"
                self.emit("note", text="; ".join([late, *unhealthy(self.system)]))

    def _comes_back(self, parts: Parts) -> bool:
        """Wait until everything has served again, if only for a moment. What has not fails the run."""
        down = set(parts.out_of_service())

        def has_served(_: View) -> bool:
            down.intersection_update(parts.out_of_service())
            return not down

        if not down or parts.targets.watch.wait_for(has_served, DOWN_S, self.stop.hurry.is_set):
            return True
        self.stop.check_hurry()
        self._stays_down = sorted(down)
        self.beyond_recovery.set()
        self.emit("note", text="; ".join([self._outage(), *unhealthy(self.system)]))
        return False

    def _outage(self) -> str:
        return f"{DOWN_S:g} s after the load ended, {shortened(self._stays_down)}"

    def _verify(self) -> None:
        """Read every key once more, and collect the system's own evidence."""
        assert self.parts is not None
        if self.playbook.verify.logical == "all":
            # Earlier writes must not vouch for a run whose own load has written nothing.
            if self.options.earlier and Acknowledgements(self.run.history).count():
                write_operations(self.run.history, self.options.earlier)
            patience_s = LAST_TRY_S if self.beyond_recovery.is_set() else SWEEP_S
            swept = self.parts.load.sweep(patience_s, self.stop.check_hurry)
            if swept["keys"] or swept["problems"]:
                text = f"final read: {swept['answered']} of {swept['keys']} keys answered"
                self.emit("note", text="; ".join([text, *swept["problems"]]))
        if self._stays_down:  # each reader would wait out its own patience, and could not change the verdict
            self.ledger.leave_unsettled()
            return
        for reader in self.parts.readings:
            reader.finish(self.stop.check_hurry)
        for title, lines in self.system.report().items():
            self.emit("section", title=str(title), lines=[lines] if isinstance(lines, str) else [*map(str, lines)])
        if (summary := self.system.summary()) != Summary():
            self.emit("summary", **summary_fields(summary))

    def _conclude(self) -> Verdict:
        """Compute the verdict and render the reports."""
        seen = self.system.live_checks()
        if self._stays_down:
            what = self._outage()
            seen.append(CheckResult(name="recovered", result="failed", found=1, findings=[{"what": what}], why=what))
        self.emit("phase", phase="report", state="begin")
        verdict = conclude(self.run, also=seen)
        if self.parts is not None and self.parts.practice is not None:
            try:
                self.parts.practice.prove(verdict)
            except PlatformError as error:
                self.failure = self.failure or error
        self.emit("phase", phase="report", state="end")
        self.log.close()
        return verdict
