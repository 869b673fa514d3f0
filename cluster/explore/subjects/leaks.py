"""Checks that an idle cluster has released what it held for finished work: tasks, removed replicas and their entries
in tables."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator
from typing import Final

from cluster.explore.cluster import ExploredCluster
from cluster.node.replicas.driver import GroupDriver

REQUEST_TASKS: Final = (
    "rpc-",
    "txn-cancel",
    "txn-complete",
    "txn-account",
    "snapshot-",
    "split-",
    "request",
    "attempt",
    "load-rows",
    "fetch-routes",
)
"""Prefixes of the names of tasks that must end."""
KEPT: Final = ("Routes._tables", "ReplicaHost._lost_votes")
"""A cache with a limit of its own, and the record that keeps a replica whose log was damaged from voting again."""


def leaked(cluster: ExploredCluster) -> set[str]:
    """Describe what nodes hold at this moment that they must release sooner or later."""
    removed = set(cluster.watch.groups) - set(cluster.by_group())
    found = set()
    for name, node in cluster.nodes.items():
        life = cluster.sim.nodes[name].life
        tasks = [task.get_name() for task in life.tasks()] if life is not None else []
        found |= {f"{name} still runs the task {task}" for task in tasks if task.startswith(REQUEST_TASKS)}
        if node.config.role == "storage":
            found |= {f"{name} still holds {what}" for what in _remains(node.role, removed)}
    return found


def _remains(root: object, removed: Collection[str]) -> Iterator[str]:
    """Search the objects of a node for closed replicas, and for dictionary entries of groups that no longer exist."""
    seen, waiting = {id(root)}, deque([("", root)])
    while waiting:
        owner, value = waiting.popleft()
        if isinstance(value, dict):
            yield from (f"an entry for the removed group {key} in {owner}" for key in value if key in removed)
        for name, child in _children(value):
            if isinstance(child, GroupDriver) and child.closed:
                yield f"its removed replica of {child.spec.group} in {name or owner}"
            elif id(child) not in seen and name not in KEPT:
                seen.add(id(child))
                waiting.append((name or owner, child))


def _children(value: object) -> list[tuple[str, object]]:
    """The elements of a container, or the named attributes of an object of a node's own classes."""
    if isinstance(value, dict | list | tuple | deque):
        return [("", child) for child in (value.values() if isinstance(value, dict) else value)]
    kind = type(value)
    if not kind.__module__.startswith(("cluster.node.", "cluster.core.partition.")):
        return []
    names = [*getattr(value, "__dict__", ()), *getattr(kind, "__slots__", ())]
    return [(f"{kind.__name__}.{name}", getattr(value, name, None)) for name in names]
