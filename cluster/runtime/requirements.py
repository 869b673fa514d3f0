"""The Python dependencies of nodes, load drivers and canaries, read from the installed package metadata."""

from __future__ import annotations

import importlib.metadata

from packaging.requirements import Requirement

NODE = ("apsw", "cryptography", "google-crc32c", "httptools", "msgspec", "obstore", "uvloop")
"""What a node imports; the others of the base are the controller's and stay out of images."""
BESIDE_THE_CONTROLLER = ("boto3",)
"""What only a playbook's locustfile imports, which runs in no image."""


def requirements(target: str) -> list[Requirement]:
    """The Python requirements of an image, sorted and without markers: for ``node``, :data:`NODE` and the installed
    packages of the extra ``formats``; for ``load``, that extra without :data:`BESIDE_THE_CONTROLLER`."""
    found = []
    for line in importlib.metadata.requires("blackstart") or []:
        requirement = Requirement(line)
        if requirement.name in BESIDE_THE_CONTROLLER:
            continue
        mark = str(requirement.marker or "")
        optional = mark == 'extra == "formats"' and any(importlib.metadata.distributions(name=requirement.name))
        if (requirement.name in NODE or optional) if target == "node" else mark == f'extra == "{target}"':
            requirement.marker = None
            found.append(requirement)
    return sorted(found, key=str)
