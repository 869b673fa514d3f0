"""An action whose times and targets have been decided."""

from typing import Any, NamedTuple


class Planned(NamedTuple):
    """A playbook action with its times and, if known yet, its targets. Times are seconds from the method's start."""

    number: int
    """Its place in the playbook's method, from 0."""
    name: str
    kind: str
    start_s: float
    end_s: float
    target_set: str
    targets: tuple[str, ...]
    late: bool
    """Targets are decided when the action starts; ``targets`` is empty until then."""
    options: dict[str, Any]
    undo: str
