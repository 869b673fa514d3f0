"""Resolves the URL, credentials, region and proxy with which nodes reach an external log archive.

What the topology says comes first, then what the tools of AWS would take: the environment, and the shared files of the
profile. It is settled once, when the cluster is started, and written into the nodes' configurations; temporary keys
therefore last as long as they do, and no longer.
"""

from __future__ import annotations

import os
import re
from urllib.parse import urlsplit

from blackstart._shared.aws.profile import current_profile
from cluster.store.objects import directory_of
from cluster.topology import ArchiveSpec

AWS_HOST = re.compile(r"s3[.-](?:dualstack\.)?([a-z]{2,4}(?:-[a-z]+)+-\d)\.amazonaws\.(?:com|com\.cn|eu)")
DEFAULT_REGION = "us-east-1"
ANSWER_S = 10.0
KEYS = {
    "access_key": "aws_access_key_id",
    "secret_key": "aws_secret_access_key",
    "token": "aws_session_token",
}


def settings(spec: ArchiveSpec) -> dict[str, str]:
    """URL, keys, token, region and proxy for the archive that a topology names by URL.

    Raises ValueError for a directory that cannot be one, and for a bucket of AWS without keys.
    """
    if spec.url.startswith("file:"):
        directory_of(spec.url).mkdir(parents=True, exist_ok=True)
        return {"url": spec.url}
    profile = current_profile()
    named = AWS_HOST.fullmatch(urlsplit(spec.url).hostname or "")
    region = (
        spec.region
        or (named[1] if named else "")
        or os.environ.get("AWS_REGION")
        or os.environ.get("AWS_DEFAULT_REGION")
        or profile.get("region")
        or DEFAULT_REGION
    )
    url = _located(spec, region) if spec.url.startswith("s3:") else spec.url
    # A token belongs to the keys beside it: one from the environment does not go with the profile's.
    from_environment = {name: os.environ.get(key.upper(), "") for name, key in KEYS.items()}
    from_profile = {name: profile.get(key, "") for name, key in KEYS.items()}
    keys = from_environment if from_environment["access_key"] else from_profile
    host = urlsplit(url).hostname or ""
    if not keys["access_key"] and host.endswith((".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu")):
        raise ValueError(
            f"there are no keys for the archive {spec.url}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
            "AWS_PROFILE; 'aws configure export-credentials --format env' prints those of a login"
        )
    return {"url": url, "region": region, "proxy": _proxy(url, host), **keys}


def _located(spec: ArchiveSpec, region: str) -> str:
    """Convert ``s3://bucket`` to the bucket's HTTP URL at its S3 endpoint."""
    bucket = spec.url.removeprefix("s3://").strip("/")
    suffix = {"cn": "com.cn", "eusc": "eu"}.get(region.partition("-")[0], "com")
    endpoint = (
        spec.endpoint
        or os.environ.get("AWS_ENDPOINT_URL_S3")
        or os.environ.get("AWS_ENDPOINT_URL")
        or f"https://s3.{region}.amazonaws.{suffix}"
    )
    return f"{endpoint.rstrip('/')}/{bucket}"


def _proxy(url: str, host: str) -> str:
    """The proxy that programs here would take to the bucket: nodes have no such settings of their own."""
    import urllib.request

    if urllib.request.proxy_bypass(host):
        return ""
    proxies = urllib.request.getproxies()
    return proxies.get(urlsplit(url).scheme) or proxies.get("all") or ""


def region_of_bucket(url: str) -> str:
    """The region that S3 names for a bucket, even when it refuses or redirects the request; empty if it names none."""
    from blackstart._shared.web.client import exchange

    try:
        with exchange(url, timeout_s=ANSWER_S, method="HEAD", use_proxy=True) as response:
            region = response.headers.get("x-amz-bucket-region", "")
    except OSError:
        return ""  # the next request reports the cause
    return region if re.fullmatch("[a-z0-9-]+", region) else ""
