"""The passes that ``make test-all`` remembers, so that it goes on after an interruption. A landing never reads them."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

from history import git
from steps import Step

RECORD = ".ci/logs/passed.json"


class Passes:
    """A pass holds while the step's command and the content of the working tree are the same, committed or not."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._path = root / RECORD
        self._content = _digest_of_tree(root)
        self._entries = json.loads(self._path.read_text()) if self._path.exists() else {}

    def __contains__(self, step: Step) -> bool:
        return self._entries.get(step.name) == [step.command, self._content]

    def record(self, step: Step, *, has_passed: bool) -> None:
        self._entries.pop(step.name, None)
        # After an edit during the run, nobody knows which content the step has tested.
        if has_passed and _digest_of_tree(self._root) == self._content:
            self._entries[step.name] = [step.command, self._content]
        self._path.write_text(json.dumps(self._entries))


def _digest_of_tree(root: Path) -> str:
    digest = hashlib.sha256()
    for name in sorted(git(root, "ls-files", "--cached", "--others", "--exclude-standard")):
        if (root / name).is_file():
            digest.update(name.encode() + hashlib.sha256((root / name).read_bytes()).digest())
    return digest.hexdigest()
