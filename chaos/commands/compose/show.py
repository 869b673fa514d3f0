"""An audit's plan, progress and result on the terminal."""

from __future__ import annotations

import json
import math
import textwrap
from collections.abc import Sequence

from rich.console import Console
from rich.table import Table
from rich.text import Text

from chaos.audit.model import Layout
from chaos.audit.playbooks import duration_s
from chaos.audit.series import Experiment, series
from chaos.commands.compose.options import Subject
from chaos.commands.show import COLOURS
from chaos.commands.terminal import console
from loadgen.custom.urls import routes_of
from reports.audit import render
from reports.audit.result import KINDS, Audit, Finding
from reports.phrases import counted

ESTIMATED = "This is read from image names and depends_on. The audit goes by the ports and connections that it sees."


def _print(out: Console, text: str, style: str = "") -> None:
    """Print text that may come from a container, and so is no markup."""
    out.print(Text(text, style), soft_wrap=True)


def plan(subject: Subject, layout: Layout, only: Sequence[str], timeout_s: float, *, as_json: bool) -> None:
    planned = {it: duration_s(it, layout, timeout_s) for it in series(layout) if not only or any(map(it.matches, only))}
    project, total_s = subject.project, sum(planned.values())
    mounts = [it for service in project.services.values() for it in service["volumes"]]
    copied = sorted({it["source"] for it in mounts if it["type"] == "bind" and not it.get("read_only")})
    routes = list(routes_of(list(layout.traffic.urls)))
    journeys = list(layout.traffic.journeys)
    if as_json:
        experiments = [{"name": it.name, "title": it.title, "seconds": seconds} for it, seconds in planned.items()]
        about = {"schema": 1, "project": project.name, "services": list(project.services), "copied": copied}
        print(
            json.dumps(about | {"routes": routes, "journeys": journeys, "experiments": experiments, "seconds": total_s})
        )
        return
    print(f"A private copy of {project.name}: {', '.join(project.services)}")
    print(f"  volumes: new and empty; bind mounts to copy: {', '.join(copied) or 'none'}")
    print(f"  it can reach: {', '.join(['itself', *subject.allowed])}")
    print(f"  load: {layout.traffic.locustfile or ', '.join(routes + journeys) or 'GET / on each published HTTP port'}")
    for it, seconds in planned.items():
        print(f"  {seconds:3.0f} s  {it.name:{max(len(it.name) for it in planned)}}  {it.title}")
    length = f"{counted(len(planned), 'experiment')}, about {counted(math.ceil(total_s / 60), 'minute')}"
    print(f"{length}, and one or two more for each finding.\n{ESTIMATED}")


def discovered(audit: Audit) -> None:
    stores = [f"{it.name} ({it.store}{', a cache' * it.cache})" for it in audit.services if it.store]
    calls = [f"{caller} -> {name}" for caller, name in audit.dependencies]
    for title, parts in {"data stores": stores, "dependencies": calls, "routes": list(audit.routes)}.items():
        _print(console(), f"{title}: {', '.join(parts) or 'none'}")
    for it in audit.gaps():
        _print(console(), f"warning: {it.why}", "yellow")


def progress(experiments: Sequence[Experiment], number: int, layout: Layout, timeout_s: float) -> None:
    minutes = math.ceil(sum(duration_s(it, layout, timeout_s) for it in experiments[number:]) / 60)
    _print(console(), f"[{number + 1} of {len(experiments)}, about {minutes} min left] {experiments[number].name}")


def finding(it: Finding, out: Console) -> None:
    _print(out, f"{KINDS[it.kind]} [{it.id}]{' (accepted)' * it.accepted}", "bold" if it.accepted else "bold red")
    _print(out, textwrap.indent(f"{it.what}\n{it.detail}".rstrip(), "  "))


def result(audit: Audit, out: Console) -> None:
    titles, rows = render.matrix(audit)
    table = Table(box=None, padding=(0, 2, 0, 0), header_style="dim")
    for title in titles:
        table.add_column(Text(title), overflow="fold")
    for row in rows:
        table.add_row(*map(Text, row))
    if rows and 14 * len(titles) <= out.width:  # else it is readable only in the report
        out.print("", table)
    for title, lines in render.notes(audit):
        _print(out, f"\n{title}", "bold")
        _print(out, textwrap.indent("\n".join(lines), "  "))
    for it in audit.findings:
        out.print()
        finding(it, out)
        _print(out, f"  To repeat it: {audit.repeat(it)}", "dim")
    _print(out, f"\n{audit.verdict.upper()}  {audit.headline}", f"bold {COLOURS.get(audit.verdict, 'yellow')}")
    _print(out, f"report: {audit.directory}/{render.PAGE}")
