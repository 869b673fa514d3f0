"""``blackstart canaries --watch`` in a process of its own, as a user starts it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from reports.rundir import read_events
from tests.helpers.places import ROOT

QUICK = {"version": 1, "interval": "200ms", "window": "1s", "timeout": "1s"}


@contextmanager
def watching(
    home: Path, file: dict[str, Any], *options: str, keys: tuple[str, str] = ("AK", "SK")
) -> Iterator[subprocess.Popen[bytes]]:
    """It records below ``home/runs``, and is killed at the end."""
    (home / "watch.json").write_text(json.dumps(QUICK | file))
    environment = {name: text for name, text in os.environ.items() if not name.startswith("AWS_")} | {
        "AWS_ACCESS_KEY_ID": keys[0], "AWS_SECRET_ACCESS_KEY": keys[1], "AWS_REGION": "local-1",
        "AWS_EC2_METADATA_DISABLED": "true", "PYTHONPATH": str(ROOT),
    }  # fmt: skip
    command = [sys.executable, "-m", "blackstart", "canaries", "--watch", "watch.json", "--json", *options]
    with subprocess.Popen(command, cwd=home, env=environment, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def alarms_below(home: Path) -> list[tuple[str, str]]:
    """Name and state of each change."""
    events = [event for path in home.glob("runs/*/events.jsonl") for event in read_events(path)[0]]
    return [(event["name"], event["state"]) for event in events if event["event"] == "alarm"]
