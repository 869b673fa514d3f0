"""Does the audit's part at certain moments of a game day: counts packets, and watches the recovery."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable

from blackstart.errors import Interrupted
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.aftermath import Aftermath
from chaos.audit.judging.analysis import ending_of
from chaos.audit.judging.observation import Observation
from chaos.audit.load.requesting import errors_at
from chaos.audit.load.watching import LoadWatch
from chaos.audit.model.layout import Layout, Link
from chaos.audit.planning.series import Experiment
from chaos.audit.playing.evidence import times_of_faults
from loadgen.journey.verification import NotRestarted
from reports.judges.harm.baseline import Baselines
from reports.rundir import Event
from reports.rundir.events import is_a
from reports.rundir.vocabulary.game_days import FaultEvent, PhaseEvent

WITHOUT_AFTERMATH = ("baseline", "restore", "upgrade", "surge-control")
"""They have no fault, or watch their stages by themselves."""
SetBusy = Callable[[bool], None]
"""Is told whether a play needs the processors. While it only waits for work in the background, another can begin."""


class Listener:
    """Hears the events of one experiment's game day."""

    def __init__(
        self, sandbox: Sandbox, layout: Layout, experiment: Experiment, aftermath: Aftermath, set_busy: SetBusy
    ) -> None:
        self._set_busy = set_busy
        self._sandbox = sandbox
        self._experiment = experiment
        self._aftermath = aftermath
        self._watches = experiment.fault not in WITHOUT_AFTERMATH and not experiment.uses_client(layout)
        self._must_sync = experiment.fault == "power-off" and bool(layout.traffic.journeys) and self._watches
        self._counts: list[tuple[float, Counter[Link]]] = []
        self._layout = layout
        self._traffic = layout.traffic
        self._faults: list[Event] = []
        self._answer = -1, False
        """The second after the fault in which the routes were last judged, and whether they had recovered."""
        self.errors_without_load: dict[str, str] | None = None
        """Those of the URLs just before the callers were restarted."""

    def look_and_restart(self, restart_callers: Callable[[], None]) -> None:
        """All that judges the recovery goes first, since the restart mends much."""
        try:
            self._aftermath.wait()
            self._set_busy(True)
            if self.errors_without_load is None:
                self.errors_without_load = errors_at(self._sandbox, self._traffic, self._traffic.urls)
            restart_callers()
        except Interrupted as error:
            raise NotRestarted(str(error)) from None

    def have_routes_recovered(self, load: LoadWatch) -> bool:
        """Whether the model of harm calls each route healthy. A playbook's probes see only all routes together."""
        if not self._watches:
            return True
        seen = Observation(ended_s=load.now_s())
        seen.injected_s, seen.healing_s = times_of_faults(self._faults)
        second = math.floor(seen.waited_s)
        if second != self._answer[0]:  # the model counts in whole seconds
            seen.requests, seen.ended_s = load.decided(Baselines.of(self._layout.baseline))
            self._answer = second, not ending_of(self._experiment, self._layout, seen).symptoms()
        return self._answer[1]

    def hear(self, event: Event) -> None:
        if event["event"] == "fault":
            self._faults.append(event)
        if event["event"] == "note" and self._experiment.fault in ("restore", "upgrade"):
            self._sandbox.say(event["text"])  # it takes minutes
        if self._begins_or_ends_counting(event):
            self._counts.append((event["t"], self._sandbox.requests()))
        if self._must_sync and event["event"] == "load":
            # The journey's setup has just made its user, who in production would be months old.
            self._must_sync = False
            self._sandbox.sync()
        if event["event"] != "phase":
            return
        if self._watches and event.get("phase") == "method" and event["state"] == "end":
            self._aftermath.begin(event["t"])
        if event.get("phase") == "quiesce" and event["state"] == "begin":
            self._set_busy(False)

    def _begins_or_ends_counting(self, event: Event) -> bool:
        """Packets are counted around the baseline's last phase, or a fault that can cause retries."""
        if self._experiment.fault == "baseline":
            return (
                is_a(event, PhaseEvent) and event.get("phase") in ("method", "steady-after") and event["state"] == "end"
            )
        return (
            self._experiment.fault in ("pause", "reset")
            and is_a(event, FaultEvent)
            and event.get("state") in ("injected", "healing")
        )

    def rates(self) -> dict[Link, float]:
        """Packets with requests per second, between the two readings."""
        if len(self._counts) != 2:
            return {}
        (began_s, before), (ended_s, after) = self._counts
        return {link: (after[link] - before[link]) / (ended_s - began_s) for link in after}
