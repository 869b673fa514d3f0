"""The process through which a cluster on Kubernetes is reached, as :mod:`cluster.runtime.swarm.link` is for engines.

It listens on loopback for every node and endpoint, and copies the pods' logs into the nodes' event files.
"""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from itertools import cycle, dropwhile

from chaos.kubernetes import manifests, streams
from chaos.kubernetes.pods import Pod
from chaos.machines.agent import mirror, outpost
from chaos.machines.agent.clock_offset import Measurement
from chaos.machines.agent.host import HostError
from chaos.machines.errors import RuntimeFailed
from cluster.gameday.kubernetes.cluster import PodCluster
from cluster.runtime import state
from cluster.runtime.swarm import link, tunnel

POLL_S = 0.25
QUIET_S = 60.0
"""A log that says nothing for so long is opened again: its connection may have been dropped silently."""
FAILURES = (RuntimeFailed, HostError, OSError)


class Link:
    def __init__(self, cluster: PodCluster) -> None:
        self._cluster, self._site = cluster, cluster.site
        self._tunnel: tunnel.Tunnel
        self._dialled = asyncio.Event()
        self._offsets: dict[str, Measurement] = {}
        self._followed: set[str] = set()

    async def serve(self) -> None:
        """Until the cluster is removed. It may grow meanwhile."""
        record, listening = self._cluster.state, set[str]()
        dialling, seen = asyncio.create_task(self._keep_tunnel()), 0
        while (record.directory / state.RECORD).exists() and not dialling.done():
            if (changed := (record.directory / state.RECORD).stat().st_mtime_ns) != seen:
                seen, record = changed, state.load(record.id) or record
                self._cluster.adopt(record)
                for here, target in link.forwards(record, map(record.node, record.nodes.keys() - listening)):
                    await asyncio.start_server(partial(self._accept, target), *here)
                listening.update(record.nodes)
                link.announce(record)
            with suppress(*FAILURES):
                self._follow_new_pods()
            await asyncio.sleep(POLL_S)

    async def _accept(self, target: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await self._dialled.wait()
        await self._tunnel.carry(target, (reader, writer))

    async def _keep_tunnel(self) -> None:
        """Through any agent, and through another if that is lost."""
        for name in cycle(list(self._cluster.nodes)):
            with suppress(*FAILURES):
                session = await asyncio.to_thread(self._cluster.host_of(name).session)
                pipe = await asyncio.to_thread(
                    streams.pipe, self._site.api, session.pod, manifests.module(tunnel.__name__)
                )
                reader, writer = await asyncio.open_connection(sock=pipe)
                self._tunnel = tunnel.Tunnel((reader, writer))
                self._dialled.set()
                running = asyncio.create_task(self._tunnel.run())
                while not (running.done() or session.ended):
                    await asyncio.wait([running], timeout=POLL_S)
                writer.transport.abort()
                await running
            await asyncio.sleep(link.REDIAL_S)

    def _follow_new_pods(self) -> None:
        for name in self._cluster.nodes:
            if (
                (pod := self._cluster.pod(name))
                and pod.status_of().get("containerID")
                and pod.uid not in self._followed
            ):
                self._followed.add(pod.uid)
                threading.Thread(target=self._follow, args=(name, pod), daemon=True).start()

    def _follow(self, name: str, pod: Pod) -> None:
        while True:
            with suppress(*FAILURES):
                if (now := self._site.watch().pods().get(pod.uid)) is not None:
                    self._copy_log(name, pod)
                if now is None or not now.running():
                    return
            time.sleep(link.REDIAL_S)

    def _copy_log(self, name: str, pod: Pod) -> None:
        """Continues after the last line that any process has copied, which it knows by its timestamp."""
        record = self._cluster.state
        (position := record.events / f"{pod.uid}.position").touch()
        since = {"sinceTime": last.decode()} if (last := position.read_bytes()) else {}
        lines = self._site.api.lines(pod.path("log"), QUIET_S, container="main", follow=1, timestamps=1, **since)
        for stamp, _, line in dropwhile(lambda it: it[0] <= last, (it.partition(b" ") for it in lines)):
            is_event = line.startswith(b"{")
            text = mirror.shifted(line.rstrip(), self._offset(pod.host)) + b"\n" if is_event else line
            with (record.events_of(name) if is_event else record.errors_of(name)).open("ab") as file:
                file.write(text)
            with position.open("r+b") as file:
                file.write(stamp)

    def _offset(self, host: str) -> Measurement:
        if host not in self._offsets or outpost.boot_ns() - self._offsets[host].measured_ns > mirror.OFFSET_AGE_NS:
            self._offsets[host] = mirror.offset_of(self._site.agent(host))
        return self._offsets[host]


if __name__ == "__main__" and (found := state.load(sys.argv[1])) is not None:
    asyncio.run(Link(PodCluster(found)).serve())
