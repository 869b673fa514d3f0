"""``blackstart report`` renders a stored run's report again; ``blackstart recheck`` judges its evidence again.

``report`` leaves the verdict as it is. ``recheck`` gives a new one, offline, with the current checkers.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from rich.console import Console
from rich.markup import escape
from rich.table import Table

from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.phrases import counted
from blackstart.errors import InputError
from chaos.commands.compare import hold_against
from chaos.commands.following.ending import show_named_results, show_verdict
from chaos.commands.operating.accept import AcceptOption
from chaos.commands.progress import working
from chaos.commands.show import COLOURS
from chaos.commands.which_run import HELP, directory_of, game_day
from reports.conclude import publish, publish_draft, stored_verdict, unrepeatable
from reports.judges.checkers.registry import checks
from reports.judges.comparing.figures import NOT_RECORDED
from reports.judges.judge import Evidence, gather, judge
from reports.judges.system_report import system_report_type
from reports.judges.words.relevance import for_display
from reports.render.markdown import markdown
from reports.rundir import CheckResult, Plan, Verdict

app = typer.Typer(add_completion=False)
recheck_app = typer.Typer(add_completion=False)

AUDIT, SEARCH = "audit.json", "search.json"
"""The results of audits and searches, whose modules are imported only if one is asked for."""
ABOUT = ("playbook", "runtime", "seed", "commit", "plant")
"""The fields that `report compare --json` checks for differences."""


@app.command()
def report(
    arguments: Annotated[
        list[str],
        typer.Argument(
            metavar="RUN | compare A B",
            help=f"{HELP} Or the directory of an audit or a search. Or 'compare' and two runs.",
        ),
    ],
    as_json: Annotated[bool, typer.Option("--json", help="Print the verdict, or the comparison, on stdout.")] = False,
    as_markdown: Annotated[bool, typer.Option("--markdown", help="Only print a summary in Markdown.")] = False,
) -> None:
    """Render the report of a stored run, audit or search again, or compare two runs. The verdict does not change."""
    if as_markdown and (as_json or len(arguments) > 1):
        raise InputError("--markdown takes one run, and no --json", hint="blackstart report latest --markdown")
    directory = directory_of(arguments[0])
    if len(arguments) == 1 and (directory / AUDIT).exists():
        _draw_audit(directory, as_json, as_markdown)
    elif len(arguments) == 1 and (directory / SEARCH).exists():
        _draw_search(directory, as_json, as_markdown)
    elif as_markdown:
        _summarise(arguments[0])
    elif arguments[0] == "compare":
        if len(arguments) != 3:
            raise InputError("compare takes two run directories: blackstart report compare A B")
        _compare(arguments[1], arguments[2], as_json)
    elif len(arguments) == 1:
        _draw(arguments[0], as_json)
    else:
        raise InputError("give one run directory, or 'compare' and two: blackstart report RUN | compare A B")


@recheck_app.command()
def recheck(
    run: Annotated[str, typer.Argument(help=HELP)],
    as_json: Annotated[bool, typer.Option("--json", help="Print the new verdict on stdout.")] = False,
    write: Annotated[bool, typer.Option("--write", help="Replace the stored verdict, report and junit.xml.")] = False,
    accept: AcceptOption = None,
) -> None:
    """Check a stored run again, offline, with the current checkers. The exit code is the new verdict's."""
    out = console()
    directory = game_day(run)
    began = time.perf_counter()
    with working("reading the history and running the checkers"):
        evidence = gather(directory)
        verdict = judge(evidence, also=unrepeatable(directory), accepted=accept or ())
    before = directory.read_verdict()
    _show_rechecked(verdict, evidence, results(beside_json=as_json))
    took = time.perf_counter() - began
    judged = f"{len(evidence.history.operations):,} operations of {directory.path.name} judged in {took:.1f} s"
    out.print(f"[dim]{judged}[/dim]", soft_wrap=True)
    if before is not None and before.verdict != verdict.verdict:
        out.print(f"[yellow]the stored verdict was '{before.verdict}'[/yellow]")
    if write:
        directory.write_verdict(verdict)
        publish(evidence, verdict)
        out.print(f"written to {directory.path}")
    elif before is None and verdict.incident is not None:  # its controller has died, and nothing is replaced
        publish_draft(evidence, verdict)
        out.print(f"post-mortem draft: {directory.postmortem}", markup=False, soft_wrap=True)
    if as_json:
        print(msgspec.json.encode(verdict).decode())
    raise typer.Exit(verdict.exit_code)


def _summarise(run: str) -> None:
    directory = game_day(run)
    verdict, plan = stored_verdict(directory), directory.read_plan()
    verdict = system_report_type(plan).with_named_results(verdict, plan)
    print(markdown(for_display(verdict, plan)))


def _show_rechecked(verdict: Verdict, evidence: Evidence, out: Console) -> None:
    show_verdict(verdict, lambda: evidence, out)
    shown = for_display(verdict, evidence.plan)
    unasked = [check for check in shown.checks if _is_unasked(check, evidence.plan)]
    out.print(_table(shown, [check for check in shown.checks if check not in unasked]))
    if unasked:
        out.print(_unasked_in_words(unasked, evidence.plan), style="dim")
    show_named_results(verdict, out)


def _is_unasked(check: CheckResult, plan: Plan) -> bool:
    return check.result == "skipped" and check.name in checks() and check.name not in plan.checks


def _unasked_in_words(unasked: Sequence[CheckResult], plan: Plan) -> str:
    text = f"{counted(len(unasked), 'more check was', 'more checks were')} not asked for"
    known = plan.extra.get("known_checks", ())
    if any(check.name not in known for check in unasked):
        return f"{text}, or did not exist yet."
    return f"{text}."


def _table(verdict: Verdict, shown: Sequence[CheckResult]) -> Table:
    """A row for each of the ``shown`` checks, and for each expectation."""
    table = Table(box=None, padding=(0, 2, 0, 0), header_style="dim")
    for title in ("check", "result", "checked", "why"):
        table.add_column(title, justify="right" if title == "checked" else "left")
    for check in shown:
        table.add_row(
            escape(check.name),
            f"[{COLOURS.get(check.result, 'red')}]{check.result}[/]",
            f"{check.looked_at:,}",
            "" if f"{check.name}: {check.why}" in verdict.why else escape(check.why),
        )
    for promise in verdict.expect:
        why = promise.why if promise.result == "unknown" else f"{promise.measured} ({promise.expected})"
        table.add_row(
            escape(promise.name), f"[{COLOURS.get(promise.result, 'red')}]{promise.result}[/]", "", escape(why)
        )
    return table


def _draw(path: str, as_json: bool) -> None:
    run = game_day(path)
    verdict = stored_verdict(run)
    publish(gather(run), verdict)
    results(beside_json=as_json).print(f"{run.report}", soft_wrap=True)
    if as_json:
        print(msgspec.json.encode(verdict).decode())


def _draw_audit(directory: Path, as_json: bool, as_markdown: bool) -> None:
    from reports.render.audit import render

    audit = render.read_audit(directory)
    if as_markdown:
        print(render.summary(audit))
        return
    render.publish_page(audit, directory)
    _show_files(directory / render.PAGE, directory / AUDIT, as_json)


def _draw_search(directory: Path, as_json: bool, as_markdown: bool) -> None:
    from chaos.search import page, record

    if as_markdown:
        raise InputError("a search has no summary in Markdown", hint="Name one of the runs in its directory.")
    page.publish(record.read_record(directory), directory)
    _show_files(directory / page.PAGE, directory / SEARCH, as_json)


def _show_files(page: Path, result: Path, as_json: bool) -> None:
    results(beside_json=as_json).print(escape(str(page.resolve())), soft_wrap=True)
    if as_json:
        print(result.read_text(encoding="utf-8").rstrip())


def _compare(before: str, after: str, as_json: bool) -> None:
    """Print a comparison of all metrics of two runs. Unlike `blackstart compare`, exits with 0 despite regressions."""
    found = hold_against(before, after, beside_json=as_json, everything=True)
    if as_json:
        one, two = found.verdicts
        facts = [(name, getattr(one, name), getattr(two, name)) for name in ABOUT]
        answer = {
            "schema": 1,
            "a": str(found.a.path),
            "b": str(found.b.path),
            "different": [f"{name}: {left} / {right}" for name, left, right in facts if left != right],
            "rows": [
                {"name": row.key, "a": dashed(row.a.text), "b": dashed(row.b.text), "trend": row.change}
                for row in found.rows
            ],
        }
        print(msgspec.json.encode(answer).decode())


def dashed(text: str) -> str:
    """Replace an unrecorded value with a dash."""
    return "–" if text == NOT_RECORDED else text
