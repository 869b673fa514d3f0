"""Systems that somebody else deployed, as clusters that faults can be aimed at.

Nothing here creates or removes a node. :mod:`.record` remembers which containers or hosts a target file named, so that
the reaper reaches exactly those; :mod:`.own_disk` decides whose file system may be broken.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from chaos.machines.record import TargetRecord
    from cluster.runtime.foreign.base import ForeignCluster


def cluster_of(record: TargetRecord) -> ForeignCluster:
    """Connect to the nodes of a record."""
    if record.on_hosts:
        from chaos.machines.ssh.machine import Hosts

        return Hosts(record)
    from chaos.machines.docker.machine import Containers

    return Containers.connect(record)
