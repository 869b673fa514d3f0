"""Defines the ``tls`` section of configuration files, which sets up a client for https.

It is the same in journeys, watch files, probes and for Prometheus.
"""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, model_validator

from blackstart._shared.web.tls import USUAL, Tls
from blackstart.options import Strict


class TlsSettings(Strict):
    """TLS settings for https. The files have the PEM format; relative paths begin at the working directory."""

    ca_file: str | None = Field(default=None, description="authorities to trust instead of the system's")
    cert_file: str | None = Field(default=None, description="a client certificate")
    key_file: str | None = Field(default=None, description="its key, unless that is in the same file")
    server_name: str | None = Field(
        default=None, min_length=1, description="the name in the server's certificate, if it is not the URL's host"
    )

    @model_validator(mode="after")
    def has_a_certificate_for_its_key(self) -> TlsSettings:
        if self.key_file and not self.cert_file:
            raise ValueError("'key-file' needs 'cert-file'")
        return self


TlsSection = Annotated[TlsSettings | None, Field(description="an own authority, a client certificate, a server name")]


def tls_of(section: TlsSettings | None) -> Tls:
    return USUAL if section is None else Tls(**section.model_dump())
