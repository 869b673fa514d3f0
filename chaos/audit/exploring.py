"""The target file for a search of a Compose project that has none, and what it cannot test. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.claims import Claim
from blackstart.errors import InputError
from chaos.audit import playbooks
from chaos.audit.gaps import Gap
from chaos.audit.model import Layout, role_of
from chaos.audit.series import series

PROMISED = ("crash", "restart", "pause")
"""What an audit expects of every service."""


def target_file_for(layout: Layout, timeout_s: float) -> str:
    """That of the audit's power cut under the journeys, or else under a store's client. Raises :class:`InputError`."""
    cuts = [experiment for experiment in series(layout) if experiment.writes and experiment.fault == "power-off"]
    if not cuts:
        hint = "Give it a --journey that writes and reads back, or a target file with --targets."
        raise InputError("nothing would be judged: no journey or shipped client writes to this project", hint=hint)
    experiment = min(cuts, key=lambda cut: cut.uses_client(layout))
    survives: list[object] = list(PROMISED)
    disk = experiment.disk(layout)
    if disk is not None and not disk.sharers:
        survives.append({"action": "power-off", "select": f"role={role_of(experiment.service)}"})
    explore: playbooks.Document = {"survives": survives}
    if not experiment.uses_client(layout):
        explore["load"] = {"rate": layout.write_rate, "users": 10}
    document = playbooks.target_file(experiment, layout, timeout_s) | {"explore": explore}
    return f"compose: ${{{playbooks.PROJECT_VARIABLE}}}\n{playbooks.as_yaml(document)}"


def gaps_of_a_search(gaps: Sequence[Gap]) -> list[Claim]:
    """Those of an audit's gaps that also keep a search from testing what it promises."""
    untested = [gap.as_untested(only=(*PROMISED, "power-off")) for gap in gaps]
    return [gap.as_claim() for gap in untested if gap.blocks]
