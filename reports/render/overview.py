"""The timeline with which a report opens: the faults, the load, the wrong operations, the leaders and the logs."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator

from blackstart._shared.phrases import capitalised, counted, latency, seconds
from blackstart.history import NEVER_NS
from blackstart.system import Chart
from reports.judges.checkers.application_writes import NAME as JOURNEY
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.expectations import STEADY_STATE
from reports.judges.metrics import SLOW_S
from reports.judges.pressure import HostPressure
from reports.judges.words import wording
from reports.judges.words.first_violation import Violation, circumstances
from reports.render import healing, lanes, logs
from reports.render.charts import Axis, nice_ceiling
from reports.render.lanes import Key, Lane, Remark, Timeline, packed
from reports.render.run import ReportedRun
from reports.rundir import CheckResult, FaultRecord
from reports.rundir.events import is_a
from reports.rundir.vocabulary.game_days import LeaderEvent, ProbeEvent

KIND_NAMES = {"bit-rot": "Disk corruption"}
COLUMNS_MAX = 120
FAULT_LANES_MAX = 4
FAULT_KINDS_MAX = 6
LEADER_LANES_MAX = 3
ALARM_LANES_MAX = 4
SERIES_MAX = 6
COLOURS = 8
"""How many leaders the style sheet tells apart."""
OF_OPERATIONS = ("linearizability", "eventual_reads", "transactions", "consistency")
"""The checks whose findings are wrong answers."""

Term = tuple[float, str]
"""Since when a node leads. Its name is empty while none does."""


def overview(run: ReportedRun, *, with_logs: bool) -> Timeline:
    return _Overview(run).timeline(with_logs=with_logs)


def line_chart(run: ReportedRun, chart: Chart) -> Timeline:
    """A playbook's or a system's own chart, below the faults."""
    return _Overview(run).line_chart(chart)


def plot_of(chart: Chart, axis: Axis) -> tuple[Lane, list[Key]]:
    """The lane with a chart's lines, and their keys."""
    names = list(chart.series)[:SERIES_MAX]
    shapes, scale = lanes.lines(axis, [chart.series[name] for name in names], logarithmic=chart.logarithmic)
    keys = [Key(f"series-{number}", name) for number, name in enumerate(names)]
    note = "" if shapes else "no data"
    return Lane(chart.title, "tall", shapes=shapes, note=note, levels=scale.levels(chart.unit)), keys


class _Overview:
    def __init__(self, run: ReportedRun) -> None:
        self._run = run
        self._verdict = run.verdict
        self._violation = run.violation
        self._axis = self._axis_with_violation()
        self._step_s = math.ceil((self._axis.end_s - self._axis.begin_s) / COLUMNS_MAX)
        self._keys: list[Key] = []

    def _axis_with_violation(self) -> Axis:
        """A loss may show only in the final reads, after the load."""
        axis = self._run.axis
        if self._violation is None or self._violation.at_s is None:
            return axis
        shown_s = self._violation.missing_s or self._violation.at_s
        return Axis(axis.begin_s, max(axis.end_s, math.ceil(shown_s) + 1))

    def timeline(self, *, with_logs: bool) -> Timeline:
        wrong = [*self._findings(), *self._probes()]
        rows = [*self._faults(), *healing.pod_lanes(self._verdict, self._axis), *self._load(), *wrong]
        if not wrong:
            rows += self._longest_wait()
        rows += [*self._alarms(), *self._busy_host(), *self._leaders()]
        remarks = self._remarks() if with_logs else []
        if remarks:
            rows.append(Lane("Unusual log lines", bars=lanes.numbered(self._axis, remarks)))
        return Timeline(rows, lanes.ticks(self._axis), self._shades(), self._keys, remarks, axis=self._axis)

    def line_chart(self, chart: Chart) -> Timeline:
        axis = self._axis
        if chart.across:
            positions = [
                0.0,
                *(position for points in list(chart.series.values())[:SERIES_MAX] for position, _ in points),
            ]
            axis = Axis(min(positions), nice_ceiling(max(positions)))
        plot, keys = plot_of(chart, axis)
        if chart.across:
            return Timeline([plot], lanes.number_ticks(axis), keys=keys, title=chart.title, across=chart.across)
        return Timeline([*self._faults(), plot], lanes.ticks(axis), self._shades(), keys, title=chart.title, axis=axis)

    def _shades(self) -> list[lanes.Bar]:
        return [self._fault_bar(fault, "shade") for fault in self._run.injected]

    def _fault_bar(self, fault: FaultRecord, kind: str, label: str = "") -> lanes.Bar:
        return lanes.bar(self._axis, kind, fault.injected_s or 0.0, fault.healed_s, label)

    def _faults(self) -> Iterator[Lane]:
        """Of many faults, only those around the violation keep lanes of their own."""
        faults = self._run.injected
        own = faults
        if len(faults) > FAULT_LANES_MAX:
            own = self._around_violation()
        effects = [wording.fault_in_words(fault, self._run.plan) for fault in own]
        for fault, effect in zip(own, effects, strict=True):
            name, label = effect, fault.name
            if effects.count(effect) > 1:  # only their names tell them apart
                name, label = fault.name, effect
            yield from packed(capitalised(name, fault.targets), "fault", [self._fault_bar(fault, "fault", label)])
        others = [fault for fault in faults if fault not in own]
        kinds = list(dict.fromkeys(fault.kind for fault in others))
        if not own and len(kinds) <= FAULT_KINDS_MAX:
            for kind in kinds:
                yield from self._faults_of_kind(kind)
        elif others:
            bars = [self._fault_bar(fault, "fault", fault.name) for fault in others]
            yield from packed(counted(len(others), "more fault" if own else "fault"), "fault", bars)

    def _around_violation(self) -> list[FaultRecord]:
        if self._violation is None:
            return []
        return list(circumstances(self._violation, self._verdict).faults[: FAULT_LANES_MAX - 1])

    def _faults_of_kind(self, kind: str) -> list[Lane]:
        """The lane says what was done, and each bar where."""
        bars = []
        for fault in self._run.injected:
            if fault.kind == kind:
                place = wording.place_in(self._run.plan, fault.targets)
                bars.append(self._fault_bar(fault, "fault", place)._replace(tip=f"{fault.name} ({place})"))
        return packed(KIND_NAMES.get(kind, kind.capitalize()), "fault", bars, counted(len(bars), "fault"))

    def _load(self) -> Iterator[Lane]:
        counts: dict[str, Counter[float]] = {kind: Counter() for kind in ("good", "slow", "failed", "skipped")}
        for at_s, second in enumerate(self._run.seconds):
            column = self._column_of(at_s)
            counts["good"][column] += second.prompt
            counts["slow"][column] += second.good - second.prompt
            counts["failed"][column] += second.failed + second.unknown
            counts["skipped"][column] += second.skipped
        shapes = lanes.columns(self._axis, self._step_s, counts)
        if not shapes:
            return
        words = {
            "good": "answered",
            "slow": f"answered after more than {latency(1000 * SLOW_S)}",
            "failed": "failed",
            "skipped": "not sent",
        }
        self._keys += [Key(shape.kind, words[shape.kind]) for shape in shapes]
        most = max(second.sent + second.skipped for second in self._run.seconds)
        name = f"{self._run.noun.capitalize()}s"
        if self._run.verdict.load.of_locustfile:
            name += ", with Locust's"
        yield Lane(name, "plot", shapes=shapes, note=f"up to {most:,} due in a second")

    def _column_of(self, at_s: float) -> float:
        return at_s - (at_s - self._axis.begin_s) % self._step_s

    def _findings(self) -> Iterator[Lane]:
        """A lane for each check that has found lost or wrong operations, even if an excuse covers them."""
        for check in self._verdict.checks:
            if not check.found_at or check.result == "unknown":
                continue
            counts: Counter[float] = Counter()
            for at_s, count in check.found_at:
                counts[self._column_of(at_s)] += count
            name, note = _described(check)
            if counts.total() < check.found:
                note = f"only {counts.total():,} are drawn"
            yield Lane(name, "plot wrong", shapes=lanes.columns(self._axis, self._step_s, {"lost": counts}), note=note)
            if self._violation is not None and self._violation.check == check.name:
                yield from self._first_loss(self._violation)

    def _first_loss(self, violation: Violation) -> Iterator[Lane]:
        if violation.at_s is None or violation.missing_s is None:
            return
        bars = [
            lanes.bar(self._axis, "present", violation.at_s, violation.last_seen_s or violation.at_s, ""),
            lanes.bar(self._axis, "missing", violation.missing_s, None, "missing"),
            lanes.mark(self._axis, "present", violation.at_s, "✓"),
        ]
        self._keys.append(Key("present", "acknowledged"))
        yield Lane("The first lost write", "wrong", bars)

    def _probes(self) -> Iterator[Lane]:
        """When the probes that failed or stayed undecided were not met."""
        unmet = [result.name for result in self._verdict.expect if result.result in ("failed", "unknown")]
        marks: defaultdict[str, list[lanes.Bar]] = defaultdict(list)
        for event in self._run.evidence.events:
            if not is_a(event, ProbeEvent) or event.get("ok"):
                continue
            if any(name.startswith(f"{STEADY_STATE}{event['name']} (") for name in unmet):
                marks[event["name"]].append(lanes.mark(self._axis, "missing", event["t"], "✗"))
        for name, bars in marks.items():
            yield Lane(f"Probe “{name}” not met", "wrong", bars)

    def _longest_wait(self) -> Iterator[Lane]:
        """A request that hangs is only one among many in the load's lane."""
        start_ns, end_ns = self._run.evidence.start_ns, self._run.evidence.start_ns + self._axis.end_s * 1e9
        load = self._run.evidence.load
        slowest = max(load, key=lambda request: min(request.answered_ns, end_ns) - request.invoked_ns, default=None)
        if slowest is None:
            return
        begin_s = (slowest.invoked_ns - start_ns) / 1e9
        end_s = (min(slowest.answered_ns, end_ns) - start_ns) / 1e9
        if 1000 * (end_s - begin_s) < wording.STALL_MS:
            return
        outcome = f"waited {seconds(end_s - begin_s)}"
        if slowest.answered_ns == NEVER_NS:
            outcome = "never answered"
        note = f"{slowest.key}: {outcome}" if self._run.has_routes else outcome
        bars = [lanes.bar(self._axis, "slow", begin_s, end_s, outcome)]
        yield Lane(f"The slowest {self._run.noun}", bars=bars, note=note)

    def _alarms(self) -> Iterator[Lane]:
        bars: defaultdict[str, list[lanes.Bar]] = defaultdict(list)
        for alarm in self._verdict.alarms:
            bars[alarm.name].append(lanes.bar(self._axis, "alarm", alarm.fired_s, alarm.cleared_s, "firing"))
        if len(bars) > ALARM_LANES_MAX:
            named = [bar._replace(label=name) for name, of_alarm in bars.items() for bar in of_alarm]
            yield from packed(counted(len(bars), "alarm"), "", named)
            return
        for name, of_alarm in bars.items():
            yield Lane(f"Alarm {name}", bars=of_alarm)

    def _busy_host(self) -> Iterator[Lane]:
        if periods := HostPressure(self._run.evidence.host).periods():
            bars = [lanes.bar(self._axis, "busy", begin_s, end_s, "busy") for begin_s, end_s in periods]
            yield Lane("Other work on the machine", bars=bars)

    def _leaders(self) -> Iterator[Lane]:
        terms = self._terms()
        colours: dict[str, str] = {}
        shown = self._groups_to_show(terms)
        for group in shown:
            ends_s = [*(since_s for since_s, _ in terms[group][1:]), None]
            bars = []
            for (since_s, node), end_s in zip(terms[group], ends_s, strict=True):
                if not node:
                    bars.append(lanes.bar(self._axis, "nobody", since_s, end_s, "no leader"))
                    continue
                colour = colours.setdefault(node, f"leader-{len(colours) % COLOURS}")
                bars.append(lanes.bar(self._axis, colour, since_s, end_s, node))
            note = ""
            if group == shown[-1] and len(terms) > len(shown):
                note = f"({len(shown)} of {len(terms)} shown)"
            yield Lane(f"Leader of {group}", "leader", [bar for bar in bars if bar.width], note=note)
        self._keys += [Key(colour, node) for node, colour in colours.items()]

    def _terms(self) -> dict[str, list[Term]]:
        terms: dict[str, list[Term]] = {}
        for event in self._run.evidence.events:
            if is_a(event, LeaderEvent):
                group = self._run.evidence.system.group_name(str(event.get("group")))
                terms.setdefault(group, []).append((event["t"], event.get("node") or ""))
        return terms

    def _groups_to_show(self, terms: dict[str, list[Term]]) -> list[str]:
        """That of the violation, and then those whose leader changed most often."""
        violation, affected = self._violation, None
        if violation is not None and violation.key:
            affected = self._run.evidence.system.partition_of(violation.table, violation.key, violation.at_s or 0.0)
        return sorted(terms, key=lambda group: (group != affected, -len(terms[group]), group))[:LEADER_LANES_MAX]

    def _remarks(self) -> list[Remark]:
        moments_s: list[float | None] = []
        for fault in circumstances(self._violation, self._verdict).faults:
            moments_s += [fault.injected_s, fault.healed_s]
        if self._violation is not None:
            moments_s.append(self._violation.missing_s or self._violation.at_s)
        known_s = [at_s for at_s in moments_s if at_s is not None]
        return logs.remarks(self._run.unusual_lines, known_s or [self._axis.end_s - logs.AFTER_S])


def _described(check: CheckResult) -> tuple[str, str]:
    """The name of a check's lane, and what the time of a finding is."""
    count = max(check.found, sum(count for _, count in check.found_at))
    if check.name == "durability":
        return counted(count, "lost write"), "by when they were acknowledged"
    if check.name == JOURNEY:
        return capitalised(fates_in_words(check.counts)), "by when they were acknowledged"
    if check.name in OF_OPERATIONS:
        return counted(count, "wrong answer"), "by when they were given"
    return counted(count, "finding"), f"of the check {check.name}"
