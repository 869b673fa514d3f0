"""``blackstart canaries`` without its canary process, on a clock of the test's."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from canaries.alarms.evaluation import Rule
from canaries.alarms.findings import FindingRule, Found
from canaries.dashboard import view
from canaries.dashboard.state import PageState
from canaries.history.series import Series
from canaries.model.config import Endpoint, Probing
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.loop import MonitorLoop
from canaries.monitor.overview import Overview
from canaries.monitor.watchlist import Watchlist
from canaries.notify.notices import Episodes, Notice
from reports.rundir import Plan, Probe, read_events
from tests.helpers.alarms.station import VirtualHost

ONE = (Endpoint("a", "u"),)
WATCH = Probing(excusing=True)
Answer = Callable[[str], int | None]
"""By endpoint: the HTTP status of its probe, 0 for no answer, None for no probe."""


class CanaryRig:
    """One probe a second at each endpoint."""

    def __init__(self, watched: Any, out: Path, endpoints: Sequence[Endpoint]) -> None:
        self.now, zero_wall = 1000.0, time.time() - 86400
        self.host = VirtualHost(lambda: zero_wall + self.now, zero_wall)
        self.host.boot_id = lambda: "one"
        self.run = CanaryRun(watched, out, host=self.host)
        self.watch: MonitorLoop
        self._pending: list[Probe] = []
        self.sent: list[Probe] = []
        self.fleet: Any = SimpleNamespace(
            zones=("here",),
            endpoints=endpoints,
            interval_s=1.0,
            grace_s=3.5,
            events=[],
            probes=self._take,
            died=lambda: None,
            ready_s=None,
        )

    def _take(self) -> list[Probe]:
        taken, self._pending = self._pending, []
        self.sent += taken
        return taken

    def play(self, seconds: int, answer: int | Answer | None, late_s: float = 0.0) -> None:
        """Let time pass; probes are read ``late_s`` after they were sent."""
        for _ in range(seconds):
            for one in self.fleet.endpoints:
                if (status := answer(one.az) if callable(answer) else answer) is not None:
                    probe = Probe(
                        boot=self.now - late_s, az="here", endpoint="u", endpoint_az=one.az, op="get", key="k", ms=1.0,
                        outcome="ok" if status == 200 else "fail", status=status,
                    )  # fmt: skip
                    self._pending.append(probe)
            self.now += 1
            self.watch.look()
            self.host.work()

    def notices(self) -> list[Notice]:
        """What receivers are told."""
        return [*filter(None, map(Episodes("it").hear, read_events(self.run.run.events)[0]))]

    def pages(self) -> list[tuple[str, str]]:
        """The same as alarm and state."""
        return [(notice.alarm, notice.state) for notice in self.notices()]

    def page(self) -> dict[str, Any]:
        """What the live page shows."""
        state = PageState("canaries")
        for event in read_events(self.run.run.events)[0]:
            state.take_event(event)
        for probe in self.sent:
            state.take_probe(probe, 1000.0)
        return view.page(state, view.FileSigns(self.now - 1000.0, 0.1, True, 0))


@contextmanager
def canary_rig(
    out: Path,
    window_s: float = 5.0,
    rules: Sequence[Rule] = (),
    endpoints: Sequence[Endpoint] = ONE,
    probing: Probing = WATCH,
    overview: Overview | None = None,
    warnings: Sequence[str] = (),
    each: str = "endpoint",
    findings: Sequence[FindingRule] = (),
    find: Callable[[float], Found] = lambda now_s: {},
) -> Iterator[CanaryRig]:
    """A second one with the same ``out`` is a restart."""
    watched: Any = SimpleNamespace(
        id="c1", name="endpoints", label="it", each=each, plan=Plan(playbook="canaries"), findings=findings
    )
    observer: Any = SimpleNamespace(look=lambda probes: None, findings=find, faults=tuple)
    rig = CanaryRig(watched, out, endpoints)
    with closing(Series(rig.run.run.canaries / "series.sqlite")) as series:
        try:
            watchlist = Watchlist(rules=rules, disabled=["cfa-*"] if rules else [], warnings=warnings)
            rig.watch = MonitorLoop(rig.fleet, observer, rig.run, series, window_s, 0.9, watchlist, probing, overview)
            with closing(rig.watch):
                yield rig
        finally:
            rig.run.close("completed")
