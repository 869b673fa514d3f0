"""The parts of a playbook that only a drill has: a game day whose fault lasts until people have mitigated it."""

from __future__ import annotations

from pydantic import Field

from blackstart.options import Strict
from chaos.faults.fields import Duration

UNITS_MEANT = dict.fromkeys(("alert", "acknowledged", "cause", "mitigated", "for", "max-duration"), ("m",))
"""The fields of a drill in which a number without a unit is seldom meant as seconds: people take minutes."""


class DrillSpec(Strict):
    """Settings of a drill, which is a playbook whose fault has ``until: mitigated``."""

    well_for: Duration = Field(
        default=30.0, ge=5, le=600, description="how long the load must be well again for the fault to be mitigated"
    )
    hidden: bool = Field(default=True, description="keep the plan from the players' page and the terminal")
    briefing: str = Field(default="", max_length=2000, description="what the players read on their page")


class ResponsePromises(Strict):
    """Limits on a drill's times, from the first harm."""

    alert: Duration | None = Field(default=None, description="until an alert that pages, or an alarm of the canaries")
    acknowledged: Duration | None = Field(default=None, description="until a player marks it acknowledged")
    cause: Duration | None = Field(default=None, description="until a player marks the cause found")
    mitigated: Duration | None = Field(default=None, description="until the load is well again")
