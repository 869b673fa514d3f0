"""Faults on hosts over SSH. Those of :mod:`chaos.faults.registry` work as they are; the others have a form of their own here."""

from __future__ import annotations

from typing import TYPE_CHECKING

from chaos.faults.hosts.armed import Armed
from chaos.faults.hosts.disks import HostDiskFull, HostRot
from chaos.faults.hosts.partition import HostPartition
from chaos.faults.hosts.power import HostCrash, HostPowerOff, HostRestart

if TYPE_CHECKING:
    from chaos.faults.base import Fault

OWN_FORMS: dict[str, type[Armed]] = {
    "crash": HostCrash,
    "disk-full": HostDiskFull,
    "partition": HostPartition,
    "power-off": HostPowerOff,
    "restart": HostRestart,
}


def on_hosts(kind: str) -> Fault:
    return HostRot() if kind == HostRot.kind else OWN_FORMS.get(kind, Armed)(kind)
