"""The ``clock-skew`` fault: makes a target's wall clock jump. Verified by reading that clock."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from blackstart.change import Effect
from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.faults.node.wrong_clock import UNTOLD, WrongClock
from chaos.machines.linux import Victim


class ClockSkewOptions(Strict):
    """The clock offset."""

    by: Duration = Field(default=60.0, gt=0, description="from 15m on, routers refuse signatures")
    direction: Literal["ahead", "back"] = Field(default="ahead", description="of the jump")


class ClockSkew(WrongClock[ClockSkewOptions]):
    """The targets' wall clocks jump, and ``for`` later back."""

    name = "clock-skew"
    takes = ClockSkewOptions
    verb = "had the wrong time"

    @property
    def step_s(self) -> float:
        return self.options.by if self.options.direction == "ahead" else -self.options.by

    def inject(self, victim: Victim) -> None:
        victim.host.call("set_clock", **self.clock, offset_s=self.step_s)

    def judge(self, least: float, most: float) -> Effect:
        told = f"its clock is off by {(least + most) / 2:+.2f} s"
        if not least - 1e-4 <= self.step_s <= most + 1e-4:
            return Effect("mismatch", told)
        return Effect("not-confirmed" if least <= 0 <= most else "confirmed", told)

    def verify(self, victim: Victim) -> Effect:
        bounds = self.offset(victim)
        return UNTOLD if bounds is None else self.judge(*bounds)
