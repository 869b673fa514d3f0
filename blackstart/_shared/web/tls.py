"""Configures a TLS client: what it trusts, and how it identifies itself."""

from __future__ import annotations

import os
import ssl
from functools import lru_cache
from typing import Final, NamedTuple

from blackstart._shared.web.authorities import trusting


class UnusableFiles(OSError):
    """Raised if a certificate or key file in the ``tls`` settings cannot be used. The text names it."""


class Tls(NamedTuple):
    """A request's TLS settings: the trusted authorities, the client's certificate and key, and the server's name.

    They come from the ``tls`` section of a file.
    """

    ca_file: str | None = None
    cert_file: str | None = None
    key_file: str | None = None
    server_name: str | None = None

    def context(self, *, verifies: bool = True) -> ssl.SSLContext:
        """Raises :class:`UnusableFiles`.

        Contexts are shared, because loading the authorities takes longer than a request. A renewed file gives a new
        one.
        """
        files = [os.path.expanduser(name) if name else None for name in (self.ca_file, self.cert_file, self.key_file)]
        try:
            versions = tuple(os.stat(name).st_mtime_ns for name in files if name)
        except OSError as error:
            raise UnusableFiles(f"{error.filename} cannot be read: {error.strerror}") from None
        return _context(*files, verifies, versions)


USUAL: Final = Tls()


@lru_cache(maxsize=256)
def _context(
    ca_file: str | None, cert_file: str | None, key_file: str | None, verifies: bool, versions: tuple[int, ...]
) -> ssl.SSLContext:
    try:
        context = trusting(ca_file) if verifies else ssl._create_unverified_context()
    except OSError as error:
        raise UnusableFiles(f"{ca_file} cannot be read as certificates: {error.strerror}") from None
    if cert_file is None:
        return context
    try:
        # With no password at all, OpenSSL would ask for one at the terminal.
        context.load_cert_chain(cert_file, key_file, password="")
    except OSError:
        key = f"whose key is in {key_file}" if key_file else "with its key"
        raise UnusableFiles(f"{cert_file} is not a PEM certificate {key}, or the key has a password") from None
    return context
