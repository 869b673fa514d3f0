import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from cluster.core.errors import ApiError
from cluster.node.router.control_client import ControlClient
from cluster.node.rpc import RpcError


@pytest.mark.parametrize(
    ("operation", "error"),
    [("GetResourcePolicy", "PolicyNotFoundException"), ("DeleteResourcePolicy", "InternalServerError")],
)
def test_an_error_after_a_timeout_is_indeterminate_only_for_a_change(operation, error):
    rpc = AsyncMock()
    rpc.call.side_effect = [RpcError("timeout"), RpcError("api-error", ("PolicyNotFoundException", ""))]
    client = ControlClient(AsyncMock(now=lambda: 0.0), Mock(of_role=Mock(return_value=[Mock()])), rpc)
    with pytest.raises(ApiError) as raised:
        asyncio.run(client.ask(operation, {}))
    assert raised.value.kind == error
