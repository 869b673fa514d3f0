"""The files that a stopped node can do without, found and deleted without a recovery. These functions block."""

from __future__ import annotations

from contextlib import closing

from cluster.core.capacity.room import TO_RETURN, TO_RUN, DiskUse
from cluster.store import superblock
from cluster.store.history import read_manifest
from cluster.store.history_index import Manifest, held_bytes
from cluster.store.image import image_names, settle
from cluster.store.recovery import segment_name, segment_number
from cluster.world import LogDirectory, PageFiles


def make_room(directory: LogDirectory, pages: PageFiles) -> DiskUse:
    """If the disk is short of space, delete unfinished copies of B-trees. Then delete the oldest retired segments of
    the log, if the node can run without them and not with them."""
    free, size = directory.space()
    if DiskUse(size, free, 0).can_return:
        return DiskUse(size, free, 0)
    for name in image_names(pages):
        settle(pages, name)
    block, _ = superblock.load(directory)
    manifest = Manifest() if block is None else read_manifest(directory, block.store_id)
    held = set(held_bytes(manifest.runs))
    use = _measure(directory, held)
    for number in sorted(manifest.sizes.keys() - held):
        if use.has_free(TO_RUN) or not use.leaves(TO_RETURN):
            break
        directory.remove(segment_name(number))
        use = _measure(directory, held)
    return use


def _measure(directory: LogDirectory, held: set[int]) -> DiskUse:
    log_bytes = 0
    for name in directory.list():
        if (number := segment_number(name)) is not None and number not in held:
            with closing(directory.open(name)) as file:
                log_bytes += file.size
    free, size = directory.space()
    return DiskUse(size, free, log_bytes)
