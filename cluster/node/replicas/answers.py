"""How a node answers requests for a group: from the replica it holds, or by a refusal that says whom to ask instead."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cluster.core.partition.machine import NOT_LEADER, Done
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica
from cluster.node.rpc import Responder, RpcError


def replica_of(host: ReplicaHost, group: str) -> Replica:
    """The replica of a group that this node holds. Raises :class:`RpcError`."""
    replica = host.replicas.get(group)
    if replica is None:
        raise RpcError("no-replica", group)
    return replica


def pass_on(host: ReplicaHost, parent: Replica, key: bytes, again: Callable[[str], None], *, eventual: bool) -> bool:
    """Hold a request for an inactive replica until its split ends, or forward it to the child with its key, by calling
    ``again(group)``. False if the replica must answer, as for eventual reads until the child can."""
    if parent.held_requests is not None and not eventual:
        parent.held_requests.append(lambda: again(parent.spec.group))
        return True
    if parent.split is None:
        return False
    name = parent.split.left if key < parent.split.key else parent.split.right
    if eventual and name in host.replicas and host.replicas[name].birth is None:
        return False
    again(name)
    return True


def not_leader(replica: Replica) -> RpcError:
    """Build the ``not-leader`` error for a replica. Its detail names the leader's node, if known."""
    return RpcError(NOT_LEADER, replica.group.leader_node)


def replying(replica: Replica, responder: Responder) -> Done:
    """Return a callback that sends a replica's result, or its error code, as the response to an RPC."""

    def done(code: str, result: Any) -> None:
        if not code:
            responder.reply(result)
        else:
            responder.refuse(code, replica.group.leader_node if code == NOT_LEADER else result)

    return done
