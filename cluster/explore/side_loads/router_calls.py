"""Calls of the API from outside the cluster, carried out by routers' own services, without HTTP and signatures."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Final

import msgspec

from cluster.api import CompositeOperation, DataOperation, Services, find_operation
from cluster.api.operation import TARGET_PREFIX
from cluster.core.errors import ApiError
from cluster.node.process import Node
from cluster.node.router.node import Router
from cluster.sim.simulation import Simulation
from cluster.wire import errors
from loadgen.dynamodb.streams.consumer import Json

ANSWER_S: Final = 5.0


class RouterCalls:
    """Sends API requests to simulated routers, switching routers on failure; a stream consumer's ``Call``."""

    def __init__(self, sim: Simulation, nodes: Mapping[str, Node]) -> None:
        self._sim = sim
        self._nodes = nodes
        self._failures = 0

    async def __call__(self, target: str, body: Json) -> tuple[int, Json]:
        nodes = [self._nodes[name] for name in self._sim.running() if name in self._nodes]
        living = [node for node in nodes if self._sim.nodes[node.config.name].world is node.world]
        routers = [(node.world, node.role) for node in living if isinstance(node.role, Router)]
        if not routers:
            return 503, {}
        world, router = routers[self._failures % len(routers)]
        answer: asyncio.Future[tuple[int, bytes]] = asyncio.get_running_loop().create_future()

        async def serve() -> None:
            served = await _served(router.services, target, body)
            if not answer.done():
                answer.set_result(served)

        world.spawn(serve(), "request")
        try:
            async with asyncio.timeout(ANSWER_S):
                status, text = await answer
        except TimeoutError:
            status, text = 0, b"{}"
        self._failures += status != 200
        return status, msgspec.json.decode(text)


async def _served(services: Services, target: str, body: Json) -> tuple[int, bytes]:
    operation = find_operation({"x-amz-target": target if "." in target else TARGET_PREFIX + target})
    try:
        if isinstance(operation, CompositeOperation):
            return 200, await operation.plan(operation.check(body), services)
        if isinstance(operation, DataOperation):
            checked = operation.check(body)
            table = await services.table(checked.table)
            command = operation.prepare(checked, table.schema)
            return 200, operation.respond(command, await services.run(table, command))
        return 200, operation.respond(await services.control(operation.name, operation.check(body)))
    except ApiError as error:
        return errors.error_status(error), errors.error_body(error)
