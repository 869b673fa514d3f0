"""Playbook options for restoring the load's table."""

from __future__ import annotations

from pydantic import Field

from blackstart.options import Strict
from chaos.faults.fields import Duration


class RestoreOptions(Strict):
    """The point in time to restore."""

    to: Duration | None = Field(
        default=None,
        description="the last whole second up to this time of the method; if absent, a backup is made and restored",
    )
