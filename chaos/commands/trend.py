"""``blackstart trend``: how a playbook's recovery and availability changed over its runs."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer
from rich.markup import escape
from rich.table import Table

from blackstart._shared.command_line.terminal import console, results
from blackstart._shared.phrases import shortened
from blackstart.errors import InputError
from chaos.commands.show import COLOURS
from reports.judges.comparing.figures import FIGURES_BY_KEY, stored
from reports.render.trend import Point, costs_of, latest, page, point
from reports.rundir import Verdict

app = typer.Typer(add_completion=False)

ALL_DRILLS = "drills"
ROWS = 20
"""The default number of runs in the terminal; the HTML page has all."""
WIDTH = 6
"""Width of the longest bar."""
SHOWN = {"availability": "load\nanswered", "writes": "writes\nback", "whole": "fully\nreplicated"}
"""The figures of the table, and their titles."""
SHOWN_WITH_ALERTS = {"availability": "load\nanswered", "writes": "writes\nback", "alerted": "alerted"}
SHOWN_OF_DRILLS = {"time_to_acknowledged": "acknowledged", "time_to_mitigated": "mitigated"}


@app.command()
def trend(
    playbook: Annotated[
        str, typer.Argument(help="The name of a playbook that was played, or its file; or 'drills', for all of them.")
    ],
    out: Annotated[Path, typer.Option(help="Where its runs are.")] = Path("runs"),
    last: Annotated[int | None, typer.Option(min=1, metavar="N", help="Only the last N runs.")] = None,
) -> None:
    """Show a playbook's recovery and availability across runs, as a table and as an HTML page."""
    name = Path(playbook).stem if playbook.endswith((".yaml", ".yml")) else playbook
    if Path(playbook).is_dir() and playbook not in _playbooks_below(out):  # a deck
        name = ALL_DRILLS
    points = played(name, out, last)
    file = out / f"trend-{re.sub(r'[^A-Za-z0-9_.-]+', '-', name)}.html"
    try:
        file.write_text(page(name, points), encoding="utf-8")
    except OSError as error:
        raise InputError(f"cannot write {file}: {error.strerror}") from error
    answer = results()
    shown = points if last is not None else points[-ROWS:]
    answer.print(table(shown))
    if len(shown) < len(points):
        console().print(f"[dim]{len(points) - len(shown)} earlier runs are on the page; --last N shows more.[/dim]")
    answer.print(escape(latest(points)), soft_wrap=True)
    answer.print(f"page: {escape(str(file))}", soft_wrap=True)


def _playbooks_below(out: Path) -> set[str]:
    return {verdict.playbook for _, verdict in stored(out) if isinstance(verdict, Verdict)}


def _belongs_to(verdict: Verdict, playbook: str) -> bool:
    return verdict.playbook == playbook or (playbook == ALL_DRILLS and verdict.incident is not None)


def played(playbook: str, out: Path, last: int | None) -> list[Point]:
    """The last runs of ``playbook`` in order of time. Raises :class:`InputError` if there is none."""
    points: list[Point] = []
    others: set[str] = set()
    for path, verdict in stored(out, newest_first=True):
        if not isinstance(verdict, Verdict):
            console().print(f"[yellow]left out:[/yellow] {escape(str(verdict))}", soft_wrap=True)
        elif not _belongs_to(verdict, playbook):
            others.add(verdict.playbook)
        else:
            points.append(point(path, verdict))
            if len(points) == last:
                break
    if not points:
        hint = f"There are runs of {shortened(sorted(others), 8)}." if others else "`blackstart run` makes runs there."
        raise InputError(f"there is no run of {playbook} below {out.resolve()}", hint=hint)
    return points[::-1]


def table(points: Sequence[Point]) -> Table:
    """Build the trend table, one row per run in 80 columns. Longer bars mean more failed load or longer waits."""
    made = Table(box=None, padding=(0, 1, 0, 0), header_style="dim")
    made.caption, made.caption_justify = "longer bars are worse: more load unanswered, a longer wait", "left"
    has_several = len({each.verdict.playbook for each in points}) > 1
    for title in ("began", *(["drill"] if has_several else ["runtime", "commit"]), "verdict"):
        made.add_column(title)
    columns = []
    shown = SHOWN_WITH_ALERTS if any(each.verdict.alerts for each in points) else SHOWN
    shown = SHOWN_OF_DRILLS if any(each.verdict.incident for each in points) else shown
    for key, title in shown.items():
        figure = FIGURES_BY_KEY[key]
        made.add_column(title, justify="right")
        made.add_column("", no_wrap=True, style="cyan")
        columns.append((key, bars(costs_of(figure, points))))
    for number, each in enumerate(points):
        judged = each.verdict.verdict
        cells = [cell for key, drawn in columns for cell in (each.values[key].text, drawn[number])]
        setting = [each.verdict.playbook] if has_several else [each.verdict.runtime, each.commit]
        about = map(escape, (each.when.removeprefix("20"), *setting))
        made.add_row(*about, f"[{COLOURS.get(judged, 'yellow')}]{judged}[/]", *cells)
    return made


def bars(costs: Sequence[float | None]) -> list[str]:
    """Bars scaled to the highest value. An infinite value is a full-length arrow."""
    most = max((cost for cost in costs if cost is not None and cost != math.inf), default=0.0)
    drawn = []
    for cost in costs:
        if cost is None:
            drawn.append("")
        elif cost == math.inf:
            drawn.append("━" * (WIDTH - 1) + "▶")
        else:
            drawn.append(_bar(cost / most if most else 0.0))
    return drawn


def _bar(share: float) -> str:
    eighths = round(share * WIDTH * 8)
    return "█" * (eighths // 8) + " ▏▎▍▌▋▊▉"[eighths % 8].strip()
