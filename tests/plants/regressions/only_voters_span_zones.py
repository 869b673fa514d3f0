"""The copy on a replica for which a log replica stands in does not count for its zone.

If two voters share a zone, every decision then needs the third, even the one that takes the returned replica back.
"""

from __future__ import annotations

from cluster.core.paxos.configuration import Configuration, Member
from cluster.core.paxos.quorum import Quorum
from cluster.core.paxos.state import PaxosState
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost


class _Unreplaced(Configuration):
    __slots__ = ()

    def stood_in_for(self, voters: tuple[Member, ...]) -> tuple[Member, ...]:
        return ()


class VotersOnly(Quorum):
    """Counts the zones of voters alone."""

    __slots__ = ()
    crowded = False  # or a newcomer's copy would count

    def __init__(self, config: Configuration) -> None:
        super().__init__(_Unreplaced(*config))
        self.config = config


class _State(PaxosState):
    __slots__ = ()

    @property
    def quorum(self) -> Quorum:
        config = self.log.config
        if not isinstance(self.quorum_cache, VotersOnly) or self.quorum_cache.config is not config:
            self.quorum_cache = VotersOnly(config)
        return self.quorum_cache


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if isinstance(host, ReplicaHost):
        host.on_replica.append(lambda replica: setattr(replica.group._state, "__class__", _State))
