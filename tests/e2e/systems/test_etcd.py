"""The game day of docs/game-days/your-system.md, with the very files that the page shows."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest

from tests.helpers.places import DOCS
from tests.helpers.platform.clients import keeps_the_contract
from tests.helpers.programs import needs, repeated

pytestmark = [pytest.mark.slow, pytest.mark.docker, pytest.mark.root, needs("etcd"), needs("docker-compose")]
FILES = dict(re.findall(r"```\w+\n# (\S+\.\w+)\n(.*?)```", (DOCS / "game-days/your-system.md").read_text(), re.DOTALL))
# The names of members that are off are not to be looked up beyond this machine.
FILES["compose.yaml"] = FILES["compose.yaml"].replace("  restart:", "  dns: 127.0.0.1\n  restart:")
ONLY_THE_CUT = """
title: etcd's leader is cut off
load: {profile: read-heavy, rate: 150, users: 30, keys: 2}
targets: {leader: {select: all, mode: leader-of(etcd)}}
method: [{name: cut, action: partition, targets: leader, for: 8s}]
report: {before: 1s, after: 1s}
"""


def start(project: Any, files: dict[str, str]) -> None:
    """The page's running system, with its own client, and with the disks that ``plan`` asks for."""
    volumes = {f"disk{n}": {"driver_opts": {"type": "ext4", "device": f"${{DISK{n}}}"}} for n in (1, 2, 3)}
    compose = re.sub(r"(?m)^volumes: .*", lambda _: f"volumes: {json.dumps(volumes)}", files["compose.yaml"])
    targets = files["targets.yaml"].replace("client: etcd,", 'client: "etcd_client.py:Etcd",')
    targets = targets.replace("BLACKSTART_PROJECT", "COMPOSE_PROJECT_NAME")
    for name, text in (files | {"compose.yaml": compose, "targets.yaml": targets}).items():
        (project.folder / name).write_text(text)
    project.compose("up", "-d")


@repeated(3)
def test_etcd_stays_linearizable_through_a_partition_a_blackout_and_bit_rot(project: Any, turn: int) -> None:
    start(project, FILES)
    code, verdict = project.call("run", "bad-day.yaml")
    assert code == 0, project.blackstart.said()
    judged = {check["name"] for check in verdict["checks"] if check["result"] == "ok"}
    assert judged == {"durability", "linearizability", "leftovers", "recovered"}
    assert [fault["effect"] for fault in verdict["faults"]] == ["confirmed"] * 4
    assert "what was not synced is gone on all 3 disks" in project.blackstart.said()
    assert project.inspect("etcd1")["HostConfig"]["RestartPolicy"]["Name"] == "unless-stopped"
    assert project.records() == []


def test_serializable_reads_of_a_deposed_leader_are_found_stale(project: Any) -> None:
    client = FILES["etcd_client.py"].replace('"range",', '"range", serializable=True,')
    start(project, FILES | {"etcd_client.py": client, "cut.yaml": ONLY_THE_CUT})
    code, verdict = project.call("run", "cut.yaml")
    assert code == 1, project.blackstart.said()
    assert "linearizability" in [check["name"] for check in verdict["checks"] if check["result"] == "failed"]


def test_the_client_keeps_the_contract(project):
    start(project, FILES)
    client = f"{project.folder}/etcd_client.py:Etcd"
    keeps_the_contract(client, project.address("etcd1"), lambda: project.compose("stop", "--timeout", "0"))
