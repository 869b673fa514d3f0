"""Evaluates stop conditions and steady-state probes: before and after the method, continuously, or under fault."""

from __future__ import annotations

from collections.abc import Callable

from blackstart._shared.phrases import shortened
from chaos.engine.load_window import LoadWindow
from chaos.engine.probes.outside import OutsideProbes, ProbeReading
from chaos.engine.probes.routes import RouteProbe
from chaos.engine.stop import StopRequest
from chaos.engine.system import Clock, Parts
from chaos.playbook.model import Playbook
from chaos.playbook.probes import Query, SteadyStateProbe, StopCondition, Tolerance, holds
from reports.judges.customers import is_of_customers
from reports.rundir.events import Emit
from reports.rundir.vocabulary.game_days import ProbeEvent, When

WINDOW_S = 4.0
SLACK_S = 1.0
"""Added to a window, since the load's statistics come in whole seconds and the current one is incomplete."""
LOOK_BACK_S = 30.0
"""How far before the window to look for unanswered requests."""
NO_DATA_S = 10.0
"""A stop condition that has had no data for so long, and for its own ``for``, aborts the run."""


class Monitor:
    """Evaluates a playbook's steady-state probes and stop conditions while its game day runs."""

    def __init__(self, playbook: Playbook, parts: Parts, clock: Clock, emit: Emit, stop: StopRequest) -> None:
        self.playbook = playbook
        self.load = parts.load
        self.canaries = parts.canaries
        self.is_firing = parts.is_firing
        self.watch = parts.targets.watch
        self.gone = parts.gone
        self.clock = clock
        self.emit = emit
        self.stop = stop
        self.phase: When = "before"
        self.fault_in: Callable[[], bool] = lambda: False
        self._fault_since: float | None = None
        self._since: dict[str, float] = {}
        self._no_data_since: dict[str, float] = {}
        self._recorded: dict[tuple[int, When], tuple[bool, bool]] = {}
        self._outside = OutsideProbes(parts.probe_target)
        self._routes = RouteProbe(parts.load, clock)
        self._deadline = clock.now() + playbook.safety.max_duration

    @property
    def _judges_routes(self) -> bool:
        return any(probe.query == "route-availability" for probe in self.playbook.steady_state_hypothesis.probes)

    def prolong(self, seconds: float) -> None:
        """Allow for time that people have asked for, or have made the run wait."""
        self._deadline += seconds

    def faults_begin(self) -> None:
        self.phase = "during"
        if self._judges_routes:
            self._routes.faults_begin()

    def faults_end(self, now_boot_s: float) -> None:
        self.phase = "after"
        if self._judges_routes:
            self._routes.faults_end(now_boot_s)

    def edge(self, when: When, seconds: float) -> list[str]:
        """Evaluate the steady-state probes due before or after the actions; return a message for each failure."""
        return [
            text
            for probe in self.playbook.steady_state_hypothesis.probes
            if probe.mode != "during" and (text := self._judge(probe, when, min(seconds, WINDOW_S)))
        ]

    def holds(self, seconds: float) -> bool:
        """Whether :meth:`edge` would find no failure now, and no route is awaited. Nothing is recorded."""
        if self.phase == "before" and self._judges_routes and not self._routes.has_baseline():
            return False
        if self._routes.is_recovering():
            return False
        probes = (probe for probe in self.playbook.steady_state_hypothesis.probes if probe.mode != "during")
        return all((it := self._read(probe, min(seconds, WINDOW_S), wait=True)) and it.ok for probe in probes)

    def _judge(self, probe: SteadyStateProbe, when: When, seconds: float = WINDOW_S, *, quiet: bool = False) -> str:
        reading = self._read(probe, seconds, wait=not quiet)
        if reading is None:
            return ""
        ok, value, no_data = reading
        # When polling, log only the first reading and changes.
        if not quiet or self._recorded.get((id(probe), when)) != (ok, no_data):
            self._recorded[id(probe), when] = ok, no_data
            event = ProbeEvent(name=probe.name, query=probe.asks(), value=value, ok=ok, mode=probe.mode, when=when)
            event["tolerance"] = probe.wants()
            if no_data:
                event["no_data"] = True
            self.emit("probe", **event)
        shown = "without data" if value is None else value
        return "" if ok else f"{probe.name}: {probe.asks()} is {shown}, not {probe.wants()}"

    def _read(self, probe: SteadyStateProbe, seconds: float = WINDOW_S, *, wait: bool) -> ProbeReading | None:
        if probe.outside:
            return self._outside.read(probe) if wait else self._outside.latest(probe)
        if probe.query == "route-availability":
            return self._compare_routes(probe.wants(), seconds)
        if probe.query is not None:
            return self._compare(probe.query, probe.wants(), seconds)
        on = self.is_firing(str(probe.alarm))
        if on is None:
            why = "it has no requests to judge" if is_of_customers(str(probe.alarm)) else "Prometheus cannot be read"
            return ProbeReading(False, f"unknown ({why})", no_data=True)
        return ProbeReading(not on, "on" if on else "off")

    def _compare(self, query: Query, tolerance: str, seconds: float = WINDOW_S) -> ProbeReading:
        value = self._measure(query, Tolerance.of(tolerance).quantile or 1.0, seconds)
        if value is None:
            return ProbeReading(False, None, no_data=True)
        return ProbeReading(holds(value, tolerance), f"{value:,.1f} ms" if query == "latency" else round(value, 5))

    def _compare_routes(self, tolerance: str, seconds: float) -> ProbeReading:
        """The reading of the worst harmed route, or else of the whole load, which has the unanswered requests too."""
        shares = self._routes.shares()
        if failing := [route for route, share in shares.harmed.items() if not holds(share, tolerance)]:
            lowest = min(shares.harmed[route] for route in failing)
            return ProbeReading(False, f"{round(lowest, 5):g} ({shortened(sorted(failing))})")
        whole = self._compare("availability", tolerance, seconds)
        if not whole.ok and self._routes.is_recovering() and self._routes.latest_s > seconds:
            # The wait has ended at no chosen moment, and a few seconds may have many stray errors by chance.
            whole = self._compare("availability", tolerance, self._routes.latest_s)
        if whole.ok and shares.unseen:
            return ProbeReading(False, f"unknown (too few requests for {shortened(shares.unseen)})", no_data=True)
        return whole

    def _measure(self, query: Query, quantile: float, seconds: float) -> float | None:
        if query == "redundancy":
            return self.watch.redundancy
        lines = self.load.recent(seconds + SLACK_S)
        begin = min((line["boot"] for line in lines), default=0.0)
        window = LoadWindow(lines, [line for line in self.load.recent(LOOK_BACK_S) if line["boot"] < begin])
        if query == "latency":
            return window.latency_ms(quantile)
        return window.availability() if query == "availability" else window.operations_per_second()

    def _is_met(self, condition: StopCondition) -> bool | None:
        """Whether a stop condition currently holds; None if there is no data to evaluate it."""
        if condition.query is not None and condition.when is not None:
            measured = self._compare(condition.query, condition.when)
            return None if measured.no_data else measured.ok
        for probe in self.playbook.steady_state_hypothesis.probes:
            if probe.name == condition.probe:
                if self.phase == "before":
                    return False  # a load that has only just begun has no figures yet
                reading = self._read(probe, wait=False)
                return None if reading is None else not reading.ok
        return self.is_firing(str(condition.alarm))

    def _no_data_limit_s(self, condition: StopCondition) -> float:
        probes = self.playbook.steady_state_hypothesis.probes
        answer_s = max((probe.timeout or 0.0 for probe in probes if probe.name == condition.probe), default=0.0)
        return max(condition.for_, NO_DATA_S + answer_s)

    def _enforce(self, condition: StopCondition, now: float) -> None:
        """Abort the run if a stop condition holds, or lacks data, for too long. A data gap keeps its timer going."""
        name, met = condition.name, self._is_met(condition)
        if met is not None:
            self._no_data_since.pop(name, None)
        elif now - self._no_data_since.setdefault(name, now) >= (limit := self._no_data_limit_s(condition)):
            self.stop.request("aborted", f"stop condition '{name}' had no data for {limit:g} s")
        if met:
            self._since.setdefault(name, now)
        elif met is not None:
            self._since.pop(name, None)
        if name in self._since and now - self._since[name] >= condition.for_:
            what = f": the alarm {condition.alarm} was on" if condition.alarm else ""
            self.stop.request("aborted", f"stop condition '{name}' held for {condition.for_:g} s{what}")

    def look(self) -> None:
        """Stop the run on timeout, loss of the system or a client, or a stop condition; evaluate ongoing probes."""
        now, safety = self.clock.now(), self.playbook.safety
        if now > self._deadline:
            limit = f"{safety.max_duration:g} s"
            self.stop.request("aborted", f"the run took longer than safety.max-duration ({limit})")
        if gone := self.gone():
            self.stop.request("interrupted", gone)
            self.stop.hurry.set()  # there is nothing left to wait for, or to verify
        died = self.load.died() or (self.canaries and self.canaries.died())
        if died and not self.stop.requested:
            self.stop.request("error", died)
        for condition in safety.stop_conditions:
            self._enforce(condition, now)
        under_fault_s = self._under_fault_s(now)
        for probe in self.playbook.steady_state_hypothesis.probes:
            if probe.mode == "continuous" and self.phase != "before":
                self._judge(probe, self.phase, quiet=True)
            elif probe.mode == "during" and under_fault_s is not None:
                # Answers from before the fault must not vouch for a system that has answered nothing since.
                self._judge(probe, "during", min(WINDOW_S, under_fault_s - SLACK_S), quiet=True)

    def _under_fault_s(self, now: float) -> float | None:
        """For how long a fault has been active without a break; None if there is none."""
        if self.phase != "during" or not self.fault_in():
            self._fault_since = None
            return None
        if self._fault_since is None:
            self._fault_since = now
        return now - self._fault_since
