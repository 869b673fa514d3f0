"""Provides the image of the container in which an audit runs if the Docker engine is in a virtual machine.

It has this installation's platform and libraries, with the programs of the privileged agent.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module, metadata
from pathlib import Path

from packaging.requirements import Requirement

from chaos.machines.docker.images.builder import Image
from chaos.machines.docker.images.local_base import Base

PACKAGES = ("blackstart", "canaries", "chaos", "loadgen", "reports")
EXTRAS = ("", "load", "postgresql", "mysql", "redis", "memcached", "etcd", "rabbitmq", "dynamodb")
"""Of these it gets what is installed here, so that an audit can do the same as on Linux."""


def controller_image() -> Image:
    requirements = tuple(dict.fromkeys(_installed_requirements()))
    version = metadata.version("blackstart")
    files = {
        "Dockerfile": Path(__file__).with_name("Dockerfile").read_bytes(),
        "requirements.txt": "".join(f"{requirement}\n" for requirement in requirements).encode(),
        f"code/blackstart-{version}.dist-info/METADATA": f"Name: blackstart\nVersion: {version}\n".encode(),
    }
    for package in PACKAGES:
        directory = Path(import_module(package).__path__[0])
        for path in directory.rglob("*"):
            inner = path.relative_to(directory.parent)
            if path.is_file() and {"__pycache__", "_inside"}.isdisjoint(inner.parts):
                files[f"code/{inner.as_posix()}"] = path.read_bytes()
    return Image(Base("controller", requirements, has_tools=True), files)


def _installed_requirements() -> Iterator[Requirement]:
    """Each in the version that is installed."""
    for line in metadata.requires("blackstart") or ():
        wanted = Requirement(line)
        if wanted.marker is not None and not any(wanted.marker.evaluate({"extra": extra}) for extra in EXTRAS):
            continue
        for installed in metadata.distributions(name=wanted.name):
            extras = f"[{','.join(sorted(wanted.extras))}]" if wanted.extras else ""
            yield Requirement(f"{wanted.name}{extras}=={installed.version}")
            break
