"""Generates the target file for a search of a Compose project that has none, and lists what it cannot test. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.claims import Claim, as_id
from blackstart.errors import InputError
from chaos.audit.model.layout import Layout, role_of
from chaos.audit.planning import playbooks
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.series import series
from reports.judges.audit import Control

PROMISED = ("crash", "restart", "pause")
"""What an audit expects of every service."""


def target_file_for(layout: Layout, timeout_s: float) -> str:
    """That of the audit's power cut under the journeys, or else under a store's client. Raises :class:`InputError`."""
    power_cuts = [experiment for experiment in series(layout) if experiment.fault == "power-off"]
    cuts = [cut for cut in power_cuts if cut.writes or cut.is_test_of_journeys(layout)]
    if not cuts:
        hint = "Give it a --journey that writes and reads back, or a target file with --targets."
        raise InputError("nothing would be judged: no journey or shipped client writes to this project", hint=hint)
    experiment = min(cuts, key=lambda cut: (not cut.is_test_of_journeys(layout), cut.uses_client(layout)))
    survives: list[object] = list(PROMISED)
    disk = experiment.disk(layout)
    if disk is not None and not disk.sharers:
        survives.append({"action": "power-off", "select": f"role={role_of(experiment.service)}"})
    explore: playbooks.Document = {"survives": survives}
    if not experiment.uses_client(layout):
        explore["load"] = {"rate": layout.write_rate, "users": 10}
    document = playbooks.target_file(experiment, layout, timeout_s) | {"explore": explore}
    for field in ("urls", "unread"):  # the whole rate goes to the journeys, whose reads are judged as well
        document["load"].pop(field, None)
    return f"compose: ${{{playbooks.PROJECT_VARIABLE}}}\n{playbooks.as_yaml(document)}"


def gaps_of_a_search(gaps: Sequence[Gap]) -> list[Claim]:
    """Those of an audit's gaps that also keep a search from testing what it promises."""
    untested = [gap.as_untested(only=(*PROMISED, "power-off")) for gap in gaps]
    return [gap.as_claim() for gap in untested if gap.blocks]


def claims_of_controls(controls: Sequence[Control]) -> list[Claim]:
    """That the planted losses were seen. Those that were not are among the gaps."""
    claims = []
    for control in controls:
        if control.noticed_by:
            service, path = control.volumes[0]
            claims.append(Claim(as_id(f"control:{service}:{path}"), "held", control.clause, control.missing))
    return claims
