"""Finds the source line and the error of each botocore call, by the id under which the server lists it."""

from __future__ import annotations

import re
import sys
import sysconfig
from collections.abc import Hashable
from pathlib import Path
from traceback import walk_stack
from typing import Any, Final
from urllib.parse import urlsplit

from blackstart.sweep.runs import Origin

SDKS: Final = {"blackstart", "botocore", "boto3", "aiobotocore", "aioboto3", "pynamodb", "moto"}
FIXTURES: Final = {"call_fixture_func", "setUp", "tearDown", "asyncSetUp", "asyncTearDown", "doCleanups"}
"""Functions in which fixtures run while pytest is already calling the test."""
STANDARD_LIBRARY: Final = sysconfig.get_path("stdlib")
SLIPS: Final = (LookupError, AttributeError, TypeError, NameError)
"""Errors that are bugs of an ``except`` block, unless it raises them ``from`` the error that it handles."""
CLAUSE: Final = re.compile(r'"(?:ConditionExpression|UpdateExpression|ReturnValues|Action)": "[^"]*"|"Expected":')
"""The parts of a write that decide what its retry does."""
PLACEHOLDER: Final = re.compile(r"[#:]\w+")


class Origins:
    """Records the source lines from which each call was made, as a handler of botocore's event ``before-send``."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._test = root
        self.by_id: dict[str, Origin] = {}
        self.variants: dict[str, Hashable] = {}
        """The form and the callers of each call. One line may have several, and each can go wrong in its own way."""
        self.endpoints: set[str] = set()
        """Where DynamoDB calls were sent, also by fixtures."""

    def begin(self, test: Path) -> None:
        self._test, self.by_id, self.variants = test, {}, {}

    def __call__(self, request: Any, **_: object) -> None:
        call = _header(request, "amz-sdk-invocation-id")
        self.by_id[call] = self._origin()
        if _header(request, "X-Amz-Target").startswith("DynamoDB"):
            self.variants[call] = _form(_text(request.body)), self._callers()
            url = urlsplit(request.url)
            self.endpoints.add(f"{url.scheme}://{url.netloc.rpartition('@')[2]}")

    def _origin(self) -> Origin:
        """The lines from the SDK's caller up to the first that is not in an installed library.

        A library that a test calls itself is the project under test, installed as tox does. Only its line counts then,
        as in a checkout, or one faulty line would be a finding for each test that reaches it.
        """
        lines: list[str] = []
        by = ""
        in_library = True
        for frame, number in walk_stack(sys._getframe()):
            if frame.f_code.co_name in FIXTURES:
                return Origin(by="fixture")
            package = frame.f_globals.get("__name__", "").partition(".")[0]
            file = frame.f_code.co_filename
            _, installed, shown = file.rpartition("-packages/")
            is_under_test = package != "blackstart" and not installed and file.startswith(f"{self._root}/")
            if not in_library or (package in SDKS and not is_under_test):
                continue  # a fixture may still be further up
            if not installed and file.startswith((STANDARD_LIBRARY, "<")):
                continue
            shown = shown.removeprefix(f"{self._root}/")
            author = self._author(file, shown)
            if lines and author == "test":
                lines = lines[-1:]
                in_library = False
                continue
            lines.insert(0, f"{shown}:{number}")
            by = by or author
            in_library = bool(installed)
        return Origin(tuple(lines), by)

    def _callers(self) -> frozenset[tuple[str, int]]:
        """The lines through which a test has reached the SDK, without its own."""
        lines = set()
        for frame, number in walk_stack(sys._getframe()):
            if frame.f_globals.get("__name__", "").startswith("_pytest."):
                break
            file = frame.f_code.co_filename
            shown = file.rpartition("-packages/")[2].removeprefix(f"{self._root}/")
            if self._author(file, shown) != "test":
                lines.add((file, number))
        return frozenset(lines)

    def _author(self, file: str, shown: str) -> str:
        if file == str(self._test) or is_test_code(shown):
            return "test"
        return "application"


def is_test_code(file: str) -> bool:
    """Whether a path within a project is in its folder of tests, or is that of a ``conftest.py``."""
    return not {"tests", "test", "conftest.py"}.isdisjoint(Path(file).parts)


def _form(body: str) -> frozenset[str]:
    """A request's clauses without their placeholders, which some libraries number anew for each call."""
    return frozenset(PLACEHOLDER.sub("", clause) for clause in CLAUSE.findall(body))


def _header(request: Any, name: str) -> str:
    return _text(request.headers.get(name, ""))


def _text(value: object) -> str:
    return value.decode() if isinstance(value, bytes) else str(value)


class Errors:
    """Records the error of each call, as a handler of botocore's events ``after-call`` and ``after-call-error``."""

    def __init__(self) -> None:
        self.by_id: dict[str, object] = {}
        """The error response of each call that failed, or the exception if it got no response."""

    def __call__(self, context: Any, parsed: Any = None, exception: Exception | None = None, **_: object) -> None:
        call = context.get("retries", {}).get("invocation-id", "")
        if exception is not None:
            self.by_id[call] = exception
        elif "Error" in parsed:
            self.by_id[call] = parsed

    def code_of(self, call: str) -> str:
        """Empty unless the server has answered with an error."""
        returned = self.by_id.get(call)
        return str(returned["Error"].get("Code", "")) if isinstance(returned, dict) else ""

    def is_failed_condition(self, call: str, error: BaseException) -> bool:
        """Whether an error is the very one that the SDK raised because a call's condition failed."""
        if self.code_of(call) != "ConditionalCheckFailedException":
            return False
        return getattr(error, "response", None) is self.by_id[call]

    def came_from(self, call: str, error: BaseException | None) -> bool:
        """Whether an error is the one that a call returned, or was raised from it."""
        if call not in self.by_id:
            return False
        returned = self.by_id[call]
        seen = set()  # ``raise error from error`` makes a circle
        # A failed assertion and a hang are findings, even while the call's error is being handled.
        while isinstance(error, Exception) and not isinstance(error, AssertionError) and id(error) not in seen:
            seen.add(id(error))
            if error is returned or getattr(error, "response", None) is returned:
                return True
            if isinstance(error, ExceptionGroup):
                return all(self.came_from(call, member) for member in error.exceptions)
            if error.__cause__ is None and isinstance(error, SLIPS):
                return False
            error = error.__cause__ or error.__context__
        return False
