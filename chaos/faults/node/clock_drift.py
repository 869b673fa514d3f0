"""The ``clock-drift`` fault: makes a target's wall clock run fast or slow.

Verified by the growth of the target's clock offset between two readings.
"""

from __future__ import annotations

import time
from typing import Literal

from pydantic import Field

from blackstart.change import Effect, Step, step
from blackstart.options import Strict
from chaos.faults.node.wrong_clock import UNTOLD, WrongClock
from chaos.machines.linux import Victim

READINGS_MAX = 12
TICK_S = 0.05


class ClockDriftOptions(Strict):
    """Options of the ``clock-drift`` fault: the rate and direction of the drift."""

    percent: float = Field(default=10, ge=1, le=100, description="rate at which the clock gains or loses time")
    direction: Literal["ahead", "back"] = Field(default="ahead", description="ahead: it gains")


class ClockDrift(WrongClock[ClockDriftOptions]):
    """The targets' wall clocks run fast or slow, and are set right ``for`` later."""

    name = "clock-drift"
    takes = ClockDriftOptions
    verb = "had a drifting clock"

    @property
    def gain(self) -> float:
        return self.options.percent / (100 if self.options.direction == "ahead" else -100)

    def undo(self, victim: Victim) -> list[Step]:
        return [step("end_program", tag=victim.tag), *super().undo(victim)]

    def renewal(self, victim: Victim) -> list[Step]:
        return [step("renew_program", tag=victim.tag)]

    def inject(self, victim: Victim) -> None:
        drift = {"gain": self.gain, "lease_s": victim.lease_s}
        victim.host.call("apart", call="drift_clock", tag=victim.tag, **self.clock, **drift)

    def verify(self, victim: Victim) -> Effect:
        first, begun = self.offset(victim), time.monotonic()
        for _ in range(READINGS_MAX):
            time.sleep(0.3)
            if first is None or (now := self.offset(victim)) is None:
                return UNTOLD
            if now[0] > first[1] or now[1] < first[0]:
                moved = (sum(now) - sum(first)) / 2
                told = f"its clock gained {moved:+.3f} s in {time.monotonic() - begun:.1f} s"
                return Effect.of(moved * self.gain > 0, told)
        return Effect("not-confirmed", "its clock keeps time, as far as can be measured")
