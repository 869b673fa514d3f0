"""Where secrets come from. Each is derived from one root, which identity nodes make of their configuration, so that no
data disk and no archive holds any."""

from __future__ import annotations

import hmac
from base64 import urlsafe_b64encode

from cluster.core.access.directory import Envelope
from cluster.node.config import NodeConfig
from cluster.world import Rng


class Vault:
    """Derives secret keys and wraps data keys, from a root secret shared by all identity nodes of a cluster."""

    def __init__(self, config: NodeConfig, rng: Rng) -> None:
        secret = config.identity.secret_key if config.identity else ""
        self._root = hmac.digest(bytes.fromhex(config.key), f"vault {secret}".encode(), "sha256")
        self._rng = rng

    def _derive(self, purpose: str, name: str) -> bytes:
        return hmac.digest(self._root, f"{purpose}\0{name}".encode(), "sha256")

    def secret_of(self, access_key: str) -> str:
        return urlsafe_b64encode(self._derive("secret access key", access_key)[:30]).decode()

    def new_data_key(self) -> bytes:
        """Generate a data key. Random bits make it unique, and the root secret makes it unpredictable."""
        return self._derive("data key", f"{self._rng.getrandbits(256):x}")

    def wrap(self, key: str, data_key: bytes) -> Envelope:
        from cryptography.hazmat.primitives.keywrap import aes_key_wrap  # most clusters never encrypt

        return Envelope(key, aes_key_wrap(self._derive("customer key", key), data_key))

    def unwrap(self, envelope: Envelope) -> bytes | None:
        """Decrypt an envelope's data key; None if this cluster did not wrap it under the named customer key."""
        from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap

        try:
            return aes_key_unwrap(self._derive("customer key", envelope.key), envelope.wrapped)
        except InvalidUnwrap:
            return None
