"""Prints the end of a game day: its verdict, its named results, and the path of its report.

A person at a terminal gets the report's headline. A file or a pipe gets the verdict's complete sentence instead, which
scripts rely on.
"""

from __future__ import annotations

from collections.abc import Callable

from rich.console import Console
from rich.markup import escape
from rich.table import Table
from rich.text import Text

from blackstart._shared.phrases import sentence
from chaos.commands.show import COLOURS, show_result
from reports.judges.judge import Evidence, gather
from reports.judges.words import wording
from reports.render.layout import Statement
from reports.render.opening import facts_of, headline_of
from reports.render.run import ReportedRun
from reports.rundir import RunDir, Verdict


def show_ending(verdict: Verdict, run: RunDir, people: Console) -> None:
    show_verdict(verdict, lambda: gather(run), people)
    show_named_results(verdict, people)
    people.print(f"report: {escape(str(run.report))}", soft_wrap=True)


def show_verdict(verdict: Verdict, evidence: Callable[[], Evidence], people: Console) -> None:
    """Print the verdict with its details. Only a headline needs the ``evidence``, which takes time to read."""
    if people.file.isatty():
        _show_headline(verdict, evidence(), people)
    else:
        show_result(verdict.verdict, verdict.why or [""], people)


def _show_headline(verdict: Verdict, evidence: Evidence, people: Console) -> None:
    """Print the report's headline, what qualifies it, and the verdict's details."""
    run = ReportedRun(evidence, verdict)
    headline = headline_of(run)
    people.print()
    show_result(verdict.verdict, [headline], people)
    # The facts tell these already.
    told = {*wording.excuses(verdict), *(claim.text for claim in verdict.claims if claim.state == "untested")}
    lines = _grid()
    if run.account is not None:  # a drill's headline does not name its fault
        lines.add_row("", Text(run.account.truth().sentence))
    for fact in facts_of(run, headline):
        if fact.tone:
            for statement in fact.statements:
                lines.add_row("", Text.assemble((f"{fact.title}: ", COLOURS[fact.tone]), _with_labels(statement)))
    for detail in verdict.why[1:]:
        if detail not in told:
            lines.add_row("", Text(detail, style="dim" if verdict.verdict == "passed" else ""))
    people.print(lines)


def _with_labels(statement: Statement) -> Text:
    labels = "".join(f" [{label}]" for label in statement.labels)
    return Text.assemble(" ".join([statement.text, *statement.details]), (labels, "dim"))


def show_named_results(verdict: Verdict, people: Console) -> None:
    """Print logical validation and the scrub, if the verdict has them."""
    lines = _grid()
    for name, named in verdict.named_results().items():
        result = (f"{named.result}. ", COLOURS.get(named.result, "yellow"))
        lines.add_row(Text(f"{name}:", style="bold"), Text.assemble(result, sentence(named.why)))
    if lines.row_count:
        people.print()
        people.print(lines)


def _grid() -> Table:
    """A table of two columns without lines. The second wraps, and is never cut."""
    table = Table.grid(padding=(0, 1))
    table.add_column(no_wrap=True)
    table.add_column(overflow="fold")
    return table
