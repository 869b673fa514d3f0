"""The certificate authorities that TLS clients trust."""

from __future__ import annotations

import os
import ssl


def trusting(ca_file: str | None = None) -> ssl.SSLContext:
    """A context with the authorities of a file, or else the machine's. Raises :class:`OSError`.

    A Python that knows none, such as that of python.org on macOS, gets Mozilla's.
    """
    context = ssl.create_default_context(cafile=ca_file)
    if not ca_file and not _has_authorities(context):
        import certifi

        context.load_verify_locations(certifi.where())
    return context


def _has_authorities(context: ssl.SSLContext) -> bool:
    paths = ssl.get_default_verify_paths()
    if paths.openssl_cafile_env in os.environ or paths.openssl_capath_env in os.environ:
        return True  # the user's choice must not be widened
    # Those in a directory are loaded only when they are needed.
    return bool(context.cert_store_stats()["x509"] or paths.capath)
