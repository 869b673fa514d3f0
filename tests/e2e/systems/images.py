"""Images made of this machine's own programs, so that no registry is needed.

An image's tag is the digest of its contents, so all tests and runs share one. They stay, under the name ``stand-in/*``.
"""

import hashlib
import io
import os
import shutil
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from blackstart._shared.locks import locked
from chaos.machines.docker import engine
from chaos.machines.docker.images.local_base import import_image, pack_programs
from chaos.machines.docker.images.native import cache
from tests.helpers.programs import lacks


def image_of(programs: Iterable[str], others: Mapping[str, Path]) -> str:
    """The name of an image with programs from the path and other files."""
    if os.geteuid() != 0 or engine.missing():
        lacks("needs root and a Docker engine")
    files = {f"/usr/bin/{name}": Path(path) for name in programs if (path := shutil.which(name))}
    files |= others

    def make(api, name):
        with tempfile.TemporaryFile() as tar:
            pack_programs(tar, files)
            import_image(api, tar, name)

    return _made_once("stand-in/programs", _digest(files), make)


def image_from(dockerfile: str, kind: str) -> str:
    """The name of the image that a Dockerfile builds."""

    def make(api, name):
        lines = list(api.build(fileobj=io.BytesIO(dockerfile.encode()), tag=name, rm=True, decode=True))
        assert not any("error" in line for line in lines), lines

    return _made_once(f"stand-in/{kind}", hashlib.sha256(dockerfile.encode()).hexdigest(), make)


def _digest(files: Mapping[str, Path]) -> str:
    digest = hashlib.sha256()
    for name, path in sorted(files.items()):
        if path.suffix != ".pyc" and path.name != "RECORD":  # these differ from checkout to checkout
            digest.update(name.encode())
            digest.update(path.read_bytes())
    return digest.hexdigest()


def _made_once(repository, digest, make):
    name = f"{repository}:{digest[:12]}"
    cache().mkdir(parents=True, exist_ok=True)
    with locked(cache() / "stand-ins.lock", create=True), engine.connect() as api:
        if not api.images(name):
            make(api, name)
    return name


def files_in(*places: str | Path) -> dict[str, Path]:
    return {str(path): path for place in map(Path, places) for path in (place, *place.rglob("*")) if path.is_file()}


def postgresql_files() -> dict[str, Path]:
    home = max(Path("/usr/lib/postgresql").iterdir())
    modules = [home / "lib" / f"{name}.so" for name in ("dict_snowball", "plpgsql", "libpqwalreceiver")]
    return files_in("/bin/sh", home / "bin", *modules, f"/usr/share/postgresql/{home.name}", "/usr/share/zoneinfo/UTC")
