"""Restarting canaries: the restart command, and cleanup after a watch file's endpoints change."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import typer

from blackstart.errors import InputError
from canaries.monitor.canary_run import CanaryRun, MonitorTarget, remember, unfinished
from canaries.notify.file import NotifyFile
from canaries.notify.notifier import Notifier
from chaos.commands.terminal import console
from chaos.commands.watching.notify import report
from reports.rundir import RunDir

ONCE: Final = ("seconds", "yes", "force")
"""Options that hold for one start only."""
CHANGED: Final = "the watch file names other endpoints now; what still fails will fire again"


def command_of(context: typer.Context, cluster: str | None) -> str:
    """The command that restarts these canaries from any directory. It contains no secrets."""
    given, words = {**context.params, "cluster": cluster}, ["blackstart", "canaries"]
    for option in context.command.params:
        value = given.get(option.name or "")
        if option.name in ONCE or value is None or str(value) == str(option.default):
            continue
        if option.name == "endpoint":
            words += [word for url in value for word in (option.opts[0], re.sub(r"\?.*", "?QUERY", url))]
        else:
            words += [option.opts[0]] if value is True else [option.opts[0], str(value)]
    return f"cd {shlex.quote(str(Path.cwd()))} && {shlex.join(words)}"


def take_leave(canary_run: CanaryRun, receivers: NotifyFile | None) -> None:
    """Report the watch file's previous endpoints, and clear their orphaned alarms."""
    say = partial(console().print, style="yellow", markup=False, soft_wrap=True)
    for run, before in _earlier(canary_run):
        if canary_run.first:
            say(f"the endpoints have changed, so history and budgets start over; those of {before.name}: {run.path}")
        on = [event["name"] for event in unfinished(remember(run.events)) if event["event"] == "alarm"]
        if on and receivers is None:
            say(f"alarms left on at {before.name}: {', '.join(on)}; a start with --notify ends them")
        elif on and receivers is not None and _end_alarms(before, run.path.parent, receivers):
            say(f"alarms ended at {before.name}: {', '.join(on)}; {CHANGED}")


def _earlier(canary_run: CanaryRun) -> Iterator[tuple[RunDir, MonitorTarget]]:
    watched = canary_run.watched
    if not (file := watched.plan.extra.get("watch_file")):
        return
    paths = sorted(canary_run.run.path.parent.glob("*-canaries-endpoints-*"))
    for its_id, path in {path.name.partition("-canaries-")[2]: path for path in paths}.items():
        try:
            run = RunDir.open(path)
            plan = run.read_plan()
        except Exception:
            continue  # a damaged directory must not prevent monitoring
        if its_id != watched.id and plan.extra.get("watch_file") == file:
            yield run, replace(watched, id=its_id, name=plan.extra["watched"], plan=plan)


def _end_alarms(before: MonitorTarget, out: Path, receivers: NotifyFile) -> bool:
    try:
        old = CanaryRun(before, out)
    except InputError:
        return False  # its canaries still run
    try:
        for name in sorted(old.firing):
            old.emit("alarm", name=name, state="cleared", why=CHANGED)
        old.listener = notifier = Notifier(receivers, before.name, 0.0, partial(report, old), watching=False)
        notifier.resume(remember(old.run.events))
        notifier.start()
    finally:
        old.close("completed")
    return True
