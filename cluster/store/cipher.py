"""Encryption of stored items: AES-256-GCM under the table's data key.

::

    [stamp] | version 2 | size | nonce, 12 bytes | the item's JSON, encrypted | tag, 16 bytes

The front is that of any image (:mod:`cluster.core.items`), so that stamps and sizes need no key. A leader encrypts an
image once, with a random nonce, before it proposes it: replicas, archive and scrub only ever copy and compare the same
bytes. Version and size are authenticated; the stamp is not, since a transaction stamps its images when it commits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.core.access.directory import KEY_DISABLED
from cluster.core.items import ENCRYPTED_VERSION, HEADER_BYTES, IMAGE_VERSION, STAMP_BYTES, Encrypted
from cluster.core.partition.encoding import Image

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    from cluster.world import Rng

NONCE_BYTES = 12
NO_KEY = ("not-serving", "")

_PLAIN, _ENCRYPTED = bytes((IMAGE_VERSION,)), bytes((ENCRYPTED_VERSION,))


def nonce_of(image: bytes) -> bytes:
    start = HEADER_BYTES + (0 if image[0] else STAMP_BYTES)
    return image[start : start + NONCE_BYTES]


class ImageCipher:
    """Encrypts and decrypts items on one node with one data key, which can be loaded and discarded at any time."""

    def __init__(self, rng: Rng) -> None:
        self._rng = rng
        self._aead: AESGCM | None = None
        self.refusal: tuple[str, str] | None = NO_KEY
        """While the key is not here: the code and the detail with which requests are refused."""

    def unlock(self, data_key: bytes) -> None:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM  # most nodes never encrypt

        self._aead, self.refusal = AESGCM(data_key), None

    def lock(self, disabled: str = "") -> None:
        """Discard the data key. If the cause is a disabled customer key, ``disabled`` names that key."""
        self._aead, self.refusal = None, (KEY_DISABLED, disabled) if disabled else NO_KEY

    def nonce(self) -> bytes:
        return self._rng.getrandbits(8 * NONCE_BYTES).to_bytes(NONCE_BYTES)

    def encrypt(self, image: Image) -> Image:
        """Encrypt an encoded item for storage. An item that is already encrypted is returned unchanged."""
        if not image or image[at := 0 if image[0] else STAMP_BYTES] == ENCRYPTED_VERSION:
            return image
        if self._aead is None:
            raise Encrypted("the data key is not here")
        body, nonce = at + HEADER_BYTES, self.nonce()
        header = _ENCRYPTED + image[at + 1 : body]
        return image[:at] + header + nonce + self._aead.encrypt(nonce, image[body:], header)

    def decrypt(self, image: Image) -> Image:
        """Decrypt an encoded item; a plaintext item is returned unchanged. Raises :class:`Encrypted`."""
        if not image or image[at := 0 if image[0] else STAMP_BYTES] != ENCRYPTED_VERSION:
            return image
        if self._aead is None:
            raise Encrypted("the data key is not here")
        nonce = at + HEADER_BYTES
        try:
            plain = self._aead.decrypt(
                image[nonce : nonce + NONCE_BYTES], image[nonce + NONCE_BYTES :], image[at:nonce]
            )
        except Exception as error:  # InvalidTag, whose module is loaded late
            raise Encrypted("the image was changed, or is of another key") from error
        return image[:at] + _PLAIN + image[at + 1 : nonce] + plain
