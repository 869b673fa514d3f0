"""An action whose times and targets have been decided."""

from typing import Any, NamedTuple


class Planned(NamedTuple):
    """One action of the method with everything decided that can be. Times are seconds from the start of the method."""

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
