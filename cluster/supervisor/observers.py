"""``cluster up --observe``: the shop, canaries, the dashboard and Prometheus beside a cluster, on loopback alone."""

from __future__ import annotations

import contextlib
import json
import shutil
import socket
import sys
import time
from collections.abc import Callable
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from blackstart._shared.home import write_private
from blackstart._shared.web.client import exchange
from blackstart.errors import PlatformError
from canaries.alarms.evaluation import ZONE
from canaries.metrics.export import built_in, exported
from canaries.metrics.grafana import dashboard
from canaries.model.operations import STEPS
from chaos.commands.which_run import RUNS
from chaos.machines.errors import tail
from chaos.playbook.model import CanarySpec
from cluster.node.metrics import METRICS_PORT
from cluster.runtime import Cluster
from cluster.runtime.embedded import LOOPBACK, EmbeddedCluster
from cluster.supervisor.address import BALANCER, balanced, plan_of
from cluster.supervisor.process import GAME_DAYS, LOG, directory_of, start_keeper

NAMES: Final = {"prometheus": ["prometheus"], "alertmanager": ["prometheus-alertmanager", "alertmanager"]}
"""The executables' Debian and upstream names."""
READY: Final = {"prometheus": "/-/ready", "alertmanager": "/-/ready", "canaries": "/metrics", "dashboard": "/"}
READY_S: Final = 120.0
WATCHED: Final = {
    "version": 1,
    "operations": list(STEPS),
    "sources": [{"name": "region", "title": "the region", "routers": True}],
}
ROUND: Final = Path(__file__).parent / "random-power.yaml"
ANSWER_S: Final = 2.0
EVERY: Final = "5s"
KEPT: Final = "1GB"


class Addresses(NamedTuple):
    """The ``host:port`` on which each observer listens."""

    prometheus: str
    alertmanager: str
    canaries: str
    dashboard: str


def left_out() -> list[str]:
    """What cannot be started on this machine, each with the remedy."""
    said = []
    if not _has_locust():
        said.append("The shop is left out: pip install 'blackstart[load]'")
    if not _programs():
        said.append("Prometheus and Alertmanager are left out: apt-get install prometheus prometheus-alertmanager")
    return said


def _has_locust() -> bool:
    return all(map(find_spec, ("locust", "boto3")))


def _programs() -> dict[str, str]:
    """Where Prometheus and Alertmanager are installed; empty unless both are."""
    found = {program: next(filter(None, map(shutil.which, names)), "") for program, names in NAMES.items()}
    return found if all(found.values()) else {}


def start(cluster: Cluster, *, observes: bool, game_day_every: str | None = None) -> None:
    """Start a cluster's supervisor with its programs, and wait until these respond."""
    directory = directory_of(cluster.id)
    directory.mkdir()
    programs, at = {BALANCER: plan_of(cluster).command()}, Addresses(*_free_addresses(len(READY)))
    if observes:
        write(cluster, directory, at)
        programs |= _of_prometheus(directory, at) | _of_our_own(cluster, directory, at)
    if game_day_every:
        programs[GAME_DAYS] = _game_days(cluster, game_day_every)
    urls = {name: f"http://{address}" for name, address in at._asdict().items() if name in programs}
    is_ready: dict[str, Callable[[], bool]] = {BALANCER: lambda: balanced(cluster.id) is not None}
    is_ready |= {name: partial(_answers, url + READY[name]) for name, url in urls.items()}
    if observes:
        is_ready["canaries"] = partial(_have_probed, urls["canaries"] + READY["canaries"])
    keeper, deadline = start_keeper(cluster.id, programs, urls), time.monotonic() + READY_S
    for name, has_started in is_ready.items():
        while not has_started():
            if (directory / f"{name}.ended").exists() or not keeper.running() or time.monotonic() > deadline:
                said = tail(directory / (f"{name}.log" if keeper.running() else LOG))
                hint = f"The cluster is up: 'blackstart cluster down {cluster.id}' removes all."
                raise PlatformError(f"{name} did not start\n{said}", hint=hint)
            time.sleep(0.1)


def _of_our_own(cluster: Cluster, directory: Path, at: Addresses) -> dict[str, list[str]]:
    blackstart, of_cluster = (sys.executable, "-m", "chaos.cli"), f"--cluster={cluster.id}"
    programs = {
        "dashboard": [*blackstart, "dashboard", of_cluster, "--allow-actions", f"--port={_port_of(at.dashboard)}"],
        "canaries": [
            *blackstart,
            "canaries",
            of_cluster,
            "--force",  # the supervisor's record may not be there yet
            f"--watch={directory}/watch.yaml",
            f"--metrics={_port_of(at.canaries)}",
        ],
    }
    if _has_locust():
        programs["shop"] = [sys.executable, "-m", "cluster.supervisor.shop", cluster.id]
    return programs


def rounds_of(cluster: Cluster) -> Path:
    """Where its scheduled game days are recorded. They outlast it, and a hold that they leave stops no other run."""
    return RUNS.absolute() / f"rounds-{cluster.id}"


def _game_days(cluster: Cluster, every: str) -> list[str]:
    options = [f"--cluster={cluster.id}", "--force", f"--every={every}", "--keep-going", f"--out={rounds_of(cluster)}"]
    return [sys.executable, "-m", "chaos.cli", "suite", str(ROUND), *options]


def _port_of(address: str) -> str:
    return address.rpartition(":")[2]


def _of_prometheus(directory: Path, at: Addresses) -> dict[str, list[str]]:
    if not (found := _programs()):
        return {}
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
    }


def write(cluster: Cluster, directory: Path, at: Addresses) -> None:
    """Write the observers' settings, and a dashboard for Grafana."""
    canaries = CanarySpec()
    files = {
        "watch.yaml": WATCHED,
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
        write_private(directory / name, yaml.safe_dump(content, sort_keys=False).encode())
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


def _have_probed(url: str) -> bool:
    """Their metrics are served earlier, but nobody would notice a fault then."""
    try:
        with exchange(url, timeout_s=ANSWER_S) as response:
            return b"\nblackstart_newest_probe_timestamp_seconds{" in response.read()
    except OSError:
        return False


def _answers(url: str) -> bool:
    """The dashboard's answer is a refusal, without its token."""
    try:
        with exchange(url, timeout_s=ANSWER_S) as response:
            return response.status < 500
    except OSError:
        return False
