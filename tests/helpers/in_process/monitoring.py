"""A monitor of the steady state and the stop conditions over a made-up load, on a clock that the test moves."""

from collections.abc import Callable
from types import SimpleNamespace

from chaos.engine.load_window import within
from chaos.engine.steady import Monitor
from chaos.engine.stop import StopRequest
from chaos.engine.system import Parts, Targets
from chaos.engine.view import EMPTY
from chaos.playbook import parse
from loadgen.stats import LoadSecond

METHOD = "title: t\ntargets: {b: {select: az=b}}\nmethod: [{action: power-off, targets: b, for: 1s}]\n"


def second(*, ok=0, failed=0, unmet=0, hanging=0, op="put") -> LoadSecond:
    made = LoadSecond(sent=ok + failed + unmet + hanging)
    for outcome, count, rightly in (("ok", ok, False), ("fail", failed, False), ("fail", unmet, True)):
        for _ in range(count):
            made.complete(op, outcome, 5_000_000, unmet=rightly)
    return made


class Monitored:
    """``more`` is the part of a playbook that has its probes and stop conditions."""

    def __init__(self, more: str, **parts) -> None:
        self.now, self.lines, self.events, self.stop = 0.0, [], [], StopRequest()
        load = SimpleNamespace(recent=lambda seconds: within({"a": self.lines}, self.now, seconds), died=lambda: None)
        parts = Parts(Targets((), SimpleNamespace(redundancy=EMPTY.redundancy), None), load, **parts)
        clock = SimpleNamespace(now=lambda: self.now)
        self.monitor = Monitor(parse(METHOD + more, "p"), parts, clock, self._emit, self.stop)
        self.monitor.phase = "during"

    def _emit(self, event, **fields) -> None:
        self.events.append({"t": self.now, "event": event, **fields})

    def run(self, seconds: int, each: Callable[[], LoadSecond | None]) -> "Monitored":
        """Let seconds pass, or fewer if the run is stopped. A second that is None is not reported at all."""
        for _ in range(seconds):
            if self.stop.requested:
                break
            if (made := each()) is not None:
                self.lines.append({"second": int(self.now), "boot": self.now, **made.line()})
            self.now += 1
            self.monitor.look()
        return self
