"""Usual request metrics: their names and labels, targets that go down, and a real Prometheus."""

from __future__ import annotations

import json
import subprocess
import time
from contextlib import suppress

import pytest

from canaries.sources.api import DIRECT
from canaries.sources.counts import Counts, Labels, Requests, Span, UnreadableSource
from canaries.sources.request_metric import FACT, RequestMetric
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs
from tests.helpers.servers.pages import answering
from tests.helpers.servers.ports import reserved_port

ONE = "job=api instance=one"
SPAN = Span(0, 10, 1000)


def sample(text):
    """One series of an answer, from ``NAME LABEL=VALUE ... NUMBER``."""
    name, *labels, number = text.split()
    metric = {FACT if name == "up" else "__name__": name} | dict(label.split("=") for label in labels)
    if name == "native":
        return {"metric": metric, "histogram": [0, {"count": number, "sum": "1"}]}
    return {"metric": metric, "value": [0, number]}


def last_count(metric, *readings, match=None):
    """What a source counts at the last of these answers of a Prometheus."""
    vectors = iter([[*map(sample, reading)] for reading in readings])
    with answering(lambda _: (200, json.dumps({"data": {"result": next(vectors)}}))) as url:
        source = RequestMetric(url, metric, match or {}, [], None, DIRECT)
        return [source.count(SPAN) for _ in readings][-1]


def first_requests(metric, *series, match=None):
    return last_count(metric, [f"up {ONE} 1"], [f"{one} {ONE} 3" for one in series], match=match)


@pytest.mark.parametrize(
    ("metric", "series", "labels", "result"),
    [
        ("http_requests", "http_requests_total code=200 handler=/a method=get", ("api", "", "get", "/a"), "ok"),
        ("http_requests_total", "http_requests_total status=5xx zone=b", ("api", "b", "", ""), "server_error"),
        ("request_count", "request_count_total status_code=429", ("api", "", "", ""), "throttled"),
        ("native", "native code=500", ("api", "", "", ""), "server_error"),
        ("flask_http_request_total", "flask_http_request_total status=400", ("api", "", "", ""), "client_error"),
        (
            "http.server.request.duration",
            "http_server_request_duration_seconds_count http_response_status_code=503 error_type=503"
            " http_route=/users/:id http_request_method=GET service_name=shop",
            ("shop", "", "GET", "/users/:id"),
            "server_error",
        ),
        (
            "http.server.request.duration",
            "http.server.request.duration_count http.response.status_code=200 http.route=/a",
            ("api", "", "", "/a"),
            "ok",
        ),
        (
            "http.server.duration",
            "http_server_duration_milliseconds_count http_status_code=302 http_method=PUT",
            ("api", "", "PUT", ""),
            "ok",
        ),
        (
            "http_server_requests_seconds",
            "http_server_requests_seconds_count status=500 outcome=SERVER_ERROR uri=/a/{id}",
            ("api", "", "", "/a/{id}"),
            "server_error",
        ),
        (
            "django_http_responses_total_by_status_view_method",
            "django_http_responses_total_by_status_view_method_total status=200 view=shop.views.cart",
            ("api", "", "", "shop.views.cart"),
            "ok",
        ),
        ("traefik_service_requests", "traefik_service_requests_total code=200 service=s", ("s", "", "", ""), "ok"),
        (
            "caddy_http_request_duration_seconds",
            "caddy_http_request_duration_seconds_count code=502 handler=reverse_proxy",
            ("api", "", "", ""),
            "server_error",
        ),
        (
            "nginx_ingress_controller_requests",
            "nginx_ingress_controller_requests status=200 path=/a service=ingress exported_service=shop",
            ("shop", "", "", "/a"),
            "ok",
        ),
        (
            "istio_requests_total",
            "istio_requests_total response_code=503 reporter=source destination_service_name=shop",
            ("shop", "", "", ""),
            "server_error",
        ),
        (
            "blackstart_requests_total",
            "blackstart_requests_total outcome=throttled az=a operation=Query",
            ("api", "a", "Query", ""),
            "throttled",
        ),
    ],
)
def test_the_usual_names_and_labels_are_understood(metric, series, labels, result):
    service, az, operation, route = labels
    counts = first_requests(metric, series)
    assert counts == {Labels(service=service, az=az, operation=operation, route=route): Requests(**{result: 3})}
    assert counts.unanswered == 0


@pytest.mark.parametrize("labels", ["code=0", "code=499", "error_type=timeout", "status=UNKNOWN"])
def test_a_request_without_an_answer_is_a_server_error(labels):
    counts = first_requests("r", f"r_total {labels}", "r_total code=200")
    assert (counts, counts.unanswered) == ({Labels("api"): Requests(ok=3, server_error=3)}, 3)


@pytest.mark.parametrize("total", ["r_total code=200", "r_total method=GET"])
def test_a_counter_and_a_histogram_of_the_same_requests_count_once(total):
    assert first_requests("r", total, "r_count code=200 le=") == {Labels("api"): Requests(ok=3)}


def test_a_mesh_that_sees_each_request_twice_needs_a_match():
    both = [f"istio_requests_total response_code=200 reporter={it}" for it in ("source", "destination")]
    with pytest.raises(UnreadableSource, match="reporter"):
        first_requests("istio_requests_total", *both)
    assert first_requests("istio_requests_total", *both, match={"reporter": "source"})[Labels("api")].total == 3


@pytest.mark.parametrize("label", ["service.name", "service_name"])
def test_a_match_with_dots_fits_both_spellings(label):
    series = [f"r code=200 {label}={name}" for name in ("shop", "blog")]
    assert first_requests("r", *series, match={"service.name": "shop"}) == {Labels("shop"): Requests(ok=3)}


@pytest.mark.parametrize("labels", ["method=GET", "status=fine"])
def test_series_without_a_status_cannot_be_read(labels):
    with pytest.raises(UnreadableSource, match="http_response_status_code"):
        first_requests("r", f"r {labels}")


@pytest.mark.parametrize(
    ("targets", "is_readable"),
    [
        ([f"up {ONE} 1"], True),
        (["up job=api instance=successor 1"], True),
        ([f"up {ONE} 0", "up job=api instance=stranger 1"], False),
        (["up job=other instance=new 1"], False),
        ([], False),
    ],
)
def test_no_series_means_no_traffic_only_while_a_target_would_have_them(targets, is_readable):
    before = [f"r code=200 {ONE} 5", f"up {ONE} 1", "up job=api instance=stranger 1"]
    if is_readable:
        assert last_count("r", before, targets) == {}
    else:
        with pytest.raises(UnreadableSource):
            last_count("r", before, targets)


@pytest.fixture
def scraped(tmp_path):
    """The URL of a Prometheus, and the page that it scrapes, whose ``status`` and ``text`` a test changes."""
    page = {"status": 200, "text": ""}
    address = f"127.0.0.1:{reserved_port()}"
    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address={address}"]
    with answering(lambda _: (page["status"], page["text"], {"Content-Type": "text/plain"})) as exporter:
        targets = [{"targets": [exporter.removeprefix("http://")]}]
        job = {"job_name": "api", "scrape_interval": "300ms", "static_configs": targets}
        (tmp_path / "prometheus.yml").write_text(json.dumps({"scrape_configs": [job]}))
        with subprocess.Popen(["prometheus", *options], cwd=tmp_path) as process:
            yield f"http://{address}", page
            process.kill()


@pytest.mark.long
@needs("prometheus")
def test_a_real_prometheus_gives_each_request_once(scraped):
    url, page = scraped
    odd = 'a"} or up{b="\\'
    source = RequestMetric(url, "http.requests", {"job": "api", "team": odd}, [], None, DIRECT)
    total, labels = Counts(), Labels(service="api", route="/cart")

    def is_readable():
        with suppress(UnreadableSource):
            total.add_all(source.count(Span(0, 1, time.time())))
            return True
        return False

    def show(started, values, wanted):
        own = f'team={json.dumps(odd)},handler="/cart"'
        lines = [f'http_requests_count{{{own},code="{code}"}} {value}' for code, value in values.items()]
        lines += [f'http_requests{{{own},code="200",quantile="0.5"}} 0.1', 'http_requests_count{code="500"} 99']
        page.update(status=200, text="\n".join([*lines, f"process_start_time_seconds {started}", ""]))
        wait_until(lambda: is_readable() and total == {labels: wanted}, why=lambda: total)

    wait_until(is_readable)
    show(1, {200: 40}, Requests(ok=40))
    show(1, {200: 45, 500: 1}, Requests(ok=45, server_error=1))
    page["status"] = 500
    wait_until(lambda: not is_readable())
    show(1, {200: 46, 500: 1}, Requests(ok=46, server_error=1))
    show(2, {200: 2, 500: 1}, Requests(ok=48, server_error=2))

    assert source.trial() == "it has 2 series of http_requests_count, with 1 route"
    with pytest.raises(UnreadableSource, match="but has http_requests_count"):
        RequestMetric(url, "http_request_total", {}, [], None, DIRECT).trial()
    with pytest.raises(UnreadableSource, match="fits 'match'"):
        RequestMetric(url, "http_requests", {"job": "shop"}, [], None, DIRECT).trial()
