"""The audit of the example shop, beside an earlier commit's: ``python -m benchmarks.subjects.audit [COMMIT]``.

Without a registry, first export the variables that ``python -m tests.e2e.audit.images`` prints.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.targets import LATEST, ROOT, checkout_of

SHOPS = {"flawed": ["compose.yaml"], "repaired": ["compose.yaml", "repaired.yaml"]}
COMMON = "crash,pause,restart,slow,cut,reset,power-off,disk-full,restart-all"
"""The faults that every release has."""


def measure(code: Path, files: list[str], only: str, out: Path) -> str:
    """One audit with the code of a checkout, as a line of the table."""
    argv = [sys.executable, "-c", "from chaos.cli import main; main()", "audit", *files, "--openapi=openapi.yaml"]
    argv += [f"--only={only}", f"--out={out}", "--json"]
    env = os.environ | {"PYTHONPATH": str(code)}
    began = time.monotonic()
    done = subprocess.run(argv, cwd=ROOT / "docs/examples/shop", env=env, capture_output=True, text=True)
    took_s = time.monotonic() - began
    if not done.stdout:
        sys.exit(done.stderr)
    result = json.loads(done.stdout)
    findings = " ".join(finding["id"] for finding in result["findings"])
    counts = f"experiments: {len(result['experiments'])}, copies: {result.get('copies', 1)}"
    return f"{took_s:4.0f} s  {counts}; {result['verdict']} {findings}"


def main(peer: str = LATEST) -> None:
    with checkout_of(peer) as earlier, tempfile.TemporaryDirectory() as scratch:
        out = Path(scratch)
        # So that neither pays for building the image.
        print(f"{'repaired':9} {'recreate':9} {measure(ROOT, SHOPS['repaired'], 'recreate', out)}", flush=True)
        for shop, files in SHOPS.items():
            for name, code in {peer: earlier, "this": ROOT}.items():
                print(f"{shop:9} {name:9} {measure(code, files, COMMON, out)}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
