"""What the shipped clients have in common."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import ClassVar, NamedTuple

from blackstart import Client
from loadgen.clients import PASSWORD_VARIABLE

TABLE = "blackstart_load"
TIMEOUT_S = 5


class Persistence(NamedTuple):
    """How a server is configured to keep its data."""

    directory: str = ""
    unsafe: tuple[str, ...] = ()
    """The settings that let a power cut lose acknowledged writes, as ``name=value``."""
    volatile: bool = False
    """It evicts data, or never writes it to disk."""


class StoreClient(Client):
    """A client that can also report its server's persistence. ``defaults`` lists the settings that it takes."""

    defaults: ClassVar[Mapping[str, str]]

    def setting(self, name: str) -> str:
        return self.settings.get(name, self.defaults[name])

    @property
    def port(self) -> int:
        return int(self.setting("port"))

    @property
    def password(self) -> str:
        return os.environ.get(PASSWORD_VARIABLE, "")

    def persistence(self) -> Persistence:
        return Persistence()

    def sync_every_write(self) -> None:
        """Reconfigure the running server for durability, as far as it allows. Only for an audit's private copy."""
