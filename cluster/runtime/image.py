"""The images of nodes and of load drivers. Dependencies are layers of their own, so a change of code costs one copy."""

from __future__ import annotations

import importlib.metadata
import json
from pathlib import Path, PurePosixPath

from packaging.requirements import Requirement

import cluster
from chaos.machines.docker.images.builder import Image
from chaos.machines.docker.images.local_base import Base

ROOT = Path(cluster.__file__).resolve().parents[1]
RECIPE = Path(__file__).with_name("recipe") / "Dockerfile"
NODE_CODE = ("cluster/", "blackstart/__init__.py", "blackstart/_shared/")
CONTROLLER_ONLY = (
    "blackstart/_shared/documents",
    "blackstart/_shared/phrases.py",
    "cluster/admin",
    "cluster/commands",
    "cluster/explore",
    "cluster/gameday",
    "cluster/monitoring",
    "cluster/runtime",
    "cluster/selftest",
    "cluster/serve/",
    "cluster/sim",
    "cluster/specs",
    "cluster/supervisor",
    "cluster/topology.py",
)
"""Not in a node's image: a change there rebuilds nothing."""
NODE = ("apsw", "cryptography", "google-crc32c", "httptools", "msgspec", "obstore", "uvloop")
"""What a node imports."""
LOAD = ("certifi", "gevent")
"""What load drivers and canaries import besides. The others of the base are the controller's and stay out of images."""


def node_image() -> Image:
    return _image(Base("node", tuple(requirements("node"))), node_files(), NODE_CODE="code", LOAD_CODE="stub")


def load_image() -> Image:
    """The image of load drivers and canaries."""
    code = node_files()
    for package in ("loadgen", "canaries", "reports"):
        code |= _files_below(ROOT / package, ROOT)
    public = _public_package(ROOT)
    code |= _modules_of(public) | _files_below(public / "_shared", public.parent)
    base = Base("load", (*requirements("node"), *requirements("load")))
    return _image(base, code, NODE_CODE="stub", LOAD_CODE="code")


def node_files(root: Path = ROOT) -> dict[str, Path]:
    """The files that nodes run, by their name in an image. ``root`` is the directory with the package ``cluster``."""
    public = _public_package(root)
    found = _files_below(root / "cluster", root) | _files_below(public / "_shared", public.parent)
    found |= _modules_of(public)
    return {name: path for name, path in found.items() if is_node_code(name)}


def is_node_code(name: str) -> bool:
    """Whether nodes need a file of this or another release."""
    if ".." in PurePosixPath(name).parts or "__pycache__" in name:
        return False
    return name.startswith(NODE_CODE) and not name.startswith(CONTROLLER_ONLY)


def _public_package(root: Path) -> Path:
    """The package ``blackstart``: in a wheel it contains the other packages, in a checkout it is beside them."""
    return root.parent if root.name == "_inside" else root / "blackstart"


def _modules_of(package: Path) -> dict[str, Path]:
    return {f"{package.name}/{path.name}": path for path in package.glob("*.py")}


def _files_below(directory: Path, root: Path) -> dict[str, Path]:
    files = {}
    for path in directory.rglob("*"):
        if path.is_file() and "__pycache__" not in path.parts:
            files[path.relative_to(root).as_posix()] = path
    return files


def _image(base: Base, code: dict[str, Path], **arguments: str) -> Image:
    files = {f"code/{name}": path.read_bytes() for name, path in code.items()}
    files[RECIPE.name] = RECIPE.read_bytes()
    files["pyproject.toml"] = dependencies().encode()
    # The stages before the image's own copy something too: always the same there, so that they stay cached.
    files["stub/empty"] = b""
    return Image(base, files, arguments)


def dependencies() -> str:
    """The part of pyproject.toml that images need, from the installed metadata: other changes rebuild nothing."""
    node = [str(requirement) for requirement in requirements("node")]
    extras = f"load = {json.dumps([str(r) for r in requirements('load')])}\n"
    return (
        f"[project]\nname = 'blackstart'\nversion = '0'\ndependencies = {json.dumps(node)}\n"
        f"[project.optional-dependencies]\n{extras}"
    )


def requirements(target: str) -> list[Requirement]:
    """The Python requirements of an image, sorted and without markers: for ``node``, :data:`NODE` and the installed
    packages of the extra ``formats``; for ``load``, :data:`LOAD`."""
    found = {}
    for line in importlib.metadata.requires("blackstart") or []:
        requirement = Requirement(line)
        mark = str(requirement.marker or "")
        optional = mark == 'extra == "formats"' and any(importlib.metadata.distributions(name=requirement.name))
        if (requirement.name in NODE or optional) if target == "node" else requirement.name in LOAD:
            requirement.marker = None
            found[requirement.name] = requirement
    return sorted(found.values(), key=str)
