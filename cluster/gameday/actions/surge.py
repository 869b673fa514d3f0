"""A surge as an action. The drivers send it by their own schedule; their statistics show whether they did."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from math import sqrt

from blackstart.change import Effect
from chaos.engine.system import Load
from loadgen.dynamodb.surges import Surge

KIND = "surge"
SENT_SHARE_MIN = 0.8
"""Share of the planned operations that must be sent, less a margin for chance."""


class Surging:
    """The action for a surge in the load's request rate, the sum of ``parts``, run and verified like a fault."""

    damage = ()
    no_path = ()

    def __init__(self, load: Load, parts: Sequence[Surge], *, to_saturation: bool = False) -> None:
        self._to_saturation = to_saturation
        self._load = load
        self._parts = parts
        self._surge = parts[0]._replace(rate=sum(part.rate for part in parts))

    def inject(self) -> str:
        it = self._surge
        return f"{it.rate:g} more operations a second on {it.table}" + (f" within {it.ramp_s:g} s" if it.ramp_s else "")

    def verify(self) -> Effect:
        return Effect("not-confirmed", "what was sent is counted at its end")

    def heal(self) -> Effect:
        it = self._surge
        lines = self._load.recent(it.end_s + 1)
        sent = sum(line.get("surges", {}).get(it.name, 0) for line in lines)
        # Zones report a second after it ends, and not all at the same moment.
        seconds = Counter(line["second"] for line in lines)
        zones = max(seconds.values(), default=1)
        planned = sum(self._due_in(second) for second in seconds.elements()) / zones
        said = f"{sent} operations were sent to {it.table}, of about {planned:.0f} planned"
        if sent and self._to_saturation:  # the check 'latency' judges where the cluster fell behind
            return Effect("confirmed", said)
        if sent and sent >= SENT_SHARE_MIN * planned - 3 * sqrt(planned):
            return Effect("confirmed", said)
        return Effect("mismatch", f"{said}: give the load more users")

    def _due_in(self, second: int) -> float:
        return sum(part.operations_until(second + 1) - part.operations_until(second) for part in self._parts)
