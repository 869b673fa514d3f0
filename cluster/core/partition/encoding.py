"""Serialization and encryption, which the node supplies because they need libraries."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol, TypeVar

from cluster.core.indexes import IndexChange
from cluster.core.items import Codec

Image = TypeVar("Image", bytes, bytes | None)


class Encoding(NamedTuple):
    """How items, log entries and index changes become bytes."""

    items: Codec
    pack: Callable[[object], bytes]
    unpack_changes: Callable[[bytes], list[IndexChange]]


class Cipher(Protocol):
    """Encrypts the items of one table. Both methods return an image unchanged if it has the wanted form already."""

    refusal: tuple[str, str] | None
    """While the key is unavailable: the code and the detail with which requests are refused."""

    def encrypt(self, image: Image) -> Image: ...

    def decrypt(self, image: Image) -> Image: ...
