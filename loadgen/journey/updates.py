"""Plays journeys whose writes replace one value, as a change of a profile does, instead of adding items.

The next write would hide a loss. So there is one writer, who reads before each write, and does not write until a read
has succeeded. It must show the last acknowledged value, or one whose write got no answer, which may take effect at any
time. :mod:`reports.judges.checkers.replaced_writes` judges that from the recorded reads.

An application may also confirm a write while its store is down. So one write is sent at the beginning of an outage,
unless the read has hung: that write would then wait as well, and land on what the store has recovered.
"""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum, auto

from blackstart.workload import Completion
from loadgen.journey.session import SessionLost
from loadgen.journey.site import Failed
from loadgen.journey.visitor import Visitor
from loadgen.workloads.journey import Terms, Written
from reports.rundir.clock import boot_ns, boot_s

BLANK = "it shows no written value at all"
PROMPT_S = 0.5


class Shown(Enum):
    """What a read has shown of the item that a journey overwrites: the latest value, an older one, or nothing."""

    LATEST = auto()
    """The last acknowledged value, or one without an answer."""
    OLDER = auto()
    NOTHING = auto()


def read_item(visitor: Visitor, latest: Written, unanswered: Collection[str]) -> Shown:
    """Read the item and record the result. Raises :class:`Failed`.

    A page without any value is recorded as a failure: a proxy may show one while its application is down.
    """
    value_log, began_ns = visitor.value_log, boot_ns()
    try:
        values = visitor.look("read", latest, "").keys()
    except Failed as error:
        value_log.looked("read", latest.value, began_ns, Completion("fail", error=str(error)))
        raise
    if not values:
        value_log.looked("read", latest.value, began_ns, Completion("fail", error=BLANK))
        return Shown.NOTHING
    value_log.looked("read", latest.value, began_ns, Completion("ok", int(latest.value in values)))
    successors = [value for value in values if value in unanswered]
    for value in successors:
        value_log.looked("read", value, began_ns, Completion("ok", 1))
    return Shown.LATEST if successors or latest.value in values else Shown.OLDER


class Updater:
    """The only writer of a journey whose writes replace one value. It reads before each write.

    An older value must stay for ``settle_s`` before it is replaced, as it may be late.
    """

    def __init__(self, visitor: Visitor, terms: Terms, settle_s: float) -> None:
        self._visitor = visitor
        self._terms = terms
        self._settle_s = settle_s
        self._latest: Written | None = None
        self._unanswered: set[str] = set()
        self._give_up_s: float | None = None
        self._is_in_an_outage = False

    def step(self) -> None:
        """Read, and then write unless that would destroy evidence. Raises :class:`Failed`."""
        if self._latest is not None and not self._may_replace(self._latest):
            return
        with self._visitor.as_load(self._terms.request):
            try:
                self._write()
            except SessionLost:
                self._write()

    def _write(self) -> None:
        value = self._visitor.value_log.new_value()
        self._unanswered.add(value)
        self._latest = self._visitor.write_once(self._terms, value)
        self._unanswered.remove(value)
        self._give_up_s = None

    def _may_replace(self, latest: Written) -> bool:
        began_s = boot_s()
        try:
            shown = read_item(self._visitor, latest, self._unanswered)
        except Failed:
            is_first, self._is_in_an_outage = not self._is_in_an_outage, True
            return is_first and self._give_up_s is None and boot_s() < began_s + PROMPT_S
        self._is_in_an_outage = False
        if shown is not Shown.OLDER:
            return shown is Shown.LATEST
        if self._give_up_s is None:
            self._give_up_s = max(latest.due_s, began_s + self._settle_s)
        return began_s >= self._give_up_s
