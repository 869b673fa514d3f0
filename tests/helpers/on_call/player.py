"""Plays a scenario on a whole monitor and its places, and records what can be seen from outside."""

import math
import re
import tempfile
from bisect import bisect_left
from collections import defaultdict
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from random import Random

from canaries.history.actions import Action, record_action
from canaries.history.incidents import read_alarms
from canaries.history.series import select
from canaries.history.silences import set_silence
from canaries.model.counts import Counts, Labels
from canaries.notify.wording import Wording
from canaries.places.inbox import NameTaken, NotJudging
from canaries.places.report import packed, unpacked
from canaries.places.reporter import Unheard
from tests.helpers.alarms.station import Station, VirtualHost, probe_of
from tests.helpers.on_call.record import Acknowledgement, Alarm, Heard, Record, Row, Sample
from tests.helpers.on_call.scenario import ABSENCES, FAILING, FINDINGS, MONITOR, TROUBLES

MEMORY = Path("/dev/shm")
CONDITIONS = {"lost": "data-lost", "expiring": "certificate-expires"}
HANG_S = 3.0
MOMENT = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d")


def play(scenario):
    with tempfile.TemporaryDirectory(prefix="on-call-", dir=MEMORY if MEMORY.is_dir() else None) as home:
        return _Stage(scenario, Path(home)).play()


class _Stage:
    def __init__(self, scenario, home):
        self.scenario, self.home, self.at = scenario, home, 0
        self.record = Record(defaultdict(list), [], [], [], {})
        self.monitor = _Machine(self, MONITOR)
        # The places first, so that a vote does not wait for a whole step.
        self.machines = [*(_Machine(self, place) for place in scenario.places), self.monitor]
        self._changes = sorted({at for span in scenario.spans for at in (span.begin, span.end)} | {scenario.length_s})
        self.troubles = {name: scenario.during((*TROUBLES, "idle"), name) for name in scenario.subjects}
        self.holding = []

    def play(self):
        with ExitStack() as stack:
            for machine in self.machines:
                stack.callback(machine.close)
            while self.at <= self.scenario.length_s:
                self._step()
                self._advance(self._step_s())
            self.monitor.stop()
            self.keep_history()
            query = "SELECT zone, total(lost_s) FROM uptime GROUP BY 1"
            self.record.lost_s.update(select(self.monitor.records / "series.sqlite", query))
        for samples in self.record.samples.values():
            samples.sort()
        return self.record

    def _step(self):
        self.holding = [span for span in self.scenario.spans if span.begin <= self.at < span.end]
        for span in self.holding:
            if span.begin == self.at:
                self._act(span)
        for machine in reversed(self.machines):
            machine.prepare()
        for machine in self.machines:
            machine.look()
            self.record.heard.extend(self._heard(machine, one) for one in machine.delivered)
            machine.delivered.clear()

    def _advance(self, step_s):
        if self.scenario.places and step_s == 10:  # a place has no vote after 10 s without a report
            self.at, step_s = self.at + 5, 5
            for machine in self.machines:
                machine.report()
        self.at += step_s

    def _step_s(self):
        """A real monitor looks four times a second. This one looks often only when something may be due."""
        at, index = self.at, bisect_left(self._changes, self.at + 0.01)
        since_s = at - (self._changes[index - 1] if index else 0)
        until_s = (self._changes[index] if index < len(self._changes) else math.inf) - at
        if all(machine.is_away for machine in self.machines):
            return math.ceil(until_s / 5) * 5
        if since_s < 45 or until_s < 10:
            return 5
        has_told = self.record.heard and at - self.record.heard[-1].at < 60
        is_partial = any(span.what == "partial" for span in self.holding)
        routes = [(span, self.scenario.subjects[span.target]) for span in self.holding if span.target in self.troubles]
        if any(at - span.begin < 4 * one.every_s + 40 for span, one in routes if one.kind == "route"):
            return 10
        if self.scenario.places or since_s < 130 or 270 < since_s < 340 or has_told or until_s < 50:
            return 10
        longest_s = 30 if since_s < 400 or is_partial else 60 if self.holding else 150
        return min(longest_s, int(until_s - 20) // 10 * 10)

    def _act(self, span):
        wall = self.scenario.epoch + self.at + self.scenario.ahead_s(MONITOR, self.at)
        if span.what == "silence":
            set_silence(self.monitor.out, span.target, wall, wall + span.end - span.begin, "known")
        if span.what == "acknowledge" and not self.scenario.at((*ABSENCES, "full"), MONITOR, self.at):
            own = [one for one in self.record.heard if (one.sender, one.receiver) == (MONITOR, span.target)]
            for page in [one for one in own if one.is_page][-1:]:
                record_action(self.monitor.records, Action(wall, "on call", "acknowledge", page.incident))
                self.record.acknowledgements.append(Acknowledgement(self.at, page.incident))

    def trouble_of(self, name, at, number):
        """What befalls a subject's probe or request of that number."""
        spans = [span for span in self.troubles[name] if span.begin <= at < span.end and span.what not in FINDINGS]
        spans = [span for span in spans if span.what != "partial" or number % span.amount == 0]
        return min(spans, key=lambda span: (span.what != "idle", span.what == "slow"), default=None)

    def keep_history(self):
        rows = [
            Row(one.name, one.endpoint, one.topic, self._time(one.began), self._time(one.ended), one.incident)
            for one in read_alarms(self.monitor.records)
        ]
        self.record.histories.append((self.at, rows))

    def _time(self, unix):
        return unix and round(unix - self.scenario.epoch, 2)

    def _heard(self, machine, delivered):
        message = delivered.message
        alarms = tuple(
            Alarm(
                one.alarm,
                one.state,
                one.id,
                one.subject,
                one.incident,
                one.severity,
                self._time(one.began),
                self._time(one.ended),
            )
            for one in message.notices
        )
        heard = Heard(self.at, machine.name, delivered.receiver, alarms)
        if message.news is None:
            return heard._replace(text=" ".join(one.why for one in message.notices))
        text = Wording(message).versions()[0]
        since = datetime.fromisoformat(f"{MOMENT.search(text.splitlines()[1])[0]}Z")
        return heard._replace(
            news=message.news,
            keys=message.keys,
            also_failing=message.seen.failing,
            unverified=message.unverified,
            since=self._time(since.timestamp()),
            text=text,
        )


class _Machine(Station):
    def __init__(self, stage, name):
        scenario, is_place = stage.scenario, name != MONITOR
        random = Random(f"{scenario.seed} {name}")
        host = VirtualHost(lambda: scenario.epoch + stage.at, booted=scenario.epoch - random.randrange(100, 100_000))
        super().__init__(stage.home / name, host, name if is_place else "", self if is_place else None)
        self.home.mkdir()
        self.stage, self.scenario, self.name = stage, scenario, name
        self.receivers = [_entry_of(receiver) for receiver in scenario.receivers]
        self.is_away = False
        self._phases_s = {subject: round(random.uniform(0, 10), 2) for subject in scenario.subjects}
        self._written, self._probed_until, self._under_way, self._findings = None, 0.0, [], {}

    def _holding(self, *whats):
        return [span for span in self.stage.holding if span.what in whats and span.target == self.name]

    def prepare(self):
        """Bring the machine and its files to the present."""
        holding, absences = self.stage.holding, self._holding(*ABSENCES)
        self.host.ahead_s = sum(span.amount for span in self._holding("ahead"))
        self.host.is_full = bool(self._holding("full"))
        self.host.hanging = {span.target for span in holding if span.what == "stuck"} | {"reporter"}
        self.unreachable = {span.target for span in holding if span.what == "unreachable"}
        if absences:
            if not self.is_away:
                self._leave(absences[0].what)
            return
        fields, written = self._fields(), self._written
        if fields != written:
            self._written = fields
            self.write(**fields)
        if self.is_away:
            self.is_away, self._probed_until = False, self.stage.at
        if self.watch is None:
            self.start(may_write=True)
            self._findings = {}
            self.traffic |= dict.fromkeys(self.scenario.named("source"), self._count)
        elif fields != written:
            self.reload()

    def _leave(self, how):
        if self.watch is None:
            return
        self.look()
        self.is_away, self._under_way = True, []
        if how != "asleep":
            self.stop() if how == "stopped" else self.kill()
        if self.name == MONITOR:
            self.stage.keep_history()
        if how == "rebooted":
            self.host.booted = self.host.clock()

    def _fields(self):
        scenario, holding = self.scenario, self.stage.holding
        removed = {span.target for span in holding if span.what == "removed"}
        probes = self.link is not None or not scenario.places
        subjects = [one for one in scenario.subjects.values() if one.name not in removed]
        fields = {"endpoints": [self._endpoint(one) for one in subjects if one.kind == "endpoint" and probes]}
        if self.link is None:
            jobs = scenario.named("job")
            fields["endpoints"] += [{"job": name, "secret": f"0123456789abcdef{name}", "period": "1d"} for name in jobs]
            fields["sources"] = [_source(one) for one in subjects if one.kind == "source"]
            fields["maintenance"] = self._maintenance()
            fields["interval"] = self._holding("refused") and "soon"
            expected = [{"name": place, "token": f"token-of-{place}-0123456789"} for place in scenario.places]
            fields["places"] = expected and {"expected": expected}
        return {name: value for name, value in fields.items() if value}

    def _endpoint(self, subject):
        fields = {"group": subject.group}
        if subject.service:
            fields["service"] = subject.service
        if subject.severity != "critical":
            fields["labels"] = {"severity": subject.severity}
        if self.scenario.during("slow", subject.name):
            fields["latency"] = "500ms"
        if subject.is_database:
            return {"name": subject.name, "client": "redis", "host": "127.0.0.1", "settings": {"port": 9}, **fields}
        return {"name": subject.name, "http": f"https://127.0.0.1:9/{subject.name}", **fields}

    def _maintenance(self):
        planned = defaultdict(list)
        for span in (span for span in self.stage.holding if span.what == "maintenance"):
            start = datetime.fromtimestamp(self.scenario.epoch + span.begin, UTC)
            planned[f"{start:%Y-%m-%d %H:%M:%S}", f"{span.end - span.begin}s"].append(span.target)
        return [{"endpoints": names, "start": start, "duration": length} for (start, length), names in planned.items()]

    def look(self):
        if self.is_away:
            return
        self._report_findings()
        self.step(self._probes())
        self.report()

    def report(self):
        """A monitor with places and with jobs of its own reports to itself."""
        place = self.mode if self.link else getattr(self.mode, "own", None)
        if place is not None and not self.is_away:
            place.reporter.report()

    def send(self, report):
        monitor = self.stage.monitor
        if self._holding("cut") or monitor.watch is None:
            raise Unheard("cannot be reached")
        try:
            return monitor.mode.inbox.receive(unpacked(packed(report), is_gzipped=True))
        except (NotJudging, NameTaken):
            raise Unheard("refuses the reports") from None

    def _report_findings(self):
        probed = {one.az for one in self.fleet.endpoints}
        for span in self.scenario.during(FINDINGS):
            key = span.target, CONDITIONS[span.what]
            why = next((one.error for one in self.scenario.at(span.what, span.target, self.stage.at)), "")
            if span.target not in probed:
                self._findings.pop(key, None)
            elif self._findings.get(key) != why:
                self._findings[key] = why
                self.fleet.events.append({"event": "condition", "endpoint": key[0], "kind": key[1], "why": why})

    def _probes(self):
        """Those that have ended since the last look."""
        at, since = self.stage.at, self._probed_until
        self._probed_until = at
        for endpoint in self.fleet.endpoints:
            phase_s, interval_s = self._phases_s[endpoint.az], endpoint.interval_s
            for number in range(math.ceil((since - phase_s) / interval_s), math.ceil((at - phase_s) / interval_s)):
                self._under_way.append(self._round(endpoint, phase_s + number * interval_s, number))
        self._under_way.sort(key=lambda pair: pair[0])
        ended = [probes for end, probes in self._under_way if end <= at]
        del self._under_way[: len(ended)]
        return [probe for probes in ended for probe in probes]

    def _round(self, endpoint, sent, number):
        """Its end, and its probes."""
        name = endpoint.az
        span = self.stage.trouble_of(name, sent, number)
        if self.link is not None:
            span = next(iter(self.scenario.at("blind", self.name, sent)), span)
        what = span and span.what
        is_good, ms = what in (None, "slow"), {"hanging": 1000 * HANG_S, "slow": 900.0}.get(what, 1.0)
        self.stage.record.samples[name].append(Sample(sent, is_good, self.name))
        boot_s = self.scenario.epoch + sent - self.host.booted
        error = {} if is_good else {"error": span.error}
        return sent + ms / 1000, [probe_of(name, boot_s, is_good, ms, op, **error) for op, _ in endpoint.steps]

    def _count(self, reading):
        counts, zero = Counts(), self.host.booted - self.scenario.epoch
        begin, end = reading.begin_s + zero, reading.end_s + zero
        for name in self.scenario.named("route"):
            every_s, samples = self.scenario.subjects[name].every_s, self.stage.record.samples[name]
            numbers = range(math.ceil(begin / every_s), math.ceil(end / every_s))
            if numbers and not any(span.touches(begin, end) for span in self.stage.troubles[name]):
                counts.add(Labels(route=name), "ok", len(numbers))
                samples += {Sample(number * every_s, True, self.name) for number in (numbers[0], numbers[-1])}
                continue
            for number in numbers:
                span = self.stage.trouble_of(name, number * every_s, number)
                if span is None or span.what in FAILING:
                    counts.add(Labels(route=name), "server_error" if span else "ok")
                    samples.append(Sample(number * every_s, span is None, self.name))
        return counts


def _source(subject):
    service = {"service": subject.service} if subject.service else {}
    return {"name": subject.name, "access-log": "access.log", **service}


def _entry_of(receiver):
    entry = {"name": receiver.name, "webhook": f"http://127.0.0.1:9/{receiver.name}", "match": dict(receiver.match)}
    if receiver.is_person:
        entry["format"] = "slack"
    if receiver.remind_s:
        entry["remind"] = f"{receiver.remind_s}s"
    return entry
