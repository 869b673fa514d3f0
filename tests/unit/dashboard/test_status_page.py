"""The status page shows only what is public, and is green only with evidence."""

from __future__ import annotations

import os
import time
from pathlib import Path

from canaries.alarms.watchdog import SILENT
from canaries.history.catalog import Entry, QuietPeriod
from canaries.history.incidents import Incident
from canaries.history.series import Uptime
from canaries.history.uptime import DAY_S, DailyUptime
from canaries.status.page import StatusPage
from tests.helpers.monitored import Monitored


def test_each_state_is_published_without_anything_private(tmp_path: Path) -> None:
    entries = [Entry(name="secret", url="secret", title="<u>Shop", public=True), Entry(name="b", title="secret")]
    run, now, site = Monitored(tmp_path, entries), time.time(), tmp_path / "site"
    page = StatusPage(site, "<u>Acme", run.records)

    def state(*firing: Incident, answering: tuple[str, ...] = ("secret",)) -> str:
        umask = os.umask(0o077)
        try:
            page.write(run.catalog, firing, answering, now)
        finally:
            os.umask(umask)
        text = (site / "index.html").read_text()
        assert "secret" not in text
        assert "<u>" not in text
        return text.split('"banner current ')[1].split('"')[0]

    outage = Incident("secret", now, "secret", "availability", "critical", "secret")
    assert state(answering=()) == "unknown"
    run.store(now, secret=True)
    assert state(outage._replace(endpoint="b"), outage._replace(topic="certificate")) == "operational"
    assert state(outage._replace(topic="latency")) == "degraded"
    assert state(outage._replace(endpoint="", name=SILENT)) == "unknown"
    for kind, expected in (("silence", "outage"), ("maintenance", "maintenance")):
        run.watch(entries, QuietPeriod(kind=kind, begin=now, end=now + 9, endpoints=("secret", "b"), reason="secret"))
        assert state(outage) == expected
    assert [path.stat().st_mode & 0o777 for path in (site, *site.iterdir())] == [0o755, 0o644, 0o644, 0o644]


def test_an_outage_is_not_listed_again_as_slowness(tmp_path: Path) -> None:
    run, now = Monitored(tmp_path, [Entry(name="a", title="Shop", public=True)]), time.time()
    outage = Incident("a", now, "down", "availability", "critical", "")

    def lists_slowness(fired: float) -> bool:
        slowness = Incident("a", fired, "slow", "latency", "critical", "")
        StatusPage(tmp_path / "site", "Acme", run.records).write(run.catalog, [outage, slowness], (), now)
        return "Degraded" in (tmp_path / "site/index.html").read_text()

    assert not lists_slowness(fired=now)
    assert lists_slowness(fired=now - 600)


def test_each_period_of_an_earlier_release_counts_once_and_on_its_day(tmp_path: Path) -> None:
    run = Monitored(tmp_path, [])
    uptime, midnight = DailyUptime(run.records / "series.sqlite"), 20_000 * DAY_S
    for now in range(midnight - 1999, midnight + 2000, 200):
        run.store(now, a=True, b=False)
        uptime.catch_up({"a"}, now)
    uptime.catch_up({"a"}, midnight - 600)  # a clock that is set back
    uptime.catch_up({"a", "b"}, now)
    days = [uptime.of(name, day) for name in "ab" for day in (19_999, 20_000)]
    assert days == [Uptime(2100, 0), Uptime(2100, 0), Uptime(2100, 2100), Uptime(2100, 2100)]
