"""Starting a cluster on the engines that its topology names."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaos.machines.agent import outpost
from chaos.machines.docker import engine, helper
from chaos.machines.docker.engine import at_once
from chaos.machines.docker.images.builder import Images, Progress, archive
from chaos.machines.docker.images.native import CODE
from chaos.machines.errors import NEEDS_LINUX, RuntimeFailed, RuntimeUnusable
from cluster.runtime import state
from cluster.runtime.base import NoSuchCluster, Runtime
from cluster.runtime.docker import DATA, container_of, write_configs
from cluster.runtime.image import ROOT, load_image
from cluster.runtime.state import ClusterState
from cluster.runtime.swarm import link, overlay, tunnel
from cluster.runtime.swarm.cluster import SwarmCluster, things_of
from cluster.runtime.swarm.dial import connect, naming
from cluster.runtime.swarm.share import VOLUME
from cluster.topology import Topology

OUTPOST_LAST = 254
"""The last byte of the first outpost's address; the others count down from it."""


@contextlib.contextmanager
def engines_of(topology: Topology) -> Iterator[dict[str, Any]]:
    """Connect to the topology's Docker engines and yield their clients by name. Raises :class:`RuntimeUnusable`."""
    try:
        engines = dict(zip(topology.engine_places, at_once(connect, topology.engine_places), strict=True))
    except RuntimeFailed as error:
        raise RuntimeUnusable(str(error)) from error
    try:
        yield engines
    finally:
        for api in engines.values():
            api.close()


def free_overlay(topology: Topology) -> overlay.Overlay:
    """The network for a new cluster; changes nothing. Raises :class:`RuntimeUnusable` that says what to do."""
    assert topology.engines is not None
    with engines_of(topology) as engines, naming(" or ".join(engines)):
        overlay.refuse_taken(topology.engines.network, engines)
        return overlay.find(topology.engines.network, engines, internal=not topology.archive.url)


def left_on_engines(topology: Topology, cluster_id: str) -> list[str]:
    with engines_of(topology) as engines:
        return [f"{at}: {name}" for at, api in engines.items() for kind in things_of(api, cluster_id) for name in kind]


class SwarmRuntime(Runtime):
    """The runtime docker for topologies with ``engines``. It needs no engine on this machine."""

    kind = "docker"

    def missing(self) -> str | None:
        return None if sys.platform == "linux" else NEEDS_LINUX

    def up(self, topology: Topology, *, progress: Progress | None = None, **how: Any) -> SwarmCluster:
        network, plants = free_overlay(topology), how.get("plant_path")
        how |= {"command": how.get("command") or (), "plant_path": plants and plants.resolve()}
        record = state.create(self.kind, topology, data_of=DATA, prefix=network.prefix, **how)
        try:
            return _build(record, network.id, progress or (lambda what, done, total: None))
        except BaseException:
            with contextlib.suppress(RuntimeFailed):
                SwarmCluster(record).down()
            raise

    def attach(self, cluster_id: str) -> SwarmCluster:
        if (record := state.load(cluster_id)) is None:
            raise NoSuchCluster(f"there is no cluster {cluster_id} here")
        link.ensure(record)
        return SwarmCluster(record)

    def list_clusters(self) -> list[str]:
        return []  # only their records say where to look

    def remove(self, cluster_id: str) -> None:
        if (record := state.load(cluster_id)) is not None:
            SwarmCluster(record).down()


def _build(record: ClusterState, network: str, progress: Progress) -> SwarmCluster:
    def prepare(place: str) -> str:
        images = Images(engines[place], lambda what, done, total: progress(f"{what} on {place}", done, total))
        with naming(place):
            _start_outpost(record, place, engines[place], images.ensure(helper.helper_image()), network)
            return images.ensure(load_image())  # it has the nodes' code too, which spares each engine a build

    def make_disk(name: str) -> Any:
        return made.host_of(name).call("hold_disk", name=name, size=sizes[name], owner=(os.getuid(), os.getgid()))

    write_configs(record)
    made = SwarmCluster(record)
    with engines_of(record.topology) as engines:
        image, *_ = at_once(prepare, engines)
        link.ensure(record)
        for place, api in engines.items():
            helper.wait_for(api, container_of(record.id, link.OUTPOST), made.outposts[place])
    sizes = {name: node.disk.size for name, node in record.nodes.items() if node.disk is not None}
    devices = dict(zip(sizes, at_once(make_disk, sizes), strict=True))
    made.adopt(replace(record.with_disks(devices), images={"node": image, "load": image}))
    made.state.save()
    progress("containers", 0, 1)
    at_once(lambda place: made.share(place).create_nodes(), made.outposts)
    made.boot(list(made.nodes), progress=progress)
    return made


def _start_outpost(record: ClusterState, place: str, api: Any, image: str, network_id: str) -> None:
    assert record.topology.engines is not None
    name, volume = container_of(record.id, link.OUTPOST), container_of(record.id, VOLUME)
    network = record.topology.engines.network
    address = record.address(OUTPOST_LAST - record.topology.engine_places.index(place))
    api.create_volume(volume, labels=engine.labels(record.id))
    api.create_container(
        image,
        command=["python", "-m", outpost.__name__, network_id],
        name=name,
        labels=engine.labels(record.id) | {"blackstart.role": link.OUTPOST, overlay.ON_NETWORK: network},
        host_config=helper.privileges(api, {volume: outpost.FILES}, network_mode=network, tmpfs={"/run": ""}),
        networking_config=api.create_networking_config({network: api.create_endpoint_config(ipv4_address=address)}),
    )
    source = Path(tunnel.__file__).resolve()
    api.put_archive(name, CODE, archive({str(source.relative_to(ROOT)): source.read_bytes()}))
    api.start(name)
