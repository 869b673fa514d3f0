"""The hash by which DynamoDB assigns an item to a partition.

The database has the same function in :mod:`cluster.core.keys`, which may import only the standard library.
"""

from hashlib import md5

SALT = b"Outliers"
POSITIONS = 1 << 32


def position_of(key: str) -> int:
    """Where a string partition key lies in the key space, from 0 to below :data:`POSITIONS`."""
    digest = md5(SALT + key.encode(), usedforsecurity=False).digest()
    return int.from_bytes(digest[:4], "big")


def slice_of(key: str, slices: int) -> int:
    """Which of ``slices`` equal parts of the key space holds a key. A new table's partitions are such parts."""
    return position_of(key) * slices // POSITIONS
