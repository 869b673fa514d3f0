"""Packs seed files for the control API, which reads no paths: its caller may be on another machine."""

from __future__ import annotations

from base64 import b64encode
from pathlib import Path
from typing import Any

from blackstart.errors import InputError

BYTES_MAX = 20 << 20


def packed(source: str | Path, table: str = "") -> dict[str, Any]:
    """A file or directory with items for ``table`` or, without one, with definitions of tables."""
    path = Path(source).expanduser()
    files = sorted(filter(Path.is_file, path.rglob("*"))) if path.is_dir() else [path]
    try:
        if sum(file.stat().st_size for file in files) > BYTES_MAX:
            raise InputError(f"{source} is larger than {BYTES_MAX >> 20} MiB", hint="Use blackstart cluster import.")
        return {"table": table, "files": {str(file): b64encode(file.read_bytes()).decode() for file in files}}
    except OSError as error:
        raise InputError(f"{error.filename}: {error.strerror}", hint=f"Paths are relative to {Path.cwd()}.") from error


def packed_option(option: str) -> dict[str, Any]:
    """The same for a value of ``--seed``: ``FILE`` or ``TABLE=FILE``."""
    table, _, source = option.partition("=")
    return packed(source, table) if source and not Path(option).exists() else packed(option)
