"""Converts a playbook's surges for the load drivers, and validates them against its tables."""

from __future__ import annotations

from collections.abc import Iterator

from blackstart._shared.documents.problems import suggest
from blackstart._shared.documents.tree import Document
from chaos.playbook.actions import SurgeAction
from chaos.playbook.model import LoadSpec, Playbook, method_end
from loadgen.profiles import PROFILES
from loadgen.surges import EVERYWHERE, Surge, is_within


def surges_of(playbook: Playbook) -> list[Surge]:
    """Build the schedule of traffic surges for the load drivers, which start ``report.before`` ahead of actions."""
    found, before_s = [], playbook.report.before
    for number, action in enumerate(playbook.method, 1):
        if isinstance(action, SurgeAction):
            it, start_s = action.with_, before_s + action.at
            name, span = action.name or f"surge {number}", _span(action, playbook.load)
            end_s = start_s + action.for_
            found.append(Surge(name, it.table, it.profile, it.distribution, it.rate, start_s, end_s, it.ramp, span))
    return found


def _span(action: SurgeAction, load: LoadSpec) -> tuple[float, float]:
    chosen, partitions = action.with_.partition, load.tables[action.with_.table].partitions
    return EVERYWHERE if chosen is None else ((chosen - 1) / partitions, chosen / partitions)


def surge_problems(playbook: Playbook, document: Document) -> Iterator[str]:
    """Report surges and expectations that name a nonexistent table, partition or time."""
    load, names = playbook.load, set()
    for index, action in enumerate(playbook.method):
        if not isinstance(action, SurgeAction):
            continue
        it, place = action.with_, ("method", index, "with")
        if action.name and action.name in names:
            yield f"{document.where(('method', index, 'name'))}: another surge has this name"
        names.add(action.name)
        if it.table not in load.tables:
            yield f"{document.where((*place, 'table'))}: {_no_table(it.table, load)}"
        elif (it.partition or 0) > (partitions := load.tables[it.table].partitions):
            yield f"{document.where((*place, 'partition'))}: the table '{it.table}' has only {partitions}"
        elif not any(is_within(key, _span(action, load)) for key in range(load.keys)):
            yield f"{document.where((*place, 'partition'))}: none of the load's keys lies there; raise load.keys"
    for index, promise in enumerate(playbook.expect.throttled):
        if promise.table not in load.tables:
            yield f"{document.where(('expect', 'throttled', index, 'table'))}: {_no_table(promise.table, load)}"
        if promise.from_ >= method_end(playbook.method) + playbook.report.after:
            yield f"{document.where(('expect', 'throttled', index, 'from'))}: the load has ended by then"
    if playbook.verify.fair_share == "all" and (load.provisioned is None or PROFILES[load.profile].workload):
        yield f"{document.where(('verify', 'fair-share'))}: needs load.provisioned, and a profile without transactions"


def _no_table(name: str, load: LoadSpec) -> str:
    return f"no table named '{name}' in load.neighbours{suggest(name, list(load.tables))}"
