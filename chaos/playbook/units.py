"""The type of durations in playbooks."""

from __future__ import annotations

from chaos.faults.fields import Duration, duration
from cluster.documents.units import format_duration

__all__ = ["Duration", "duration", "format_duration"]
