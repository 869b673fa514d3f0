"""A monitor and its places, on clocks of the test's."""

from collections import Counter

from canaries.checks.repeats import WITHIN_S, Repeats
from canaries.history.incidents import read_alarms
from canaries.history.places import read_places
from canaries.history.series import select
from canaries.places.inbox import NameTaken, NotJudging
from canaries.places.report import packed, unpacked
from canaries.places.reporter import Unheard
from tests.helpers.alarms.station import Station, VirtualHost, probe_of, yesterday

DATABASE = {"name": "db", "client": "redis", "host": "127.0.0.1"}
"""An endpoint with two steps, whose probes are not repeated, and whose data can be lost."""


def token_of(place):
    return f"token-of-{place}-0123456789"


class Host(Station):
    """The machine of the monitor or of one place. Its boot clock is like no other's."""

    def __init__(self, world, name, phase_s):
        is_place = name != "monitor"
        host = VirtualHost(lambda: world.now, booted=world.now - 1000 * (1 + phase_s))
        super().__init__(world.home / name, host, name if is_place else "", self if is_place else None)
        self.home.mkdir()
        self.world, self.name, self.phase_s = world, name, phase_s
        self.failing = set()
        """The endpoints that it cannot reach."""
        self.latency_ms = 1.0
        self.is_cut_off = False
        """From the monitor."""
        self.hangs = False

    @property
    def ahead_s(self):
        """By how much its wall clock is wrong."""
        return self.host.ahead_s

    @ahead_s.setter
    def ahead_s(self, seconds):
        self.host.ahead_s = seconds

    def write(self, *endpoints, **fields):
        super().write(*endpoints, **{"interval": 10} | fields)

    def start(self):
        self.stop()
        super().start(may_write=True)
        reading = [one.az for one in self.fleet.endpoints if len(one.steps) == 1 and one.interval_s > WITHIN_S]
        self._repeats = Repeats(reading)
        self.reporter = self.mode.reporter if self.link else self.mode.own.reporter

    def send(self, report):
        monitor = self.world.monitor
        if self.is_cut_off or monitor.watch is None:
            raise Unheard("cannot be reached")
        try:
            return monitor.mode.inbox.receive(unpacked(packed(report), is_gzipped=True))
        except (NotJudging, NameTaken):
            raise Unheard("refuses the reports") from None

    def step(self):
        if self.watch is not None and not self.hangs:
            # Its worker reports after the look, so that a vote does not wait for a whole step.
            self.host.hanging.add("reporter")
            super().step(self._probes())
            self.reporter.report()

    def _probes(self):
        world, sent_s = self.world, self.host.now_s() - 0.1
        since_s = world.elapsed_s - self.phase_s
        due = {one.az: {} for one in self.fleet.endpoints if since_s % one.interval_s < world.step_s}
        due = {name: {"repeat": True} for name, _ in self._repeats.due(self.host.now_s())} | due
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

    def lose_power(self):
        """It sends no last report, and its next start has another boot clock."""
        was_cut_off, self.is_cut_off = self.is_cut_off, True
        self.close()
        self.is_cut_off, self.host.booted = was_cut_off, self.world.now


class World:
    """The places probe ``web`` and ``api`` every 10 s, each at another moment. Nothing runs before :meth:`start`."""

    def __init__(self, home, names="abc", step_s=2):
        self.home, self.step_s = home, step_s
        self.began = yesterday()
        self.elapsed_s = 0
        self.down = set()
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
        self.down, told = set(down), []
        for _ in range(seconds // self.step_s):
            self.elapsed_s += self.step_s
            for host in self.hosts:
                host.step()
                told += [(host.name, notice) for message in host.take("program") for notice in message.notices]
        self.latest = [notice for _, notice in told]
        return [f"{name}: {one.alarm} {one.state}".removeprefix("monitor: ") for name, one in told]

    def uptime(self, endpoint="web"):
        """The seconds watched, and those lost, in the monitor's history."""
        query = "SELECT total(watched_s), total(lost_s) FROM uptime WHERE zone = ?"
        return select(self.monitor.records / "series.sqlite", query, endpoint)[0]

    def outages(self, endpoint="web"):
        """The begin and the end of each in the monitor's history, in seconds since the start."""
        incidents = [one for one in read_alarms(self.monitor.records, endpoint) if one.topic == "availability"]
        return sorted((one.began - self.began, one.ended and one.ended - self.began) for one in incidents)

    def shown(self):
        """What the dashboard knows of each place."""
        return {place.name: place for place in read_places(self.monitor.records).places}

    def delivered(self):
        """How many slices of each place the monitor has."""
        return Counter(place for (place,) in select(self.monitor.mode.journal.path, "SELECT place FROM slices"))

    def close(self):
        for host in reversed(self.hosts):
            host.stop()
