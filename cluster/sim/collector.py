"""Makes garbage collection less frequent while a simulation runs."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

YOUNG_MAX: Final = 350_000
"""New objects between two collections, instead of some hundred."""


@contextmanager
def rare_collections() -> Iterator[None]:
    """Context manager that raises the garbage collector's threshold to :data:`YOUNG_MAX` new objects.

    A simulation makes dozens of objects for a message and hardly any cycle: at the usual thresholds a quarter of its
    processor time went into looking for some. What the thresholds are is nothing that a seed may depend on.
    """
    young, *older = gc.get_threshold()
    gc.set_threshold(YOUNG_MAX, *older)
    try:
        yield
    finally:
        gc.set_threshold(young, *older)
