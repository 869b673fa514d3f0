"""When the subject of each step last changed, by git's history."""

from __future__ import annotations

import hashlib
import re
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from steps import Step

RECENT_COMMITS = 60
"""More than one landing usually brings. Older changes count for nothing, or the same steps would lead for ever."""


class Change(NamedTuple):
    commits_ago: int
    file: str


class History:
    """``commits`` has the files that each recent commit changed, the newest first."""

    def __init__(self, head: str, commits: Sequence[Iterable[str]], steps: Iterable[Step]) -> None:
        self._head = head
        self.last_changes: dict[str, Change] = {}
        """By name, for the steps whose subject has changed lately."""
        subjects = steps_by_path(steps)
        for commits_ago, files in enumerate(commits[:RECENT_COMMITS]):
            for file in files:
                for name in steps_about(file, subjects):
                    self.last_changes.setdefault(name, Change(commits_ago, file))

    @classmethod
    def of_checkout(cls, root: Path, steps: Iterable[Step]) -> History:
        """Uncommitted changes count as part of the newest commit."""
        commits: list[list[str]] = []
        for line in git(root, "log", f"-{RECENT_COMMITS}", "--no-renames", "--name-only", "--format=tformat:/"):
            if line == "/":
                commits.append([])
            elif line:
                commits[-1].append(line)
        commits[0] += git(root, "diff", "--no-renames", "--name-only", "HEAD", "--")
        commits[0] += git(root, "ls-files", "--others", "--exclude-standard")
        relevant = [[file for file in files if not _has_only_quick_tests(root / file)] for files in commits]
        return cls(git(root, "rev-parse", "HEAD")[0], relevant, steps)

    def turn(self, step: Step) -> tuple[int, str]:
        """A key that sorts the most recently changed step first. The hash breaks ties, so that steps rotate."""
        change = self.last_changes.get(step.name, Change(RECENT_COMMITS, ""))
        return change.commits_ago, hashlib.sha256(f"{self._head} {step.name}".encode()).hexdigest()


def steps_by_path(steps: Iterable[Step]) -> dict[str, list[str]]:
    subjects: dict[str, list[str]] = {}
    for step in steps:
        for path in step.paths:
            subjects.setdefault(path, []).append(step.name)
    return subjects


def steps_about(file: str, subjects: Mapping[str, list[str]]) -> list[str]:
    """The steps that name the file or, if none does, the nearest folder above it."""
    while file and file not in subjects:
        file = file.rpartition("/")[0]
    return subjects.get(file, [])


def _has_only_quick_tests(path: Path) -> bool:
    """``make test`` runs all of such a file, so it is no reason to play the slow tests beside it."""
    return path.match("test_*.py") and path.exists() and not re.search(r"mark\.slow|slow_except", path.read_text())


def git(root: Path, *arguments: str) -> list[str]:
    return subprocess.check_output(["git", "-c", "core.quotePath=off", *arguments], cwd=root, text=True).splitlines()
