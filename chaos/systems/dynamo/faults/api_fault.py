"""API faults: routers answer chosen requests as DynamoDB does on a bad day.

The routers carry it out and know its end (:mod:`cluster.node.router.api_faults`), so that it is over in time whatever
becomes of whoever asked for it. The proof is what they counted: a request that was to be hit and was not is a mismatch.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar

from chaos.errors import InputError, PlatformError
from chaos.faults.base import Effect, Spec
from chaos.playbook.api_fault import LAG_S
from reports.phrases import counted

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

CALL_TIMEOUT_S = 2.0
LOOK_S = 3.0
"""How long requests are waited for that the fault is about."""
POLL_S = 0.2
CHANCE = 1e-6
"""Where it is less likely than this that no request fell into the fault's share, it was ignored."""

Call = Callable[[str, str, Any, float], Any]
"""``call(node, method, params, timeout_s)``; what it raises may have a ``code``."""
Result = TypeVar("Result")


def fault_in(fault_id: str, spec: Spec) -> dict[str, Any]:
    """The rule as routers take it (:class:`cluster.core.api_faults.ApiFault`)."""
    options = dict(spec.options)
    return {"id": fault_id, "seed": spec.seed, "seconds": options.pop("lag") or LAG_S, **options}


class BadRouters:
    """One fault, at some routers of a cluster."""

    def __init__(
        self, call: Call, routers: Sequence[str], fault: Mapping[str, Any], pause: Callable[[float], None]
    ) -> None:
        self._call = call
        self._routers = list(routers)
        self._fault = fault
        self._pause = pause

    def begin(self, for_s: float) -> str:
        """Bring the fault in for so long from now, or let it go on. A router that is away gets it when it is back, and
        the fault is renewed."""
        order = {"fault": self._fault, "for_s": for_s}
        reached = [name for name in self._routers if self._ask(name, "api-fault", order) is not None]
        if not reached:
            raise PlatformError(f"none of the routers answers: {', '.join(self._routers)}")
        return f"{', '.join(reached)} answer '{self._fault['what']}'"

    def known(self) -> None:
        """Raise :class:`InputError` where a router knows no such faults."""
        for name in self._routers:
            self._ask(name, "api-faults", {})

    def look(self, until: Sequence[str] = ("confirmed",), wait_s: float = LOOK_S) -> Effect:
        """What the routers have counted: in one of the states ``until``, or after ``wait_s`` in any."""
        waited_s = 0.0
        while True:
            told = [each for name in self._routers for each in self._ask(name, "api-faults", {}) or ()]
            effect = judge([each for each in told if each["id"] == self._fault["id"]], self._fault["share"])
            if effect.state in until or waited_s >= wait_s:
                return effect
            self._pause(POLL_S)
            waited_s += POLL_S

    def end(self) -> Effect | None:
        """Let the routers answer as they should; what they counted in all, if anything."""
        effect = self.look(("confirmed", "not-confirmed"))  # a request that is to be hit may be under way
        for name in self._routers:
            self._ask(name, "api-fault-lift", [self._fault["id"]])
        return effect if effect.state != "not-confirmed" else None

    def _ask(self, router: str, method: str, params: Any) -> Any:
        """A router's answer; None from one that is away, whose faults end by themselves."""
        try:
            return self._call(router, method, params, CALL_TIMEOUT_S)
        except Exception as error:
            code = getattr(error, "code", "")
            if code == "no-method":
                raise InputError("the cluster's routers are of an older release, which has no API faults") from error
            if code == "invalid":
                raise InputError(str(error)) from error
            return None


def judge(told: Sequence[Mapping[str, Any]], share: float) -> Effect:
    """Whether a fault did what it should, by the routers' counts."""
    matched, chosen, hit = (sum(each[count] for each in told) for count in ("matched", "chosen", "hit"))
    if hit:
        return Effect("confirmed", f"hit {hit} of {counted(matched, 'request')} that it was about")
    if chosen or (1 - share) ** matched < CHANCE:
        return Effect("mismatch", f"hit none of {counted(matched, 'request')} that it was about")
    seen = counted(matched, "request that it is about", "requests that it is about") if matched else "no such request"
    return Effect("not-confirmed", f"hit nothing yet: {seen} came")


class RouterFault:
    """See the module's text."""

    kind = "api-fault"

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        """The routers themselves say whether they know such faults."""
        _with_routers(cluster, {"routers": spec.targets, "fault": {}}, BadRouters.known)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        # An id of its own: what a router counted for an earlier fault by hand must not be taken for this one's.
        return {"routers": list(spec.targets), "fault": fault_in(f"{entry_id}-{secrets.token_hex(4)}", spec)}

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        return _with_routers(cluster, entry.undo, lambda routers: routers.begin(entry.lease_s))

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        return _with_routers(cluster, entry.undo, BadRouters.look)

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        _with_routers(cluster, entry.undo, lambda routers: routers.begin(entry.lease_s))

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        return _with_routers(cluster, entry.undo, BadRouters.end)


def _with_routers(cluster: Cluster, undo: Mapping[str, Any], work: Callable[[BadRouters], Result]) -> Result:
    from cluster.runtime.control import Control

    with Control(cluster.peers, cluster.key, cluster.id) as control:
        return work(BadRouters(control.call, undo["routers"], undo["fault"], time.sleep))
