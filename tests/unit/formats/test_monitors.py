"""Today's monitor takes over from each release's in the middle of an outage.

The files in ``monitors`` were written by those releases: see ``tests/scripts/earlier_monitors.py``.
"""

import json
import sqlite3
import tarfile
from contextlib import closing
from pathlib import Path

import pytest

from canaries.history.breakdown import read_breakdown
from canaries.history.incidents import read_alarms
from canaries.history.series import Series, read_days
from canaries.notify.bodies import as_alerts, as_json
from canaries.notify.delivery import _events_of
from reports.judges.checkers import alarms as checker
from reports.rundir import RunDir, read_events, read_probes
from tests.helpers.alarms.monitor import Monitor, serve
from tests.helpers.alarms.station import RECEIVERS
from tests.helpers.servers.paging_services import APPRISE_URLS, PAGERDUTY

STORED = Path(__file__).with_name("monitors")
ROUTES = ("/", "/pay")
MOMENTS = [
    ("0.4.0", "paged"),
    *((release, name) for release in ("0.5.0", "0.6.0") for name in ("paged", "waiting", "over")),
]
"""In ``paged`` all have been told, and alarms that follow others wait. In the other two, no receiver has answered
since: in ``waiting`` the wiki has recovered and mail has failed, and in ``over`` all is well again."""


def unpacked(release, name, into):
    with tarfile.open(STORED / f"{release}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # from Python 3.11.4 on
        archive.extractall(into)
    return into / name


class Upgraded(Monitor):
    """It starts five seconds after the moment. ``before`` is what the receivers had accepted until then."""

    def __init__(self, home, release, *, has_rebooted):
        super().__init__(home)
        self.before = json.loads((home / "moment.json").read_text())
        self.now, self.failing = self.before["wall"] + 5, self.before["failing"]
        self.host.booted = self.now - 1
        if not has_rebooted:
            self.host.booted = self.before["wall"] - self.before["boot"]
            self.host.boot_id = lambda: self.before["boot_id"]
        self.receivers = [*RECEIVERS, {"name": "alertmanager", "alertmanager": "http://127.0.0.1:9"}]
        if release == "0.6.0":
            self.receivers.append({"name": "pager", "apprise": APPRISE_URLS[PAGERDUTY]})
        self.told = []
        """What the program has got since."""

    def play_to_the_end(self):
        """The outage goes on for a minute, across one more restart. Returns what chat and pager get in that time."""
        serve(self, *(ROUTES if self.failing else ()), routes=ROUTES)
        for _ in range(2):
            self.start()
            self._play(30, *self.failing)
            self.stop()
        meanwhile = self.take("chat"), self.take("pager")
        self.start()
        serve(self, routes=ROUTES)
        self._play(60)
        self._play(300, every_s=5)
        return meanwhile

    def _play(self, seconds, *failing, every_s=1):
        self.play(seconds, *failing, every_s=every_s)
        self.told += [as_json(notice, 0.0) for notice in self.latest]


@pytest.mark.parametrize("has_rebooted", [False, True], ids=["restart", "reboot"])
@pytest.mark.parametrize(("release", "name"), MOMENTS)
def test_an_upgrade_repeats_no_page_and_loses_no_clearing(tmp_path, release, name, has_rebooted):
    with closing(Upgraded(unpacked(release, name, tmp_path), release, has_rebooted=has_rebooted)) as monitor:
        chat, pager = monitor.play_to_the_end()
        assert monitor.watch.board.firing() == []
        endpoints = {"home", "cart", "wiki", *["mail"] * (name != "paged")}
        check_program([*monitor.before["heard"]["program"], *monitor.told], endpoints)
        check_people(chat, monitor.take("chat"), endpoints, monitor.failing)
        if release == "0.6.0":
            later = monitor.take("pager")
            check_people(pager, later, endpoints, monitor.failing)
            check_pagerduty(monitor.before["pager"], [*pager, *later])
        if release != "0.4.0":  # it stored no incidents, and no outbox that says which labels its alerts had
            check_alertmanager(monitor.before["heard"]["alertmanager"], monitor.take("alertmanager"), endpoints)
            stored = [alarm for alarm in read_alarms(monitor.records) if alarm.endpoint]
            assert sorted((alarm.endpoint, bool(alarm.cleared)) for alarm in stored) == sorted(
                (endpoint, True) for endpoint in endpoints
            )


def check_program(bodies, endpoints):
    """Each alarm has fired once, and then cleared under the same id."""
    changes = {}
    for body in bodies:
        changes.setdefault(body["alarm"], []).append((body["state"], body["id"]))
    assert changes.keys() >= {f"cfa-endpoint-{name}" for name in endpoints}
    for alarm, own in changes.items():
        assert own == [("fired", own[0][1]), ("cleared", own[0][1])], alarm


def check_alertmanager(before, messages, endpoints):
    """It knows an alert by its labels, so a firing with others would page again, and a clearing would end nothing."""
    labels, last = {}, {}
    now = as_alerts([notice for message in messages for notice in message.notices], 0.0)
    for alert in (*(alert for body in before for alert in body), *now):
        name = alert["labels"]["alertname"]
        assert labels.setdefault(name, alert["labels"]) == alert["labels"]
    for message in messages:
        last |= {notice.alarm: notice.state for notice in message.notices if notice.state != "heartbeat"}
    assert last == dict.fromkeys(labels.keys() - {"blackstart-canaries-watch"}, "cleared")
    assert last.keys() >= {f"cfa-endpoint-{name}" for name in endpoints}


def check_people(meanwhile, later, endpoints, failing):
    """Only mail, of which they have not heard, may page. Each endpoint's end is told, and none too early."""
    messages = [*meanwhile, *later]
    for page in (message for message in messages if message.news in ("began", "worse")):
        assert page.notices[0].endpoint == "mail"
    if "mail" in endpoints:
        news = [one.news for one in messages if "mail" in {notice.endpoint for notice in one.notices}]
        assert news[0] in ("began", "worse", "update")
        assert sum(one in ("began", "worse") for one in news) <= 1

    def over_in(some):
        return [one.az for message in some if message.news == "over" for one in message.notices if one.az]

    assert sorted(over_in(messages)) == sorted(endpoints)
    assert not set(over_in(meanwhile)).intersection(failing)


def check_pagerduty(before, messages):
    """Whatever is open is resolved under its key, and nothing that was resolved is opened again."""
    open_keys, resolved = set(before), set()
    assert len(open_keys) == 2, "the wiki's, and that of the outage"
    for message in messages:
        for event in _events_of(message):
            key = event["dedup_key"]
            if event["event_action"] == "resolve":
                resolved.add(key)
                continue
            assert key not in resolved
            assert key in open_keys or message.news in ("began", "worse"), "an update would page"
            open_keys.add(key)
    assert resolved == open_keys


def test_the_files_of_0_6_have_a_follower_and_a_clearing_that_wait(tmp_path):
    (outbox,) = unpacked("0.6.0", "waiting", tmp_path).glob("runs/*/canaries/outbox.sqlite")
    with closing(sqlite3.connect(outbox)) as db:
        waiting = [
            json.loads(text) for (text,) in db.execute("SELECT notice FROM notices WHERE list = 'waiting/pager'")
        ]
    assert [one["alarm"] for one in waiting if one["state"] == "cleared"] == ["cfa-endpoint-wiki"]
    assert "cfa-source-web-/pay" in [one["alarm"] for one in waiting if one["follows"]]


@pytest.mark.parametrize("release", ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0"])
def test_a_history_opens_with_all_its_probes_and_its_alarms_are_judged_by_the_rules_of_their_time(tmp_path, release):
    home = unpacked(release, "paged", tmp_path)
    (path,) = home.glob("runs/*-canaries-*")
    run, now = RunDir.open(path), json.loads((home / "moment.json").read_text())["wall"]
    probes, events = read_probes(run.canaries)[0], read_events(run.events)[0]
    with closing(Series(run.canaries / "series.sqlite", lambda: now)) as series:
        windows = series.since(now - 3600, 5.0)
    begin = next(event["begin_boot"] for event in events if event["event"] == "canaries")
    judged = [probe for probe in probes if 0 <= probe.boot - begin < 5 * len(windows) and not probe.repeat]
    good = sum(probe.good for probe in judged)
    assert 0 < good < len(judged) == sum(window.sent for window in windows)
    assert sum(stretch.good for stretch in read_days(run.canaries / "series.sqlite", 0)) == good
    counted = {row.source: row.requests for row in read_breakdown(run.canaries / "sources.sqlite", [], 0)}
    assert (counted["canaries"].ok, counted["canaries"].total) == (good, len(judged))
    judged_as = checker.check(probes, events, run.start_boot_s).result
    assert judged_as == ("unknown" if release == "0.2.0" else "ok"), "0.2.0 did not record that it stood alone"
