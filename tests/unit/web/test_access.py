"""Getting through to a server: authorities, a proxy, a tenant, and the states in which its alerts come."""

import json
import ssl
from contextlib import contextmanager

import pytest

from blackstart._shared.web.authorities import trusting
from chaos.alerts.servers import Alert, Servers, Unreadable
from chaos.alerts.settings import Server
from loadgen.transport import tls
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.load import scripted
from tests.helpers.servers.proxies import proxy_to


@pytest.mark.parametrize("chosen", [False, True])
def test_a_python_without_authorities_gets_mozillas_unless_the_user_has_chosen(monkeypatch, chosen):
    paths = ssl.get_default_verify_paths()._replace(cafile=None, capath=None)
    monkeypatch.setattr(ssl, "get_default_verify_paths", lambda: paths)
    monkeypatch.setattr(ssl.SSLContext, "load_default_certs", lambda *_: None)
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR", "AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
        monkeypatch.delenv(name, raising=False)
    if chosen:
        monkeypatch.setenv("SSL_CERT_FILE", "none.pem")
    for context in (trusting(), tls.context.__wrapped__()):
        assert bool(context.get_ca_certs()) != chosen


@contextmanager
def prometheus(state, secure=None):
    """The port of a server with one alert, whose label ``tenant`` says whether the request has named ours."""

    def serve(connection):
        with secure.wrap_socket(connection, server_side=True) if secure else connection as stream:
            labels = {"alertname": "Down"} | ({"tenant": "a"} if b"X-Scope-OrgID: a\r\n" in stream.recv(8192) else {})
            body = json.dumps({"data": {"alerts": [{"labels": labels, "state": state}]}})
            stream.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    with scripted(serve) as port:
        yield port


def alerts_at(url, **settings):
    return Servers(Server.model_validate({"url": url, **settings}), None, None).alerts()


@pytest.mark.parametrize(
    ("state", "active"),
    [
        ("firing", {Alert("Down", ()): "firing"}),
        ("Pending", {Alert("Down", ()): "pending"}),
        ("Alerting (NoData)", {Alert("Down", ()): "firing"}),
        ("NoData", {Alert("DatasourceNoData", (("rulename", "Down"),)): "firing"}),
        ("Normal (MissingSeries)", {}),
    ],
)
def test_grafanas_states_are_read(state, active):
    with prometheus(state) as port:
        assert alerts_at(f"http://127.0.0.1:{port}") == active


def test_an_unknown_state_is_an_error():
    with prometheus("smouldering") as port, pytest.raises(Unreadable, match="unknown state 'smouldering'"):
        alerts_at(f"http://127.0.0.1:{port}")


@pytest.mark.parametrize("use_proxy", [False, True])
def test_a_tenant_is_read_with_an_own_authority_and_through_a_proxy_on_request(tmp_path, monkeypatch, use_proxy):
    authority, secure = certificate(tmp_path)
    with prometheus("firing", secure) as port, proxy_to(port) as proxy:
        monkeypatch.setenv("https_proxy", f"http://127.0.0.1:{proxy.server_address[1]}")
        monkeypatch.setenv("no_proxy", "elsewhere.invalid")
        url, settings = (
            f"https://127.0.0.1:{port}",
            {"tenant": "a", "tls": {"ca-file": str(authority)}, "use-proxy": use_proxy},
        )
        assert alerts_at(url, **settings) == {Alert("Down", (("tenant", "a"),)): "firing"}
        assert len(proxy.asked) == use_proxy
        with pytest.raises(Unreadable, match="certificate that is not trusted"):
            alerts_at(url)
