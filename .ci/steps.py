"""The steps of CI, and which of them run.

Some run always. Each of the others runs when its part of the tree has changed since the commit on which
``passed.json`` records it as passed, the longest-waiting first, as far as the time allows. With ``--all`` every step
runs that has not passed on the present tree yet, so a run that was interrupted goes on where it was. Passes are
recorded in the working tree: commit ``passed.json`` to let later runs know.

Standard library only: the first steps make the environment.
"""

from __future__ import annotations

import argparse
import json
import shlex
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
RECORD = ".ci/passed.json"
BUDGET_S = 45 * 60
NOT_RUN = "NOT RUN"
MARGIN = 1.3
"""A step is started only if it may take so much longer than the last time without exceeding the budget."""


class Step(NamedTuple):
    name: str
    command: str
    paths: tuple[str, ...] = ()
    """What it tests, as git pathspecs. A step without any runs always."""
    seconds: int = 0
    """An estimate, until a pass is recorded."""
    set_up: bool = False
    """It prepares the machine, so a pass elsewhere means nothing."""


PLATFORM = ("pyproject.toml", "blackstart", "canaries", "chaos", "loadgen", "reports")
"""The game days on other systems run with ``cluster/`` taken away."""
DATABASE = (*PLATFORM, "cluster", "Dockerfile", "playbooks", "tests/plants")

AUDITS = ("chaos/audit", "chaos/commands/compose", "chaos/journeys")
PODS = ("chaos/kubernetes", "cluster/gameday/kubernetes")
TARGET_FILES = ("chaos/systems/external", "chaos/machines/ssh", "loadgen/clients")
ISOLATION = ("loadgen/isolation",)
SWEEP = ("blackstart/sweep",)
EXPLORER = ("cluster/gameday/explore",)
FEATURES = (AUDITS, PODS, TARGET_FILES, ISOLATION, SWEEP, EXPLORER)
"""Packages that only their own commands use, as tests/tidy/test_ci_steps.py checks."""


def using(base: Sequence[str], *features: Sequence[str]) -> tuple[str, ...]:
    """The pathspecs of ``base``, without the features that are not named."""
    unused = [package for feature in FEATURES if feature not in features for package in feature]
    return (*base, *(f":!{package}" for package in unused))


OWN_DAYS = using(DATABASE)
DAYS = (*OWN_DAYS, ".ci/gamedays.py")
EXPLORING = using(DATABASE, EXPLORER)
SERVED = using(("pyproject.toml", "Dockerfile", "blackstart", "cluster", "chaos/commands", "chaos/faults"))
LIBRARY_USERS = ("pyproject.toml", "cluster/store", "cluster/wire", "cluster/runtime", "chaos/cli.py", "chaos/playbook")
TEST_SUPPORT = ("tests/helpers", "tests/*conftest.py", "tests/*.yaml", "docs/examples", "docs/your-system.md")
"""The last has the files that the game days on etcd use."""
PYTHON = ".venv/bin/python"
SIDE_BY_SIDE = "-n 3 --dist loadfile"


def slow(name: str, arguments: str, product: Sequence[str], seconds: int) -> Step:
    """Slow tests, which depend on a part of the product and on the test files that ``arguments`` names."""
    tests = (argument for argument in arguments.split() if argument.startswith("tests"))
    return Step(name, f".venv/bin/pytest -q -m slow {arguments}", (*product, *TEST_SUPPORT, *tests), seconds)


def without(*paths: str) -> str:
    return " ".join(f"--ignore={path}" for path in paths)


SYSTEMS, HOSTS = "tests/e2e/systems", "tests/integration/hosts"
PROMISES = tuple(f"{SYSTEMS}/test_{name}.py" for name in ("isolation", "postgresql", "rabbitmq"))
SELFTEST = "tests/integration/chaos/test_selftest.py"
ENGINES, RELEASES = "tests/e2e/engines", "tests/e2e/test_releases.py"
AUDIT, JOURNEYS, KUBERNETES = "tests/e2e/audit", "tests/e2e/journeys", "tests/kubernetes"
ALERTS, SEARCH = "tests/e2e/alerts", "tests/e2e/search"
TIMED = "shop or backlog"
"""The audits that other tests would disturb: an audit does not judge slowness on a busy machine."""
REAL = ("tests/e2e", "tests/integration")
IN_OTHER_STEPS = (SYSTEMS, HOSTS, SELFTEST, ENGINES, RELEASES, AUDIT, JOURNEYS, ALERTS, SEARCH)

STEPS = (
    Step("servers", ".ci/servers.sh", set_up=True),
    Step("environment", "make system system-test venv", set_up=True),
    Step("test", "make test"),
    Step("lint", "make lint"),
    Step("doctor", ".venv/bin/blackstart doctor"),
    Step("installed", ".ci/installed.sh"),  # which plays az-power-off on docker
    Step("day-on-local", ".venv/bin/blackstart run az-power-off --runtime local --no-human"),
    Step("seeds", ".venv/bin/blackstart explore --seeds 100"),
    slow("slow-in-process", f"{SIDE_BY_SIDE} tests {without(*REAL, KUBERNETES)}", DATABASE, 600),
    Step("days-embedded", f"{PYTHON} .ci/gamedays.py --runtime embedded", DAYS, 700),
    Step("days-docker-simulated", f"{PYTHON} .ci/gamedays.py --runtime docker --runtime simulated", DAYS, 900),
    Step("days-local", f"{PYTHON} .ci/gamedays.py --runtime local", DAYS, 800),
    # The hosts of its SSH tests are the namespaces of the runtime 'local'.
    slow(
        "external-systems",
        f"-n 4 --dist loadfile {SYSTEMS} {HOSTS} {without(*PROMISES)}",
        (*using(PLATFORM, TARGET_FILES, AUDITS), "cluster/runtime"),
        400,
    ),
    slow("promises", " ".join(PROMISES), using(PLATFORM, TARGET_FILES, ISOLATION), 700),
    slow("audit", f"-n 3 {AUDIT} -k 'not ({TIMED})'", using(PLATFORM, TARGET_FILES, AUDITS), 500),
    slow("journeys", f"-n 3 {JOURNEYS}", (*using(PLATFORM, TARGET_FILES, AUDITS), AUDIT, SYSTEMS), 400),
    slow("alerts", f"-n 2 {ALERTS}", (*using(PLATFORM, TARGET_FILES, AUDITS), AUDIT), 400),
    slow("search", f"-n 2 {SEARCH}", (*using(PLATFORM, TARGET_FILES, AUDITS), AUDIT, SYSTEMS), 450),
    slow("kubernetes", f"{KUBERNETES} -k etcd", (*using(PLATFORM, TARGET_FILES, PODS), "Dockerfile"), 300),
    slow("killed-controller", SELFTEST, OWN_DAYS, 300),
    Step("more-seeds", ".venv/bin/blackstart explore --start 100 --seeds 200", EXPLORING, 250),
    Step("contract", f"{PYTHON} .ci/contract.py", (*SERVED, "tests/contract", ".ci/contract.py"), 150),
    Step("clients", f"{PYTHON} .ci/clients.py", (*SERVED, ".ci/clients.py", ".ci/real_clients"), 200),
    Step("lowest-versions", ".ci/lowest.sh", (*LIBRARY_USERS, ".ci/lowest.sh"), 60),
    Step("platforms", ".ci/platforms.sh", (*DATABASE, ".ci/platforms.sh"), 60),
    Step("newest-python", f"{PYTHON} .ci/newest.py", (*EXPLORING, ".ci/newest.py"), 90),
    slow("engines", ENGINES, OWN_DAYS, 300),
    slow("slow-on-real-nodes", f"{' '.join(REAL)} {without(*IN_OTHER_STEPS)}", using(DATABASE, TARGET_FILES), 950),
    slow("latest-release", f"{RELEASES} -k 'local and latest'", OWN_DAYS, 200),
    slow("audit-shop", f"{AUDIT} -k '{TIMED}'", using(PLATFORM, TARGET_FILES, AUDITS), 650),
    # Each of these takes most of the budget.
    slow("all-releases", f"{RELEASES} -k 'not (local and latest)'", OWN_DAYS, 1800),
    slow("all-kubernetes", f"{KUBERNETES} -k 'not etcd'", using(DATABASE, TARGET_FILES, PODS), 1800),
)


class Passes:
    """For each step the commit on which it last passed, and how long it took."""

    def __init__(self, root: Path) -> None:
        self._root, self._path = root, root / RECORD
        self._entries = json.loads(self._path.read_text()) if self._path.exists() else {}

    def _git(self, *arguments: str) -> str | None:
        done = subprocess.run(["git", *arguments], cwd=self._root, capture_output=True, text=True)
        return done.stdout.strip() if done.returncode == 0 else None

    def _changes(self, commit: str, paths: Sequence[str]) -> list[str] | None:
        """Files that differ from the commit, uncommitted ones too; None if this clone does not have it."""
        within = ("--", *paths, f":!{RECORD}")
        changed = self._git("diff", "--name-only", commit, *within)
        added = self._git("ls-files", "--others", "--exclude-standard", *within) or ""
        return None if changed is None else [*changed.splitlines(), *added.splitlines()]

    def why_due(self, step: Step, paths: Sequence[str]) -> str:
        """Why the last pass does not hold for ``paths`` as they are now; empty if it does."""
        if step.name not in self._entries:
            return "no pass is recorded"
        if self._entries[step.name]["command"] != step.command:
            return "its command has changed"
        commit = self._entries[step.name]["commit"]
        changes = self._changes(commit, paths)
        if changes is None:
            return f"it last passed on {commit}, which this clone lacks"
        more = f" and {len(changes) - 1} more" if len(changes) > 1 else ""
        return f"{changes[0]}{more} changed since it passed on {commit}" if changes else ""

    def commits_since(self, step: Step) -> float:
        entry = self._entries.get(step.name)
        count = entry and self._git("rev-list", "--count", f"{entry['commit']}..HEAD")
        return float(count or "inf")

    def seconds(self, step: Step) -> int:
        return int(self._entries.get(step.name, {}).get("seconds", step.seconds))

    def head(self) -> str:
        return self._git("rev-parse", "--short=12", "HEAD") or "HEAD"

    def record(self, step: Step, commit: str, seconds: float) -> None:
        """A pass counts for ``commit`` only if what the step tests still is as it is there."""
        if self._changes(commit, step.paths) == []:
            self._entries[step.name] = {"commit": commit, "seconds": round(seconds), "command": step.command}
        self._save()

    def forget(self, step: Step) -> None:
        self._entries.pop(step.name, None)
        self._save()

    def _save(self) -> None:
        lines = (f"  {json.dumps(name)}: {json.dumps(entry)}" for name, entry in sorted(self._entries.items()))
        self._path.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def decide(step: Step, passes: Passes, left_s: float, everything: bool) -> tuple[bool, str]:
    """Whether the step runs, and why."""
    if step.set_up or not (step.paths or everything):
        return True, "it always runs"
    why = passes.why_due(step, () if everything else step.paths)
    if not why:
        return (
            False,
            "it has passed on this tree" if everything else "its part of the tree is unchanged since it passed",
        )
    if not everything and passes.seconds(step) * MARGIN > left_s:
        return False, f"{NOT_RUN} for lack of time (it takes {passes.seconds(step)} s), although {why}"
    return True, why


def run(steps: Sequence[Step], root: Path, *, everything: bool) -> list[str]:
    """Run what is due and print the summary; returns the names of the steps that failed."""
    passes, began = Passes(root), time.monotonic()
    summary, failed, left_out = [], [], []
    for step in sorted(steps, key=lambda step: (bool(step.paths), -passes.commits_since(step) if step.paths else 0)):
        due, why = decide(step, passes, BUDGET_S - (time.monotonic() - began), everything)
        if not due:
            summary.append(f"{'':14} {step.name}: {why}")
            if why.startswith(NOT_RUN):
                left_out.append(step.name)
            continue
        print(f"=== {step.name}: {step.command} ({why})", flush=True)
        commit, step_began = passes.head(), time.monotonic()
        try:
            ok = subprocess.run(shlex.split(step.command), cwd=root).returncode == 0
        except OSError as error:
            print(error, flush=True)
            ok = False
        seconds = time.monotonic() - step_began
        if not ok:
            failed.append(step.name)
            passes.forget(step)
        elif not step.set_up:
            passes.record(step, commit, seconds)
        print(f"=== {step.name} {'passed' if ok else 'FAILED'} in {seconds:.0f} s", flush=True)
        summary.append(f"{seconds:5.0f} s {'passed' if ok else 'FAILED'} {step.name}: {why}")
    print(f"=== what ran in {time.monotonic() - began:.0f} s, and why", *summary, sep="\n")
    if left_out:
        print(f"=== due, but not run for lack of time: .ci/run {' '.join(left_out)}")
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="every step, without a time limit")
    parser.add_argument("names", nargs="*", metavar="STEP", help=f"only these: {', '.join(s.name for s in STEPS)}")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - {step.name for step in STEPS}:
        parser.error(f"there is no step {', '.join(sorted(unknown))}; --help lists them")
    chosen = [step for step in STEPS if step.set_up or step.name in arguments.names or not arguments.names]
    failed = run(chosen, ROOT, everything=arguments.all or bool(arguments.names))
    if failed:
        print(f"FAILED: {', '.join(failed)}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
