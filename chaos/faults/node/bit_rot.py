"""Bit rot: bytes of a node's files change at rest.

It has no undo, because restoring the bytes would prove nothing: the system has to find and repair the damage, and the
corruption ledger records whether it did. Any written sector of the files that the target file names may be chosen.
A system that knows its file format overrides :meth:`BitRot.places`.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple

from pydantic import Field, model_validator

from blackstart.capabilities import Damage, DataFiles, Disk
from blackstart.change import Change, Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, Harm, Spec
from blackstart.machine import Machine
from blackstart.options import Strict
from chaos.faults.damage import SECTOR_BYTES, DamageRequest, fingerprint, make, read_range
from chaos.machines.agent.host import HostError


class Sector(NamedTuple):
    """A byte range to corrupt in a file of unknown format, with the fields that :func:`make` reads."""

    file: str
    offset: int
    length: int
    what: str = "a written sector"
    live: bool = True
    groups: tuple[str, ...] = ()
    older: None = None


class BitRotOptions(Strict):
    """Options of the ``bit-rot`` fault: which data on disk is corrupted, and how."""

    place: Literal["btree", "log", "archive"] = Field(
        default="btree", description="pages of a replica's B-tree, the node's log, or the archive's objects"
    )
    mode: Literal["bit-flip", "chunk-copy", "old-chunk", "truncate", "helix"] = Field(
        default="bit-flip",
        description="chunk-copy: a sector gets data from elsewhere; old-chunk: its previous content; helix: "
        "every replica of one group, no two in the same place",
    )
    of: str | None = Field(default=None, max_length=128, description="a table or a group; any by default")
    space: Literal["live", "free"] = Field(default="live", description="free: unused bytes")
    count: int = Field(default=1, ge=1, le=64, description="places on each target")

    @model_validator(mode="after")
    def what_can_be(self) -> BitRotOptions:
        if self.place != "btree" and self.space == "free":
            raise ValueError(f"there is no free space in the {self.place}: every byte of it is under a checksum")
        if self.mode == "helix" and (self.place != "btree" or self.space == "free" or self.count != 1):
            raise ValueError("a helix is one live place in the B-tree of each replica of one group")
        return self


class BitRot(Fault[BitRotOptions, Disk]):
    """Bytes on the targets' disks change at rest. They are never restored: the system has to repair them."""

    name = "bit-rot"
    takes = BitRotOptions
    verb = "had its disk damaged"
    undone = "NOTHING: the files stay damaged unless the system repairs them"
    requires = (Disk,)
    disturbs = ()
    needs_disk = True
    needs_process = False
    permanent = True

    def harm(self) -> Harm:
        """The blast radius: log damage hits all replicas of a node; a B-tree is chosen only in :meth:`prepare`."""
        return "log-damaged" if self.options.place == "log" else "none"

    def check(self, machine: Disk, spec: Spec) -> None:
        if self.options.mode == "helix" or self.options.space == "free" or self.options.of:
            raise FaultRefused("bit-rot does not know these files' format: leave out 'helix', 'space' and 'of'")
        for node in spec.targets:
            self._pattern(machine, node)

    def _pattern(self, machine: Machine, node: str) -> str:
        patterns, place = machine.nodes[node].settings.get("files", {"btree": "*"}), self.options.place
        if place not in patterns:
            hint = f"Add to the target file: files: {{{place}: 'PATTERN'}}"
            raise FaultRefused(f"bit-rot: which files are the {place} of {node}?", hint=hint)
        return str(patterns[place])

    def prepare(self, machine: Disk, spec: Spec, lease: Lease) -> Change:
        options, rng = self.options, random.Random(spec.seed)
        request = DamageRequest(options.place, options.mode, options.of or "", options.space, options.count)
        self.damage = self.places(machine, spec, lease, request, rng)
        return machine.corrupt(self.damage).then(Change(lambda: describe(self.damage)))

    def places(
        self, machine: Disk, spec: Spec, lease: Lease, request: DamageRequest, rng: random.Random
    ) -> list[Damage]:
        found: list[Damage] = []
        for node in spec.targets:
            files, pattern = machine.files(node), self._pattern(machine, node)
            groups = tuple(group.group for group in spec.groups if node in group.voters)
            sectors = [sector._replace(groups=groups) for sector in written_sectors(files, pattern, rng)]
            if not sectors:
                there = ", ".join(sorted(files.list())[:10]) or "none"
                raise FaultRefused(f"bit-rot: {node} has no data in files like '{pattern}'; its files: {there}")
            for sector in rng.sample(sectors, 1 if request.mode == "truncate" else min(request.count, len(sectors))):
                found.append(make(f"{lease.id}.{len(found)}", node, request, sector, files, sectors, rng))
        return found

    def verify(self, machine: Disk, spec: Spec, lease: Lease) -> Effect:
        for one in self.damage:
            try:
                now = read_range(machine.files(one.node), one.file, one.offset, one.length)
            except FaultRefused as error:  # the damage may have ended the node
                return Effect("confirmed", f"read back when it was written; now {error}")
            if now is not None and fingerprint(now) == one.old:
                return Effect("mismatch", f"{one.node}: {one.file} at {one.offset} reads as before")
        return Effect.of(bool(self.damage), f"read back: {len(self.damage)} of {len(self.damage)} ranges differ")

    def verify_end(self, machine: Disk, spec: Spec, lease: Lease, restarted: Sequence[str]) -> None:
        """Skip the check that the fault lasted until its end: disk damage outlasts a restart."""


def written_sectors(files: DataFiles, pattern: str, rng: random.Random) -> list[Sector]:
    """The sectors of one matching file that are not all zeros: logs are often allocated long before they are used."""
    names = sorted(name for name, size in files.list().items() if size and fnmatchcase(name, pattern))
    for name in rng.sample(names, len(names)):
        try:
            data = files.read(name)
        except HostError:  # removed since, or a symbolic link, which is never followed
            continue
        sectors = ((at, data[at : at + SECTOR_BYTES]) for at in range(0, len(data), SECTOR_BYTES))
        if found := [Sector(name, at, len(sector)) for at, sector in sectors if sector.strip(b"\0")]:
            return found
    return []


def describe(found: Sequence[Damage]) -> str:
    return "; ".join(
        f"{one.node} {one.file} at {one.offset}, {one.length} bytes ({one.what}{'' if one.live else ', free space'})"
        for one in found
    )
