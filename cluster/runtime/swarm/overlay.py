"""Checks that the Docker engines share an overlay network fit for a cluster. Read-only: creating a Swarm opens ports
and changes a machine's firewall, so the user must run those commands."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from chaos.machines.docker.engine import LABEL
from chaos.machines.errors import RuntimeUnusable
from cluster.runtime.swarm.dial import docker_at

PREFIX = "198.19.255"
ON_NETWORK = "blackstart.network"
"""Label of outposts, with the name of their overlay."""


class Overlay(NamedTuple):
    id: str
    prefix: str
    """The first three bytes of its addresses."""


def find(name: str, engines: Mapping[str, Any], *, internal: bool) -> Overlay:
    """Find and validate an overlay network. ``engines`` maps names to clients; ``internal``: no egress is needed.

    Raises :class:`RuntimeUnusable` with the commands that are missing.
    """
    infos = {place: api.info() for place, api in engines.items()}
    swarms = {place: info["Swarm"] for place, info in infos.items()}
    members = {place: it["NodeID"] for place, it in swarms.items() if it["LocalNodeState"] == "active"}
    for place, info in infos.items():
        if place not in members and (info.get("FirewallBackend") or {}).get("Driver", "").startswith("nftables"):
            remedy = 'set "firewall-backend": "iptables" in its daemon.json, and restart it'
            raise RuntimeUnusable(f"{place} cannot join a Swarm with Docker's nftables backend: {remedy}")
    manager = next((place for place in members if swarms[place]["ControlAvailable"]), None)
    if twice := [place for place, node in members.items() if list(members.values()).count(node) > 1]:
        raise RuntimeUnusable(f"{' and '.join(twice)} are one engine: write it the same way for each of its zones")
    if manager is None and members:
        node = next(iter(members.values()))
        raise RuntimeUnusable(f"one of the engines must manage their Swarm; on a manager: docker node promote {node}")
    network = None
    if manager is not None:
        known = {node["ID"] for node in engines[manager].nodes()}
        if apart := [place for place, node in members.items() if node not in known]:
            raise RuntimeUnusable(f"{', '.join(apart)} and {manager} are in different Swarms; they must be in one")
        network = next((it for it in engines[manager].networks(names=[name]) if it["Name"] == name), None)
    first = manager or next(iter(engines))
    commands = _joining(first, swarms[first].get("NodeAddr"), [place for place in engines if place not in members])
    create = (
        f"{_docker(first)} network create --driver overlay --attachable {'--internal ' if internal else ''}"
        f"--subnet {PREFIX}.0/24 --ip-range {PREFIX}.0/28 {name}"
    )
    if network is None or commands:
        said = f"the engines share no overlay network '{name}'. Nothing was changed. To make it, run:"
        raise RuntimeUnusable("\n  ".join([said, *commands, *([] if network else [create])]))
    if why := _unfit(network, internal):
        raise RuntimeUnusable(f"the network '{name}' {why}. Name another, or remove it and run:\n  {create}")
    return Overlay(network["Id"], network["IPAM"]["Config"][0]["Subnet"].removesuffix(".0/24"))


def refuse_taken(name: str, engines: Mapping[str, Any]) -> None:
    """Raise if another cluster uses the overlay network: the topology fixes the addresses, so only one fits."""
    for api in engines.values():
        for outpost in api.containers(all=True, filters={"label": f"{ON_NETWORK}={name}"}):
            other = outpost["Labels"][LABEL]
            raise RuntimeUnusable(f"cluster {other} has the network '{name}': take it down, or name another network")


def _docker(place: str) -> str:
    return " ".join(docker_at(place))


def _joining(manager: str, address: str | None, outside: list[str]) -> list[str]:
    token = f'"$({_docker(manager)} swarm join-token --quiet worker)"'
    return [
        f"{_docker(place)} swarm init --advertise-addr ADDRESS    # its own, as the others reach it"
        if place == manager
        else f"{_docker(place)} swarm join --token {token} {address or 'ADDRESS'}"
        for place in outside
    ]


def _unfit(network: Mapping[str, Any], internal: bool) -> str | None:
    if network["Driver"] != "overlay" or not network["Attachable"]:
        return "is not an attachable overlay"
    pool = (network["IPAM"]["Config"] or [{}])[0]
    if pool.get("IPRange") != pool.get("Subnet", "").removesuffix(".0/24") + ".0/28":
        return "must be a /24 of which Docker gives out only the first /28, because nodes have fixed addresses"
    return "is internal, and the archive is outside" if network["Internal"] and not internal else None
