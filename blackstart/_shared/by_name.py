"""A registry that imports each entry when it is first used, so that a command loads only what it needs."""

from __future__ import annotations

import pkgutil
from collections.abc import Iterator, Mapping
from typing import TypeVar

T = TypeVar("T")


class ByName(Mapping[str, T]):
    """Maps names to the objects at ``module:attribute`` paths. Listing the names imports nothing."""

    def __init__(self, paths: Mapping[str, str]) -> None:
        self._paths = paths

    def __getitem__(self, name: str) -> T:
        entry: T = pkgutil.resolve_name(self._paths[name])
        return entry

    def __contains__(self, name: object) -> bool:
        return name in self._paths

    def __iter__(self) -> Iterator[str]:
        return iter(self._paths)

    def __len__(self) -> int:
        return len(self._paths)
