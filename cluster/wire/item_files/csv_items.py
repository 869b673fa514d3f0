"""Reads items from CSV files, including the variants that people and spreadsheets save.

As in DynamoDB, a column has its defined type if it is a key of the table or of an index, and is a string otherwise; an
empty cell is no attribute. The header is the first row that names the table's keys, which also tells the delimiter.
Titles above it, empty rows and repeated headers are passed over. Nothing is guessed about a value.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, islice

from cluster.core.items import ITEM_BYTES_MAX
from cluster.wire.item_files.found import FoundItem, UnreadableFile

DELIMITERS = ",;\t|"
TITLE_ROWS_MAX = 30
HEAD_CHARACTERS = 1 << 17
TOTALS = re.compile(r"((grand |sub)?totals?|sum|summe|gesamt):?", re.IGNORECASE)
GROUPED = re.compile(r"-?[1-9]\d{0,2}\.\d{3}")
ROUNDED = re.compile(r"-?\d([.,]\d+)?E\+\d\d")


def read(
    lines: Iterator[str], keys: Sequence[str], types: Mapping[str, str], delimiter: str, header: Sequence[str]
) -> Iterator[FoundItem]:
    """Read items from CSV. Without ``header``, use the file's; without ``delimiter``, detect it from that header."""
    csv.field_size_limit(max(csv.field_size_limit(), ITEM_BYTES_MAX))
    head = list(islice(lines, TITLE_ROWS_MAX))
    if not any(line.strip() for line in head) and len(head) < TITLE_ROWS_MAX:
        return
    above, padded, repeats = 0, False, not header
    if not header:
        above, delimiter, cells = _find_header(head, keys, delimiter or DELIMITERS)
        padded = len(cells) > 1 and all(cell.startswith(" ") for cell in cells[1:])  # typed as "a, b, c"
        header = _names(cells, types)
    if twice := next((name for name in header if name and header.count(name) > 1), None):
        raise UnreadableFile(f"two columns are called {twice!r}: rename one")
    rows = csv.reader(chain(head[above:], lines), delimiter=delimiter or ",", skipinitialspace=padded, strict=True)
    line = above + 1
    try:
        for cells in rows:
            again = repeats and len(header) > 1 and cells == header
            if any(cell.strip(" \t\x1a") for cell in cells) and not again:
                found = _item(f"line {line}", header, [cell.strip(" ") for cell in cells] if padded else cells, types)
                yield found._replace(warning=_warning(header, cells, types, delimiter))
            line = above + rows.line_num + 1
    except csv.Error as error:
        raise UnreadableFile(f'line {line}: {error}; a quotation mark within a quoted cell is written ""') from error


def _find_header(head: list[str], keys: Sequence[str], delimiters: str) -> tuple[int, str, list[str]]:
    """Find the CSV header row; return the number of lines up to its end, its delimiter, and its cells."""
    found = []
    for delimiter in delimiters:
        rows = csv.reader(io.StringIO("".join(head)[:HEAD_CHARACTERS], newline=""), delimiter=delimiter)
        with suppress(csv.Error):
            cells = next((row for row in rows if set(keys) <= set(_names(row, dict.fromkeys(keys, "")))), None)
            if cells is not None:
                found.append((rows.line_num, delimiter, cells))
    if not found:
        first = next((line.strip() for line in head if line.strip()), "")[:80]
        raise UnreadableFile(f"no header names the key ({', '.join(keys)}); the file begins with {first!r}")
    return min(found, key=lambda one: (one[0], -len(one[2])))


def _names(cells: Sequence[str], types: Mapping[str, str]) -> list[str]:
    """Convert CSV header cells to attribute names, matching key attributes case-insensitively."""
    names = [cell.strip().strip('"\ufeff') for cell in cells]
    meant = {name.casefold(): name for name in types if name not in names}
    return [meant.get(name.casefold(), name) for name in names]


def _item(where: str, header: Sequence[str], cells: list[str], types: Mapping[str, str]) -> FoundItem:
    item = {}
    for column, cell in enumerate(cells):
        name = header[column] if column < len(header) else ""
        if name and cell:
            kind = types.get(name, "S")
            item[name] = {kind: cell if kind == "S" else cell.strip()}
        elif cell.strip():
            return FoundItem(where, {}, f"column {column + 1} holds {cell[:40]!r}, but has no name in the header")
    return FoundItem(where, item)


def _warning(header: Sequence[str], cells: list[str], types: Mapping[str, str], delimiter: str) -> str:
    """Why a row may be no item, or have another key than was meant; empty if nothing suggests so."""
    first = next(filter(None, map(str.strip, cells)), "")
    if first.startswith(("```", "~~~")):
        return "it looks like a Markdown fence"
    if TOTALS.fullmatch(first):
        return f"{first!r} looks like a row of totals"
    for name, cell in zip(header, map(str.strip, cells), strict=False):
        if name in types and ROUNDED.fullmatch(cell):
            return f"{name} is {cell}, which a spreadsheet may have rounded"
        if types.get(name) == "N" and delimiter == ";" and GROUPED.fullmatch(cell):
            return f"{name} is {cell}, which is read as a fraction but may mean {cell.replace('.', '')}"
    return f"it has only {len(cells)} of {len(header)} cells" if any(header[len(cells) :]) else ""
