"""Finds the source line of each botocore call, by the id under which the server lists it."""

from __future__ import annotations

import sys
import sysconfig
from pathlib import Path
from traceback import walk_stack
from typing import Any, Final

from blackstart.sweep.runs import Origin

SDKS: Final = {"blackstart", "botocore", "boto3", "aiobotocore", "aioboto3", "pynamodb", "moto"}
FIXTURES: Final = {"call_fixture_func", "setUp", "tearDown", "asyncSetUp", "asyncTearDown", "doCleanups"}
"""Functions in which fixtures run while pytest is already calling the test."""
STANDARD_LIBRARY: Final = sysconfig.get_path("stdlib")


class Origins:
    """A handler of botocore's event ``before-send``."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._test = root
        self.by_id: dict[str, Origin] = {}

    def begin(self, test: Path) -> None:
        self._test, self.by_id = test, {}

    def __call__(self, request: Any, **_: object) -> None:
        call = request.headers.get("amz-sdk-invocation-id", "")
        self.by_id[call.decode() if isinstance(call, bytes) else call] = self._origin()

    def _origin(self) -> Origin:
        lines: list[str] = []
        by, statement, in_library = "", 0, True
        for frame, number in walk_stack(sys._getframe()):
            file = frame.f_code.co_filename
            if frame.f_code.co_name in FIXTURES:
                return Origin(by="fixture")
            if file == str(self._test):
                statement = number
            if not in_library or frame.f_globals.get("__name__", "").partition(".")[0] in SDKS:
                continue
            _, installed, shown = file.rpartition("-packages/")
            if installed or not file.startswith((STANDARD_LIBRARY, "<")):
                shown = shown.removeprefix(f"{self._root}/")
                lines.insert(0, f"{shown}:{number}")
                of_tests = file == str(self._test) or {"tests", "test", "conftest.py"} & set(Path(shown).parts)
                by, in_library = by or ("test" if of_tests else "application"), bool(installed)
        return Origin(tuple(lines), by, statement)
