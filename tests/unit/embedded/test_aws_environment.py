"""Whatever the environment and the shared files say, DynamoDB clients know our endpoint. No request is ever sent."""

from __future__ import annotations

from unittest.mock import Mock

import boto3
import pytest
from botocore.discovery import EndpointDiscoveryHandler
from botocore.session import Session
from botocore.utils import get_environ_proxies

from blackstart._shared.aws.environment import STRANGERS, environment

HERE = "http://127.0.0.1:9"
ELSEWHERE = "http://elsewhere.invalid"
CONFIG = f"""
[default]
{{line}}
[profile work]
region = eu-west-1
endpoint_url = {ELSEWHERE}
[services ours]
dynamodb =
  endpoint_url = {ELSEWHERE}
"""


@pytest.fixture(autouse=True)
def _no_discovery(monkeypatch):
    """A client that asks its endpoint for another one fails when it is made."""
    monkeypatch.setattr("botocore.client.EndpointDiscoveryHandler", None)


def client_here(monkeypatch, service="dynamodb"):
    """A client as the application makes it once the plug-in has set the environment."""
    for name in STRANGERS:
        monkeypatch.delenv(name, raising=False)
    for name, value in environment(HERE, "local-1", "TEST", "of-no-worth").items():
        monkeypatch.setenv(name, value)
    for kind in ("fips", "dualstack"):  # which no endpoint of one's own may be
        assert Session().get_config_variable(f"use_{kind}_endpoint") is False
    return boto3.Session().client(service)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"),
        ("AWS_ENDPOINT_URL_DYNAMODB", ELSEWHERE),
        ("AWS_ENDPOINT_URL", ELSEWHERE),
        ("AWS_USE_FIPS_ENDPOINT", "true"),
        ("AWS_USE_DUALSTACK_ENDPOINT", "true"),
        ("AWS_ENDPOINT_DISCOVERY_ENABLED", "true"),
        ("AWS_ACCOUNT_ID_ENDPOINT_MODE", "required"),
        ("AWS_PROFILE", "work"),
        ("AWS_DEFAULT_PROFILE", "work"),
        ("AWS_CREDENTIAL_EXPIRATION", "2020-01-01T00:00:00Z"),
    ],
)
def test_no_variable_leads_elsewhere(monkeypatch, tmp_path, name, value):
    (tmp_path / "config").write_text(CONFIG.format(line=""))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv(name, value)
    for service in ("dynamodb", "dynamodbstreams"):
        client = client_here(monkeypatch, service)
        assert (client.meta.endpoint_url, client.meta.region_name) == (HERE, "local-1")


@pytest.mark.parametrize(
    "line",
    [
        "ignore_configured_endpoint_urls = true",
        f"endpoint_url = {ELSEWHERE}",
        "services = ours",
        "use_fips_endpoint = true",
        "use_dualstack_endpoint = true",
        "endpoint_discovery_enabled = true",
    ],
)
def test_no_shared_file_leads_elsewhere(monkeypatch, tmp_path, line):
    (tmp_path / "config").write_text(CONFIG.format(line=line))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "config"))
    assert client_here(monkeypatch).meta.endpoint_url == HERE


def test_a_service_that_needs_endpoint_discovery_keeps_it(monkeypatch):
    discovery = Mock(spec=EndpointDiscoveryHandler)
    monkeypatch.setattr("botocore.client.EndpointDiscoveryHandler", discovery)
    client_here(monkeypatch)
    discovery.assert_not_called()
    client_here(monkeypatch, "timestream-write")
    discovery.assert_called_once()


@pytest.mark.parametrize("exempt", ["", "intranet.invalid, localhost", "*"])
def test_no_proxy_stands_between(monkeypatch, exempt):
    monkeypatch.setenv("HTTP_PROXY", ELSEWHERE)
    monkeypatch.setenv("http_proxy", ELSEWHERE)
    monkeypatch.setenv("no_proxy", exempt)
    assert get_environ_proxies(client_here(monkeypatch).meta.endpoint_url) == {}
    if "," in exempt:
        assert get_environ_proxies("http://intranet.invalid") == {}
        assert get_environ_proxies("http://other.invalid") != {}
