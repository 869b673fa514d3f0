"""Partition schema changes on a storage node: the control plane sets a schema, the group's log replicates it."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.core.shape import Shape
from cluster.node import calls
from cluster.node.replicas.term import TermLocal, Terms
from cluster.node.rpc import RpcError

COMMIT_WAIT_S = 1.5


@dataclass(slots=True)
class _Proposed:
    version: int = 0
    """The newest, so that of two concurrent calls the older cannot commit last."""


class ShapeServices:
    """Serves the RPC ``set-shape``, by which the control plane changes a partition's schema."""

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        self._proposed = TermLocal(lambda term: _Proposed())
        terms.rpc.register_async(calls.SET_SHAPE, self._set_shape, tuple[str, Shape])

    async def _set_shape(self, sender: str, params: tuple[str, Shape]) -> int:
        """Set a partition's schema, and return its version once it is committed; idempotent.

        Refused as ``stale-plan`` where the group has a newer one, ``not-leader`` with a hint where this replica does
        not lead, ``not-yet`` where it was not committed in time.
        """
        group, shape = params
        if not sender.startswith("autoadmin-"):
            raise RpcError("forbidden", "only the control plane sets shapes")
        term = self._terms.serving(group)
        applied, proposed = term.shape.version if term.shape is not None else 0, self._proposed.of(term)
        if (known := max(applied, proposed.version)) > shape.version:
            raise RpcError("stale-plan", f"{group} has the shape of version {known}")
        if applied < shape.version:
            proposed.version = shape.version
            if not await term.committed(term.try_set_shape(shape), COMMIT_WAIT_S):
                raise RpcError("not-yet", group)
        return shape.version
