"""Writes commented target files and playbooks for the services that were discovered in a Compose project."""

from __future__ import annotations

from collections.abc import Iterator

from chaos.audit.model.layout import Layout
from chaos.audit.planning import playbooks
from chaos.audit.planning.series import OF_THE_DISK, RECREATE, series
from loadgen.clients.base import PASSWORD_VARIABLE

COMMENTS = {
    "nodes": "Only these services are ever touched. One without 'health' is judged by its container's health check.",
    "load": "What is sent meanwhile.",
    "durability": "No acknowledged write may be lost. A window, such as 1s, allows some.",
    "steady-state-hypothesis": "What must hold before the fault, and again within this time after it.",
    "safety": "The blast radius. Each container counts as a zone.",
    "method": "'blackstart fault list' shows the other faults.",
}


def _commented(document: playbooks.Document) -> str:
    text = ""
    for key, value in document.items():
        if key in COMMENTS:
            text += f"\n# {COMMENTS[key]}\n"
        text += playbooks.as_yaml({key: value})
    return text


def files(project: str, layout: Layout, timeout_s: float, recovery_s: float) -> Iterator[tuple[str, str]]:
    """Each file's name and text. Target files repeat."""
    head = f"compose: ${{{playbooks.PROJECT_VARIABLE}:-{project}}}\n"
    calls = "".join(f"# {caller} calls {name}.\n" for caller, name in sorted(layout.links))
    for experiment in series(layout):
        if experiment == RECREATE:
            continue  # it is no game day
        name, targets = playbooks.file_names(experiment, layout)
        about = calls
        if experiment.uses_client(layout):
            about = f"# On your running project, give the password in {PASSWORD_VARIABLE}.\n"
        yield targets, about + head + _commented(playbooks.target_file(experiment, layout, timeout_s))
        usage = f"# On a private copy: blackstart audit COMPOSE_FILE --play {name} --targets {targets}\n"
        if experiment.fault not in OF_THE_DISK:  # ordinary volumes do not allow these
            usage += f"# On your running project, which it disturbs: blackstart run {name} --targets {targets}\n"
        yield name, usage + _commented(playbooks.playbook(experiment, layout, timeout_s, recovery_s))
    yield from layout.traffic.journeys.items()
