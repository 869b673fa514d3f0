"""The requests that our database's routers count, scraped without a Prometheus."""

from __future__ import annotations

import threading
import time
from types import SimpleNamespace

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from blackstart._shared.prometheus import exposition
from canaries.model.counts import Labels, Requests, Span, UnreadableSource
from canaries.sources.api import DIRECT
from canaries.sources.routers import Routers
from cluster.monitoring.cluster_observer import cluster_target
from cluster.node.router.meter import RequestMeter
from tests.helpers.blackstart import wait_until
from tests.helpers.embedded import KEYED, client_of, serving
from tests.helpers.servers.load import deaf, scripted
from tests.helpers.servers.pages import answering

ITEM = {"pk": {"S": "x"}}


def count(source):
    return source.count(Span(0, 10, time.time()))


def test_routers_that_do_not_answer_are_skipped_and_none_is_read_twice():
    values, ended = iter([5, 8]), threading.Event()

    def page(request):
        assert request.path == "/metrics"
        labels = 'node="r",role="router",az="a",table="t",operation="Query",outcome="ok"'
        return 200, f"blackstart_requests_total{{{labels}}} {next(values)}\n"

    with answering(page) as url, deaf() as refusing, scripted(lambda _: ended.wait(60)) as silent:
        dead = [f"http://127.0.0.1:{port}" for port in (refusing, silent)]
        source = Routers([*dead, url, f"{url}/metrics"], None, DIRECT)
        counts = [source.count(Span(at, at + 0.1, at)) for at in (0, 1)]
        ended.set()
        with pytest.raises(UnreadableSource):
            count(Routers(dead, None, DIRECT))
    assert counts == [{}, {Labels(table="t", az="a", operation="Query"): Requests(ok=3)}]


def test_times_are_those_of_each_tables_successes():
    meter, own = RequestMeter(), {"node": "r", "role": "router", "az": "a"}

    def serve(table, status, seconds):
        request = SimpleNamespace(headers={"x-amz-target": "x.Query"}, body=b'{"TableName": "%s"}' % table)
        meter.count(request, b"HTTP/1.1 %d" % status, seconds)

    serve(b"slow", 200, 0.002)
    with answering(lambda _: (200, exposition(meter.families(own)).decode())) as url:
        source = Routers([url], None, DIRECT)
        count(source)
        serve(b"slow", 200, 3)
        serve(b"fast", 200, 0.002)
        serve(b"fast", 500, 9)
        assert {labels.table: requests for labels, requests in count(source).items()} == {
            "slow": Requests(ok=1, times={2.5: 1}),
            "fast": Requests(ok=1, server_error=1, times={0.001: 1}),
        }


def test_a_trial_says_when_routers_give_no_times():
    page = 'blackstart_requests_total{node="r",role="router",table="t",outcome="ok"} 5\n'
    with answering(lambda _: (200, page)) as url:
        assert "its latency is not watched" in Routers([url], None, DIRECT).trial()


def test_a_server_that_is_no_router_cannot_be_read():
    page = 'blackstart_node_uptime_seconds{node="s",role="storage",az="a"} 5\n'
    with answering(lambda _: (200, page)) as url, pytest.raises(UnreadableSource):
        count(Routers([url], None, DIRECT))


@pytest.mark.long
def test_the_routers_of_an_embedded_cluster_are_counted_across_a_loss_of_power(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    puts = Labels(table="orders", az="b", operation="PutItem")
    with serving(tmp_path, jumps=False) as cluster:  # a restart shows by the uptime, beside our own clock
        routers, client = cluster_target(cluster).routers, client_of(cluster, "b")
        client.create_table(TableName="orders", **KEYED)
        client.get_waiter("table_exists").wait(TableName="orders", WaiterConfig={"Delay": 1})
        with pytest.raises(UnreadableSource, match="401"):
            Routers(routers.urls, None, DIRECT).trial()
        source = Routers(*routers, DIRECT)
        assert count(source) == {}

        client.put_item(TableName="orders", Item=ITEM)
        cluster.ask("POST", "/api-faults", {"what": "error-after"})
        with pytest.raises(ClientError):
            client.put_item(TableName="orders", Item=ITEM)
        cluster.ask("DELETE", "/api-faults")
        assert source.trial() == "it has 3 routers, with 1 table"
        ((labels, requests),) = count(source).items()
        assert (labels, requests.ok, requests.server_error, sum(requests.times.values())) == (puts, 1, 1, 1)

        cluster.ask("POST", "/faults", {"action": "power-off", "select": ["az=b"], "for": "60s"})
        assert count(source) == {}
        cluster.ask("DELETE", "/faults")
        wait_until(lambda: _has_put(client_of(cluster, "b")))
        assert count(source)[puts].ok == 1


def _has_put(client):
    try:
        return client.put_item(TableName="orders", Item=ITEM)
    except (BotoCoreError, ClientError):
        return None
