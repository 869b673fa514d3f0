"""What the identity and key services know. The control plane keeps it in its catalog; none of it is secret, because
secrets are derived where they are used (:mod:`cluster.node.access.vault`)."""

from __future__ import annotations

import re
from typing import NamedTuple

from cluster.core.errors import ApiError, invalid

USER_KEY_PREFIX = "BSIA"
USER_KEY = re.compile(USER_KEY_PREFIX + "[0-9A-F]{16}")
"""Users' access keys. Where any key is let in, one of this form still has to be known."""

KEY_DISABLED = "key-disabled"
"""How a storage node refuses a request to a table whose key is disabled; the detail is the key's ARN."""

_DISABLED = "KMS key disabled error: "


class User(NamedTuple):
    account: str
    name: str
    access_keys: tuple[str, ...]
    policies: dict[str, str]
    """JSON documents by name."""

    @property
    def id(self) -> str:
        return f"{self.account}/{self.name}"


class CustomerKey(NamedTuple):
    """A key of the key service. It encrypts nothing but data keys."""

    arn: str
    disabled_at: float = 0.0
    """In seconds since the epoch; 0: it is enabled."""


class Directory(NamedTuple):
    """The users and encryption keys at one version of the catalog."""

    version: int
    users: list[User]
    keys: list[CustomerKey]


class Envelope(NamedTuple):
    """A table's data key, encrypted under a key of the key service."""

    key: str
    """Its ARN; empty for the service's own, which cannot be disabled."""
    wrapped: bytes


def key_disabled(arn: str) -> ApiError:
    return invalid(
        f"{_DISABLED}com.amazonaws.services.kms.model.DisabledException: {arn} is disabled. "
        "(Service: AWSKMS; Status Code: 400; Error Code: DisabledException)"
    )


def is_key_disabled(error: ApiError) -> bool:
    return error.message.startswith(_DISABLED)
