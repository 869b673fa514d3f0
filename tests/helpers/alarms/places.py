"""A monitor and its places, without their processes and sockets, on clocks of the test's."""

import json
import time
from collections import Counter
from contextlib import ExitStack, closing
from functools import partial
from types import SimpleNamespace

from canaries.history.incidents import read_incidents
from canaries.history.places import read_places
from canaries.history.series import Series, select
from canaries.monitor import canary_run, loop
from canaries.monitor.lineage import continued
from canaries.monitor.reloading import Reloader
from canaries.notify.episodes import Episodes
from canaries.places import spool
from canaries.places.as_monitor import AsMonitor
from canaries.places.as_place import AsPlace
from canaries.places.inbox import NameTaken, NotJudging
from canaries.places.report import packed, unpacked
from canaries.places.reporter import Unheard
from canaries.repeats import Repeats
from canaries.sources import feed
from chaos.commands.watching.canaries import allowed_writers, at_endpoints, fleet_on, overview_of
from chaos.commands.watching.edits import Edits
from chaos.commands.watching.request import wanted_by
from tests.helpers.alarms.monitor import Sources, probe_of, url

DATABASE = {"name": "db", "client": "redis", "host": "127.0.0.1"}
"""An endpoint with two steps, whose probes are not repeated, and whose data can be lost."""


def token_of(place):
    return f"token-of-{place}-0123456789"


class Host:
    """The machine of the monitor or of one place. Its boot clock is like no other's."""

    def __init__(self, world, name, phase_s):
        self.world, self.name, self.phase_s = world, name, phase_s
        self.home = world.home / name
        self.home.mkdir()
        self.file = self.home / "watch.yaml"
        self.booted = world.now - 1000 * (1 + phase_s)
        self.ahead_s = 0.0
        """By how much its wall clock is wrong."""
        self.failing = set()
        """The endpoints that it cannot reach."""
        self.latency_ms = 1.0
        self.is_cut_off = False
        """From the monitor."""
        self.hangs = False
        self.sources = Sources()
        self.watch = None
        self._episodes = Episodes(name, 0.0)
        self._open = ExitStack()

    def write(self, *endpoints, **fields):
        if endpoints:
            fields["endpoints"] = [url(entry) if isinstance(entry, str) else entry for entry in endpoints]
        self.file.write_text(json.dumps({"version": 1, "interval": 10, **fields}))

    def boot_s(self):
        return self.world.now - self.booted

    def wall_of(self, boot_s):
        return self.booted + boot_s + self.ahead_s

    def _take_clocks(self):
        loop.boot_s, loop.wall_of = self.boot_s, self.wall_of

    def start(self):
        self.stop()
        self._take_clocks()
        canary_run.host_boot_id = spool.host_boot_id = lambda: str(self.booted)
        feed.Readers = self._readers_of
        is_place, out = self is not self.world.monitor, self.home / "runs"
        read = partial(wanted_by, str(self.file), (), None, {}, is_place=is_place)
        wanted = read()
        watched = continued(at_endpoints(wanted, keep_table=False, place=self.name if is_place else ""), out)
        writers_of = partial(allowed_writers, out=out, allowed=True)
        self.edits = Edits(wanted, watched, None, Reloader(str(self.file)), read, writers_of)
        self.run = canary_run.CanaryRun(watched, out)
        self._open.callback(self.run.close, "completed")
        self.run.listener = SimpleNamespace(hear=self._hear, alive=lambda: None, close=lambda: None)
        self.records = self.run.run.canaries
        if is_place:
            self.vantage = AsPlace(self.name, self._send, is_threaded=False)
        else:
            self.vantage = AsMonitor(self.records, self.name, is_threaded=False)
        self.fleet = fleet_on(self.run, wanted.endpoints, wanted, self.edits.current.writers.orders, self.home)
        self._repeats = Repeats([endpoint.az for endpoint in wanted.endpoints if len(endpoint.steps) == 1])
        series = Series(self.records / "series.sqlite", lambda: self.wall_of(self.boot_s()))
        overview = overview_of(self.run, wanted.endpoints, wanted, self.vantage)
        self.watch = loop.CanaryWatch(
            self.fleet,
            SimpleNamespace(look=lambda probes: None),
            self.run,
            series,
            wanted.spec.window,
            0.9,
            self.edits.current.watchlist,
            overview=overview,
            console=SimpleNamespace(print=lambda *_, **__: None, is_interactive=False),
            vantage=self.vantage,
        )
        self.reporter = self.vantage.reporter if is_place else self.vantage.own.reporter
        for part in (series, overview, self.watch):
            self._open.enter_context(closing(part))

    def _readers_of(self, sources):
        if self is self.world.monitor:
            self.sources.traffic = {name: source.count for name, source in sources.items()}
        return self.sources

    def _send(self, report):
        monitor = self.world.monitor
        if self.is_cut_off or monitor.watch is None:
            raise Unheard("cannot be reached")
        try:
            return monitor.vantage.inbox.receive(unpacked(packed(report), is_gzipped=True))
        except (NotJudging, NameTaken):
            raise Unheard("refuses the reports") from None

    def _hear(self, event):
        if notice := self._episodes.hear(event):
            self.world.notices.append(notice)

    def step(self):
        if self.watch is not None and not self.hangs:
            self._take_clocks()
            self.fleet.probes = self._probes().copy
            self.edits.apply(self.watch)
            self.watch.look()
            self.reporter.report()

    def _probes(self):
        world, sent_s = self.world, self.boot_s() - 0.1
        since_s = world.elapsed_s - self.phase_s
        due = {one.az: {} for one in self.fleet.endpoints if since_s % one.interval_s < world.step_s}
        due = {name: {"repeat": True} for name, _ in self._repeats.due(self.boot_s())} | due
        probes = []
        for endpoint in (one for one in self.fleet.endpoints if one.az in due):
            name = endpoint.az
            for op, _ in endpoint.steps:
                good = name not in self.failing and name not in world.down
                self._repeats.take(name, sent_s, good=good)
                probes.append(probe_of(name, sent_s, good, ms=self.latency_ms, op=op, **due[name]))
        return probes

    def find(self, endpoint, kind, why):
        """Let its canary report a condition, or with an empty ``why`` its end."""
        self.fleet.events.append({"event": "condition", "endpoint": endpoint, "kind": kind, "why": why})

    def reload(self):
        self._take_clocks()
        for _ in range(2):
            self.edits.reloader.look(self.edits.load)
        self.edits.apply(self.watch)

    def stop(self, *, is_clean=True):
        if self.watch is not None:
            self._take_clocks()
            self.fleet.probes = list
            if is_clean:
                self.watch.finish()
            self._open.close()
            self.watch = None

    def lose_power(self):
        """It sends no last report, and its next start has another boot clock."""
        was_cut_off, self.is_cut_off = self.is_cut_off, True
        self.stop(is_clean=False)
        self.is_cut_off, self.booted = was_cut_off, self.world.now


class World:
    """The places probe ``web`` and ``api`` every 10 s, each at another moment. Nothing runs before :meth:`start`."""

    def __init__(self, home, monkeypatch, names="abc", step_s=2):
        for module, name in [(loop, "boot_s"), (loop, "wall_of"), (feed, "Readers")]:
            monkeypatch.setattr(module, name, getattr(module, name))  # the hosts take turns at these
        for module in (canary_run, spool):
            monkeypatch.setattr(module, "host_boot_id", module.host_boot_id)
        self.home, self.step_s = home, step_s
        self.began = time.time() // 300 * 300 - 86400
        self.elapsed_s = 0
        self.down = set()
        self.notices = []
        self.monitor = Host(self, "monitor", 1)
        self.places = {name: Host(self, name, 3 * index) for index, name in enumerate(names)}
        self.hosts = [self.monitor, *self.places.values()]
        self.expect()
        for place in self.places.values():
            place.write("web", "api")

    def __getitem__(self, name):
        return self.places[name]

    @property
    def now(self):
        return self.began + self.elapsed_s

    def expect(self, names=None, *, own=(), places=(), **fields):
        """Write the monitor's file."""
        expected = [{"name": name, "token": token_of(name)} for name in names or self.places]
        self.monitor.write(*own, name="shop", places={"expected": expected, **dict(places)}, **fields)

    def start(self):
        """Start all hosts, and let them find each other."""
        for host in self.hosts:
            host.start()
        assert self.play(20) == []

    def play(self, seconds, *down):
        """Returns the notifications of that time. Those that a place sends begin with its name."""
        self.down = set(down)
        for _ in range(seconds // self.step_s):
            self.elapsed_s += self.step_s
            for host in self.hosts:
                host.step()
        self.latest, self.notices = self.notices, []
        return [f"{one.watched}: {one.alarm} {one.state}".removeprefix("monitor: ") for one in self.latest]

    def uptime(self, endpoint="web"):
        """The seconds watched, and those lost, in the monitor's history."""
        query = "SELECT total(watched_s), total(lost_s) FROM uptime WHERE zone = ?"
        return select(self.monitor.records / "series.sqlite", query, endpoint)[0]

    def outages(self, endpoint="web"):
        """The begin and the end of each in the monitor's history, in seconds since the start."""
        incidents = [one for one in read_incidents(self.monitor.records, endpoint) if one.topic == "availability"]
        return sorted((one.began - self.began, one.ended and one.ended - self.began) for one in incidents)

    def shown(self):
        """What the dashboard knows of each place."""
        return {place.name: place for place in read_places(self.monitor.records).places}

    def delivered(self):
        """How many slices of each place the monitor has."""
        return Counter(place for (place,) in select(self.monitor.vantage.journal.path, "SELECT place FROM slices"))

    def close(self):
        for host in reversed(self.hosts):
            host.stop()
