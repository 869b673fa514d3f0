"""A seed that fails on one machine is replayed on another, whose Python is seldom the same.

``tests/scripts/newest.py [PYTHON]``: 0 if explored seeds and a simulated game day have the same fingerprints on that
interpreter as on ours. Without one, micromamba installs the newest.
"""

from __future__ import annotations

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NEWEST = "3.14"
SEEDS = 25


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if done.returncode:
        raise SystemExit(f"{' '.join(map(str, command))}: exit code {done.returncode}\n{done.stderr[-3000:]}")
    return done


def newest(home: Path) -> Path:
    if shutil.which("micromamba") is None:
        raise SystemExit("name a newer Python, as in tests/scripts/newest.py python3.14, or install micromamba")
    places = ("--root-prefix", home / "mamba", "--prefix", home / "python")
    run("micromamba", "create", "--yes", *places, "--channel", "conda-forge", f"python={NEWEST}")
    return home / "python/bin/python"


def environment(python: str | Path, home: Path) -> Path:
    """The interpreter of a new environment that has this checkout."""
    run(python, "-m", "venv", home / "venv")
    run(home / "venv/bin/pip", "install", "--no-compile", "-e", ".")
    return home / "venv/bin/python"


def fingerprints(python: str | Path) -> dict[str, str]:
    blackstart = (python, "-m", "blackstart")
    explored = run(*blackstart, "explore", "--seeds", str(SEEDS), "--jobs", "1", "--json")
    with tempfile.TemporaryDirectory() as out:
        day = run(*blackstart, "run", "az-power-off", "--runtime", "simulated", "--seed", "7", "--out", out)
    [of_the_day] = re.findall(r"fingerprint of all events and messages: (\w+)", day.stderr)
    return {f"{SEEDS} seeds": json.loads(explored.stdout)["fingerprint"], "az-power-off": of_the_day}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("python", nargs="?")
    named = parser.parse_args().python
    with tempfile.TemporaryDirectory() as home, ThreadPoolExecutor() as beside:
        ours = beside.submit(fingerprints, sys.executable)
        other = environment(named or newest(Path(home)), Path(home))
        found = [fingerprints(other), ours.result()]
        for python, of_it in zip((other, sys.executable), found, strict=True):
            print(f"{run(python, '--version').stdout.strip()}: {of_it}")
    return 0 if found[0] == found[1] else 1


if __name__ == "__main__":
    sys.exit(main())
