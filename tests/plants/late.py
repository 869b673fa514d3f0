"""A window for plants of leaders: followers are sent their entries late."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from cluster.core.paxos.messages import Accept
from cluster.core.probes import Step, intercept
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica


def hold_back_entries(
    host: ReplicaHost, seconds: float, when: Callable[[Replica], bool] = lambda replica: True
) -> None:
    """Have the entries of groups that ``host`` leads leave it only after some time."""

    def send_late(send: Step, to_node: str, replica: Replica, to: int, message: Any) -> None:
        if isinstance(message, Accept) and message.entries and replica.leading and when(replica):
            host.world.call_at(host.world.now() + seconds, lambda: late(send, to_node, replica, to, message))
        else:
            send(to_node, replica, to, message)

    def late(send: Step, to_node: str, replica: Replica, to: int, message: Any) -> None:
        send(to_node, replica, to, message)
        host._send_outbox()

    intercept(host, "message-send", send_late)
