"""Zones on several engines, as far as that can be seen without one. ``tests/e2e/engines`` has real ones."""

from __future__ import annotations

import asyncio
import json
import os
import socket
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from blackstart.change import Lease
from chaos.machines.agent import outpost
from chaos.machines.agent.host import DirectHost, HostError
from chaos.machines.agent.mirror import EventMirror, Mirror
from cluster import topology
from cluster.gameday.machines.swarm import SwarmMachine
from cluster.runtime import RuntimeUnusable, choose
from cluster.runtime.swarm import overlay, tunnel
from cluster.topology import Topology

ZONES = {az: {f"{az}1": {"storage": 1}} for az in "ab"}
POOL = {"Subnet": "10.9.8.0/24", "IPRange": "10.9.8.0/28"}
NETWORK = {"Name": "n", "Id": "i", "Driver": "overlay", "Attachable": True, "Internal": False}


def spread(places: dict[str, str], **more: Any) -> Topology:
    return topology.parse(json.dumps({"name": "t", "zones": ZONES, "engines": {"zones": places}, **more}))


@pytest.mark.parametrize(
    ("places", "more", "said"),
    [
        ({"a": "one"}, {}, "an engine for each"),
        ({"a": "one", "b": "http://two"}, {}, "is no engine"),
        ({"a": "one", "b": "--debug"}, {}, "is no engine"),
        ({"a": "one", "b": "two"}, {"archive": {"url": "file:///archive"}}, "share no directory"),
    ],
)
def test_a_topology_that_does_not_fit_its_engines(places: dict[str, str], more: dict, said: str) -> None:
    with pytest.raises(topology.TopologyError, match=said):
        spread(places, **more)


def test_engines_are_not_silently_replaced_by_this_machine() -> None:
    with pytest.raises(RuntimeUnusable, match="leave --runtime local out"):
        choose("local", spread({"a": "one", "b": "two"}))


def engine(node: str, firewall: str = "iptables", **network: Any) -> SimpleNamespace:
    """It can only be asked, not changed. ``m`` manages a Swarm of itself and ``w``."""
    swarm = {"NodeID": node, "LocalNodeState": "active" if node else "inactive", "ControlAvailable": node == "m"}
    return SimpleNamespace(
        info=lambda: {"Swarm": swarm, "FirewallBackend": {"Driver": firewall}},
        nodes=lambda: [{"ID": "m"}, {"ID": "w"}],
        networks=lambda names: [NETWORK | {"IPAM": {"Config": [POOL]}} | network],
    )


def test_the_overlay_gives_the_addresses() -> None:
    assert overlay.find("n", {"one": engine("w"), "two": engine("m")}, internal=True) == ("i", "10.9.8")


@pytest.mark.parametrize(
    ("one", "two", "said"),
    [
        (engine(""), engine(""), r"run:\n.*one swarm init.*\n.*two swarm join.*\n.*one network create.*$"),
        (engine("m"), engine(""), r"run:\n.*two swarm join.*$"),
        (engine("m", Name="n2"), engine("w"), r"run:\n.*one network create.*$"),
        (engine("m"), engine("", "nftables+firewalld"), "two cannot join a Swarm"),
        (engine("m"), engine("m"), "are one engine"),
        (engine("m"), engine("x"), "different Swarms"),
        (engine("w"), engine("x"), "node promote w"),
        (engine("m", Attachable=False), engine("w"), "not an attachable overlay"),
        (engine("m", IPAM={"Config": [{"Subnet": "10.9.8.0/24"}]}), engine("w"), "only the first /28"),
        (engine("m", Internal=True), engine("w"), "the archive is outside"),
    ],
)
def test_the_user_is_told_just_what_is_missing(one: Any, two: Any, said: str) -> None:
    with pytest.raises(RuntimeUnusable, match=said):
        overlay.find("n", {"one": one, "two": two}, internal=False)


class Ahead(DirectHost):
    """An outpost whose clock is 1000 s ahead."""

    def call(self, operation: str, /, **args: Any) -> Any:
        answer = super().call(operation, **args)
        return answer + 10**12 if operation == "boot_ns" else answer


@pytest.fixture
def ends(tmp_path: Path) -> tuple[str, Path, Path]:
    """The root of copies, a directory, and its copy."""
    root, here = f"{tmp_path}/far", tmp_path / "here"
    here.mkdir()
    (there := Path(f"{root}{here}")).mkdir(parents=True)
    return root, here, there


def test_orders_go_there_and_records_come_back_once(ends: tuple[str, Path, Path]) -> None:
    root, here, there = ends
    mirror, history = Mirror(Ahead(), root, here), os.urandom(outpost.PIECE_BYTES + 5)
    (here / "control").write_text("go")
    (there / "history.log").write_bytes(history)
    for _ in range(2):
        mirror.pull()
        mirror.push(here.iterdir())
        assert ((there / "control").read_text(), (here / "history.log").read_bytes()) == ("go", history)
    (here / "control").unlink()
    mirror.push(here.iterdir())
    assert os.listdir(there) == ["history.log"]


def test_events_come_whole_and_on_our_clock_also_through_a_later_link(ends: tuple[str, Path, Path]) -> None:
    root, here, there = ends
    for piece in ('{"boot": 1100}\n{"boot"', ": 1200}\n"):
        with (there / "node.jsonl").open("a") as file:
            file.write(piece)
        EventMirror(Ahead(), root, here, here / "memory.json").pull()
    assert [round(json.loads(it)["boot"]) for it in (here / "node.jsonl").read_text().splitlines()] == [100, 200]


def test_a_file_that_was_moved_aside_is_moved_here_too(ends: tuple[str, Path, Path]) -> None:
    root, here, there = ends
    mirror = Mirror(Ahead(), root, here)
    (there / "a.log").write_text("old")
    mirror.pull()
    (there / "a.log").rename(there / "a.1.log")
    (there / "a.log").write_text("new")
    mirror.pull()
    assert {it.name: it.read_text() for it in here.iterdir()} == {"a.1.log": "old", "a.log": "new"}


def test_a_connection_that_hangs_holds_up_no_other_and_ends_with_the_tunnel() -> None:
    async def pair() -> list[tunnel.Streams]:
        return [await asyncio.open_connection(sock=end) for end in socket.socketpair()]

    async def play() -> None:
        pipes, stuck, deaf, client, server = pairs = [await pair() for _ in range(5)]

        async def connect(target: str) -> tunnel.Streams:
            return {"deaf": deaf, "server": server}[target][1]

        near, far, data = tunnel.Tunnel(pipes[0]), tunnel.Tunnel(pipes[1], connect), os.urandom(1 << 20)
        work = asyncio.gather(near.run(), far.run(), near.carry("deaf", stuck[1]), near.carry("server", client[1]))
        stuck[0][1].write(data)
        await stuck[0][1].drain()
        for (_, writer), (reader, _) in ((client[0], server[0]), (server[0], client[0])):
            writer.write(data)
            writer.write_eof()
            assert await reader.read() == data
        pipes[1][1].close()
        assert await stuck[0][0].read() == b""
        for _, writer in (end for both in pairs for end in both):
            writer.close()
        await work

    asyncio.run(play())


def test_a_dead_node_is_started_only_once_the_engine_has_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    ask = Mock(side_effect=[{"State": {"Running": True, "Pid": 0}}, {"State": {"Running": False}}, None])
    monkeypatch.setattr(outpost, "ask_engine", ask)
    outpost.start_container("node", [])
    assert [call.args[0] for call in ask.call_args_list] == ["GET", "GET", "POST"]


def test_an_engine_that_is_away_keeps_no_fault_in_on_the_others() -> None:
    away, there = Mock(call=Mock(side_effect=HostError("hello", "away"))), Mock()
    with pytest.raises(HostError):
        SwarmMachine(Mock(outposts={"one": away, "two": there})).revert(Lease("f1", 1.0), [])
    there.call.assert_called_with("extend", tag="f1", lease_s=0.0)


def test_a_fault_that_an_engine_lifted_early_is_not_confirmed() -> None:
    effect = SwarmMachine(Mock(outposts={"one": Mock(call=Mock(return_value=False))})).revert(Lease("f1", 1.0), [])
    assert effect is not None
    assert effect.state == "not-confirmed"
