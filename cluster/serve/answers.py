"""Per-account API faults for tests. A rule is active before the request that creates it returns.

The rules are those of game days (:mod:`cluster.core.api_faults`), which wait for hits after the injection. A test sends
its requests later, so the effect is verified from the hit counts when the rule is removed.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import msgspec

from blackstart.errors import InputError, PlatformError
from cluster.api.accounts import account_of
from cluster.api.tables import ACCOUNT
from cluster.node.rpc import RpcError

if TYPE_CHECKING:
    from cluster.serve.calls import CallLog
    from cluster.sim.simulation import Simulation

LASTING_S: Final = 600.0
COUNTS: Final = ("matched", "chosen", "hit")


class WantedAnswer(msgspec.Struct, forbid_unknown_fields=True):
    """Which requests get an API fault, and how; see 'Faults of the API' in ``docs/reference/playbooks.md``."""

    what: str
    access_key: str = ""
    """The account to affect; all if empty."""
    tables: list[str] = []
    operations: list[str] = []
    keys: list[str] = []
    share: float = 1.0
    every: int = 1
    attempts: int = 0
    times: int = 0
    seconds: float = 0.0
    nth: int = 0
    """Only the n-th call from now on, counting those of ``access_key`` and ``operations`` at all routers."""


class ActiveAnswers(msgspec.Struct):
    """An active API fault and its request counts so far."""

    id: str
    what: str
    access_key: str
    tables: list[str]
    operations: list[str]
    ends_in_s: float
    """Time until it expires."""
    matched: int
    chosen: int
    hit: int


class UnknownAnswer(InputError):
    """No API fault has that id."""


class BadRequests:
    """Installs, lists and removes API fault rules on all routers of an embedded cluster."""

    def __init__(self, sim: Simulation, routers: list[str], access_key: str, calls: CallLog) -> None:
        """Start with no API fault rules. ``access_key`` is the key of the cluster's own account."""
        self._sim = sim
        self._routers = routers
        self._own = access_key
        self._calls = calls
        self._begun_after: dict[str, int] = {}
        """For each rule with ``nth``, the serial number of the last call before it."""
        self._last = 0
        self._standing: dict[str, tuple[WantedAnswer, dict[str, Any], float]] = {}
        """Rules not yet removed, by id: request, form sent to routers, and expiry time."""

    def begin(self, wanted: WantedAnswer) -> dict[str, Any]:
        """Install an API fault rule on the routers and return its id. Raises :class:`InputError` if invalid."""
        for name in ("attempts", "times", "nth"):
            if getattr(wanted, name) < 0:
                raise InputError(f"'{name}' must be at least 1, or 0 for no limit, not {getattr(wanted, name)}")
        if wanted.nth and (wanted.tables or wanted.keys):
            raise InputError("'nth' counts the calls to all tables", hint="Leave out 'tables' and 'keys'.")
        self._last += 1
        rule = msgspec.to_builtins(wanted)
        del rule["nth"]
        key = rule.pop("access_key")
        account = "" if not key else ACCOUNT if key == self._own else account_of(key)
        fault = {**rule, "id": f"a{self._last}", "seed": str(self._last), "account": account}
        if wanted.nth:
            self._begun_after[fault["id"]] = self._calls.serial
        for router in self._running():
            self._call(router, "api-fault", {"fault": fault, "for_s": LASTING_S})
        self._standing[fault["id"]] = wanted, fault, self._sim.now + LASTING_S
        return {"id": fault["id"]}

    def admits(self, fault_id: str, call: str) -> bool:
        """Whether a rule may affect a call, as far as ``nth`` goes."""
        if fault_id not in self._begun_after:
            return True
        if fault_id not in self._standing:
            return False  # it is being installed or removed
        wanted = self._standing[fault_id][0]
        calls = self._calls.of(wanted.access_key, wanted.operations, self._begun_after[fault_id])
        return len(calls) >= wanted.nth and calls[wanted.nth - 1].id == call

    def renew(self) -> None:
        """Resend the active API fault rules, which a restarted router has lost. Other routers keep their counts."""
        for _, fault, until in self._standing.values():
            for router in self._running() if until > self._sim.now else ():
                with suppress(PlatformError):  # it is still starting
                    self._call(router, "api-fault", {"fault": fault, "for_s": until - self._sim.now})

    def end(self, fault_id: str) -> dict[str, Any]:
        """Remove an API fault rule and return its request counts. Raises :class:`UnknownAnswer`."""
        if self._standing.pop(fault_id, None) is None:
            hint = f"Active: {', '.join(self._standing) or 'none'}."
            raise UnknownAnswer(f"there is no API fault {fault_id}", hint=hint)
        counts = self._counts("api-fault-lift", [fault_id])[fault_id]
        self._begun_after.pop(fault_id, None)
        return {"id": fault_id, **counts}

    def end_all(self) -> list[dict[str, Any]]:
        """Remove all API fault rules, newest first, and return their request counts."""
        return [self.end(fault_id) for fault_id in reversed(list(self._standing))]

    def in_force(self) -> list[ActiveAnswers]:
        """The API fault rules that have not expired, with their request counts, oldest first."""
        now, counts = self._sim.now, self._counts("api-faults", None) if self._standing else {}
        return [
            ActiveAnswers(
                fault_id, wanted.what, wanted.access_key, wanted.tables, wanted.operations, round(until - now, 3),
                **counts[fault_id],
            )
            for fault_id, (wanted, _, until) in self._standing.items()
            if until > now
        ]  # fmt: skip

    def _counts(self, method: str, params: Any) -> defaultdict[str, dict[str, int]]:
        """Sum each API fault rule's request counts over the routers. A router loses its counts when it restarts."""
        found: defaultdict[str, dict[str, int]] = defaultdict(lambda: dict.fromkeys(COUNTS, 0))
        for router in self._running():
            for told in self._call(router, method, params):
                for count in COUNTS:
                    found[told["id"]][count] += told[count]
        return found

    def _running(self) -> list[str]:
        return [name for name in self._routers if self._sim.nodes[name].state == "running"]

    def _call(self, router: str, method: str, params: Any) -> Any:
        try:
            return self._sim.call(router, method, params)
        except RpcError as error:
            if error.code == "invalid":
                raise InputError(str(error.detail)) from error
            raise PlatformError(f"{router}: {error}") from error
