"""``blackstart compare``: shows the figures of two stored runs side by side, and which of them got worse."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Annotated, Any, NamedTuple

import msgspec
import typer
from rich.markup import escape
from rich.table import Table

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import results
from blackstart.errors import ExitCode
from chaos.commands.show import COLOURS
from chaos.commands.which_run import HELP, game_day
from reports.conclude import stored_verdict
from reports.judges.comparing import regressions
from reports.judges.comparing.all_figures import all_figures
from reports.judges.comparing.figures import FigureValue
from reports.judges.comparing.regressions import ComparedFigure
from reports.rundir import RunDir, Verdict

app = typer.Typer(add_completion=False)


class ComparedRuns(NamedTuple):
    """Two stored runs, with their verdicts and their figures side by side."""

    a: RunDir
    b: RunDir
    verdicts: tuple[Verdict, Verdict]
    rows: Sequence[ComparedFigure]
    said: str
    """A summary of the regressions."""
    different: list[str]
    """Differences in the setup of the two runs."""
    like: int
    """The number of runs similar to the first in the baseline."""
    all_judged: bool
    """False if the faults differ, so that only verdicts and losses can be compared."""


@app.command()
def compare(
    before: Annotated[str, typer.Argument(metavar="RUN", help=HELP)],
    after: Annotated[str, typer.Argument(metavar="RUN", help="The run to compare with the first.")],
    as_json: AsJson = False,
) -> None:
    """Show regressions from the first run to the second. Exit code 1 if there are any, 3 if their faults differ."""
    found = hold_against(before, after, beside_json=as_json)
    worse = [row.key for row in found.rows if row.change == "worse"]
    if as_json:
        answer = {
            "schema": 1,
            "a": str(found.a.path),
            "b": str(found.b.path),
            "summary": found.said,
            "worse": worse,
            "different": found.different,
            "like_a": found.like,
            "rows": [
                {"name": row.key, "title": row.title, "a": _plain(row.a), "b": _plain(row.b), "change": row.change}
                for row in found.rows
            ],
        }
        print(msgspec.json.encode(answer).decode())
    if worse:
        raise typer.Exit(ExitCode.FAILED)
    raise typer.Exit(ExitCode.PASSED if found.all_judged else ExitCode.INCONCLUSIVE)


def hold_against(before: str, after: str, *, beside_json: bool, everything: bool = False) -> ComparedRuns:
    """Compare two runs and print the differences. ``everything`` includes every metric of the verdicts."""
    a, b = game_day(before), game_day(after)
    one, two = stored_verdict(a), stored_verdict(b)
    different, faults = regressions.differences(a.read_plan(), b.read_plan()), regressions.other_faults(one, two)
    like = list(regressions.like(a, one, b.path))
    rows = regressions.compare(one, two, like)
    worse = regressions.worse(rows)
    all_judged = regressions.comparable(one, two, like)
    said, colour = "Nothing got worse beyond normal variation between runs.", "green"
    if worse:
        said, colour = f"Worse: {worse}.", "red"
    elif not all_judged:
        remedy = "Play both runs with the same --seed. Where the seed does not decide them, 'trend' judges many runs."
        said, colour = f"Not comparable: the faults differ. {remedy}", "yellow"
    if everything:
        rows = regressions.compare(one, two, like, all_figures(one, two))

    out = results(beside_json=beside_json)
    if different:
        warning = f"Not the same experiment, which may be the reason for all that follows: {'; '.join(different)}."
        out.print(f"[yellow]{escape(warning)}[/yellow]", soft_wrap=True)
    if faults:
        told = "" if all_judged else ", so recovery, availability, latency and elections are not judged"
        out.print(f"[yellow]Not the same faults: {escape(faults)}{told}.[/yellow]", soft_wrap=True)
    out.print(f"[bold {colour}]{escape(said)}[/]", soft_wrap=True)
    table = Table("", escape(a.path.name), escape(b.path.name), "", box=None, padding=(0, 2, 0, 0), header_style="dim")
    for title, left, right in (("runtime", one.runtime, two.runtime), ("commit", one.commit, two.commit)):
        table.add_row(title, *(escape(text or "not recorded") for text in (left, right)), style="dim")
    for row in rows:
        table.add_row(escape(row.title), row.a.text, row.b.text, f"[{COLOURS.get(row.change, 'dim')}]{row.change}[/]")
    out.print(table)
    different += [f"faults {faults}"] if faults else []
    return ComparedRuns(a, b, (one, two), rows, said, different, len(like), all_judged)


def _plain(value: FigureValue) -> dict[str, Any]:
    """A metric as JSON. A missing or infinite value has only a text."""
    number = None if value.number is None or math.isinf(value.number) else value.number
    return {"number": number, "text": value.text}
