"""Formats English lists and plurals, such as ``a, b and c`` and ``2 faults``.

They are for the reports and for the pytest plug-in, which cannot import the reports.
"""

from __future__ import annotations

from collections.abc import Sequence


def listed(parts: Sequence[str]) -> str:
    """Join strings as an English list: ``a, b and c``."""
    return " and ".join(filter(None, [", ".join(parts[:-1]), *parts[-1:]]))


def shortened(parts: Sequence[str], limit: int = 3) -> str:
    """Join strings as an English list that names at most ``limit``: ``a, b, c and 2 more``."""
    more = [f"{len(parts) - limit} more"] if len(parts) > limit else []
    return listed([*parts[:limit], *more])


def counted(count: int, one: str, many: str = "") -> str:
    """Format a count with its noun: ``1 fault``, ``1,204 faults``. ``many`` is an irregular plural, verb allowed."""
    return f"{count:,} {one if count == 1 else many or one + 's'}"
