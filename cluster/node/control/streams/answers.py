"""What the control plane answers about streams. Nothing here changes the catalog."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cluster.api import describe_stream, list_streams
from cluster.api.streams import DESCRIBE_SHARD, ShardPlace, shard_not_found, stream_not_found
from cluster.api.tables import ACCOUNT, owner_of, table_not_found
from cluster.core.streams.shards import Shard, Stream
from cluster.node.control.state import ControlState
from cluster.node.control.streams.lifecycle import current, wanted_stream

ARCHIVE_READERS = 2
"""Nodes that are named for a shard whose group is gone."""


def _streams(state: ControlState, is_meant: Callable[[str], bool]) -> list[Stream]:
    """Return the unexpired streams of the matching tables, including those requested but not yet in the catalog."""
    catalog, now = state.acting(), state.wall()
    wanted = (wanted_stream(table) for name, table in catalog.tables.items() if is_meant(name))
    found = {stream.name: stream for stream in wanted if stream is not None} | catalog.streams
    return [stream for stream in found.values() if is_meant(stream.table) and not stream.is_over(now)]


def _find(state: ControlState, request: dict[str, Any]) -> Stream:
    for stream in _streams(state, lambda name: name == request["name"]):
        if stream.id == request["stream"]:
            return current(state.acting(), stream, state.wall())
    raise stream_not_found(request["arn"])


async def _list(state: ControlState, request: dict[str, Any]) -> dict[str, Any]:
    table, account = request.get("name"), request.get("account", ACCOUNT)
    found = _streams(state, lambda name: name == table if table else owner_of(name) == account)
    if table and not found and table not in state.acting().tables:
        raise table_not_found(table)
    return list_streams.page(found, request)


async def _describe(state: ControlState, request: dict[str, Any]) -> dict[str, Any]:
    table = state.acting().tables.get(request["name"])
    if table is not None and table.status != "DELETING":  # it waits for a change under way, as DescribeTable does
        await state.once_settled(lambda: state.acting().tables.get(table.name, table), lambda t: t.status == "ACTIVE")
    return describe_stream.describe(_find(state, request), request)


async def _describe_shard(state: ControlState, request: dict[str, Any]) -> dict[str, Any]:
    stream = _find(state, request)
    for shard in stream.shards:
        if shard.number == request["shard"]:
            return {"place": ShardPlace(stream.table, stream.key, shard, _readers(state, shard))}
    raise shard_not_found()


def _readers(state: ControlState, shard: Shard) -> list[str]:
    """The nodes that may have a shard's log, the likeliest first."""
    group = state.acting().groups.get(shard.group)
    if group is None:
        nodes = [candidate.node for candidate in state.candidates(drained=True)]
        at = shard.number % max(1, len(nodes))  # the same ones each time, which have its segment in memory
        return (nodes[at:] + nodes[:at])[:ARCHIVE_READERS]
    leader = state.fleet.leader_of(shard.group)
    others = sorted((member.node for member in group.members if member.node != leader), key=state.fleet.silent_s)
    return [leader, *others] if leader else others


STREAM_ANSWERS = {"ListStreams": _list, "DescribeStream": _describe, DESCRIBE_SHARD: _describe_shard}
"""By operation. Each raises :class:`~cluster.core.errors.ApiError` or NotActing."""
