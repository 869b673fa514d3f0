"""Warns of API faults that match no request of the load, and so would go untested."""

from __future__ import annotations

from chaos.actions import Planned
from chaos.faults.fields import TABLE
from chaos.playbook.actions import FaultAction
from chaos.playbook.model import Playbook
from cluster.core.api_faults import KINDS
from loadgen.dynamodb.translate import API
from loadgen.profiles import profile_named


def unmet(action: Planned, playbook: Playbook) -> list[str]:
    """Warn of an API fault that can hit no request, because the load uses none of its tables or operations."""
    fault = playbook.method[action.number]
    if not isinstance(fault, FaultAction) or action.kind != "api-fault":
        return []
    if playbook.load.locustfile is not None:  # whose requests are not known
        return []
    about, begin = fault.fault.options, f"'{action.name}' can hit no request of the load"
    if about.tables and TABLE not in about.tables:
        return [f"{begin}: it is about the table {', '.join(about.tables)}, and the load uses the table {TABLE}"]
    sent = {API[name] for name in profile_named(playbook.load.profile).weights}
    hit = about.operations or KINDS[about.what]
    if sent.isdisjoint(hit):
        mix = f"the load's profile {playbook.load.profile} sends {', '.join(sorted(sent))}"
        return [f"{begin}: it is about {', '.join(hit)}, and {mix}"]
    return []
