"""Finds the built-in and plug-in fault classes, and indexes them by the names that playbooks use.

A fault needs no registration. It is a subclass of ``Fault`` or ``Kind`` with a ``name``, either in one of
:data:`PACKAGES` or behind an entry point of the group ``blackstart.faults``. Those of Blackstart's own database
replace one of the same name, which lets it refine a generic fault.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any

from blackstart._shared.by_name import ByName
from blackstart.fault import Fault, FaultDescription
from blackstart.plugins import classes_in, plug_ins, shipped
from chaos.faults.kind import Kind
from chaos.faults.per_node import per_node

PACKAGES = ("chaos.faults.node", "chaos.faults.network", "chaos.faults.changes", "chaos.kubernetes.faults")

AnyFault = Fault[Any, Any]


def built_in() -> Iterator[Any]:
    for package in PACKAGES:
        yield from classes_in(package, FaultDescription, "name")
    yield from ByName(shipped("fault")).values()


@cache
def faults() -> Mapping[str, type[AnyFault]]:
    found = [*built_in(), *plug_ins("fault", (Fault, Kind), ("__doc__", "verb", "undone")).values()]
    return {
        fault.name: per_node(fault) if issubclass(fault, Kind) else fault
        for fault in sorted(found, key=lambda fault: fault.name)
    }
