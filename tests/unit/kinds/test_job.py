"""A job that must report: its deadlines on a clock of the test's, and its URL."""

import socket
from datetime import datetime
from types import SimpleNamespace

import pytest

from blackstart._shared.documents.problems import DocumentError
from blackstart._shared.web.client import exchange
from canaries.kinds import job
from tests.helpers.servers.ports import reserved_port
from tests.helpers.watching import Probing, wanted_of

SECRET = "0123456789abcdef"
NIGHTLY = {"schedule": "30 2 * * *", "time-zone": "Europe/Berlin", "grace": "1h"}


class Monitor:
    """Times are local ones in Berlin, in the winter, such as ``2 03:30`` for January 2."""

    def __init__(self, directory):
        self.directory, self.listen, self.now, self.canary = directory, f"127.0.0.1:{reserved_port()}", 0.0, None

    def set(self, when):
        self.now = datetime.strptime(f"2031-01-{when}+0100", "%Y-%m-%d %H:%M%z").timestamp()

    def start(self, when, **fields):
        self.stop()
        self.set(when)
        entry = {"job": "backup", "secret": SECRET, "listen": self.listen, "interval": "10m", **(fields or NIGHTLY)}
        self.canary = Probing(wanted_of(self.directory, entry, window="1h"), self.directory)

    def stop(self):
        if self.canary is not None:
            self.canary.close()
        self.canary = None

    def at(self, when):
        """Run until then, and return the job's state."""
        before = self.now
        self.set(when)
        for self.now in range(int(before), int(self.now), 600):  # noqa: B020
            self.canary.probe()
        self.set(when)
        probe = self.canary.probe()
        return "unknown" if probe is None else probe.error or "ok"

    def call(self, path="", secret=SECRET, **request):
        with exchange(f"http://{self.listen}/job/backup/{secret}{path}", timeout_s=30, **request) as response:
            return response.status


@pytest.fixture
def monitor(tmp_path, monkeypatch):
    it = Monitor(tmp_path)
    monkeypatch.setattr(job, "time", SimpleNamespace(time=lambda: it.now))
    yield it
    it.stop()


def test_a_job_that_never_reports_fires_and_its_first_success_clears(monitor):
    monitor.start("1 12:00")
    assert monitor.at("2 03:29") == "unknown"
    assert monitor.canary.events("undecided")
    assert monitor.at("2 03:31") == "it has never reported, and was due at 2031-01-02 01:30:00 UTC"
    assert monitor.call() == 200
    assert monitor.at("3 03:29") == "ok"
    assert "has not reported within" in monitor.at("3 03:31")


@pytest.mark.parametrize(
    ("path", "state"),
    [("/0", "ok"), ("/fail", "a failure"), ("?a=1&success=false", "a failure"), ("/3", "exit code 3")],
)
def test_a_failure_lasts_until_a_success(monitor, path, state):
    monitor.start("1 12:00")
    assert monitor.call(path, method="POST", body=b"x" * 500_000) == 200
    assert state in monitor.at("1 12:01")
    monitor.call("/start")
    assert state in monitor.at("1 12:02")
    monitor.call()
    assert monitor.at("1 12:03") == "ok"


def test_a_run_that_hangs_fires_however_often_it_is_started(monitor):
    monitor.start("1 12:00", period="1d", grace="30m")
    monitor.call()
    monitor.call("/start")
    assert monitor.at("1 12:20") == "ok"
    monitor.call("/start")
    assert "has not ended in time" in monitor.at("1 12:31")


@pytest.mark.parametrize("fields", [NIGHTLY, {"period": "870m", "grace": "1h"}])
@pytest.mark.parametrize(
    ("left", "back", "state"),
    [
        ("1 20:00", "1 22:00", "has not reported"),
        ("2 02:40", "2 02:45", "has not reported"),
        ("2 02:00", "2 02:45", "unknown"),
        ("2 02:40", "2 03:35", "unknown"),
    ],
)
def test_deadlines_survive_a_restart_unless_the_monitor_was_away_for_the_run(monitor, fields, left, back, state):
    monitor.start("1 12:00", **fields)
    monitor.call()
    assert monitor.at(left) == "ok"
    monitor.start(back, **fields)
    assert state in monitor.at("2 03:40")
    assert bool(monitor.canary.events("note")) == (state == "unknown")
    assert "has not reported" in monitor.at("3 03:40"), "the next run is judged again"


def test_a_missed_run_stays_missed_after_an_absence(monitor):
    monitor.start("1 12:00")
    missed = monitor.at("2 04:00")
    monitor.start("5 12:00")
    assert monitor.at("5 12:01") == missed != "unknown"


def test_a_machine_that_sleeps_misses_no_run(monitor):
    monitor.start("1 12:00")
    monitor.call()
    monitor.set("2 08:00")
    assert monitor.at("2 08:01") == "unknown"


def test_only_its_own_secret_counts(monitor):
    monitor.start("1 12:00")
    assert {monitor.call(secret=secret) for secret in ("x" * 16, SECRET[:-1], "", "%C3%A4")} == {404}
    assert monitor.call("/finish") == 404
    assert monitor.at("1 12:01") == "unknown"


def test_a_port_that_is_taken_is_an_outage_until_it_is_free(monitor):
    host, port = monitor.listen.split(":")
    with socket.create_server((host, int(port))):
        monitor.start("1 12:00")
        assert "cannot be heard" in monitor.at("1 12:01")
    assert (monitor.at("1 12:02"), monitor.call()) == ("unknown", 200)


@pytest.mark.parametrize(
    ("entries", "said"),
    [
        ([{}], "either a 'period' or a 'schedule'"),
        ([{"schedule": "every night"}], "not a cron schedule"),
        ([{"schedule": "0 0 30 2 *"}], "not a cron schedule"),
        ([{"period": "1d", "secret": "short"}], "16 letters"),
        ([{"period": "1d", "secret": "${NOT_SET_ANYWHERE}"}], "NOT_SET_ANYWHERE has no value"),
        ([{"schedule": "@daily"}, {"job": "other", "period": "1d"}], "the same 'secret'"),
    ],
)
def test_mistakes_are_refused(tmp_path, entries, said):
    with pytest.raises(DocumentError, match=said) as refusal:
        wanted_of(tmp_path, *({"job": "backup", "secret": SECRET, **entry} for entry in entries))
    assert SECRET not in str(refusal.value)
