"""What playbooks say about getting the load's table back."""

from __future__ import annotations

from pydantic import Field

from blackstart.options import Strict
from chaos.playbook.units import Duration


class RestoreOptions(Strict):
    """From what a table is restored."""

    to: Duration | None = Field(
        default=None,
        description="the last whole second up to this time of the method; where absent, a backup is made and restored",
    )
