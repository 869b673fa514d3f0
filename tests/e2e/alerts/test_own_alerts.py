"""Debian's Prometheus and Alertmanager watch the example shop, and game days and audits grade their alerts."""

import json
import socket
from datetime import UTC, datetime, timedelta
from ipaddress import ip_network

import pytest
import yaml

from blackstart._shared.web.client import exchange
from chaos.machines.docker import engine
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(900),
    *map(needs, ("docker-compose", "haproxy", "prometheus", "prometheus-alertmanager")),
]
FILES = ("compose.yaml", "repaired.yaml", "monitoring.yaml")


def ask(url, body=None):
    headers = {"Content-Type": "application/json"}
    try:
        with exchange(url, timeout_s=2, method="POST" if body else "GET", headers=headers, body=body) as response:
            return response.read() if response.status == 200 else b""
    except OSError:
        return b""


@pytest.fixture
def running(shop):
    files = [f"--file={name}" for name in FILES]
    shop.compose(*files, "up", "--detach")
    targets = {
        "compose": shop.folder.name,
        "nodes": {name: {} for name in ("proxy", "web", "db", "cache", "alertmanager")},
        "load": {"urls": ["http://localhost:8080/"], "ports": {8080: "proxy:8080"}},
        "prometheus": f"http://{shop.address('prometheus')}:9090",
        "alertmanager": {"url": "http://{address}:9093", "node": "alertmanager"},
    }
    (shop.folder / "targets.yaml").write_text(yaml.safe_dump(targets))
    yield shop
    shop.compose(*files, "down", "--volumes", "--rmi=local", "--timeout=0")


def play(shop, fault, service, expect, **action):
    prometheus = f"http://{shop.address('prometheus')}:9090"
    wait_until(lambda: ask(f"http://{shop.address('proxy')}:8080/"), 60)
    wait_until(lambda: b'"1"' in ask(f"{prometheus}/api/v1/query?query=up"), 60)
    wait_until(lambda: b'"alerts":[]' in ask(f"{prometheus}/api/v1/alerts"), 60)
    playbook = {
        "title": f"{service}: {fault}",
        "load": {"rate": 10},
        "targets": {"victim": {"select": f"role={service}"}},
        "method": [{"action": fault, "targets": "victim", "for": 10, **action}],
        "expect": expect,
        "report": {"before": 4, "after": 6},
    }
    (shop.folder / "day.yaml").write_text(yaml.safe_dump(playbook))
    code, verdict = shop.call("run", "day.yaml")
    print(shop.blackstart.said())
    return code, verdict


def outcome(verdict, name):
    return next(promise for promise in verdict["expect"] if promise["name"].startswith(f"alarm {name}"))


def test_four_kinds_of_rule(running):
    sound = {"name": 'ShopFailing{severity="page"}', "within": 15, "clears-within": 20}
    code, verdict = play(
        running, "pause", "db", {"alarms": [sound], "quiet": ["CacheErrors"]}, until="ShopFailing", **{"for": 60}
    )
    (grade,), (fault,) = verdict["alerts"]["faults"], verdict["faults"]
    assert (code, grade["grade"], grade["alerts"][0]["cleared_s"] is not None) == (0, "alerted", True)
    assert 0 < grade["delay_s"] < fault["healed_s"] - fault["injected_s"] < 30

    code, verdict = play(running, "pause", "db", {"alarms": [{"name": "ShopDown", "within": 12}]})
    assert (code, outcome(verdict, "ShopDown")["why"]) == (
        1,
        'it never fired: its condition never held: up{job="web"} == 0',
    )

    code, verdict = play(
        running, "crash", "web", {"alarms": [{"name": "ShopFailing", "within": 12}, {"name": "ShopDown", "within": 12}]}
    )
    assert (code, verdict["alerts"]["faults"][0]["grade"]) == (1, "pending")
    assert "shop_errors_total had no series from" in outcome(verdict, "ShopFailing")["why"]
    assert [outcome(verdict, "ShopDown")[key] for key in ("result", "measured")] == ["unknown", "only pending"]
    assert "had no series from" in max(running.blackstart.home.rglob("report.html")).read_text()

    # Not a crash: while a container starts, connections to it time out, which does slow customers down.
    code, verdict = play(running, "connection-reset", "cache", {})
    assert (code, verdict["alerts"]["faults"][0]["grade"]) == (0, "noise")


def test_a_silence_an_unknown_name_and_a_server_that_cannot_be_read(running):
    now = datetime.now(UTC)
    silence = {
        "matchers": [{"name": "alertname", "value": "ShopFailing", "isRegex": False}],
        "startsAt": now.isoformat(),
        "endsAt": (now + timedelta(hours=1)).isoformat(),
        "createdBy": "test",
        "comment": "maintenance",
    }
    wait_until(
        lambda: ask(f"http://{running.address('alertmanager')}:9093/api/v2/silences", json.dumps(silence).encode()), 60
    )
    _, verdict = play(running, "pause", "db", {}, **{"for": 14})
    (grade,) = verdict["alerts"]["faults"]
    assert (grade["grade"], grade["alerts"][0]["muted"]) == ("muted", "silenced")

    code, _ = play(running, "pause", "db", {"alarms": ["ShopFalling"]})
    assert (code, "no alerting rule ShopFalling" in running.blackstart.said()) == (2, True)

    code, verdict = play(running, "crash", "alertmanager", {"quiet": ["ShopDown"]})
    assert (verdict["verdict"], "Alertmanager" in outcome(verdict, "ShopDown")["why"]) == ("invalid", True)


def test_an_audit_finds_the_prometheus_and_lists_what_it_misses(shop):
    only = "--only=pause:db:alerts,crash:proxy:alerts"
    code, result = shop.blackstart.call("audit", *FILES, only, "--require-alerts", "--json", timeout_s=800)
    print(shop.blackstart.said())
    grades = {outcome["name"]: outcome["grade"]["grade"] for outcome in result["alerts"]}
    assert grades == {"crash:proxy:alerts": "missed", "pause:db:alerts": "alerted"}
    assert (code, [finding["id"] for finding in result["findings"]]) == (1, ["unnoticed:proxy:crash"])
    assert not [gap for gap in result["untested"] if gap["blocks"]]


def test_a_copy_that_may_reach_the_host_pages_nobody_there(shop):
    """Both servers are told of a receiver on the host, which the web service shows to be within reach."""
    with engine.connect() as api:
        host = str(ip_network(api.inspect_network("bridge")["IPAM"]["Config"][0]["Subnet"])[1])
    with socket.create_server((host, 0)) as pager, socket.create_server((host, 0)) as control:
        place = ":".join(map(str, pager.getsockname()))
        for name, old, new in (
            ("prometheus.yml", '"alertmanager:9093"', f'"alertmanager:9093", "{place}"'),
            ("alertmanager.yml", "{name: on-call}", f"{{name: on-call, webhook_configs: [url: 'http://{place}']}}"),
            ("alertmanager.yml", "{receiver: on-call}", "{receiver: on-call, group_wait: 0s}"),
        ):
            file = shop.folder / "monitoring" / name
            file.write_text(file.read_text().replace(old, new))
        connect = f"import socket; socket.create_connection({control.getsockname()})"
        caller = {"image": "${PYTHON_IMAGE}", "command": ["python3", "-c", connect]}
        (shop.folder / "caller.yaml").write_text(yaml.safe_dump({"services": {"caller": caller}}))
        options = ("--allow=host,outside", "--only=pause:db:alerts", "--json")
        _, result = shop.blackstart.call("audit", *FILES, "caller.yaml", *options, timeout_s=800)
        print(shop.blackstart.said())
        assert [outcome["grade"]["grade"] for outcome in result["alerts"]] == ["alerted"]
        for server in (pager, control):
            server.setblocking(False)
        control.accept()[0].close()
        with pytest.raises(BlockingIOError):
            pager.accept()
