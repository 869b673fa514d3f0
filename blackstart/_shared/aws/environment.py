"""Points AWS SDKs and tools at one DynamoDB endpoint, overriding the environment and shared config files."""

from __future__ import annotations

import os
from typing import Final
from urllib.parse import urlsplit

STRANGERS: Final = (
    "AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_CREDENTIAL_EXPIRATION",
    "AWS_ACCOUNT_ID", "AWS_ACCOUNT_ID_ENDPOINT_MODE", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_DISCOVERY_ENABLED",
)  # fmt: skip
"""Variables that must be unset, because no value is harmless. Endpoint discovery must be off for DynamoDB and on for
Timestream, which only the default gives."""


def environment(endpoint: str, region: str, access_key: str, secret_key: str) -> dict[str, str]:
    """Variables that make AWS SDKs and tools use ``endpoint`` for DynamoDB without a credential lookup, provided that
    :data:`STRANGERS` are unset."""
    direct = without_proxy(urlsplit(endpoint).hostname or "")
    return {
        "AWS_ENDPOINT_URL_DYNAMODB": endpoint,
        "AWS_ENDPOINT_URL_DYNAMODB_STREAMS": endpoint,
        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "false",
        "AWS_USE_FIPS_ENDPOINT": "false",
        "AWS_USE_DUALSTACK_ENDPOINT": "false",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_REGION": region,
        "AWS_DEFAULT_REGION": region,
        "AWS_ACCESS_KEY_ID": access_key,
        "AWS_SECRET_ACCESS_KEY": secret_key,
        "AWS_EC2_METADATA_DISABLED": "true",
        "NO_PROXY": direct,
        "no_proxy": direct,
    }


def without_proxy(host: str) -> str:
    """The current ``no_proxy`` list with ``host`` added."""
    known = os.environ.get("no_proxy") or os.environ.get("NO_PROXY") or ""
    hosts = [each.strip() for each in known.split(",") if each.strip()]
    return ",".join(hosts if host in hosts or "*" in hosts else [*hosts, host])
