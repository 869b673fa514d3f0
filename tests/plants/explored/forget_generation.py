"""A recovery that cannot read the newest catalog takes the one before it, and tells nobody."""

from __future__ import annotations

from cluster.node.inventory import Inventory
from cluster.node.process import Node


def install(node: Node) -> None:
    """Leave the nodes as they are: the bug is in the controller."""


def misread(found: Inventory) -> Inventory:
    of_tables = [(table, group, lost) for table, group, lost in found.passed_over if table]
    return found._replace(passed_over=of_tables)
