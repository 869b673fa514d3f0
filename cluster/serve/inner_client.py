"""The control API's own DynamoDB client. It hands requests straight to a router, where no API fault meets them."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from blackstart._shared.aws.signing import Signer
from blackstart._shared.web.responses import ResponseParser
from blackstart.errors import InputError, PlatformError
from cluster.node.process import Node
from cluster.node.router.node import Router
from cluster.wire.http import HttpConnection

INTERNAL: Final = "control-api"
"""The Host header that tells these requests from an application's."""
ANSWER_S: Final = 30.0
REFILL_S: Final = 1.0

LetRun = Callable[[float, Callable[[], bool]], None]
"""Runs the simulation for some seconds, or until a condition holds."""


def call(node: Node, signer: Signer, let_run: LetRun, operation: str, /, **body: Any) -> dict[str, Any]:
    """Call an operation at a router. Raises :class:`InputError` if it is refused, else :class:`PlatformError`."""
    router, world = node.role, node.world
    assert isinstance(router, Router)
    (request,) = HttpConnection().feed(signer.request(operation, msgspec.json.encode(body), world.wall()))
    answers: list[bytes] = []
    world.call_at(world.now(), lambda: router.serve(request, answers.append))
    let_run(ANSWER_S, lambda: bool(answers))
    responses = ResponseParser().feed(answers[0]) if answers else []
    if not responses or responses[0].status >= 500:
        raise PlatformError(f"the cluster does not serve {operation}", hint="End all faults first.")
    answer: dict[str, Any] = msgspec.json.decode(responses[0].body)
    if answer.get("__type", "").endswith("ProvisionedThroughputExceededException"):
        let_run(REFILL_S, lambda: False)
        return call(node, signer, let_run, operation, **body)
    if responses[0].status != 200:
        raise InputError(f"{operation} {body.get('TableName', '')}: {answer.get('message') or answer}")
    return answer
