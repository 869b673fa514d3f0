"""Audits, beside an earlier commit's: ``python -m benchmarks.audit [--peer COMMIT] [CASE...]``.

Without a registry, first export the variables that ``python -m tests.e2e.audit.images`` prints.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from benchmarks.targets import ROOT, checkout_of
from tests.e2e.journeys.images import applications_image

PEER = "a6c72713"
"""Release 0.6.0."""
SHOP = ROOT / "docs/examples/shop"
WITH_A_WORKER = ROOT / "tests/e2e/journeys/rq"
LOAD = ("--journey=orders.yaml", "--openapi=openapi.yaml")
IMAGES = {"PYTHON_IMAGE": "python:3.13-slim", "POSTGRES_IMAGE": "postgres:17", "REDIS_IMAGE": "redis:7"}

Measure = Callable[[Path], tuple[float, str]]
"""With the code of a checkout: the seconds, and what was found."""


def _start(code: Path, project: Path, out: str, words: Sequence[str], **variables: str) -> subprocess.Popen[str]:
    argv = [sys.executable, "-c", "from chaos.cli import main; main()", *words, f"--out={out}", "--json"]
    env = IMAGES | os.environ | variables | {"PYTHONPATH": str(code)}
    return subprocess.Popen(argv, cwd=project, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def _result(code: Path, project: Path, words: Sequence[str], **variables: str) -> tuple[float, Any]:
    with tempfile.TemporaryDirectory() as out:
        began_s = time.monotonic()
        printed, said = _start(code, project, out, words, **variables).communicate()
        if not printed:
            sys.exit(said)
        return time.monotonic() - began_s, json.loads(printed)


def _audit(code: Path, project: Path, words: Sequence[str], **variables: str) -> tuple[float, str]:
    took_s, result = _result(code, project, ["audit", *words], **variables)
    findings = " ".join(finding["id"] for finding in result["findings"])
    gaps = " ".join(gap["id"] for gap in result["untested"] if gap["blocks"])
    played = f"{len(result['experiments'])} experiments on {result['copies']} copies"
    return took_s, f"{result['verdict']} {findings} {gaps}; {played}"


def audit_of_the_shop(*words: str) -> Measure:
    return lambda code: _audit(code, SHOP, words)


def audit_with_a_worker(code: Path) -> tuple[float, str]:
    return _audit(code, WITH_A_WORKER, ["--journey=reports.yaml"], IMAGE=applications_image(), CAREFUL="no")


def until_the_first_experiment(code: Path) -> tuple[float, str]:
    began_s, noticed = time.monotonic(), 0
    with (
        tempfile.TemporaryDirectory() as out,
        _start(code, ROOT / "benchmarks/four_volumes", out, ["audit", "--journey=notes.yaml"]) as process,
    ):
        assert process.stderr is not None
        for line in process.stderr:
            noticed += "was seen by" in line
            if line.startswith("[1 of "):
                took_s = time.monotonic() - began_s
                process.terminate()
                process.communicate()
                return took_s, f"{noticed} planted losses were seen"
    sys.exit("the audit has ended before its first experiment")


CASES: dict[str, Measure] = {
    "one-experiment": audit_of_the_shop(LOAD[0], "--only=power-off:db:writes"),
    "four-volumes": until_the_first_experiment,
    "repaired": audit_of_the_shop("compose.yaml", "repaired.yaml", *LOAD),
    "flawed": audit_of_the_shop(*LOAD),
    "worker": audit_with_a_worker,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"{', '.join(CASES)}; by default, all")
    parser.add_argument("--peer", default=PEER, metavar="COMMIT")
    options = parser.parse_args()
    with checkout_of(options.peer) as earlier:
        for case in options.cases or CASES:
            for name, code in {"this": ROOT, options.peer: earlier}.items():
                took_s, found = CASES[case](code)
                print(f"{case:15} {name:9} {took_s:5.0f} s  {found}", flush=True)


if __name__ == "__main__":
    main()
