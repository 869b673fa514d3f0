"""Hands a private copy to the players of a drill, who work on it with Compose as they would on the original."""

from __future__ import annotations

import json
import shlex
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from blackstart.errors import PlatformError
from chaos.audit.docker.sandbox import DockerSandbox
from chaos.machines import state_dir
from chaos.machines.docker import engine
from chaos.machines.docker.sharing import PROJECT, SERVICE

FILE = "players.yaml"


@contextmanager
def handed_over(sandbox: DockerSandbox) -> Iterator[str]:
    """Yield the shell command after which Compose works on the copy."""
    file = sandbox.directory / FILE
    text = json.dumps(sandbox.document_for_players(), ensure_ascii=False, default=str, indent=2)
    state_dir.write_private(file, text.encode(), durable=False)
    with engine.connect() as api, ThreadPoolExecutor(1) as disk_maker:
        wiper = DiskWiper(sandbox, disk_maker)
        events = api.events(decode=True, filters={"event": "destroy", "type": ["volume", "container"]})
        thread = threading.Thread(target=wiper.follow, args=(events,), name="wiper", daemon=True)
        thread.start()
        try:
            yield f"export COMPOSE_PROJECT_NAME={sandbox.id} COMPOSE_FILE={shlex.quote(str(file))}"
        finally:
            wiper.is_closing = True
            events.close()
            thread.join()


class DiskWiper:
    """Empties the disk of a removed volume, so that the private copy loses what the original would.

    The copy's volumes are disks, whose data Docker never deletes. Each volume has an empty disk in reserve, because
    ``up`` may follow ``down -v`` sooner than one can be made.
    """

    def __init__(self, sandbox: DockerSandbox, disk_maker: Executor) -> None:
        self._sandbox = sandbox
        self._disk_maker = disk_maker
        self.is_closing = False
        # The others stand for directories of the host, which outlast their containers.
        volumes = [volume for volume, source in sandbox.storage.disks.items() if not source]
        self._spares = {volume: disk_maker.submit(sandbox.new_disk, volume) for volume in volumes}

    def follow(self, events: Iterable[dict[str, Any]]) -> None:
        """An error ends the thread, and so the run: data that outlasts its removal would make a loss pass."""
        for event in events:
            self._wipe(self._lost_by(event["Type"], event["Actor"]))
        if not self.is_closing:
            raise PlatformError("Docker's events have ended, so a removed volume would keep its data")

    def _lost_by(self, kind: str, actor: dict[str, Any]) -> list[str]:
        sandbox = self._sandbox
        if kind == "volume":
            return [volume for volume in self._spares if actor["ID"] == f"{sandbox.id}_{volume}"]
        labels = actor["Attributes"]
        if labels.get(PROJECT) != sandbox.id or sandbox.has_containers(labels.get(SERVICE, "")):
            return []
        # A container that is recreated inherits its anonymous volumes. One that is made after a removal does not.
        mounts = sandbox.storage.mounts.get(labels.get(SERVICE, ""), ())
        return [mount["source"] for mount in mounts if mount.get("source") in sandbox.storage.anonymous_disks]

    def _wipe(self, volumes: list[str]) -> None:
        for volume in volumes:
            self._sandbox.use_disk(volume, self._spares[volume].result())
            self._spares[volume] = self._disk_maker.submit(self._sandbox.new_disk, volume)
