"""Faults of single machines, one file each: begin with :mod:`chaos.faults.kind`.

A kind is found, not registered: it is a subclass of ``Kind`` with a ``name``, in a module of a package below this one
or behind an entry point of the group ``blackstart.faults``.
"""

from __future__ import annotations

import importlib
import pkgutil
import re
import sys
from collections.abc import Iterator, Mapping
from functools import cache
from importlib import metadata
from typing import Any

from chaos.faults.kind import Kind

PACKAGES = ("chaos.faults.network", "chaos.faults.node")
ENTRY_POINTS = "blackstart.faults"


def built_in() -> Iterator[type[Kind[Any]]]:
    for package in PACKAGES:
        for found in pkgutil.iter_modules(importlib.import_module(package).__path__, f"{package}."):
            if found.name.endswith(("partition", "cuts", "power_off", "restart", "disk_full", "bit_rot")):
                continue
            for it in vars(importlib.import_module(found.name)).values():
                if isinstance(it, type) and issubclass(it, Kind) and it.__module__ == found.name and "name" in vars(it):
                    yield it


@cache
def kinds() -> Mapping[str, type[Kind[Any]]]:
    """All kinds by name. A broken plug-in is named and left out: it must not keep anybody from lifting a fault."""
    found = {kind.name: kind for kind in built_in()}
    for point in metadata.entry_points(group=ENTRY_POINTS):
        try:
            kind = checked(point.load())
            if found.setdefault(kind.name, kind) is not kind:
                raise ValueError(f"there is a fault '{kind.name}' already")
        except Exception as error:
            print(f"warning: the fault plug-in {point.value} is left out: {error}", file=sys.stderr)
    return found


def checked(kind: Any) -> type[Kind[Any]]:
    if not (isinstance(kind, type) and issubclass(kind, Kind)):
        raise TypeError("it is no subclass of blackstart.faults.Kind")
    absent = [word for word in ("__doc__", "name", "verb", "undone") if not getattr(kind, word, None)]
    if absent := absent + sorted(kind.__abstractmethods__):
        raise TypeError(f"it lacks {', '.join(absent)}")
    # No action of ours has a dot, so none that a later release adds can collide with a plug-in's.
    if not re.fullmatch(r"[a-z][a-z0-9-]*\.[a-z][a-z0-9-]*", kind.name):
        raise ValueError(f"its name '{kind.name}' is not of the form vendor.fault")
    return kind
