"""Resolve a command's RUN argument to a stored game day: a directory, its name below :data:`RUNS`,
:data:`LATEST` or :data:`PREVIOUS`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from blackstart.errors import InputError
from reports.judges.comparing.figures import files_by_time
from reports.rundir import RunDir, RunDirError, is_played

RUNS = Path("runs")
LATEST = "latest"
"""The last game day that has ended."""
PREVIOUS = "previous"
"""The same playbook's last earlier run that has a verdict."""
HELP = "A run directory, its name below runs/, 'latest', or 'previous' for the one before of the same playbook."


def game_day(named: str) -> RunDir:
    """Open a stored run. Raises errors with exit code 2 unless it is a finished game day."""
    if named in (LATEST, PREVIOUS) and not Path(named).exists():
        return _by_time(named)
    return _ended(directory_of(named))


def directory_of(named: str) -> Path:
    """A path, or else the directory of that name below :data:`RUNS`."""
    if not Path(named).exists() and (RUNS / named).is_dir():
        return RUNS / named
    return Path(named)


def _ended(path: Path) -> RunDir:
    if (path / "plan.json").exists() and _of_canaries(run := RunDir.open(path)):
        hint = f"`blackstart dashboard {run.path}` shows what they saw."
        raise InputError(f"{run.path} was recorded by canaries: there is no game day to judge", hint=hint)
    if is_played(path):
        raise InputError(f"{path} is still running: it is judged when it has ended", hint=_live_page(path))
    return RunDir.open(path)


def _by_time(named: str) -> RunDir:
    ended = (run for run in _game_days() if not is_played(run.path))
    latest = next(ended, None)
    if latest is None:
        running = next((run.path for run in _game_days()), None)
        if running is not None:
            raise InputError(
                f"{running} is still running, and no game day before it is there", hint=_live_page(running)
            )
        raise InputError(f"there is no game day below {RUNS.resolve()}", hint="Give a run directory.")
    if named == LATEST:
        return latest
    playbook = latest.read_plan().playbook
    for run in ended:
        if run.verdict.exists() and run.read_plan().playbook == playbook:
            return run
    raise InputError(f"{playbook} was played only once below {RUNS.resolve()}", hint="Give a run directory.")


def _game_days() -> Iterator[RunDir]:
    """Yield the run directories of all game days under :data:`RUNS`, newest first."""
    for path in files_by_time(RUNS, "plan.json", newest_first=True):
        try:
            run = RunDir.open(path.parent)
        except RunDirError:
            continue
        if not _of_canaries(run):
            yield run


def _of_canaries(run: RunDir) -> bool:
    """Whether `blackstart canaries` made the directory, which has the form of a run's."""
    return not run.playbook.exists() and "canaries" in run.read_plan().tags


def _live_page(run: Path) -> str:
    return f"`blackstart dashboard {run}` shows it live."
