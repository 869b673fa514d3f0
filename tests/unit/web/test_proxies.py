"""``NO_PROXY`` means the same to both of our HTTP clients."""

import os
from contextlib import suppress

import pytest

from blackstart._shared.web.client import exchange
from blackstart._shared.web.proxies import proxy_url_for
from loadgen.dynamodb.table import Admin, TableFailed
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.misbehaving import serving, whole


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch):
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)


@pytest.mark.parametrize(
    ("no_proxy", "host", "is_direct"),
    [
        ("127.0.0.0/8", "127.1.2.3:8443", True),
        (".corp.invalid, 127.0.0.9/24", "127.0.0.1", True),
        ("127.0.1.0/24", "127.0.0.1", False),
        ("::1", "[::1]:8443", True),
        ("127.0.0.0/8,[::]/120", "[::1]", True),
        ("::/0", "127.0.0.1", False),
        ("127.0.0.0/8", "localhost", False),
        ("127.0.0.0/99,/,", "127.0.0.1", False),
        ("corp.invalid", "db.corp.invalid", True),
        ("db.invalid", "me:secret@db.invalid", True),
        ("127.0.0.1:8443", "127.0.0.1:8443", True),
        ("127.0.0.1:8443", "127.0.0.1:443", False),
        ("*", "db.invalid", True),
    ],
)
def test_which_hosts_are_exempt(monkeypatch, no_proxy, host, is_direct):
    monkeypatch.setenv("HTTPS_PROXY", "127.0.0.1:3128")
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert proxy_url_for(f"https://{host}/") == ("" if is_direct else "http://127.0.0.1:3128")


def get(url):
    with suppress(OSError), exchange(url, timeout_s=20, use_proxy=True):
        pass


def describe(url):
    with suppress(TableFailed):
        Admin([url], "AK", "SK", "r").call("DescribeTable", {})


@pytest.mark.parametrize("request_", [get, describe])
@pytest.mark.parametrize(("no_proxy", "tunnels"), [("127.0.0.0/8", 0), ("127.0.1.0/24", 1)])
def test_each_client_heeds_a_range(monkeypatch, tmp_path, request_, no_proxy, tunnels):
    authority, tls = certificate(tmp_path)
    refusal = whole(b"", head=b"HTTP/1.1 403 No\r\n")
    with serving(lambda: [whole()], tls) as server, serving(lambda: [refusal]) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", proxy.url)
        monkeypatch.setenv("NO_PROXY", no_proxy)
        monkeypatch.setenv("SSL_CERT_FILE", str(authority))
        monkeypatch.setenv("AWS_CA_BUNDLE", str(authority))
        request_(server.url)
    assert (len(proxy.requests), len(server.requests)) == (tunnels, 1 - tunnels)
