"""One machine with a whole monitor or place, on virtual time. Only its canaries, sources and receivers are made up."""

import json
import time
from contextlib import ExitStack
from functools import partial
from types import SimpleNamespace
from typing import NamedTuple

from canaries.commands.canaries import allowed_writers, at_endpoints
from canaries.commands.edits import Edits, NotifyEdits
from canaries.commands.paging import PagingEdits, refuse_lost_pages
from canaries.commands.places import OWN_PLACE, Role
from canaries.commands.request import wanted_by
from canaries.commands.rules import rules_of
from canaries.commands.start import Orders, Outside, started
from canaries.model.counts import Counts, Source
from canaries.model.host import NEVER, Host
from canaries.monitor.lineage import continued
from canaries.monitor.local_fleet import LocalFleet
from canaries.monitor.reloading import Reloader
from canaries.notify.delivery import DeliveryResult, deliver
from canaries.notify.notices import Message
from reports.rundir import Probe

RECEIVERS = [
    {"name": "program", "webhook": "http://127.0.0.1:9/program"},
    {"name": "chat", "webhook": "http://127.0.0.1:9/chat", "format": "slack"},
]
SILENT_CONSOLE = SimpleNamespace(print=lambda *_, **__: None, is_interactive=False)


def url(name, **fields):
    return {"name": name, "http": f"http://127.0.0.1:9/{name}", **fields}


def probe_of(name, sent, good, ms=1.0, op="request", **fields):
    answer = {"outcome": "ok"} if good else {"outcome": "fail", "error": "HTTP 503"}
    return Probe(
        boot=sent, az="here", endpoint=url(name)["http"], endpoint_az=name, op=op, key="", ms=ms, **answer | fields
    )


def yesterday():
    return time.time() // 300 * 300 - 86400


class VirtualWorker:
    def __init__(self, name, step):
        self.name, self.step, self.due_s = name, step, -NEVER
        self.is_stopped = self._is_busy = False

    def wake(self):
        self.due_s = -NEVER

    def catch_up(self, limit_s=0.0):
        if self.is_stopped or self._is_busy:
            return False
        self.due_s, self._is_busy = NEVER, True
        try:
            self.due_s = min(self.step(), self.due_s)
        finally:
            self._is_busy = False
        return True

    def stop(self):
        self.is_stopped = True


class VirtualHost(Host):
    """``clock`` gives the true Unix time. Workers run only in :meth:`work`."""

    def __init__(self, clock, booted=0.0):
        self.clock, self.booted = clock, booted
        self.ahead_s = 0.0
        """By how much its wall clock is wrong."""
        self.is_full = False
        self.hanging = set()
        """The names of the workers that do not return."""
        self._workers = []

    def now_s(self):
        return self.clock() - self.booted

    def wall_s(self):
        return self.clock() + self.ahead_s

    def boot_id(self):
        return str(self.booted)

    def free_bytes(self, directory):
        return 0 if self.is_full else 1 << 40

    def worker(self, name, step):
        self._workers = [*(one for one in self._workers if not one.is_stopped), VirtualWorker(name, step)]
        return self._workers[-1]

    def run_apart(self, name, work, limit_s):
        def once():
            worker.stop()
            work()
            return NEVER

        if name in self.hanging:
            worker = self.worker(name, once)
        else:
            work()

    def work(self):
        """Call the steps that are due, and those that they wake."""
        now_s = self.now_s()
        for _ in range(10):
            due = [one for one in self._workers if one.due_s <= now_s and not one.is_stopped]
            due = [one for one in due if one.name not in self.hanging]
            if not due:
                return
            for worker in due:
                worker.catch_up()
        raise AssertionError(f"these workers never rest: {[one.name for one in due]}")

    def kill(self):
        for worker in self._workers:
            worker.stop()


class MadeUpFleet(LocalFleet):
    """Starts no process. Its probes are those in ``recorded``."""

    def launch(self, launcher):
        self.recorded = []

    def await_ready(self, limit_s):
        pass

    def probes(self):
        self.beat()
        probes, self.recorded = self.recorded, []
        return probes


class MadeUpSource(Source):
    """``traffic`` has a function of each span, by source, which may raise."""

    def __init__(self, traffic, name):
        self._traffic, self._name = traffic, name

    def count(self, span):
        return self._traffic.get(self._name, lambda _: Counts())(span)


class Delivered(NamedTuple):
    at: float
    """The true Unix time."""
    receiver: str
    message: Message


class Station:
    """Unless ``notify_file`` exists at its start, it has the :data:`RECEIVERS`, whose messages go to ``delivered``.

    A place has a ``link`` with a method ``send``.
    """

    def __init__(self, home, host, place="", link=None):
        self.home, self.host, self.place, self.link = home, host, place, link
        self.out, self.file, self.notify_file = home / "runs", home / "watch.yaml", home / "notify.yaml"
        self.receivers = RECEIVERS
        self.unreachable = set()
        """The names of the receivers that take nothing."""
        self.delivered = []
        self.traffic = {}
        self.faults = []
        self.watch = None
        self._open = ExitStack()

    def write(self, *endpoints, **fields):
        if endpoints:
            fields["endpoints"] = [url(entry) if isinstance(entry, str) else entry for entry in endpoints]
        self.file.write_text(json.dumps({"version": 1, **fields}))

    def start(self, rules=None, *, may_write=False):
        self.close()
        orders = self._orders(rules, may_write)
        outside = Outside(
            SILENT_CONSOLE,
            self.home,
            self.host,
            MadeUpFleet,
            self.open_source,
            deliver if self.notify_file.exists() else self._deliver,
            lambda targets: self.faults,
        )
        self._monitor = self._open.enter_context(started(orders, outside))
        self.watch, self.notifier = self._monitor.loop, self._monitor.notifier
        self.run, self.fleet, self.mode = self.watch.canary_run, self.watch.fleet, self.watch.mode
        self.records = self.run.run.canaries
        self.host.work()

    def open_source(self, source, position, routers):
        return MadeUpSource(self.traffic, source.name)

    def _orders(self, rules, may_write):
        if rules:
            (self.home / "rules.yaml").write_text(json.dumps({"version": 1, **rules}))
        is_place = self.link is not None
        stands_alone = "endpoints" not in self.file.read_text()
        read = partial(wanted_by, str(self.file), (), None, {}, is_place=is_place, stands_alone=stands_alone)
        wanted, written = read(), rules_of(rules and str(self.home / "rules.yaml"), None)
        watched = continued(at_endpoints(wanted, keep_table=False, place=self.place), self.out)
        writers_of = partial(allowed_writers, out=self.out, allowed=may_write)
        self.edits = Edits(wanted, watched, written, Reloader(str(self.file)), read, writers_of)
        notify_file = self.notify_file
        if not notify_file.exists() and self.receivers:
            notify_file = self.home / "made-up-receivers.yaml"
            notify_file.write_text(json.dumps({"version": 1, "receivers": self.receivers}))
        self.notify_edits = NotifyEdits(str(notify_file) if notify_file.exists() else None)
        refuse_lost_pages(self.notify_edits.current, self.edits.current, watched)
        self._loads = PagingEdits(self.edits, self.notify_edits).loads
        places = wanted.watchlist.places
        role = Role(self.place or (OWN_PLACE if places else ""), self.link, places)
        return Orders(self.edits, self.notify_edits, role, self.out)

    def _deliver(self, receiver, message):
        if receiver.name in self.unreachable:
            return DeliveryResult(False, "cannot be reached")
        self.delivered.append(Delivered(self.host.clock(), receiver.name, message))
        return DeliveryResult(True, "answered 200")

    def step(self, probes=()):
        """One look at the present time, with the work before and after it."""
        self.fleet.recorded += probes
        self.host.work()
        self._monitor.apply_edits()
        self.watch.look()
        self.host.work()

    def reload(self):
        """Read the files as the monitor does when they have been saved."""
        for reloader, load in self._loads.items():
            for _ in range(2 if reloader.is_possible else 0):
                reloader.look(load)
            self._monitor.apply_edits()
        self.run.judged(self.watch.present)
        self.host.work()

    def stop(self):
        if self.watch is not None:
            self.watch.finish()
        self.close()

    def kill(self):
        """What its workers have yet to write or send is lost."""
        self.host.kill()
        self.close()
        if self.notifier is not None:
            self.notifier._store._disconnect()  # the kernel would close the file

    def close(self):
        self._open.close()
        self.watch = None

    def take(self, receiver):
        """The messages that a receiver has got since the last call."""
        own = [one.message for one in self.delivered if one.receiver == receiver]
        self.delivered = [one for one in self.delivered if one.receiver != receiver]
        return own
