"""Rejects features that are unsupported with several regions, where the load's table is global."""

from __future__ import annotations

from blackstart.errors import InputError
from chaos.playbook.model import Playbook
from cluster.topology import Topology
from loadgen.profiles import profile_named

OF_ONE_REGION = ("drain", "grow", "deploy", "restore")
"""Actions that speak to one control plane."""


def check_regions(playbook: Playbook, topology: Topology) -> None:
    """Raise :class:`InputError` if the topology has several regions and the playbook uses a single-region feature."""
    if not topology.regions:
        return
    load, profile = playbook.load, profile_named(playbook.load.profile)
    lacking = {
        f"the load profile '{profile.name}'": profile.indexed or profile.streamed or profile.workload,
        "load.retries, as a second attempt may go to another region": load.retries,
        "load.neighbours": load.neighbours,
        "strict_region, as clients change regions": topology.strict_region,
        **{f"the action '{step.action}'": step.action in OF_ONE_REGION for step in playbook.method},
    }
    if found := [what for what, there in lacking.items() if there]:
        raise InputError(
            f"a game day on the regions of {topology.name} cannot have {'; '.join(found)}",
            hint="Leave that out, or take a topology of one region.",
        )
