"""``cluster up --observe``: canaries, Prometheus and Alertmanager beside a cluster, listening on loopback alone."""

from __future__ import annotations

import contextlib
import json
import shutil
import socket
import sys
import time
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from blackstart._shared.web.client import exchange
from blackstart.errors import InputError, PlatformError
from canaries.alarms.evaluation import ZONE
from canaries.metrics.export import built_in, exported
from canaries.metrics.grafana import dashboard
from chaos.machines import state_dir
from chaos.machines.errors import tail
from chaos.playbook.model import CanarySpec
from cluster.gameday.supervisor.process import LOG, directory_of, start_keeper
from cluster.node.metrics import METRICS_PORT
from cluster.runtime import Cluster
from cluster.runtime.embedded import LOOPBACK, EmbeddedCluster

NAMES: Final = {"prometheus": ["prometheus"], "alertmanager": ["prometheus-alertmanager", "alertmanager"]}
"""The executables' Debian and upstream names."""
READY: Final = {"prometheus": "/-/ready", "alertmanager": "/-/ready", "canaries": "/metrics"}
READY_S: Final = 120.0
ANSWER_S: Final = 2.0
EVERY: Final = "5s"
KEPT: Final = "1GB"


class Addresses(NamedTuple):
    """The ``host:port`` listen addresses of Prometheus, Alertmanager and the canaries."""

    prometheus: str
    alertmanager: str
    canaries: str


def programs() -> dict[str, str]:
    """Where Prometheus and Alertmanager are installed. Raises :class:`InputError`."""
    found = {program: next(filter(None, map(shutil.which, names)), "") for program, names in NAMES.items()}
    if missing := [program for program, path in found.items() if not path]:
        raise InputError(
            f"--observe needs {' and '.join(missing)} on the PATH",
            hint="On Debian and Ubuntu: apt-get install prometheus prometheus-alertmanager",
        )
    return found


def start(cluster: Cluster) -> None:
    """Start a cluster's supervisor, canaries, Prometheus and Alertmanager, and wait until all respond."""
    directory = directory_of(cluster.id)
    directory.mkdir()
    at = Addresses(*_free_addresses(len(READY)))
    write(cluster, directory, at)
    urls = {name: f"http://{address}" for name, address in at._asdict().items()}
    keeper = start_keeper(cluster.id, commands(cluster, directory, at), urls)
    deadline = time.monotonic() + READY_S
    for name, address in at._asdict().items():
        while not _answers(address, READY[name]):
            if (directory / f"{name}.ended").exists() or not keeper.running() or time.monotonic() > deadline:
                said = tail(directory / (f"{name}.log" if keeper.running() else LOG))
                hint = f"The cluster is up: 'blackstart cluster down {cluster.id}' removes all."
                raise PlatformError(f"--observe: {name} did not start\n{said}", hint=hint)
            time.sleep(0.1)


def commands(cluster: Cluster, directory: Path, at: Addresses) -> dict[str, list[str]]:
    """The command lines that start Prometheus, Alertmanager and the canaries for a cluster."""
    found = programs()
    return {
        "prometheus": [
            found["prometheus"],
            f"--config.file={directory}/prometheus.yml",
            f"--storage.tsdb.path={directory}/prometheus",
            f"--storage.tsdb.retention.size={KEPT}",
            f"--web.listen-address={at.prometheus}",
            f"--web.external-url=http://{at.prometheus}",
        ],
        "alertmanager": [
            found["alertmanager"],
            f"--config.file={directory}/alertmanager.yml",
            f"--storage.path={directory}/alertmanager",
            f"--web.listen-address={at.alertmanager}",
            f"--web.external-url=http://{at.alertmanager}",
            "--cluster.listen-address=",
        ],
        "canaries": [
            *(sys.executable, "-m", "chaos.cli", "canaries"),
            f"--cluster={cluster.id}",
            "--force",  # the cluster still belongs to the 'cluster up' that starts them
            f"--metrics={at.canaries.rpartition(':')[2]}",
        ],
    }


def write(cluster: Cluster, directory: Path, at: Addresses) -> None:
    """Write the configuration and alert rules for Prometheus and Alertmanager, and a dashboard for Grafana."""
    canaries = CanarySpec()
    files = {
        "prometheus.yml": {
            "global": {"scrape_interval": EVERY, "evaluation_interval": EVERY},
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [_targets(at.alertmanager)]},
            "scrape_configs": [
                {"job_name": "canaries", **_targets(at.canaries)},
                {"job_name": "nodes", **_nodes(cluster)},
            ],
        },
        "rules.yml": exported(built_in(canaries.threshold, ZONE), canaries.window, None).groups,
        "alertmanager.yml": {"route": {"receiver": "nobody"}, "receivers": [{"name": "nobody"}]},
    }
    for name, content in files.items():
        state_dir.write_private(directory / name, yaml.safe_dump(content, sort_keys=False).encode())
    (directory / "dashboard.json").write_text(json.dumps(dashboard(), indent=2))


def _nodes(cluster: Cluster) -> dict[str, Any]:
    if isinstance(cluster, EmbeddedCluster) and cluster.ways is not None:
        return {"authorization": {"credentials": cluster.ways.token}, **_targets(f"{LOOPBACK}:{cluster.ways.desk}")}
    each = [
        {"targets": ["{}:{}".format(*cluster.state.way_to(node.name, METRICS_PORT))], "labels": {"instance": node.name}}
        for node in cluster.nodes.values()
    ]
    return {"static_configs": each}


def _targets(address: str) -> dict[str, Any]:
    return {"static_configs": [{"targets": [address]}]}


def _free_addresses(count: int) -> list[str]:
    with contextlib.ExitStack() as held:
        sockets = [held.enter_context(socket.create_server((LOOPBACK, 0))) for _ in range(count)]
        return [f"{LOOPBACK}:{it.getsockname()[1]}" for it in sockets]


def _answers(address: str, path: str) -> bool:
    try:
        with exchange(f"http://{address}{path}", timeout_s=ANSWER_S) as response:
            return response.status == 200
    except OSError:
        return False
