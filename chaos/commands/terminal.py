"""Terminal output: results on stdout, notes on stderr."""

import re
from typing import IO, Any, cast

from rich.console import Console

NO_EDGE = 10_000
"""The width of non-terminal output, large enough that nothing wraps."""


def console() -> Console:
    """The console for notes: progress, warnings, hints."""
    return _console(stderr=True)


def results(*, beside_json: bool = False) -> Console:
    """The console for results: stdout, or stderr if stdout is reserved for JSON."""
    return _console(stderr=beside_json)


def _console(*, stderr: bool) -> Console:
    made = Console(stderr=stderr, highlight=False)
    if not made.file.isatty():
        made.width = NO_EDGE
        made.file = cast("IO[str]", Unpadded(made.file))
    return made


class Unpadded:
    """A file wrapper that strips trailing spaces: tables pad every line to the longest, which may be very long."""

    def __init__(self, file: IO[str]) -> None:
        self._file = file

    def write(self, text: str) -> int:
        return self._file.write(re.sub(r" +\n", "\n", text))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)
