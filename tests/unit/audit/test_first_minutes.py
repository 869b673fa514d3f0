"""What an audit meets before its first fault, and what it says then."""

import socket
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from msgspec import structs

from blackstart.errors import Deviation, PlatformError
from chaos.audit.auditing import whole
from chaos.audit.discovery.survey import BaselineFails, Discovery
from chaos.audit.docker import sockets
from chaos.audit.judging.explanations import software_in
from chaos.audit.judging.observation import Host, Observation
from chaos.audit.load.journeys import Trials
from chaos.audit.model.layout import Service, Traffic
from chaos.audit.planning import gaps
from chaos.audit.planning.series import Experiment
from chaos.systems.journeys import JourneyLoad
from loadgen.journey.transport import SOCKETS
from loadgen.recorder import Orders
from reports.judges.audit import Audit
from tests.helpers.in_process.audits import CRASH, HANG, LAYOUT, audit_of_series, audited, container, sandbox_with, seen
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.load import scripted

NO_ROUTE = "404 Not Found\r\n\r\n404 page not found\n"
PAGE, NOTHING_THERE, REDIRECT = "200 OK\r\n\r\n", "404 Not Found\r\n\r\n{}", "301 Moved\r\nLocation: https://a/\r\n\r\n"


@pytest.mark.parametrize(
    ("plain", "secure", "scheme"),
    [
        (PAGE, NO_ROUTE, "http"), (PAGE, PAGE, "http"), (NOTHING_THERE, NO_ROUTE, "http"), (NO_ROUTE, NO_ROUTE, "http"),
        (NO_ROUTE, PAGE, "https"), (NO_ROUTE, NOTHING_THERE, "https"), (REDIRECT, PAGE, "https"),
        ("400 Bad Request\r\n\r\n", NO_ROUTE, "https"), (None, PAGE, "https"),
    ],
)  # fmt: skip
def test_a_port_that_accepts_a_handshake_gets_the_scheme_that_leads_somewhere(tmp_path, plain, secure, scheme):
    _, tls = certificate(tmp_path)

    def serve(connection):
        is_handshake = connection.recv(1, socket.MSG_PEEK) == b"\x16"
        with tls.wrap_socket(connection, server_side=True) if is_handshake else connection as stream:
            stream.recv(8192)
            if answer := secure if is_handshake else plain:
                stream.sendall(f"HTTP/1.0 {answer}".encode())

    with scripted(serve) as port:
        assert sockets.scheme_at("127.0.0.1", port) == ("https" if port % 1000 == 443 else scheme)


@pytest.mark.parametrize(("timeout_s", "allowed_s"), [(2, 10), (60, 60)])
def test_a_proof_has_as_long_as_a_trial_or_longer_and_its_failure_names_the_host(monkeypatch, timeout_s, allowed_s):
    def exchange(url, timeout_s, **_):
        raise OSError(f"nothing in {timeout_s:g} s")

    monkeypatch.setattr("loadgen.journey.site.exchange", exchange)
    sandbox = sandbox_with(transport=SOCKETS)
    journey = "write: {post: /notes, text: '{value}'}\nread: {get: /notes}"
    traffic = Traffic(host="http://localhost:8080", journeys={"notes.yaml": journey})
    with pytest.raises(Deviation, match=f"at http://localhost:8080: .*nothing in {allowed_s} s"):
        Trials(sandbox, traffic, timeout_s).proven(traffic, [])


@pytest.mark.parametrize(("on_copy", "allowed_s"), [(True, 10), (False, 2)])
def test_so_has_the_proof_of_a_game_day_on_a_copy_but_not_its_load(on_copy, allowed_s):
    load, launched = MagicMock(_orders=Orders(run="", nodes=[], timeout_s=2), _on_copy=on_copy, _names=["web"]), []
    load._launch = lambda *_: launched.append(load._orders.timeout_s)
    with pytest.raises(PlatformError, match="could not be tried"):
        JourneyLoad._prove(load, print)
    assert (launched, load._orders.timeout_s) == ([allowed_s], 2)


@pytest.mark.parametrize(("host", "ending"), [(Host(), "no answer"), (Host(was_busy=True), "busy meanwhile")])
def test_an_abort_has_the_url_without_its_query_the_response_and_a_busy_machine(host, ending):
    layout = replace(LAYOUT, traffic=replace(LAYOUT.traffic, urls=("https://localhost:8080/?key=hush",)))
    discovery = Discovery(SimpleNamespace(layout=layout, sandbox=SimpleNamespace(project=SimpleNamespace(redact=str))))
    discovery.baseline = seen(HANG, HANG, host=host)
    with pytest.raises(BaselineFails) as raised:
        discovery._learn_from_baseline()
    reason = whole._stop_for(raised.value, Audit(project="shop")).reason
    assert "GET https://localhost:8080/ got: no answer" in reason
    assert reason.endswith(ending)
    assert reason in str(raised.value)


def test_routes_with_one_error_status_are_one_gap_unless_they_are_accepted():
    errors = dict.fromkeys(["/a", "/b", "/c", "/known"], "HTTP 401") | {"/d": "HTTP 500"}
    found = [gaps.of_route(f"GET {path}", f"http://localhost{path}", error) for path, error in errors.items()]
    untested = [gap.as_untested(["crash"]) for gap in gaps.by_cause(found, ["untested:route:/known"])]
    assert [gap.id for gap in untested] == ["untested:routes:HTTP-401", "untested:route:/known", "untested:route:/d"]
    assert all(gap.blocks for gap in untested)
    assert (
        "http://localhost/a fails without any fault (HTTP 401), as do /b and /c; it needs a --journey"
        in untested[0].why
    )


@pytest.mark.parametrize(
    ("image", "command", "variable", "software"),
    [
        ("nginx:1.27", "/docker-entrypoint.sh nginx", "DJANGO_SETTINGS_MODULE=shop", "nginx"),
        ("", "/opt/bin/traefik --providers.file", "", "Traefik"),
        ("wordpress", "docker-entrypoint.sh apache2-foreground", "PHP_VERSION=8.3", "PHP"),
        ("", "bundle exec puma", "RAILS_ENV=production", "Rails"),
        ("", "python manage.py runserver", "", "Django"),
        ("guardrails", "node app.js --upstream php:9000", "NGINX_HOST=nginx", ""),
    ],
)
def test_a_hang_names_the_setting_of_a_recognised_caller(image, command, variable, software):
    client = container("client", argv=tuple(command.split()), variables=dict([variable.partition("=")[::2]]))
    assert software_in(image, client) == software
    services = LAYOUT.services | {"client": Service(port=80, software=software), "db": Service(port=1)}
    layout = replace(LAYOUT, services=services)
    result = audited(Experiment("pause", "db"), seen(HANG), seen(HANG), layout=layout)
    (finding,) = result.findings
    assert (f"In client ({software}), set " in finding.remedy) == bool(software)
    result.add(structs.replace(finding, id="cache:redis", kind="cache", is_minor=False))
    assert (result.findings[-1] is finding) == (software == "nginx")


def test_a_copy_with_a_fault_that_could_not_be_reverted_is_not_played_on_again():
    plays = [Observation(trouble="db has ended, but /dev/loop7 is still mounted", has_left_a_fault=True), seen()]
    left_when_dirty = []
    result = audit_of_series([CRASH], lambda *_: plays.pop(0), mark_dirty=lambda: left_when_dirty.append(len(plays)))
    assert (result.verdict, left_when_dirty) == ("passed", [1])
