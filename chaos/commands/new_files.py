"""Writes generated files, without overwriting any."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from blackstart.errors import InputError


def make_directory(path: Path) -> None:
    try:
        path.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise InputError(f"cannot make {path}: {error.strerror}", hint="Choose another place with --out.") from None


def write_new(texts: Mapping[str, str], out: Path) -> list[Path]:
    """Write the files that do not exist yet, and return the paths of all."""
    make_directory(out)
    for name, text in texts.items():
        try:
            with (out / name).open("x", encoding="utf-8") as file:
                file.write(text)
            print(f"wrote {out / name}")
        except FileExistsError:
            print(f"kept  {out / name}, which exists")
    return [out / name for name in texts]
