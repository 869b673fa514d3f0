"""Errors whose text is shown to the user without a traceback.

The command line treats any exception with an integer ``exit_code`` that way, so lower layers need not import this
module. :class:`InputError` is the caller's mistake, :class:`PlatformError` a failure of Blackstart or of the machine.
"""

from __future__ import annotations

from enum import IntEnum


class ExitCode(IntEnum):
    """Exit codes of ``blackstart``."""

    PASSED = 0
    FAILED = 1
    INPUT = 2
    INCONCLUSIVE = 3
    """Aborted, interrupted or invalid: the run proved nothing."""
    PLATFORM = 4


class BlackstartError(Exception):
    """An error whose text tells the user what to do about it."""

    exit_code: int = ExitCode.PLATFORM

    def __init__(self, message: str, *, hint: str | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return self.message if self.hint is None else f"{self.message}\n{self.hint}"


class InputError(BlackstartError):
    """A flag, file, target or request of the user's cannot be used."""

    exit_code = ExitCode.INPUT


class Deviation(BlackstartError):
    """A precondition of the run did not hold. The run ends as inconclusive."""

    exit_code = ExitCode.INCONCLUSIVE


class Interrupted(BlackstartError):
    """The user interrupted the command."""

    exit_code = ExitCode.INCONCLUSIVE


class PlatformError(BlackstartError):
    """The platform failed: the run says nothing about the database."""

    exit_code = ExitCode.PLATFORM


class FaultRefused(InputError):
    """The fault cannot be injected into these targets. Nothing was changed."""


class TargetChanged(PlatformError):
    """A target changed after the fault was prepared. Nothing was injected; prepare the fault again."""


class Unobservable(PlatformError):
    """A machine cannot see its nodes, through no fault of theirs. A game day ends rather than take them for down."""
