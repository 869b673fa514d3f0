"""The command line as a user types it, in processes of their own."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from tests.helpers.places import ROOT
from tests.helpers.platform.without_database import Installation

CHECKOUT = Installation(sys.executable, ROOT)
REAL_RUNTIMES = {"local": pytest.mark.root, "docker": pytest.mark.docker}
"""Each with the marker of what it needs."""


@dataclass
class Blackstart:
    """Runs the command line in a process of its own, with a state directory, and so clusters, of its own."""

    home: Path
    runtime: str
    started: list[subprocess.Popen[str]] = field(default_factory=list)
    cwd: Path = ROOT
    path: list[Path] = field(default_factory=list)
    """More directories to import from."""
    installation: Installation = CHECKOUT

    @property
    def env(self) -> dict[str, str]:
        return {
            **os.environ,
            "XDG_STATE_HOME": str(self.home / "state"),
            "PYTHONPATH": os.pathsep.join(map(str, [self.installation.root, *self.path])),
        }

    def start(self, *argv: str) -> subprocess.Popen[str]:
        """Begin a command; its stderr goes to ``stderr`` in the test's directory."""
        with (self.home / "stderr").open("a") as errors:
            process = subprocess.Popen(
                [self.installation.python, "-m", "chaos.cli", *argv],
                cwd=self.cwd, env=self.env, stdout=subprocess.PIPE, stderr=errors, text=True, start_new_session=True,
            )  # fmt: skip
        self.started.append(process)
        return process

    def call(self, *argv: str, timeout_s: float = 300.0) -> tuple[int, dict[str, Any]]:
        """Exit code and the JSON on stdout."""
        process = self.start(*argv)
        out, _ = process.communicate(timeout=timeout_s)
        return process.returncode, json.loads(out or "{}")

    def run(self, playbook: str, *more: str) -> subprocess.Popen[str]:
        """Begin a game day."""
        out = str(self.home / "runs")
        return self.start("run", playbook, "--runtime", self.runtime, "--out", out, "--json", "--no-human", *more)

    def said(self) -> str:
        return (self.home / "stderr").read_text()

    def clusters(self) -> list[str]:
        """Clusters that this test's state directory remembers."""
        path = self.home / "state" / "blackstart" / "clusters"
        return sorted(p.name for p in path.iterdir()) if path.is_dir() else []


def once_on(runtime: str) -> pytest.MarkDecorator:
    """Give a test's fixture ``blackstart`` this real runtime. ``make test-repeats`` plays it on the other one."""
    cases = []
    for name, need in REAL_RUNTIMES.items():
        marks = [need] if name == runtime else [need, pytest.mark.repeat]
        cases.append(pytest.param(name, marks=marks))
    return pytest.mark.parametrize("blackstart", cases, indirect=True)


def wait_until(
    condition: Callable[[], Any], limit_s: float = 60.0, why: Callable[[], object] = lambda: "", every_s: float = 0.05
) -> Any:
    """The condition's first result that is true. The limit only ends a test that would hang, so make it generous."""
    deadline = time.monotonic() + limit_s
    while not (result := condition()):
        assert time.monotonic() < deadline, why()
        time.sleep(every_s)
    return result
