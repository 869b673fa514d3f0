"""Blackstart's faults as activities of Chaos Toolkit: ``provider: {type: python, module: blackstart.chaostoolkit}``.

Chaos Toolkit skips rollbacks after an interruption, so no fault relies on one: each ends when its duration is over.
"""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

from chaoslib.exceptions import ActivityFailed

__all__ = ["heal", "inject"]


def inject(
    kind: str,
    select: str,
    duration: str = "30s",
    mode: str = "all",
    options: dict[str, Any] | None = None,
    targets: str | None = None,
    cluster: str | None = None,
    unsafe: bool = False,
) -> dict[str, Any]:
    """Chaos Toolkit action that injects a fault into a target file's nodes or a cluster, and confirms its effect.

    Otherwise the experiment is interrupted: after a failed action it would go on, and pass without its fault.
    Chaos Toolkit takes every exception for such a failure, except SystemExit.
    """
    flags = [f"--select={select}", f"--for={duration}", f"--mode={mode}", f"--with={json.dumps(options or {})}"]
    if unsafe is True:  # not for a text such as "false"
        flags.append("--unsafe")
    try:
        return _fault(["inject", kind, *flags], targets, cluster)
    except ActivityFailed as error:
        raise SystemExit(str(error)) from None


def heal(targets: str | None = None, cluster: str | None = None) -> dict[str, Any]:
    """Chaos Toolkit action that reverts all active faults now, like ``blackstart fault heal``."""
    return _fault(["heal"], targets, cluster)


def _fault(words: list[str], targets: str | None, cluster: str | None) -> dict[str, Any]:
    if (targets is None) == (cluster is None):
        raise ActivityFailed("give either 'targets', a target file, or 'cluster', a cluster's id")
    where = f"--cluster={cluster}" if targets is None else f"--targets={targets}"
    argv = [sys.executable, "-P", "-m", "blackstart", "fault", *words, where, "--json"]
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ActivityFailed(done.stderr.strip().removeprefix("error: "))
    return dict(json.loads(done.stdout))
