"""Proxies, CA bundles and names with several addresses, for probes and for set-up calls alike."""

import socket
from contextlib import closing

import pytest

from loadgen.address import Address, Timeouts, proxy_for
from loadgen.dynamodb.client import LoadClient, NotSent, signers_for
from loadgen.dynamodb.table import Admin, TableFailed
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.load import deaf, scripted

LOGIN = b"proxy-authorization: Basic YW5uOnBAc3M=\r\n"


def probe(url):
    addresses = (Address.parse(url),)
    with closing(LoadClient(addresses, signers_for(addresses, "AK", "SK", "r"), Timeouts(20, 20))) as client:
        return client.call(0, "GetItem", b"{}").status


def set_up(url):
    return Admin([url], "AK", "SK", "r").call("GetItem", {})[0]


both = pytest.mark.parametrize("call", [probe, set_up])


def answering(heard, status=200):
    def serve(connection):
        heard.append(connection.recv(65536))
        connection.sendall(b"HTTP/1.1 %d X\r\ncontent-length: 0\r\n\r\n" % status)

    return serve


@both
def test_https_goes_through_a_tunnel_and_trusts_the_profiles_bundle(call, tmp_path, monkeypatch):
    (public, context), heard = certificate(tmp_path), []
    (tmp_path / "aws").write_text(f"[default]\nca_bundle = {public}")

    def proxy(connection):
        answering(heard)(connection)
        with context.wrap_socket(connection, server_side=True) as secure:
            answering(heard)(secure)

    with scripted(proxy) as port, deaf() as closed:
        monkeypatch.setenv("HTTPS_PROXY", f"http://ann:p%40ss@127.0.0.1:{port}")
        assert call(f"https://127.0.0.1:{closed}") == 200
    assert heard[0].startswith(b"CONNECT 127.0.0.1:%d HTTP" % closed)
    assert [LOGIN in it for it in heard] == [True, False]


@both
def test_the_proxy_resolves_the_name_of_a_plain_endpoint(call, monkeypatch):
    with scripted(answering(heard := [])) as port:
        monkeypatch.setenv("http_proxy", f"ann:p%40ss@127.0.0.1:{port}")
        assert call("http://db.invalid:8000") == 200
    assert heard[0].startswith(b"POST http://db.invalid:8000/ HTTP/1.1\r\n" + LOGIN)


@both
@pytest.mark.parametrize("form", ["http://ann:secret@{}", "socks5://ann:secret@{}", "http://ann:secret/@{}"])
def test_an_unusable_proxy_is_named_without_its_password(call, form, monkeypatch):
    with scripted(answering([], 407)) as port:
        monkeypatch.setenv("HTTPS_PROXY", form.format(f"127.0.0.1:{port}"))
        with pytest.raises((NotSent, TableFailed, ValueError), match=r"(?i)proxy") as caught:
            call("https://db.invalid")
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("url", ["http://198.18.0.17:8000", "http://localhost:8000", "https://db.corp.invalid"])
def test_our_clusters_and_exempt_hosts_are_reached_directly(url, monkeypatch):
    for name, value in {"HTTP_PROXY": "127.0.0.1:1", "HTTPS_PROXY": "127.0.0.1:1", "NO_PROXY": ".corp.invalid"}.items():
        monkeypatch.setenv(name, value)
    assert proxy_for(Address.parse(url)) is None


@both
def test_every_address_of_a_name_is_tried(call, monkeypatch):
    def look_up(host, *more, real=socket.getaddrinfo, **named):
        return [
            it for ip in (["::1", "127.0.0.1"] if host == "two.invalid" else [host]) for it in real(ip, *more, **named)
        ]

    for module in ("gevent.socket", "socket"):
        monkeypatch.setattr(f"{module}.getaddrinfo", look_up)
    with scripted(answering([])) as port:
        assert call(f"http://two.invalid:{port}") == 200
