"""``blackstart audit``: breaks a private copy of a Compose project, to find what hangs, stays down or loses data."""

from __future__ import annotations

import math
import re
import secrets
import shlex
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.documents.source import read_text
from blackstart._shared.documents.units import format_duration
from blackstart._shared.phrases import listed
from blackstart.errors import InputError
from chaos.audit.auditing.queue import Queue
from chaos.audit.auditing.whole import TIMEOUT_S, Display, Limits, WholeAudit
from chaos.audit.discovery.expectation import expected
from chaos.audit.docker.bind_mounts import check_readable_mounts
from chaos.audit.model.layout import Traffic
from chaos.audit.model.rehearsals import Rehearsals, read_backup
from chaos.audit.planning.series import Experiment, refuse_inconceivable
from chaos.audit.rehearsals.remains import remains_of
from chaos.commands.compose import show
from chaos.commands.compose.flags import Allowed, Files, Journeys, Profiles, Skipped
from chaos.commands.compose.options import (
    FollowLinks,
    GenerateWrites,
    Locustfile,
    OpenApi,
    Recovery,
    Subject,
    Urls,
    split,
)
from chaos.commands.compose.private_copy import rehearsals_in
from chaos.commands.new_files import make_directory
from chaos.commands.operating.cpu_weight import CpuWeight
from chaos.commands.progress import never_silent
from chaos.commands.run import finish, play
from chaos.engine.system import RunOptions
from chaos.faults.fields import duration
from chaos.playbook import find
from reports.judges.alerts.selector import selector_of
from reports.judges.audit import ALERT_WITHIN_S, KINDS, Audit, Untested
from reports.render.audit import render

ALERT_WITHIN = format_duration(ALERT_WITHIN_S)
LABEL = rf"({'|'.join(KINDS)}|untested):[^\s,;]+"
"""What the file for ``--accept`` has on each line."""

Accept = Annotated[Path | None, typer.Option(metavar="FILE", help="Ids of accepted findings and gaps, one a line.")]
Budget = Annotated[str | None, typer.Option(help="Play only the most valuable experiments that fit, such as 5m.")]
Copies = Annotated[
    int | None, typer.Option(min=1, max=16, help="Copies that play side by side; by default, as many as fit.")
]
RequireAlerts = Annotated[
    bool,
    typer.Option("--require-alerts", help="Harm that no alert of the project's Prometheus notices is a finding."),
]
Pages = Annotated[
    str, typer.Option(metavar="LABELS", help="""The alerts that page somebody, such as '{severity="page"}'.""")
]
AlertWithin = Annotated[
    str, typer.Option(help="A pending alert that would fire later than this has not noticed the harm.")
]
Backup = Annotated[
    Path | None,
    typer.Option(metavar="FILE", help="Rehearse a restore, with the backup and restore steps of this file."),
]
Older = Annotated[
    str, typer.Option("--from", metavar="REF", help="Rehearse an upgrade from this git reference or Compose file.")
]
Surge = Annotated[bool, typer.Option("--surge", help="See whether the project recovers from a surge of its load.")]

app = typer.Typer(add_completion=False)


@app.command()
def audit(
    files: Files = None,
    urls: Urls = None,
    openapi: OpenApi = None,
    locustfile: Locustfile = None,
    journeys: Journeys = None,
    generate: GenerateWrites = None,
    follow: FollowLinks = None,
    profiles: Profiles = None,
    skipped: Skipped = None,
    allowed: Allowed = None,
    only: Annotated[list[str] | None, typer.Option(help="A fault, service or experiment to play; repeatable.")] = None,
    accept: Accept = None,
    timeout: Annotated[str, typer.Option(help="A request hangs if it is unanswered for so long.")] = f"{TIMEOUT_S:g}s",
    recovery: Recovery = None,
    budget: Budget = None,
    copies: Copies = None,
    cpu_weight: CpuWeight = None,
    backup: Backup = None,
    older: Older = "",
    surge: Surge = False,
    require_alerts: RequireAlerts = False,
    pages: Pages = "",
    alert_within: AlertWithin = ALERT_WITHIN,
    playbook: Annotated[str | None, typer.Option("--play", help="Play this playbook instead of the series.")] = None,
    targets: Annotated[Path | None, typer.Option(metavar="FILE", help="The target file for --play.")] = None,
    out: Annotated[Path, typer.Option(help="Where the audit's directory goes.")] = Path("runs"),
    dry: Annotated[bool, typer.Option("--dry-run", "--dry", help="Print the plan; nothing is started.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print audit.json on stdout.")] = False,
    as_markdown: Annotated[bool, typer.Option("--markdown", help="Print a summary in Markdown on stdout.")] = False,
) -> None:
    """Break a private copy of a Compose project, and report what hangs, stays down or loses data.

    Your running project and its data are never touched.
    """
    limits = _limits(timeout, recovery, budget, copies)._replace(requires_alerts=require_alerts)
    alert_within_s = _seconds("--alert-within", alert_within, 1, 86400, "m")
    _check_selector(pages)
    if as_markdown and (as_json or dry):
        raise InputError("--markdown cannot go with --json or --dry-run")
    rehearsals = Rehearsals(read_backup(backup) if backup else None, older, surge)
    of_a_series = (urls, openapi, locustfile, journeys, only, accept, budget, copies, dry, as_markdown, *rehearsals)
    if bool(playbook) != bool(targets) or (playbook and any(of_a_series)):
        raise InputError("--play and --targets go together, and their files decide the load and the faults")
    accepted, only = _accepted(accept) if accept else [], split(only)
    rehearsed = rehearsals_in(playbook, ()) if playbook else rehearsals
    subject = Subject(files, profiles, skipped, allowed, rehearsed, cpu_weight)
    traffic, gaps = subject.traffic(urls, openapi, locustfile, journeys, generate, follow)
    refuse_inconceivable(list(subject.project.services), only, rehearsals)
    _check_rehearsals(subject, rehearsals, may_have_journeys=bool(traffic.journeys or openapi))
    if dry:
        _show_plan(subject, traffic, only, limits, as_json=as_json)
        return
    subject.leave_to_a_controller(out)
    if playbook and targets:
        _play_one(subject, playbook, targets, out, as_json=as_json)
    directory = _new_directory(out)
    result = Audit(
        project=subject.project.name,
        directory=str(directory),
        command=subject.command,
        load_options=_load_options(urls, openapi, locustfile, journeys),
        rehearsal_options=_rehearsal_options(backup, older, surge),
        accepted=accepted,
        pages=pages,
        alert_within_s=alert_within_s,
        untested=[*(gap.as_untested(only) for gap in gaps), *_left_out(subject)],
    )
    _conduct(subject, traffic, only, limits, result)
    _finish(result, as_json=as_json, as_markdown=as_markdown)


def _new_directory(out: Path) -> Path:
    directory = out / time.strftime(f"%Y%m%dT%H%M%SZ-audit-{secrets.token_hex(2)}", time.gmtime())
    make_directory(directory)
    return directory


def _check_rehearsals(subject: Subject, rehearsals: Rehearsals, *, may_have_journeys: bool) -> None:
    if (rehearsals.backup or rehearsals.older) and not may_have_journeys:
        raise InputError("only a journey can judge a restore or an upgrade", hint="Give one with --journey.")
    if rehearsals.backup is not None:
        remains_of(subject.project, rehearsals.backup.keep)  # it refuses a wrong path


def _conduct(subject: Subject, traffic: Traffic, only: list[str], limits: Limits, result: Audit) -> None:
    """However the audit ends, the report has what was found until then."""

    def announce(experiment: Experiment, queue: Queue, copies: int) -> None:
        subject.step = f"playing {listed([one.name for one in queue.playing()])}"
        show.progress(experiment, queue, copies)

    display = Display(show.discovered, announce, lambda finding: show.finding(finding, console()), show.gap)
    directory = Path(result.directory)
    try:
        with never_silent(lambda: subject.step):
            WholeAudit(subject, traffic, only, limits, result, display).run()
    finally:
        if any(directory.iterdir()) or result.log or result.findings:
            render.publish(result, directory)
        else:
            directory.rmdir()


def _show_plan(subject: Subject, traffic: Traffic, only: list[str], limits: Limits, *, as_json: bool) -> None:
    check_readable_mounts(subject.project)
    with subject.older_release():
        layout = replace(expected(subject.project, traffic), rehearsals=subject.rehearsals)
    show.plan(subject, layout, only, limits, as_json=as_json)


def _finish(result: Audit, *, as_json: bool, as_markdown: bool) -> None:
    show.result(result, results(beside_json=as_json or as_markdown))
    if as_json or as_markdown:
        print(Path(result.directory, render.RESULT if as_json else render.SUMMARY).read_text(encoding="utf-8").rstrip())
    raise typer.Exit(result.exit_code)


def _left_out(subject: Subject) -> list[Untested]:
    skipped = [Untested(f"untested:{name}", f"{name} is left out by --skip") for name in subject.skipped]
    unsafe = [Untested(f"untested:{part.id}", part.why, blocks=part.are_hooks) for part in subject.left_out]
    return skipped + unsafe


def _limits(timeout: str, recovery: str | None, budget: str | None, copies: int | None) -> Limits:
    budget_s = _seconds("--budget", budget, 10, 86400, "m") if budget else math.inf
    recovery_s = None if recovery is None else _seconds("--recovery", recovery, 5, 3600)
    return Limits(_seconds("--timeout", timeout, 2, 120), recovery_s, budget_s, copies)


def _load_options(urls: Urls, openapi: OpenApi, locustfile: Locustfile, journeys: Journeys) -> str:
    without_queries = [url.partition("?")[0] for url in urls or ()]  # a query may hold a token
    options: dict[str, Sequence[object]] = {
        "url": without_queries,
        "openapi": [openapi],
        "locustfile": [locustfile],
        "journey": journeys or (),
    }
    return shlex.join(f"--{name}={value}" for name, values in options.items() for value in values if value)


def _rehearsal_options(backup: Path | None, older: str, surge: bool) -> dict[str, str]:
    options = {
        "restore": backup and f"--backup={backup}",
        "upgrade": older and f"--from={older}",
        "surge": surge and "--surge",
    }
    return {name: shlex.quote(str(option)) for name, option in options.items() if option}


def _play_one(subject: Subject, playbook: str, targets: Path, out: Path, *, as_json: bool) -> None:
    find(playbook)
    with subject.environment(targets) as environment:
        prepared = environment.prepare(playbook, None, ())
        game, verdict = play(environment, prepared, RunOptions(out=out), console(), None, no_human=False)
        finish(game, verdict, as_json=as_json)  # before the copy is removed, which an impatient user may interrupt


def _seconds(option: str, text: str, least: float, most: float, *units: str) -> float:
    try:
        value = duration(text, *units)
    except ValueError as error:
        raise InputError(f"{option}: {error}") from None
    if not least <= value <= most:
        raise InputError(f"{option} must be between {least}s and {most}s")
    return value


def _check_selector(pages: str) -> None:
    try:
        name = selector_of(pages).name if pages else ""
    except ValueError as error:
        raise InputError(f"--pages: {error}") from None
    if "=" in name:
        raise InputError(
            f"--pages: '{name}' would be the name of an alert", hint=f"Put labels in braces: '{{{name}}}'."
        )


def _accepted(path: Path) -> list[str]:
    if re.fullmatch(LABEL, str(path)) and not path.exists():
        raise InputError("--accept takes a file", hint=f"Write {path} on a line of a file, and name that file.")
    lines = [line.partition("#")[0].strip() for line in read_text(path).splitlines()]
    for number, line in enumerate(lines, 1):
        if line and not re.fullmatch(LABEL, line):
            hint = "Write one id on each line, such as hang:db. A comment begins with #."
            raise InputError(f"{path}, line {number}: {line[:80]!r} is not the id of a finding", hint=hint)
    return [line for line in lines if line]
