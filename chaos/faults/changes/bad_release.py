"""The ``bad-release`` fault: services are deployed from another image, or from another state of the project."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field, model_validator

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from blackstart.options import Strict
from chaos.faults.changes.rollout import Rollout, escaped, services_of
from chaos.faults.fields import Exact
from chaos.machines.docker.compose import RELEASE, Document
from chaos.machines.redeployable import Redeployable

NAME = "x-release"
"""The key of :data:`RELEASE` that says which release it is."""


class BadReleaseOptions(Strict):
    """Options of the ``bad-release`` fault: where the release comes from. Give one."""

    image: Exact | None = Field(default=None, min_length=1, description="an image, which is pulled if it is missing")
    from_: Exact | None = Field(
        default=None, min_length=1, description="a git reference of the project, or another Compose file"
    )

    @model_validator(mode="after")
    def one_source(self) -> BadReleaseOptions:
        if (self.image is None) == (self.from_ is None):
            raise ValueError("give either 'image' or 'from'")
        return self


class BadRelease(Rollout[BadReleaseOptions]):
    """The targets' services are deployed in another release. It is built or pulled before the run."""

    name = "bad-release"
    takes = BadReleaseOptions
    verb = "was deployed in a bad release"
    example: ClassVar = {"image": "shop:broken"}

    def change(self, document: Document, machine: Redeployable, spec: Spec) -> None:
        services = services_of(document, machine, spec)
        if self.options.image is not None:
            machine.provide_image(self.options.image)
            for settings in services.values():
                settings["image"] = escaped(self.options.image)
            return
        release = machine.project.read(RELEASE) if (machine.project.directory / RELEASE).exists() else {}
        if release.get(NAME) != self.options.from_:
            raise FaultRefused(f"the copy has not built {self.options.from_}", hint="A deck can have one 'from'.")
        document["services"] |= services_of(release, machine, spec)
        for section in ("volumes", "networks", "secrets", "configs"):
            document[section] = release[section] | document.get(section, {})
