"""Builds the shell commands that repeat or recheck a run, ready to paste on this machine."""

from __future__ import annotations

import shlex
import shutil
import sys
from pathlib import Path

from reports.rundir import Plan, RunDir


def program() -> str:
    """The shell command for ``blackstart``: its name, or its full path if it is not on ``PATH``."""
    beside = Path(sys.executable).with_name("blackstart")
    if shutil.which("blackstart") or not beside.exists():
        return "blackstart"
    return shlex.quote(str(beside))


def play_again(run: RunDir, plan: Plan) -> str:
    """The command that repeats a run. It names a bundled playbook, or else the run directory's copy, in which
    variables, seed and random choices are resolved."""
    words = ["run"]
    if plan.extra.get("shipped") or not run.playbook.exists():
        words += [plan.playbook, "--seed", str(plan.seed)]
    else:
        words += [str(run.playbook.absolute())]
    if target_file := plan.extra.get("targets"):
        words += ["--targets", str(target_file), *plan.extra.get("copy_options", ())]
    elif plan.runtime:
        words += ["--runtime", plan.runtime]
    if plan.plant:
        words += ["--plant", plan.plant]
    for label in plan.extra.get("accepted", ()):
        words += ["--accept", label]
    return f"{program()} {shlex.join(words)}"


def judge_again(run: RunDir) -> str:
    """The command that rechecks a run."""
    return f"{program()} recheck {shlex.quote(str(run.path.absolute()))}"
