"""Pages fit Slack, Discord, Pushover and PagerDuty, and incidents are resolved."""

from __future__ import annotations

import json
import time
from dataclasses import replace
from email.utils import formatdate

import pytest

from canaries.notify import delivery
from canaries.notify.bodies import SHORT_LINE_MAX, Digest, as_slack
from canaries.notify.delivery import deliver
from canaries.notify.episodes import Notice
from canaries.notify.file import NotifyFile, Receiver
from canaries.notify.notifier import Notifier
from canaries.notify.outbox import NEVER, IncidentDigests
from canaries.notify.store import FILE, Store
from chaos import cli
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.paging_services import APPRISE_URLS, DISCORD, PAGERDUTY, PUSHOVER, SLACK, paging_services

WHY = "availability 0.00 %; the last error: " + "<Gateway> & 网关 " * 30


@pytest.fixture
def services(monkeypatch):
    with paging_services(monkeypatch) as made:
        yield made


def through_apprise(host):
    return {"name": host, "apprise": APPRISE_URLS[host], "timeout": 120}


def as_webhook(services, host):
    return {"name": f"{host}-hook", "webhook": f"{services.url}/{host}/slack", "format": "slack"}


def fired(name, since_s=0.0):
    return Notice(f"cfa-endpoint-{name}", "fired", "it", since_s, why=WHY, endpoint=name, topic="availability")


def cleared(name, since_s=0.0):
    return replace(fired(name, since_s), state="cleared", cleared_s=since_s + 60, why="")


def notifier_of(*receivers):
    file = NotifyFile(version=1, link="https://monitor.example.com/endpoints/{endpoint}", receivers=receivers)
    told = []

    def report(receiver, result, notices, why):
        told.extend((receiver, result, notice.state) for notice in notices)

    return Notifier(file, "it", 0.0, report), told


def hear(notifier, state, count):
    with notifier._store.lock:  # as if all came within the time of gathering
        for number in range(count):
            about = {"endpoint": f"shop-{number}", "topic": "availability", "why": WHY, "boot": 0, "wall": time.time()}
            notifier.hear({"event": "alarm", "name": f"cfa-endpoint-shop-{number}", "state": state, **about})


@pytest.mark.long
@pytest.mark.parametrize("way", ["apprise", "webhook"])
def test_with_2000_endpoints_failing_each_service_gets_its_page_and_its_clearing(services, way):
    hosts = list(APPRISE_URLS) if way == "apprise" else [SLACK, DISCORD]
    receivers = [through_apprise(host) if way == "apprise" else as_webhook(services, host) for host in hosts]
    notifier, told = notifier_of(*({**receiver, "gather": 0} for receiver in receivers))
    notifier.start()

    def all_know(state):
        return all(told.count((receiver["name"], "told", state)) == 2000 for receiver in receivers)

    hear(notifier, "fired", 2000)
    wait_until(lambda: all_know("fired"), 120, lambda: set(told))
    assert len(services.incidents) == (PAGERDUTY in hosts)
    hear(notifier, "cleared", 2000)
    wait_until(lambda: all_know("cleared"), 120, lambda: set(told))
    notifier.close()
    assert services.incidents == {}
    assert set(services.refusals) <= {(SLACK, 429)}
    for host in hosts:
        page, *clearings = services.texts[host]
        assert "2,000 fired" in page
        assert "https://monitor.example.com/endpoints/shop-0\n" in page
        assert ["2,000 cleared" in text for text in clearings] == ([] if host == PAGERDUTY else [True])


@pytest.mark.parametrize("way", [pytest.param("apprise", marks=pytest.mark.long), "webhook"])
def test_after_a_refusal_people_get_one_short_line(services, way):
    services.sizes[DISCORD] = 300
    receiver = through_apprise(DISCORD) if way == "apprise" else as_webhook(services, DISCORD)
    assert deliver(Receiver(**receiver), [fired(f"shop-{number}") for number in range(12)]).ok
    assert services.refusals == [(DISCORD, 400)]
    (text,) = services.texts[DISCORD]
    assert text.endswith("Alarms on shop-0, shop-1, shop-2 and 9 more: 12 fired")


@pytest.mark.parametrize("count", [1, 2, 12])
def test_no_name_annotation_or_link_makes_a_message_too_long(count):
    huge = {"title": "😀" * 3000, "annotations": dict.fromkeys(map(str, range(50)), "&" * 2000), "link": "l" * 3000}
    digest = Digest([replace(fired(str(number)), **huge) for number in range(count)])
    assert len(digest.subject) <= SHORT_LINE_MAX
    text = as_slack(digest.versions())["text"]
    assert len(text.encode("utf-16-le")) // 2 <= 2000
    assert "fired" in text


def test_the_subject_names_the_service_and_the_present_state_comes_last():
    digest = Digest([fired("shop"), cleared("shop"), fired("cart"), cleared("cart"), fired("shop", 900)])
    assert digest.subject == "Alarms on shop and cart: 1 fired, 1 cleared"
    earlier, present = [line for line in digest.versions()[0].splitlines() if "cfa-endpoint-shop" in line]
    assert "cleared" in earlier
    assert present.startswith("cfa-endpoint-shop fired")
    assert not Digest([fired("shop"), cleared("shop")]).is_trouble


@pytest.mark.long
def test_a_receiver_is_left_alone_for_as_long_as_it_asks(services, monkeypatch):
    monkeypatch.setattr("canaries.notify.outbox.PAUSE_MAX_S", 0.01)
    services.rates[SLACK] = (1, 2.0)
    notifier, _ = notifier_of({**as_webhook(services, SLACK), "gather": 0})
    notifier.start()
    for count, state in enumerate(("fired", "cleared"), 1):
        hear(notifier, state, 1)
        wait_until(lambda count=count: len(services.texts[SLACK]) == count)
    notifier.close()
    assert len(services.refusals) <= 1


@pytest.mark.long
def test_the_pause_that_a_service_asks_of_apprise_is_passed_on(services):
    services.rates[PUSHOVER] = (1, 600.0)
    results = [deliver(Receiver(**through_apprise(PUSHOVER)), [fired("shop")]) for _ in range(2)]
    assert [result.ok for result in results] == [True, False]
    assert 400 < results[1].retry_after_s <= 600


def test_retry_after_is_seconds_or_a_date_and_has_a_limit():
    assert [delivery._pause_s(text) for text in ("8", "0.5", "", "soon", "-1", "9" * 400)] == [8, 0.5, 0, 0, 0, 3600]
    assert 60 < delivery._pause_s(formatdate(time.time() + 120, usegmt=True)) <= 120


def test_an_incident_is_resolved_by_the_last_clearing_of_its_alarms_also_after_a_restart(tmp_path):
    def after_a_start(*changes):
        store = Store(tmp_path / FILE)
        queue = IncidentDigests(store, "r", gather_s=0, remind_s=NEVER, muted=(), epoch_s=0)
        store.start()
        for notice in changes:
            queue.add(notice, 0.0)
        messages = []
        while notices := queue.take(0.0):
            queue.told(notices, 0.0)
            messages.append((notices[0].state, notices[0].incident))
        store.close()
        return messages

    first, second = fired("a").id, fired("c").id
    assert after_a_start(fired("a"), fired("b")) == [("fired", first)]
    assert after_a_start(cleared("a"), fired("c")) == [("fired", second), ("cleared", "")]
    assert after_a_start(cleared("c"), cleared("b")) == [("cleared", second), ("cleared", first)]
    assert after_a_start(fired("a"), cleared("a")) == [("fired", first), ("cleared", first)]


@pytest.mark.long
def test_a_test_sends_the_largest_message_and_leaves_no_incident_open(services, tmp_path, capfd):
    def run_test(*receivers):
        (tmp_path / "notify.json").write_text(json.dumps({"version": 1, "receivers": receivers}))
        code = cli.run(["canaries", "--test", "--json", "--notify", str(tmp_path / "notify.json")])
        return code, json.loads(capfd.readouterr().out)["receivers"]

    chat = as_webhook(services, DISCORD)
    assert run_test(chat, through_apprise(PUSHOVER), through_apprise(PAGERDUTY))[0] == 0
    for host in (DISCORD, PUSHOVER, PAGERDUTY):
        (text,) = services.texts[host]
        assert services.sizes[host] - 2 <= len(text)
    assert services.incidents == {}
    services.sizes[DISCORD] = 1999
    assert run_test(chat) == (1, [{"name": chat["name"], "ok": False, "answer": "answered 400", "said": "ok"}])
