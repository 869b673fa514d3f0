"""Prints an audit's plan, progress and result on the terminal."""

from __future__ import annotations

import json
import math
import textwrap
from collections.abc import Sequence

from rich.console import Console
from rich.table import Table
from rich.text import Text

from blackstart._shared.command_line.terminal import console
from blackstart._shared.phrases import counted, span
from blackstart._shared.processors import usable_cores
from chaos.audit.auditing.copies import Fit
from chaos.audit.auditing.forecast import forecast, usual_fit
from chaos.audit.auditing.queue import Queue
from chaos.audit.auditing.whole import Limits
from chaos.audit.copy import labels
from chaos.audit.load import entries
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.model.stores import kind_by_image
from chaos.audit.planning.series import Experiment, impossible, selected, series, unmatched
from chaos.commands.compose.options import Subject
from chaos.commands.show import COLOURS
from loadgen.urls import routes_of
from reports.judges.audit import KINDS, Audit, Finding, ServiceInfo, Untested
from reports.render.audit import notes, render

ESTIMATED = "This is read from the Compose file. The audit goes by the ports, connections and files that it sees."
UNMATCHED = "matches no experiment of this plan. Unless the running copy shows one, the audit will refuse it."


def _print(out: Console, text: str, style: str = "") -> None:
    """Print text that may come from a container, and so is no markup."""
    out.print(Text(text, style), soft_wrap=True)


def plan(subject: Subject, layout: Layout, only: Sequence[str], limits: Limits, *, as_json: bool) -> None:
    experiments = selected(series(layout), only, layout)
    for pattern in unmatched(experiments, only):
        _print(console(), f"warning: --only {pattern} {UNMATCHED}", "yellow")
    reasons = impossible(layout.rehearsals, layout.traffic, is_found=False)
    for experiment in reasons.keys() & experiments:
        _print(console(), f"warning: {experiment.name} cannot be played: {reasons[experiment]}", "yellow")
        experiments.remove(experiment)
    fit = _expected_fit(subject, layout, limits, len(experiments))
    total_s, copies, planned = forecast(experiments, layout, limits.timeout_s, fit)
    project = subject.project
    copied = _copied(subject)
    routes = list(routes_of(list(layout.traffic.urls)))
    journeys = list(layout.traffic.journeys)
    left_out = [one.why for one in subject.left_out]
    if as_json:
        about = {"schema": 1, "project": project.name, "services": list(project.services), "copied": copied}
        about |= {"left_out": left_out, "routes": routes, "journeys": journeys}
        listed = [{"name": one.name, "title": one.title, "seconds": seconds} for one, seconds in planned.items()]
        print(json.dumps(about | {"experiments": listed, "copies": copies, "seconds": total_s}))
        return
    print(f"A private copy of {project.name}: {', '.join(project.services)}")
    for why in left_out:
        print(f"  {why}")
    print(f"  volumes: new and empty; bind mounts to copy: {', '.join(copied) or 'none'}")
    if emptied := labels.emptied_directories(project):
        print(f"  without their content: {', '.join(emptied)}")
    for name in project.services:
        if labels.first_start_command(project, name):
            print(f"  {name} has a command for its first start")
        if (timeout_s := labels.start_timeout_s(project, name)) != labels.START_S:
            print(f"  {name} may take {span(timeout_s)} to start")
    for name, owner in project.sidecars().items():
        print(f"  {name} shares the network of {owner}, and gets no faults of its own")
    print(f"  it can reach: {', '.join(['itself', *subject.allowed])}")
    print(f"  load: {_load(subject, layout.traffic)}")
    width = max((len(experiment.name) for experiment in planned), default=0)
    for experiment, seconds in planned.items():
        print(f"  {seconds:3.0f} s  {experiment.name:{width}}  {experiment.title}")
    minutes = counted(max(1, round(total_s / 60)), "minute")
    where = "one copy" if copies == 1 else f"{copies} copies"
    print(f"{counted(len(planned), 'experiment')}, about {minutes} on {where}, and a minute more for each finding.")
    if limits.budget_s < total_s:
        print("With --budget, they are played in this order for as long as it lasts.")
    print(ESTIMATED)


def _expected_fit(subject: Subject, layout: Layout, limits: Limits, experiments: int) -> Fit:
    if limits.copies or subject.allowed:
        return Fit(limits.copies or 1, limits.copies or 1)
    return usual_fit(layout, usable_cores()).for_only(experiments)


def _copied(subject: Subject) -> list[str]:
    sources = set()
    for service in subject.project.services.values():
        for mount in service["volumes"]:
            if mount["type"] == "bind" and not mount.get("read_only"):
                sources.add(mount["source"])
    return sorted(sources)


def _load(subject: Subject, traffic: Traffic) -> str:
    """The load, in words."""
    if traffic.locustfile:
        return traffic.locustfile
    parts = [*routes_of(list(traffic.urls)), *traffic.journeys]
    published = entries.published(subject.project)
    places = {f"{name}:{inside}" for port, (name, inside) in traffic.ports.items() if port not in published}
    if traffic.urls:
        return ", ".join(parts) + (f", to {', '.join(sorted(places))}" if places else "")
    places |= {f"localhost:{port}" for port, (name, _) in published.items() if not _is_store(subject, name)}
    with_ports = {name for name, _ in published.values()}
    for entry in entries.proxied(subject.project):
        if entry.service not in with_ports:
            places.add(f"{entry.service}:{entry.port}" if entry.port else entry.service)
    places = places or {f"{name}:{port}" for name, port in entries.unpublished(subject.project)}
    where = ", ".join(sorted(places)) or "any port that speaks HTTP"
    return ", ".join([*parts, f"the routes that the audit finds at {where}"])


def _is_store(subject: Subject, name: str) -> bool:
    return bool(kind_by_image(subject.project.services[name].get("image", "")))


def discovered(audit: Audit) -> None:
    stores = [_store(service) for service in audit.services if service.store]
    calls = [f"{caller} -> {name}" for caller, name in audit.dependencies]
    for title, parts in {"data stores": stores, "dependencies": calls, "routes": list(audit.routes)}.items():
        _print(console(), f"{title}: {', '.join(parts) or 'none'}")
    for control in audit.controls:
        if control.noticed_by:
            _print(console(), control.clause)
    for untested in audit.gaps():
        gap(untested)


def gap(untested: Untested) -> None:
    _print(console(), f"warning: {untested.why}", "yellow")


def _store(service: ServiceInfo) -> str:
    purpose = "a cache" if service.cache else service.purpose.partition(",")[0]
    return f"{service.name} ({', '.join(filter(None, [service.store, purpose]))})"


def progress(experiment: Experiment, queue: Queue, copies: int) -> None:
    minutes = max(1, math.ceil(queue.left_s(copies) / 60))
    _print(console(), f"[{queue.total - len(queue.left)} of {queue.total}, about {minutes} min left] {experiment.name}")


def finding(found: Finding, out: Console) -> None:
    heading = Text(f"{KINDS[found.kind]} [{found.id}]", "bold red")
    if found.accepted:
        heading = Text(f"{heading} (accepted)", "bold")
    remedy = f"Usual remedy: {found.remedy}" if found.remedy else ""
    others = f"Also seen in {', '.join(found.experiments[1:])}, whose logs may differ." if found.experiments[1:] else ""
    body = "\n".join(filter(None, [found.what, found.evidence, remedy, others]))
    out.print(heading, Text(textwrap.indent(body, "  ")), sep="\n", soft_wrap=True)  # at once: other copies print too


def result(audit: Audit, out: Console) -> None:
    titles, rows = notes.matrix(audit)
    table = Table(box=None, padding=(0, 2, 0, 0), header_style="dim")
    for title in titles:
        table.add_column(Text(title), overflow="fold")
    for row in rows:
        table.add_row(*map(Text, row))
    if rows and 14 * len(titles) <= out.width:  # else it is readable only in the report
        out.print("", table)
    for title, lines in notes.notes(audit):
        _print(out, f"\n{title}", "bold")
        _print(out, textwrap.indent("\n".join(lines), "  "))
    for it in audit.findings:
        out.print()
        finding(it, out)
        _print(out, f"  To repeat it: {audit.repeat(it)}", "dim")
        if not it.accepted:
            _print(out, "\n    ".join(["  To accept it, put in the file for --accept:", *it.labels]), "dim")
    _print(out, f"\n{audit.verdict.upper()}  {audit.headline}", f"bold {COLOURS.get(audit.verdict, 'yellow')}")
    _print(out, f"report: {audit.directory}/{render.PAGE}")
