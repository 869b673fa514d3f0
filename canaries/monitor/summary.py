"""Prints the summary of availability and alarms with which ``blackstart canaries`` ends, as text or JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict

from blackstart._shared.phrases import shortened
from canaries.alarms.trouble import reads_only_mark
from canaries.model.counts import Requests
from canaries.monitor.display import ROWS_MAX, phases_table, shown
from canaries.monitor.loop import MonitorLoop


def summary(watch: MonitorLoop, *, as_json: bool) -> None:
    run, fleet, overview = watch.canary_run.run.path, watch.fleet, watch.overview
    assert overview is not None
    share = watch.good / watch.probes if watch.probes else None
    cpu: Mapping[str, float] = {az: end["cpu_s"] for az, end in sorted(fleet.finished.items())}
    if as_json:
        changes = [{"name": c.name, "state": c.state, "az": c.zone} for c in watch.changes]
        result = {"schema": 1, "run": str(run), "probes": watch.probes, "good": watch.good, "availability": share}
        more: dict[str, object] = {
            "phases_ms": overview.phases.medians(),
            "budgets": [asdict(budget) for budget in watch.accounts.budgets],
        }
        more |= {"warnings": watch.warnings, "read_only": watch.read_only}
        more["sources"] = {name: requests.by_result for name, requests in overview.served.items()}
        print(json.dumps({**result, "alarms": changes, "refused": watch.trouble.refused, "cpu_s": cpu, **more}))
        return
    if medians := overview.phases.medians():
        watch.terminal.console.print(phases_table(medians))
    for text in watch.accounts.lines():
        watch.terminal.console.print(text, highlight=False, markup=False, soft_wrap=True)
    errors = [(name, error) for name, error in sorted(watch.trouble.errors.items()) if name in watch.board.services]
    for name, error in errors[:ROWS_MAX]:
        watch.terminal.console.print(
            f"endpoint {name}: the last error: {error}", highlight=False, markup=False, soft_wrap=True
        )
    if firing := sorted(watch.board.firing()):
        watch.terminal.console.print(
            f"still firing: {shortened(firing)}", style="bold red", markup=False, soft_wrap=True
        )
    said = f"{shown(share)} good"
    if any(requests.server_error for requests in overview.served.values()):
        said = f"{watch.probes - watch.good} failed"  # "100 % good" would be taken for the verdict
    if refused := watch.trouble.refused:
        refusals = ", ".join(sorted(set(watch.trouble.refusals.values())))
        said = f"{refused} refused or throttled ({refusals}), availability {shown(share)}"
    kept = "those for which the disk had room are" if watch.canary_run.backlog.has_failed else "every one is"
    if watch.probes:
        print(f"{watch.probes} probes, {said}{reads_only_mark(watch.read_only)}; {kept} recorded in {run}")
    else:
        records = "the records for which the disk had room" if watch.canary_run.backlog.has_failed else "the records"
        print(f"nothing was probed; {records} are in {run}")
    for name, requests in overview.served.items():
        print(f"source {name}: {_fate_of(requests)}")


def _fate_of(requests: Requests) -> str:
    if not requests.total:
        return "no request of a customer was counted"
    failed = f"{requests.server_error:,.0f} of {requests.total:,.0f} requests of customers failed"
    return f"{failed}, availability {shown(requests.availability)}"
