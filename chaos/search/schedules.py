"""Generates the playbooks that a search plays, each from a schedule: a list of timed faults. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import yaml

from blackstart._shared.documents.units import format_duration
from chaos.engine.records import written
from chaos.playbook import Playbook, TargetSpec
from chaos.playbook.actions import FaultAction, lasts_until_new_leader
from chaos.playbook.model import Budget
from chaos.systems.exploring import Exploring
from chaos.systems.file import OwnLoad

BEFORE_S, AFTER_S, RECOVERY_S = 3.0, 3.0, 60.0
BURSTS, BURST_S, LONGEST_S = 2, 12.0, 8.0
"""Random faults overlap, so they come in bursts."""
REST_S = 4.0
"""Without a fault, for the clients to get answers."""
FAILOVER_MAX_S = 120.0
"""A role that has no new leader after so long has broken its promise."""
SETTLE_S = 20.0
"""The load's users all connect at its start, which may keep it from being steady at first."""
IDLE_S = 3.0
"""The longest time without any fault that a shrunk schedule keeps."""
USERS, RATE_MAX, KEYS = 30, 60.0, 200
"""A load that a laptop bears beside the system, and keys for which a stale read has a chance."""
NO_LIMIT = Budget(az=26, quorum_loss="any", total_loss="any")

Document = dict[str, Any]


class Strike(NamedTuple):
    """One timed fault in a search's schedule, with the set of nodes that it is aimed at."""

    action: FaultAction
    targets: TargetSpec

    @property
    def for_s(self) -> float:
        return getattr(self.action, "for_", None) or 0.0

    def but(self, **fields: Any) -> Strike:
        return self._replace(action=self.action.model_copy(update=fields))

    def in_words(self) -> str:
        nodes = ", ".join(selector.removeprefix("node=") for selector in self.targets.select)
        aim = nodes if self.targets.mode == "all" else self.targets.mode
        words = f"{self.action.action}{variant_of(self.action)} of {aim}"
        if lasts_until_new_leader(self.action):
            words += " until another node leads"
        elif self.for_s:
            words += f" for {self.for_s:g} s"
        if self.action.when is not None:
            words += f" when {self.action.when.in_words()}"
        return words


Schedule = Sequence[Strike]


def in_words(schedule: Schedule) -> str:
    """A fault that is repeated, each time a little longer or not, is named once."""
    first, *others = schedule
    aims = {(strike.action.action, variant_of(strike.action), strike.targets.model_dump_json()) for strike in schedule}
    if len(others) > 1 and len(aims) == 1:
        return f"{first.in_words()}, {len(schedule)} times"
    return "; ".join(strike.in_words() for strike in schedule)


def variant_of(action: FaultAction) -> str:
    """The options that tell faults of one kind apart, unless they have their defaults: `` (inbound)``."""
    options = action.with_.model_dump(include={"cut", "direction", "by", "older"}, exclude_defaults=True)
    words = [_option_in_words(name, value) for name, value in options.items()]
    return f" ({', '.join(words)})" if words else ""


def _option_in_words(name: str, value: Any) -> str:
    if name == "older":
        return f"{format_duration(value)} older"
    return format_duration(value) if name == "by" else str(value)


def schedule_of(playbook: Playbook) -> list[Strike]:
    faults = [action for action in playbook.method if isinstance(action, FaultAction)]
    return [Strike(action, playbook.targets[action.targets]) for action in faults]


def without_idle_time(schedule: Schedule) -> list[Strike]:
    """The schedule from 0 on, with short pauses at most."""
    moved = []
    saved_s, busy_until_s = 0.0, -IDLE_S
    for strike in sorted(schedule, key=lambda strike: strike.action.at):
        at_s = min(strike.action.at - saved_s, busy_until_s + IDLE_S)
        saved_s = strike.action.at - at_s
        busy_until_s = max(busy_until_s, at_s + strike.for_s)
        moved.append(strike.but(at=round(at_s, 1)))
    return moved


class Playbooks:
    """Generates the texts of a search's playbooks for one target file. They differ only in their faults."""

    def __init__(self, exploring: Exploring, load: OwnLoad, *, is_private: bool) -> None:
        self._exploring = exploring
        self.longest_s = exploring.longest
        budget = exploring.budget or (NO_LIMIT if is_private else Budget())
        probes = [
            {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"},
            {"name": "serving", "query": "route-availability", "tolerance": f">= {exploring.availability:g}"},
        ]
        self._frame: Document = {
            "load": _fields_of(exploring.load) if exploring.load else _load_for(load),
            "steady-state-hypothesis": {"settle": SETTLE_S, "within": RECOVERY_S, "probes": probes},
            "safety": {"budget": budget.model_dump(by_alias=True)},
            "report": {"before": BEFORE_S, "after": AFTER_S},
        }

    def random(self, outlasting_s: float = 0.0) -> str:
        """Each seed makes another schedule of it. A fault of ``outlasting_s`` outlasts a failover."""
        longest_s = self.longest_s or max(LONGEST_S, outlasting_s)
        burst_s = max(BURST_S, longest_s + REST_S)
        options: list[Document] = [{}] * BURSTS
        if any(kind.loses_data for kind in self._exploring.survives):
            # No fault may follow a loss of data, so only the last burst draws one.
            others = [_fields_of(kind) for kind in self._exploring.survives if not kind.loses_data]
            options = [{"faults": others}, {}] if others else [{}]
        method = []
        for number, more in enumerate(options):
            burst = {"name": f"burst {number + 1}", "action": "random-faults", "targets": "all"}
            timing = {"at": number * (burst_s + REST_S), "for": burst_s}
            method.append(burst | timing | {"with": {"longest": longest_s, **more}})
        return self._text("Random faults", {"all": {"select": "all"}}, method)

    def every_fault(self) -> str | None:
        """Never played. Planning it shows at once which nodes cannot have a fault; cuts are left to their schedules."""
        kinds = [kind for kind in self._exploring.survives if kind.fault.harm() != "cut"]
        targets, method = {}, []
        for number, kind in enumerate(kinds):
            targets[f"set-{number}"] = {"select": kind.select}
            action = {"name": kind.action, "action": kind.action, "targets": f"set-{number}", "with": kind.with_}
            method.append(action | {"optional": True} | ({"for": 1} if kind.fault.has_duration() else {}))
        return self._text("Every fault", targets, method, safety={"unsafe": True}) if kinds else None

    def of(self, schedule: Schedule, title: str, **fields: Any) -> str:
        targets = {strike.action.targets: _fields_of(strike.targets) for strike in schedule}
        if any(lasts_until_new_leader(strike.action) and strike.for_s >= FAILOVER_MAX_S for strike in schedule):
            fields["expect"] = {"failover": True}
        return self._text(title, targets, [_fields_of(strike.action) for strike in schedule], **fields)

    def _text(self, title: str, targets: Document, method: list[Document], **fields: Any) -> str:
        document = {
            "title": title[:120],
            "description": None,
            **self._frame,
            **fields,
            "targets": targets,
            "method": method,
        }
        return str(yaml.safe_dump(written(document), sort_keys=False, default_flow_style=None, width=120))


def _fields_of(model: Any) -> Document:
    return dict(model.model_dump(by_alias=True, mode="json", exclude_defaults=True))


def _load_for(load: OwnLoad) -> Document:
    if not load.client:
        return {"users": 10} if load.locustfile else {"rate": 10, "users": 10}
    # While every operation runs into its timeout, the users must still send half of the arrivals, or a play is invalid.
    return {"rate": round(min(RATE_MAX, 2 * USERS / load.timeout), 1), "users": USERS, "keys": KEYS}
