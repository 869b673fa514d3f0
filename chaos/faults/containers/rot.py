"""Bit rot in files whose format we do not know: any sector that holds something, in the files that the user names."""

from __future__ import annotations

import random
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Any

from chaos.faults.base import FaultUnavailable, Spec
from chaos.faults.containers.needs import containers
from chaos.faults.damage import SECTOR_BYTES, DataFiles, make
from chaos.faults.node.bit_rot import BitRot, MountedFiles, wanted
from cluster.runtime.host import HostError
from cluster.store.anatomy import Extent

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster

WRITTEN = "a written sector"


class FileRot(BitRot):
    """Like all bit rot, it is never undone."""

    needs_disk = True

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        how = wanted(spec.options)
        if how.mode == "helix" or how.space == "free" or how.of:
            raise FaultUnavailable("bit-rot does not know these files' format: leave out 'helix', 'space' and 'of'")
        for name in spec.targets:
            pattern_of(cluster, name, how.place)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        how, rng = wanted(spec.options), random.Random(spec.seed)
        found: list[dict[str, Any]] = []
        for name in spec.targets:
            files, pattern = MountedFiles(cluster, name), pattern_of(cluster, name, how.place)
            groups = tuple(group.group for group in spec.groups if name in group.voters)
            sectors = [sector._replace(groups=groups) for sector in written_sectors(files, pattern, rng)]
            if not sectors:
                there = ", ".join(sorted(files.list())[:10]) or "none"
                raise FaultUnavailable(f"bit-rot: {name} has no data in files like '{pattern}'; its files: {there}")
            for sector in rng.sample(sectors, 1 if how.mode == "truncate" else min(how.count, len(sectors))):
                found.append(make(f"{entry_id}.{len(found)}", name, how, sector, files, sectors, rng).to_json())
        return {"damage": found}


def pattern_of(cluster: Cluster, name: str, place: str) -> str:
    """Which files a place means on a node."""
    patterns = containers(cluster).members[name].settings.get("files", {"btree": "*"})
    if place not in patterns:
        hint = f"Say so in the target file: files: {{{place}: 'PATTERN'}}"
        raise FaultUnavailable(f"bit-rot: which files are the {place} of {name}?", hint=hint)
    return str(patterns[place])


def written_sectors(files: DataFiles, pattern: str, rng: random.Random) -> list[Extent]:
    """The sectors of one matching file that are not all zeros: logs are often allocated long before they are used."""
    names = sorted(name for name, size in files.list().items() if size and fnmatchcase(name, pattern))
    for name in rng.sample(names, len(names)):
        try:
            data = files.read(name)
        except HostError:  # removed since, or a symbolic link, which is never followed
            continue
        sectors = ((at, data[at : at + SECTOR_BYTES]) for at in range(0, len(data), SECTOR_BYTES))
        if found := [Extent(name, at, len(sector), WRITTEN, True) for at, sector in sectors if sector.strip(b"\0")]:
            return found
    return []
