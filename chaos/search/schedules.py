"""The playbooks of a search. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import yaml

from chaos.engine.records import written
from chaos.playbook import Playbook, TargetSpec
from chaos.playbook.actions import FaultAction
from chaos.playbook.model import Budget
from chaos.systems.external.exploring import Exploring
from chaos.systems.external.file import OwnLoad

METHOD_S, BEFORE_S, AFTER_S, RECOVERY_S = 20.0, 3.0, 3.0, 60.0
SETTLE_S = 20.0
"""The load's users all connect at its start, which may keep it from being steady at first."""
IDLE_S = 3.0
"""The longest time without any fault that a shrunk schedule keeps."""
USERS, RATE_MAX, KEYS = 30, 60.0, 200
"""A load that a laptop bears beside the system, and keys for which a stale read has a chance."""
NO_LIMIT = Budget(az=26, quorum_loss="any", total_loss="any")

Document = dict[str, Any]


class Strike(NamedTuple):
    """A fault of a schedule, with its target set."""

    action: FaultAction
    targets: TargetSpec

    @property
    def for_s(self) -> float:
        return getattr(self.action, "for_", None) or 0.0

    def but(self, **fields: Any) -> Strike:
        return self._replace(action=self.action.model_copy(update=fields))

    def in_words(self) -> str:
        nodes = ", ".join(selector.removeprefix("node=") for selector in self.targets.select)
        words = f"{self.action.action} of {nodes if self.targets.mode == 'all' else self.targets.mode}"
        if self.for_s:
            words += f" for {self.for_s:g} s"
        if self.action.when is not None:
            words += f" when {self.action.when.in_words()}"
        return words


Schedule = Sequence[Strike]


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
    """The texts of the playbooks for one target file. They differ only in their faults."""

    def __init__(self, exploring: Exploring, load: OwnLoad, *, is_private: bool) -> None:
        self._exploring = exploring
        budget = exploring.budget or (NO_LIMIT if is_private else Budget())
        probes = [
            {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"},
            {"name": "serving", "query": "availability", "tolerance": f">= {exploring.availability:g}"},
        ]
        self._frame: Document = {
            "load": _fields_of(exploring.load) if exploring.load else _load_for(load),
            "steady-state-hypothesis": {"settle": SETTLE_S, "within": RECOVERY_S, "probes": probes},
            "safety": {"budget": budget.model_dump(by_alias=True)},
            "report": {"before": BEFORE_S, "after": AFTER_S},
        }

    def random(self) -> str:
        """Each seed makes another schedule of it."""
        method = [{"action": "random-faults", "targets": "all", "for": METHOD_S}]
        return self._text("Random faults", {"all": {"select": "all"}}, method)

    def every_fault(self) -> str | None:
        """Never played. Planning it shows at once which nodes cannot have a fault; cuts are left to their schedules."""
        kinds = [kind for kind in self._exploring.survives if kind.fault.harm() != "cut"]
        targets, method = {}, []
        for number, kind in enumerate(kinds):
            targets[f"set-{number}"] = {"select": kind.select}
            action = {"name": kind.action, "action": kind.action, "targets": f"set-{number}", "with": kind.with_}
            method.append(action | {"optional": True} | ({} if kind.fault.permanent else {"for": 1}))
        return self._text("Every fault", targets, method, safety={"unsafe": True}) if kinds else None

    def of(self, schedule: Schedule, title: str, **fields: Any) -> str:
        targets = {strike.action.targets: _fields_of(strike.targets) for strike in schedule}
        return self._text(title, targets, [_fields_of(strike.action) for strike in schedule], **fields)

    def _text(self, title: str, targets: Document, method: list[Document], **fields: Any) -> str:
        document = {"title": title[:120], **self._frame, **fields, "targets": targets, "method": method}
        return str(yaml.safe_dump(written(document), sort_keys=False, default_flow_style=None, width=120))


def _fields_of(model: Any) -> Document:
    return dict(model.model_dump(by_alias=True, mode="json", exclude_defaults=True))


def _load_for(load: OwnLoad) -> Document:
    if not load.client:
        return {"users": 10} if load.locustfile else {"rate": 10, "users": 10}
    # While every operation runs into its timeout, the users must still send half of the arrivals, or a play is invalid.
    return {"rate": round(min(RATE_MAX, 2 * USERS / load.timeout), 1), "users": USERS, "keys": KEYS}
