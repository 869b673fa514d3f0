"""The base class of the faults that deploy a changed Compose file on a private copy, as a colleague would."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence
from copy import deepcopy
from typing import Any

from blackstart.change import Change, Effect, Lease, step
from blackstart.errors import FaultRefused, PlatformError
from blackstart.fault import Fault, OptionsT, Spec
from blackstart.machine import OPERATIONS
from chaos.machines.docker.compose import OWN, Document, PlayersProject
from chaos.machines.redeployable import Redeployable

BEFORE = f"{OWN}/before.yaml"
"""The Compose file just before a rollout, with whatever the players had changed by then."""


class Rollout(Fault[OptionsT, Redeployable]):
    """Base class of faults that change the players' Compose file and deploy it. Subclasses implement :meth:`change`."""

    undone = "deploy the earlier settings again"
    requires = (Redeployable,)
    restriction = "changes data or configuration, so it works only on a private copy (--compose)"
    stays_if_repaired = True
    occupies = "settings"

    _replaced: Mapping[str, Collection[str]] = {}
    """The containers that each changed service had before."""
    _deployed: Mapping[str, Collection[str]] = {}
    """Those that it got."""

    @abstractmethod
    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        """Edit a Compose document. Raises :class:`FaultRefused`."""

    def check(self, machine: Redeployable, spec: Spec) -> None:
        self._changed(machine, spec)

    def _changed(self, machine: Redeployable, spec: Spec) -> tuple[Document, Document]:
        """The document before and after the change."""
        if not machine.project.file.exists():
            raise FaultRefused(f"the private copy was not prepared for {self.name}", hint="Play it with 'run'.")
        before = machine.project.read()
        after = deepcopy(before)
        self.change(after, machine, spec)
        if after == before:
            raise FaultRefused("it would change nothing")
        return before, after

    def prepare(self, machine: Redeployable, spec: Spec, lease: Lease) -> Change:
        project = machine.project
        before, after = self._changed(machine, spec)
        services = [name for name, service in after["services"].items() if service != before["services"].get(name)]
        # The journal names the two versions, which hold the project's secrets.
        undo = step("roll_back", version=project.next_version, services=services)
        project.write(before, BEFORE)
        self.redeployed = [node for node in spec.targets if machine.service_of(node) in services]

        def deploy() -> str:
            self._replaced = {name: machine.containers_of(name) for name in services}
            project.add_version(after)
            project.compose("up", "-d", "--no-deps", "--no-build", *services)
            self._deployed = {name: machine.containers_of(name) for name in services}
            return f"{', '.join(services)} deployed"

        return Change(deploy, [undo])

    def verify(self, machine: Redeployable, spec: Spec, lease: Lease) -> Effect:
        effects = {}
        for name, earlier in self._replaced.items():
            present = machine.containers_of(name)
            is_new = bool(present) and set(present).isdisjoint(earlier)
            effects[name] = Effect.of(is_new, "it has the new settings" if is_new else "its container is the old one")
        return Effect.worst(effects)

    def verify_end(self, machine: Redeployable, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect | None:
        """A container keeps its settings through restarts."""
        for name, deployed in self._deployed.items():
            if set(machine.containers_of(name)) != set(deployed):
                return Effect("not-confirmed", f"{name} was replaced in the middle of the fault")
        return None


def roll_back(machine: Redeployable, version: str, services: Sequence[str]) -> None:
    """Undo step. What the players have changed since stays, unless it cannot be deployed."""
    project = machine.project
    if not (project.directory / version).exists():
        return
    try:
        _deploy(machine, _present_without(project, version, services), services)
    except PlatformError:  # the time may have run out in the middle of an edit
        _deploy(machine, project.read(BEFORE), services)


def _present_without(project: PlayersProject, version: str, services: Sequence[str]) -> Document:
    """The players' Compose file without the change that ``version`` has made to some services."""
    before, after = (project.read(name)["services"] for name in (BEFORE, version))
    document = project.read()
    present = document["services"]
    for name in services:
        if name not in before:
            present.pop(name, None)
        elif name in present:
            present[name] = _without_change(present[name], before[name], after[name])
    return document


def _deploy(machine: Redeployable, document: Document, services: Sequence[str]) -> None:
    machine.project.write(document)
    kept = [name for name in services if name in document["services"]]
    if kept:
        machine.project.compose("up", "-d", "--no-deps", "--no-build", *kept)
    for name in set(services) - set(kept):
        machine.remove_containers(name)


def _without_change(present: Mapping[str, Any], before: Mapping[str, Any], after: Mapping[str, Any]) -> dict[str, Any]:
    """The ``present`` settings, in which those that are still as ``after`` a change are as ``before`` it."""
    settings = dict(present)
    for key in before.keys() | after.keys():
        values = [one.get(key) for one in (present, before, after)]
        if all(isinstance(value, dict) for value in values):
            settings[key] = _without_change(present[key], before[key], after[key])
        elif present.get(key) != after.get(key):
            continue
        elif key in before:
            settings[key] = before[key]
        else:
            del settings[key]
    return settings


OPERATIONS["roll_back"] = roll_back


def services_of(document: Document, machine: Redeployable, spec: Spec) -> dict[str, Document]:
    """The settings of the targets' services, by name."""
    names = dict.fromkeys(map(machine.service_of, spec.targets))
    if missing := names.keys() - document["services"].keys():
        raise FaultRefused(f"the copy's Compose file has no service {min(missing)}")
    return {name: document["services"][name] for name in names}


def escaped(text: str) -> str:
    """Text that Compose takes as it is."""
    return text.replace("$", "$$")
