"""The price of encryption: puts and strong gets of 900 bytes on a plain and an encrypted table, in turns."""

from __future__ import annotations

import timeit
from random import Random
from statistics import median
from typing import Any

from benchmarks.cell import closed_loop
from benchmarks.targets import Blackstart
from cluster.core.items import pack_image, stamped
from cluster.store.cipher import ImageCipher
from loadgen.dynamodb.table import Admin, ensure_table

TABLES = ("bench", "encrypted")
ROUNDS, SECONDS, CLIENTS = 3, 2.0, 16
TIMES = 20_000


def figures(runtime: str | None) -> dict[str, str]:
    """Medians of the rounds."""
    found = {"one image of 900 bytes": _one_image()}
    with Blackstart(runtime).running() as running:
        admin = Admin(*(running.job[name] for name in ("endpoints", "access_key", "secret_key", "region")))
        ensure_table(admin, TABLES[1], profile="encrypted")
        for operation in ("put", "get"):
            cells = [closed_loop(running, operation, CLIENTS, SECONDS, table=table) for table in TABLES * ROUNDS]
            found[f"{operation}, plain"], found[f"{operation}, encrypted"] = _said(cells[::2]), _said(cells[1::2])
    return found


def _said(cells: list[dict[str, Any]]) -> str:
    cpu_us, p50_ms = median(cell["hops_us"]["storage"] for cell in cells), median(cell["p50_ms"] for cell in cells)
    errors = sum(cell["errors"] for cell in cells)
    return f"{cpu_us:.0f} µs of CPU on storage nodes, p50 {p50_ms:.1f} ms" + (f", {errors} errors" if errors else "")


def _one_image() -> str:
    cipher, plain = ImageCipher(Random(1)), stamped(pack_image(900, bytes(900)), 1)
    cipher.unlock(bytes(32))
    stored = cipher.encrypt(plain)
    works = (lambda: cipher.encrypt(plain), lambda: cipher.decrypt(stored))
    there, back = (min(timeit.repeat(work, number=TIMES)) / TIMES * 1e6 for work in works)
    return f"{there:.1f} µs to encrypt, {back:.1f} µs to decrypt, {len(stored) - len(plain)} bytes more"
