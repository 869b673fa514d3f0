"""``cluster up --observe`` with the real Prometheus and Alertmanager, and without them."""

import json
import signal
import urllib.request
from types import SimpleNamespace
from urllib.parse import quote

import psutil
import pytest

from cluster.commands.cluster.up import refused
from cluster.topology import load
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import needs


def api(url: str):
    with urllib.request.urlopen(url, timeout=10) as answer:
        return json.load(answer)["data"]


@pytest.mark.slow
@needs("prometheus")
@needs("prometheus-alertmanager")
@pytest.mark.timeout(240)
@pytest.mark.parametrize("kind", ["embedded", pytest.param("local", marks=pytest.mark.root)], indirect=True)
def test_every_node_and_the_canaries_are_scraped_until_the_cluster_goes(tmp_path, kind):
    blackstart = Blackstart(tmp_path, kind, cwd=tmp_path)
    try:
        code, up = blackstart.call("cluster", "up", "--runtime", kind, "--topology", "lean", "--observe", "--json")
        assert code == 0, blackstart.said()
        prometheus = f"{up['observers']['prometheus']}/api/v1"
        for query in (
            f"count(blackstart_node_uptime_seconds) == {len(list(load('lean').nodes()))}",
            'blackstart_requests_total{table="blackstart-canaries",outcome="ok"} > 0',
            "blackstart_probes_total > 0",
            'blackstart_requests_total{table=~"shop-.*-orders",outcome="ok"} > 0',
        ):
            wait_until(lambda query=query: api(f"{prometheus}/query?query={quote(query)}")["result"], 60, query.strip)
        assert api(f"{prometheus}/rules")["groups"]
        wait_until(lambda: api(f"{prometheus}/alertmanagers")["activeAlertmanagers"], 60)
        (record,) = tmp_path.glob("state/blackstart/clusters/*/keeper/keeper.json")
        programs = psutil.Process(json.loads(record.read_text())["pid"]).children()
        listening = [it.laddr.ip for one in programs for it in one.net_connections() if not it.raddr]
        assert listening == ["127.0.0.1"] * 8  # four observers, and the addresses of the region and its zones
    finally:
        removed = [blackstart.call("cluster", "down", "--json", it)[0] for it in blackstart.clusters()]
    assert (removed, blackstart.clusters()) == ([0], [])
    assert not [one for one in programs if one.is_running()]
    assert "loses its cluster" not in blackstart.said()


@pytest.mark.slow
@pytest.mark.timeout(240)
def test_without_prometheus_the_region_leaves_a_gray_zone_and_goes_with_ctrl_c(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    blackstart = Blackstart(tmp_path, "embedded", cwd=tmp_path)
    staying = blackstart.start("cluster", "up", "--runtime=embedded", "--observe", "--stay", "--json")
    try:
        up = json.loads(staying.stdout.readline())
        assert sorted(up["observers"]) == ["canaries", "dashboard"]
        assert "apt-get install prometheus" in blackstart.said()

        def errors():
            return sum(refused(SimpleNamespace(**up), up["endpoint"]) is not None for _ in range(90))

        how = "{what: error-before, share: 0.9, operations: [GetItem, PutItem, UpdateItem, DeleteItem, ListTables]}"
        gray = ["api-fault", "--select=az=b,role=router", f"--with={how}", "--for=3m"]
        assert blackstart.call("fault", "inject", *gray, "--json")[0] == 0, blackstart.said()
        wait_until(lambda: not errors(), 120, every_s=1)
        assert blackstart.call("cluster", "drain", "az=a", "--traffic", "--json")[0] == 2
        assert blackstart.call("cluster", "undrain", "az=b", "--traffic", "--json")[0] == 0
        wait_until(errors)

        assert blackstart.call("fault", "heal", "--json")[0] == 0
        (record,) = tmp_path.glob("state/blackstart/clusters/*/keeper/keeper.json")
        programs = psutil.Process(json.loads(record.read_text())["pid"]).children()
        next(one for one in programs if "cluster.runtime.balancer" in one.cmdline()).kill()
        wait_until(lambda: not errors(), every_s=1)
    finally:
        staying.send_signal(signal.SIGINT)
        assert staying.wait(60) == 0, blackstart.said()
    assert blackstart.clusters() == []


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.timeout(600)
def test_the_region_plays_a_round_by_itself_whose_report_outlasts_it(tmp_path):
    blackstart = Blackstart(tmp_path, "local", cwd=tmp_path)
    options = ["--runtime=local", "--topology=lean", "--observe", "--game-day-every=1h", "--stay", "--json"]
    staying = blackstart.start("cluster", "up", *options)
    try:
        assert staying.stdout.readline(), blackstart.said()
        (cluster,) = blackstart.clusters()
        out = tmp_path / "runs" / f"rounds-{cluster}"
        (report,) = wait_until(lambda: list(out.glob("*/*/report.html")), 480, blackstart.said, every_s=1)
    finally:
        staying.send_signal(signal.SIGINT)
        assert staying.wait(90) == 0, blackstart.said()
    assert blackstart.clusters() == []
    verdict = json.loads(report.with_name("verdict.json").read_text())
    assert {fault["effect"] for fault in verdict["faults"]} == {"confirmed"}
    assert {check["name"]: check["result"] for check in verdict["checks"]}["durability"] == "ok"
