"""The report's corruption section: a row for each injected corruption, and how long it went undetected."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from html import escape
from typing import NamedTuple

from markupsafe import Markup

from blackstart._shared.phrases import capitalised, counted, seconds
from reports.judges.checkers.corruption import DamageCounts
from reports.render.layout import Section, html
from reports.render.run import ReportedRun
from reports.rundir import DamageEntry

WIDTH = 1080
LABEL = 330
RIGHT = 90
ROW = 24
BAR = 12
STEPS = (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600)
TICKS_MAX = 8


class Row(NamedTuple):
    """One row of the report's table of injected data corruptions: where it was, and when it was found and repaired."""

    id: str
    where: str
    what: str
    bytes: str
    mode: str
    hashes: str
    fate: str
    tone: str
    found: str
    repaired: str


def section(run: ReportedRun) -> Iterator[Section]:
    entries = run.verdict.damage
    if not entries:
        return
    heading, drawing = f"Faults damaged {counted(len(entries), 'place')} on disks", ""
    is_observed = run.verdict.scrub is not None  # otherwise nothing says what became of the damage
    if is_observed:
        heading = capitalised(DamageCounts.of(entries).in_words())
        drawing = figure(entries, run.evidence.seconds)
    body = html("sections/corruption", rows=rows(entries), drawing=Markup(drawing), is_observed=is_observed)
    yield Section("corruption", "Corruption", heading, body)


def rows(entries: Sequence[DamageEntry]) -> list[Row]:
    """Build the rows of the report's corruption table, in order of injection."""
    return [_row(entry) for entry in sorted(entries, key=_by_injection)]


def _by_injection(entry: DamageEntry) -> tuple[float, str]:
    return entry.injected_s, entry.id


def _row(entry: DamageEntry) -> Row:
    return Row(
        id=entry.id,
        where=f"{entry.node}: {entry.file}",
        what=entry.what,
        bytes=f"{entry.length:,} at {entry.offset:,}",
        mode=entry.mode,
        hashes=f"{entry.old[:8]} → {entry.new[:8]}",
        fate=fate(entry),
        tone=tone(entry),
        found=_after(entry.found_s, entry),
        repaired=_after(entry.repaired_s, entry),
    )


def fate(entry: DamageEntry) -> str:
    """Describe in a few words whether an injected corruption was detected and repaired."""
    if not entry.live:
        return "free space: may never be read"
    if entry.found_s is not None and entry.repaired_s is not None:
        return f"found by {entry.found_by}"
    if entry.found_s is not None:
        return f"found by {entry.found_by}, never repaired"
    if entry.gone_s is not None:
        return "rewritten before anything read it"
    return "never found"


def tone(entry: DamageEntry) -> str:
    """The status that colours a corruption's badge in the report: ok, unknown or failed."""
    if entry.live and entry.found_s is not None and entry.repaired_s is not None:
        return "ok"
    if not entry.live or entry.gone_s is not None:
        return "unknown"
    return "failed"


def _after(moment_s: float | None, entry: DamageEntry) -> str:
    if moment_s is None:
        return "–"
    return seconds(moment_s - entry.injected_s)


def figure(entries: Sequence[DamageEntry], end_s: float) -> str:
    """SVG bars from each corruption to its detection and repair; empty if no live data was damaged."""
    live = sorted((entry for entry in entries if entry.live), key=_by_injection)
    if not live:
        return ""
    longest_s = max(0.1, *(_durations(entry, end_s)[1] for entry in live))
    scale = (WIDTH - LABEL - RIGHT) / longest_s
    height = ROW * len(live) + 34
    parts = [_grid(longest_s, scale, height)]
    for place, entry in enumerate(live):
        parts.append(_bars(entry, end_s, scale, 8 + place * ROW))
    label = "Seconds to detect and repair corruption"
    return f'<svg viewBox="0 0 {WIDTH} {height}" role="img" aria-label="{label}">{"".join(parts)}</svg>'


def _grid(longest_s: float, scale: float, height: int) -> str:
    step_s = next((step_s for step_s in STEPS if longest_s / step_s <= TICKS_MAX), STEPS[-1])
    parts = []
    for number in range(int(longest_s / step_s) + 1):
        x = round(LABEL + number * step_s * scale, 1)
        parts.append(f'<line class="grid" x1="{x}" x2="{x}" y1="4" y2="{height - 26}"/>')
        parts.append(f'<text class="tick" x="{x}" y="{height - 8}" text-anchor="middle">{number * step_s:g} s</text>')
    return "".join(parts)


def _bars(entry: DamageEntry, end_s: float, scale: float, y: int) -> str:
    hidden_s, damaged_s = _durations(entry, end_s)
    baseline = y + BAR - 2
    label = f"{entry.id}  {entry.node}  {entry.place}, {entry.mode}"
    parts = [
        f'<text class="tick" x="{LABEL - 10}" y="{baseline}" text-anchor="end">{escape(label)}</text>',
        _bar("rot-hidden", 0.0, hidden_s, scale, y, "not found yet"),
    ]
    if damaged_s > hidden_s:
        parts.append(_bar("rot-found", hidden_s, damaged_s, scale, y, "found, not repaired yet"))
    outcome = fate(entry)
    if entry.found_s is not None:
        outcome = seconds(hidden_s)
    x = round(LABEL + damaged_s * scale + 6, 1)
    parts.append(f'<text class="tick" x="{x}" y="{baseline}">{escape(outcome)}</text>')
    return "".join(parts)


def _durations(entry: DamageEntry, end_s: float) -> tuple[float, float]:
    """Seconds from the corruption to its detection and to its repair, or else to the end of the run."""
    last_s = max(end_s, entry.injected_s)
    found_s = entry.found_s or entry.gone_s or last_s
    if entry.repaired_s is not None:
        over_s = max(entry.repaired_s, found_s)
    elif entry.gone_s is not None:
        over_s = found_s
    else:
        over_s = max(last_s, found_s)
    return found_s - entry.injected_s, over_s - entry.injected_s


def _bar(kind: str, begin_s: float, end_s: float, scale: float, y: float, title: str) -> str:
    x = round(LABEL + begin_s * scale, 1)
    width = round(max(1.0, (end_s - begin_s) * scale), 1)
    return f'<rect class="{kind}" x="{x}" y="{y}" width="{width}" height="{BAR}"><title>{title}</title></rect>'
