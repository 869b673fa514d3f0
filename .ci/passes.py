"""The record of passes. A pass holds for as long as the files that its step uses are as they were on its commit.

The record is written in the working tree: commit it to let later runs know.
"""

from __future__ import annotations

import hashlib
import json
import math
import subprocess
from collections.abc import Iterable
from pathlib import Path

from steps import Step
from uses import Uses

RECORD = ".ci/passed.json"


class Passes:
    """For each step the commit on which it last passed, its command, and how long it took."""

    def __init__(self, root: Path) -> None:
        self._root, self._path = root, root / RECORD
        self._entries = json.loads(self._path.read_text()) if self._path.exists() else {}
        self._head = "".join(self._git("rev-parse", "--short=12", "HEAD") or ["no commit"])

    def why_due(self, step: Step) -> str:
        """Why the last pass does not hold; empty if it does."""
        entry = self._entries.get(step.name)
        if entry is None:
            return "it had no recorded pass"
        if entry["command"] != step.command:
            return "its command has changed"
        changes = self._changes(step, entry["commit"])
        if changes is None:
            return f"it passed on {entry['commit']}, which this clone lacks"
        if not changes:
            return ""
        more = f" and {len(changes) - 1} more" if len(changes) > 1 else ""
        return f"{changes[0]}{more} changed"

    def turn(self, step: Step) -> tuple[float, str]:
        """A key that sorts the longest-waiting step first.

        A landing's own passes are thrown away with its clone. The commit's hash therefore breaks ties, so that the next
        landing chooses other steps.
        """
        lot = hashlib.sha256(f"{self._head} {step.name}".encode()).hexdigest()
        return -self._commits_waited(step), lot

    def uncommitted(self, step: Step) -> list[str]:
        """The step's files that are not as on the commit with which this run began. A pass says nothing of that one."""
        return self._changes(step, self._head) or []

    def record(self, step: Step, seconds: float) -> None:
        self._entries[step.name] = {"commit": self._head, "seconds": round(seconds), "command": step.command}
        self._save()

    def forget(self, step: Step) -> None:
        self._entries.pop(step.name, None)
        self._save()

    def _commits_waited(self, step: Step) -> float:
        """The number of commits from the first one that made the step due."""
        entry = self._entries.get(step.name)
        if entry is None or entry["command"] != step.command:
            return math.inf
        log = self._git(
            "log", "--reverse", "--no-renames", "--name-only", "--format=tformat:/", f"{entry['commit']}..HEAD"
        )
        if log is None:
            return math.inf
        used = self._used(step, {line for line in log if line not in ("", "/")})
        first = min(map(log.index, used), default=None)
        # Each commit's files follow a line that is only a slash.
        return 0 if first is None else 1 + log[first:].count("/")

    def _changes(self, step: Step, commit: str) -> list[str] | None:
        """The step's files that differ from the commit, uncommitted ones too; None if this clone lacks the commit."""
        changed = self._git("diff", "--no-renames", "--name-only", commit, "--")
        if changed is None:
            return None
        added = self._git("ls-files", "--others", "--exclude-standard") or []
        return self._used(step, [*changed, *added])

    def _used(self, step: Step, files: Iterable[str]) -> list[str]:
        files = [file for file in files if file != RECORD]
        if step.parts is None:
            return files
        uses = Uses(self._root, step.command, step.parts)
        return [file for file in files if file in uses]

    def _git(self, *arguments: str) -> list[str] | None:
        done = subprocess.run(["git", *arguments], cwd=self._root, capture_output=True, text=True)
        return done.stdout.splitlines() if done.returncode == 0 else None

    def _save(self) -> None:
        lines = (f"  {json.dumps(name)}: {json.dumps(entry)}" for name, entry in sorted(self._entries.items()))
        self._path.write_text("{\n" + ",\n".join(lines) + "\n}\n")
