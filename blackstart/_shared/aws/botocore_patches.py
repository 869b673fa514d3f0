"""Keeps botocore's clients usable for tests that patch the environment or the source of ids.

botocore is optional. Without it, these functions do nothing.
"""

from __future__ import annotations

import os
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

if TYPE_CHECKING:
    import pytest

SERVICES: Final = ("dynamodb", "dynamodbstreams")


def keep_endpoint(patch: pytest.MonkeyPatch, endpoint: str) -> None:
    """Give DynamoDB clients our endpoint even in a test that has emptied the environment."""
    try:
        from botocore.configprovider import ConfiguredEndpointProvider
    except ImportError:
        return
    provide = ConfiguredEndpointProvider.provide

    def provide_ours_by_default(provider: Any) -> str | None:
        configured: str | None = provide(provider)
        if configured is None and provider._client_name in SERVICES:
            return endpoint
        return configured

    patch.setattr(ConfiguredEndpointProvider, "provide", provide_ours_by_default)


def keep_call_ids_unique(patch: pytest.MonkeyPatch) -> None:
    """The server knows a retry by its call's id or its idempotency token, which botocore takes from ``uuid4``.

    In a test that fixes ``uuid4``, all calls would look like retries. Other services keep the tokens that it expects.
    """
    try:
        from botocore import endpoint, handlers
    except ImportError:
        return
    patch.setattr(endpoint, "uuid", SimpleNamespace(uuid4=_random_id), raising=False)
    tokens = ("before-parameter-build.dynamodb", _add_tokens)  # runs before botocore's handler for all services
    if tokens not in handlers.BUILTIN_HANDLERS:
        handlers.BUILTIN_HANDLERS.append(tokens)  # for good: a patched copy would lose what moto adds on its import


def _random_id() -> UUID:
    return UUID(bytes=os.urandom(16), version=4)


def _add_tokens(params: dict[str, Any], model: Any, **_: Any) -> None:
    for name in model.idempotent_members:
        params.setdefault(name, str(_random_id()))
