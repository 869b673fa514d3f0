"""The events of a run's timeline, one ``TypedDict`` each, by area. :mod:`reports.rundir.events` joins them.

A field is ``NotRequired`` if it is optional, or absent in old runs. So are the times and the name, because a writer
gives the other fields and the log adds these. Nothing checks the types at run time: a stored line may lack any field.
"""

from __future__ import annotations

from typing import TypedDict


class Times(TypedDict, total=False):
    """The fields with which every line of the timeline begins."""

    t: float
    """Seconds since the run began."""
    boot: float
    """Boot-clock seconds."""
    wall: float
    """Unix seconds."""
