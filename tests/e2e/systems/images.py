"""Images made of this machine's own programs, so that no registry is needed."""

import os
import secrets
import shutil
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import pytest

from chaos.machines.docker import engine
from chaos.machines.docker.images.local_base import import_image, pack_programs


def image_of(programs: Iterable[str], others: Mapping[str, Path]) -> Iterator[str]:
    """For a fixture: yield the name of an image with programs from the path and other files, then remove it."""
    if os.geteuid() != 0 or engine.missing():
        pytest.skip("needs root and a Docker engine")
    files = {f"/usr/bin/{name}": Path(path) for name in programs if (path := shutil.which(name))}
    name = f"targets-systems:{secrets.token_hex(4)}"
    with engine.connect() as api, tempfile.TemporaryFile() as tar:
        pack_programs(tar, {**files, **others})
        import_image(api, tar, name)
        yield name
        api.remove_image(name)


def files_in(*places: str | Path) -> dict[str, Path]:
    return {str(path): path for place in map(Path, places) for path in (place, *place.rglob("*")) if path.is_file()}


def postgresql_files() -> dict[str, Path]:
    home = max(Path("/usr/lib/postgresql").iterdir())
    modules = [home / "lib" / f"{name}.so" for name in ("dict_snowball", "plpgsql", "libpqwalreceiver")]
    return files_in("/bin/sh", home / "bin", *modules, f"/usr/share/postgresql/{home.name}", "/usr/share/zoneinfo/UTC")
