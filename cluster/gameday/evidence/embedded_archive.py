"""The archive of an embedded cluster, read by a controller: it has no address, so the cluster's process is asked."""

from __future__ import annotations

from base64 import b64decode
from typing import Any
from urllib.parse import quote

from chaos.machines.errors import RuntimeFailed
from cluster.runtime.embedded import EmbeddedCluster
from cluster.world import ObjectFailed


class EmbeddedReader:
    """Lists and reads the objects in an embedded cluster's archive."""

    def __init__(self, cluster: EmbeddedCluster) -> None:
        self._cluster = cluster

    def get_now(self, name: str) -> bytes | None:
        data = self._ask("objects", name)["data"]
        return None if data is None else b64decode(data)

    def list_now(self, prefix: str) -> list[str]:
        return list(self._ask("names", prefix)["names"])

    def _ask(self, what: str, name: str) -> Any:
        try:
            return self._cluster.ask("GET", f"/archive/{what}/{quote(name, safe='')}")
        except RuntimeFailed as error:
            raise ObjectFailed(str(error)) from error
