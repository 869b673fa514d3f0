"""Seeded bugs for bad releases. This file is copied into such a build; no other release has it."""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from typing import Any, Final

FAILS_EVERY: Final = 50
SLOW_S: Final = 0.6


def errors(node: Any) -> None:
    """Seeded bug: patch a router so that it fails 2 % of its requests."""
    if node.config.role != "router":
        return
    begin, requests = node.role._begin, count(1)

    def sometimes(exchange: Any) -> Any:
        if next(requests) % FAILS_EVERY == 0:
            raise RuntimeError("the flaw of this release")
        return begin(exchange)

    node.role._begin = sometimes


def slow_leader(node: Any) -> None:
    """Seeded bug: patch a storage node so that it responds slowly as a leader, but not as a follower."""

    def slow_down(replica: Any) -> None:
        execute, world = replica.execute, node.world

        def late(command: Any, done: Callable[..., None]) -> None:
            due = world.now() + (SLOW_S if replica.serving else 0.0)
            execute(command, lambda *outcome: world.call_at(due, lambda: done(*outcome)))

        replica.execute = late

    if node.config.role == "storage":
        node.role.host.on_replica.append(slow_down)


def unreadable(node: Any) -> None:
    """Seeded bug: make leaders send log entries with an extra field that the active format does not have."""
    if node.config.role != "storage":
        return
    send = node.role.host.send

    def with_more(peer: str, replica: Any, to: int, message: Any) -> None:
        if entries := getattr(message, "entries", ()):
            message = message._replace(entries=[(*entry, "new") for entry in entries])
        send(peer, replica, to, message)

    node.role.host.send = with_more


FLAWS: Final = {"errors": errors, "slow-leader": slow_leader, "unreadable": unreadable}


def build_into(node_class: Any, flaw: str) -> None:
    """Patch a node class's constructor so that every new node has the seeded bug ``flaw``."""
    sound = node_class.__init__

    def flawed(node: Any, *arguments: Any) -> None:
        sound(node, *arguments)
        FLAWS[flaw](node)

    node_class.__init__ = flawed
