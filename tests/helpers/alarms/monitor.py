"""The monitor of a watch file, without its processes, on a clock of the test's."""

import json
import time
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

import msgspec

from canaries.dashboard import view
from canaries.dashboard.source import Follower
from canaries.history.overview import Overview
from canaries.history.series import Series, select
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.lineage import continued, take_over_series
from canaries.monitor.loop import CanaryWatch
from canaries.monitor.reloading import Reloader
from canaries.notify.episodes import Episodes
from canaries.notify.file import load
from canaries.notify.outbox import NEVER, Digests
from canaries.notify.store import Store
from canaries.sources.counts import Counts, UnreadableSource
from chaos.commands.watching.canaries import allowed_writers, at_endpoints, fleet_on
from chaos.commands.watching.edits import Edits, NotifyEdits
from chaos.commands.watching.notify import tell_receivers
from chaos.commands.watching.request import wanted_by
from chaos.commands.watching.rules import rules_of
from reports.rundir import Probe
from reports.rundir.clock import boot_s


def url(name, **fields):
    return {"name": name, "http": f"http://127.0.0.1:9/{name}", **fields}


def probe_of(name, sent, good, ms=1.0, op="request", **fields):
    answer = {"outcome": "ok"} if good else {"outcome": "fail", "error": "HTTP 503"}
    return Probe(
        boot=sent, az="here", endpoint=url(name)["http"], endpoint_az=name, op=op, key="", ms=ms, **answer, **fields
    )


class Sources:
    """Stands for the threads that read sources. ``traffic`` has a function of each span, which may raise."""

    def __init__(self):
        self.traffic = {}
        self._read = []

    def ask(self, name, span):
        try:
            self._read.append(span.reading(name, self.traffic.get(name, lambda _: Counts())(span)))
        except UnreadableSource as error:
            self._read.append(span.reading(name, Counts(), str(error)))

    def readings(self):
        read, self._read = self._read, []
        return read

    def close(self, limit_s):
        pass


class Monitor:
    def __init__(self, home):
        self.home, self.out, self.file = home, home / "runs", home / "watch.yaml"
        self.notify_file = home / "notify.yaml"
        """If it exists at the start, its receivers get the pages."""
        self.now = time.time() // 300 * 300 - 86400
        self.faults = []
        self.sources = Sources()
        self.notices = []
        self._episodes = Episodes("it", 0.0)
        self._open = ExitStack()
        self._chat, self._messages = None, []

    def write(self, *endpoints, **fields):
        entries = [url(entry) if isinstance(entry, str) else entry for entry in endpoints]
        self.file.write_text(json.dumps({"version": 1, "interval": 10, "endpoints": entries, **fields}))

    def start(self, rules=None):
        self.close()
        clocks = {
            "boot_s": lambda: self.now,
            "wall_of": lambda boot: boot,
            "time": SimpleNamespace(time=lambda: self.now),
        }
        self._open.enter_context(patch.multiple("canaries.monitor.loop", **clocks))
        self._open.enter_context(patch("canaries.sources.feed.Readers", lambda _: self.sources))
        if rules:
            (self.home / "rules.yaml").write_text(json.dumps({"version": 1, **rules}))
        read = partial(wanted_by, str(self.file), (), None, {})
        wanted, written = read(), rules_of(rules and str(self.home / "rules.yaml"), None)
        watched = continued(at_endpoints(wanted, keep_table=False), self.out)
        writers_of = partial(allowed_writers, out=self.out, allowed=False)
        self.edits = Edits(wanted, watched, written, Reloader(str(self.file)), read, writers_of)
        self.run = CanaryRun(watched, self.out)
        self.run.listener = SimpleNamespace(hear=self._hear, alive=lambda: None, close=lambda: None)
        self.notify_edits = NotifyEdits(str(self.notify_file))
        receivers = load(str(self.notify_file))[0] if self.notify_file.exists() else None
        self.notifier = tell_receivers(receivers, self.run, 0.0)
        self._open.callback(self.run.close, "completed")
        self.records = self.run.run.canaries
        take_over_series(watched, self.run.run)
        self.fleet = fleet_on(self.run, wanted.endpoints, wanted, self.edits.current.writers.orders, self.home)
        series = Series(self.records / "series.sqlite", lambda: self.now)
        overview = Overview(self.records, wanted.endpoints, "t", wanted.sources, self.run.backlog.write)
        self.watch = CanaryWatch(
            self.fleet,
            SimpleNamespace(look=lambda probes: None),
            self.run,
            series,
            wanted.spec.window,
            0.9,
            self.edits.current.watchlist,
            overview=overview,
            console=SimpleNamespace(print=lambda *_, **__: None, is_interactive=False),
            faults_of=lambda targets: self.faults,
        )
        for part in (series, overview, self.watch):
            self._open.enter_context(closing(part))

    def reload(self):
        for _ in range(2):
            self.edits.reloader.look(self.edits.load)
        self.edits.apply(self.watch)
        if self.notifier:
            for _ in range(2):
                self.notify_edits.reloader.look(self.notify_edits.load)
            self.notify_edits.apply(self.watch, self.notifier)

    def play(self, seconds, *failing, ms=1.0, every_s=10):
        """Returns the pages of that time."""
        for _ in range(seconds // every_s):
            probes = []
            for endpoint in self.fleet.endpoints:
                probes.append(probe_of(endpoint.az, self.now + every_s - 1, endpoint.az not in failing, ms=ms))
            self.look(self.now + every_s, probes)
        self.latest, self.notices = self.notices, []
        return sorted(f"{notice.alarm} {notice.state}" for notice in self.latest)

    def look(self, now, probes=()):
        self.now = now
        self.fleet.probes = list(probes).copy
        self.watch.look()
        if self._chat and (notices := self._chat.take(now)):
            self._chat.told(notices, now)
            self._messages.append(sorted(f"{notice.alarm} {notice.state}" for notice in notices))

    def stop(self):
        self.fleet.probes = list
        self.watch.finish()
        self.close()

    def chat(self):
        """Follows what a chat gets from now on: the list of its messages."""
        self._chat = Digests(Store(), "chat", gather_s=10, remind_s=NEVER, muted=(), epoch_s=0)
        return self._messages

    def page(self):
        """What the dashboard shows just after a good probe of each endpoint."""
        probes = [probe_of(endpoint.az, boot_s(), True) for endpoint in self.fleet.endpoints]
        (self.records / "services.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(probes))
        with closing(Follower(self.run.run.path)) as follower:
            follower.look()
            return view.page(follower.state, follower.seen())

    def stored(self):
        """The probes and the good ones of each endpoint."""
        rows = select(self.records / "series.sqlite", "SELECT zone, sum(sent), sum(good) FROM coarse GROUP BY 1")
        return {name: (sent, good) for name, sent, good in rows}

    def close(self):
        self._open.close()

    def _hear(self, event):
        if notice := self._episodes.hear(event):
            self.notices.append(notice)
            if self._chat:  # events have the real time
                self._chat.add(replace(notice, cleared_s=notice.cleared_s and self.now), self.now)
