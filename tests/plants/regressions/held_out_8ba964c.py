"""A node numbers its snapshot sessions from 1 after each start.

A read that is repeated after the source's restart gets the rows of whichever session has the number now.
"""

from __future__ import annotations

from itertools import count

from cluster.node.process import Node


def install(node: Node) -> None:
    node.rpc.new_id = count(1).__next__  # type: ignore[method-assign]
