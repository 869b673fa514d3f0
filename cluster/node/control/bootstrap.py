"""How the system group comes to be, once, and how a control-plane node that lost its disk does not found a second one.

The first control-plane node by name founds it: when every one of the others answers that it holds nothing, or only the
untouched beginnings of this same attempt, it has each create its replica and creates its own last. If any of them has a
system group that was ever used, then this node's empty disk means amnesia, and it waits to be taken in as a learner.
The exception is a group that this same process began to found: if an answer is lost, the others may elect a leader
before the next attempt. This node has never voted then, and creates its replica as planned.

All of them may have lost their disks at once. Where there is an archive it still has the group's log, and storage nodes
may have replicas that somebody placed. A second system group would know nothing of them, clear them away, and go on in
the first one's archive. So none is founded: ``blackstart cluster recover`` begins the next generation.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.core.archive import ChainOwner, of_generation
from cluster.core.paxos.configuration import Configuration, Member
from cluster.node import calls
from cluster.node.config import NodeConfig
from cluster.node.control.catalog import SYSTEM_GROUP
from cluster.node.replicas.host import ReplicaHost, ReplicaSpec
from cluster.node.rpc import Rpc, RpcError
from cluster.world import ObjectFailed, ObjectStore, World

RETRY_S = 0.1
CALL_TIMEOUT_S = 0.5
ARCHIVE_WAIT_S = 10.0
"""A region whose archive does not answer for so long begins without having asked it."""

EMPTY, INITIAL, USED = "empty", "initial", "used"


class Bootstrap:
    """Creates the control plane's replication group in a new cluster, if this is its first node by name."""

    def __init__(
        self, world: World, config: NodeConfig, rpc: Rpc, host: ReplicaHost, placed: Callable[[], bool]
    ) -> None:
        """``placed`` says whether any storage node has reported a replica."""
        self._world = world
        self._config = config
        self._rpc = rpc
        self._host = host
        self._admins = config.of_role("autoadmin")
        self._placed = placed
        self.lost = False
        """Whether there was a system group, of which no control-plane node has anything left."""
        rpc.register(calls.SYSTEM_STATE, lambda sender, params, responder: responder.reply(self._state()))
        rpc.register_async(calls.SYSTEM_CREATE, self._create)

    async def run(self) -> None:
        began = self._world.now()
        founder, attempted = self._admins[0].name == self._config.name, False
        while self._state() == EMPTY:
            others = await self._state_of_others() if founder else None
            if others == INITIAL and not await self._is_lost(began):
                attempted = True
                if await self._create_on_others() and await self._create_here():
                    self._world.event("system-group-founded", members=[peer.name for peer in self._admins])
                    self._host.replicas[SYSTEM_GROUP].campaign()
                    return
            elif others == USED and attempted:
                await self._create_here()
            await self._world.sleep(RETRY_S)

    async def _is_lost(self, began: float) -> bool:
        """Whether there was a system group of this generation, as far as the archive or storage nodes tell."""
        store = self._world.objects if self._config.archive is not None else None
        if not self.lost and store is not None:
            self.lost = self._left_replicas() or await self._was_archived(store, began)
            if self.lost:
                self._world.event("control-plane-lost", hint=f"blackstart cluster recover {self._config.cluster}")
        return self.lost

    def _left_replicas(self) -> bool:
        """Whether storage replicas show that a control plane was lost. Not after a recovery: they are expected then."""
        return self._config.generation == 1 and self._placed()

    async def _was_archived(self, store: ObjectStore, began: float) -> bool:
        config = self._config
        chain = ChainOwner(config.cluster, "", of_generation(SYSTEM_GROUP, config.generation), b"", b"")
        while self._world.now() - began < ARCHIVE_WAIT_S:
            try:
                return bool(await store.list(chain.prefix))
            except ObjectFailed:
                await self._world.sleep(RETRY_S)
        return self._left_replicas()  # by now they have reported

    def _state(self) -> str:
        replica = self._host.replicas.get(SYSTEM_GROUP)
        if replica is None:
            return EMPTY
        return USED if replica.ever_used else INITIAL

    async def _state_of_others(self) -> str | None:
        """INITIAL if no other node has a used replica, or else the first other answer; None where a node gives none."""
        for peer in self._admins[1:]:
            try:
                state = await self._rpc.call(peer.name, calls.SYSTEM_STATE, None, CALL_TIMEOUT_S)
            except RpcError:
                return None
            if state not in (EMPTY, INITIAL):
                return state
        return INITIAL

    async def _create_on_others(self) -> bool:
        for peer in self._admins[1:]:
            try:
                await self._rpc.call(peer.name, calls.SYSTEM_CREATE, None, CALL_TIMEOUT_S)
            except RpcError as error:
                if error.code != "lost-votes":  # it was there, and the others will replace it
                    return False
        return True

    async def _create_here(self) -> bool:
        try:
            await self._create(self._config.name, None)
        except RpcError:
            return False  # lost votes: the others found the group by themselves
        return True

    async def _create(self, sender: str, params: object) -> None:
        if sender != self._admins[0].name:
            raise RpcError("forbidden", "only the first control-plane node founds the system group")
        if self._state() != EMPTY:
            return
        members = tuple(Member(n, p.name, p.az, p.rack) for n, p in enumerate(self._admins, start=1))
        mine = next(member for member in members if member.node == self._config.name)
        spec = ReplicaSpec(SYSTEM_GROUP, "", b"", b"", mine.replica, Configuration(members))
        await self._host.create(spec)
