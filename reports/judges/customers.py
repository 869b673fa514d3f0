"""The alarms on a game day's own load, which stands for the customers: their names, and when they lack data."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from blackstart._shared.phrases import counted

SOURCE: Final = "load"
OF_ALL_TABLES: Final = f"cfa-source-{SOURCE}"
"""The alarm for errors that are not confined to one table."""
OF_A_TABLE: Final = f"{OF_ALL_TABLES}-"
SILENT: Final = f"blackstart-source-silent-{SOURCE}"


def is_of_customers(alarm: str) -> bool:
    return alarm == OF_ALL_TABLES or alarm.startswith(OF_A_TABLE)


def lack_of_requests(alarm: str, windows: Mapping[str, int], needed: int) -> str:
    """Why an alarm had too few requests to judge; empty if it had enough.

    ``windows`` are those with requests, by table. Requests whose table is not known have an empty name.
    """
    busy = {table for table, count in windows.items() if count >= needed}
    enough = f"requests in {counted(needed, 'window')}"
    if alarm == OF_ALL_TABLES:
        return "" if "" in busy or len(busy) > 1 else f"it needs two tables with {enough}"
    table = alarm.removeprefix(OF_A_TABLE)
    return "" if table in busy else f"it needs {enough}, and the table {table} had them in {windows.get(table, 0)}"
