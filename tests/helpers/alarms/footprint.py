"""What a monitor takes of disk and memory."""

import gc
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

ROW_BYTES = "SELECT total(payload) FROM dbstat JOIN sqlite_master USING (name) WHERE type = 'table'"


class Footprint(NamedTuple):
    row_bytes: float
    """Exact. Files also vary with how SQLite has packed its pages, and with the longest log so far."""
    file_bytes: int
    objects: int


def footprint_of(directory):
    with tempfile.TemporaryDirectory() as copy:
        # The outbox is locked. And if this process closed one of the files, it would lose SQLite's locks on it.
        subprocess.run(["cp", *directory.glob("*.sqlite"), *directory.glob("*.sqlite-wal"), copy], check=True)
        row_bytes = sum(map(_row_bytes, Path(copy).glob("*.sqlite")))
    file_bytes = sum(path.stat().st_size for path in directory.iterdir())
    gc.collect()
    return Footprint(row_bytes, file_bytes, sys.getallocatedblocks())


def _row_bytes(path):
    with closing(sqlite3.connect(path)) as db:
        return db.execute(ROW_BYTES).fetchone()[0]
