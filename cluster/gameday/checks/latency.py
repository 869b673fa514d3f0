"""The lesson of predictable latency [P22 §7]: latency stays low as the rate rises, until the cluster is saturated.

Each second of a surge with ``to-saturation`` is one step of a curve. The cluster is *saturated* from the second on
after which it never again served nine tenths of what was due, promptly. Up to half of that throughput, a step's median
and 99th percentile must stay within bounds. Latency counts from when a request was due.

A small machine runs out of CPU long before that: ever larger batches then raise the throughput, and the latency with
it. In that last stretch a high median may be the machine's, so it is untested; stalls and the 99th percentile still
count.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from blackstart._shared.phrases import latency
from blackstart.excuses import Excuse
from reports.judges.checkers.evidence import Check, History, conclude
from reports.judges.metrics import Second, fault_records, load_operations, percentile, read_load_statistics, timeline
from reports.judges.pressure import HostPressure
from reports.rundir import CheckResult, Finding, Operation, RunDir, read_events
from reports.rundir.host import HostSample, read_host_samples

NAME = "latency"
KEEPING_UP_SHARE = 0.9
SATURATED_STEPS_MIN = 2
JUDGED_SHARE = 0.5
JUDGED_STEPS_MIN = 3
ALL_CPU_SHARE = 0.95
MEDIAN_MAX_MS, P99_MAX_MS = 25.0, 150.0


class RateStep(NamedTuple):
    """One second of a rising rate."""

    second: int
    served: int
    median_ms: float
    p99_ms: float
    kept_up: bool
    unsent: int


class Curve(NamedTuple):
    """The steps of one surge: those below saturation, and those from there on."""

    name: str
    below: list[RateStep]
    saturated: list[RateStep]
    out_of_cpu_s: float
    """From then until saturation, the run has used all of its machine's CPU; infinite if it had some to spare."""

    @property
    def throughput(self) -> int:
        """The most that was served in a second before saturation."""
        return max((step.served for step in self.below), default=0)

    @property
    def judged(self) -> list[RateStep]:
        """The steps before the first that served more than :data:`JUDGED_SHARE` of the throughput."""
        beyond = [at for at, step in enumerate(self.below) if step.served > JUDGED_SHARE * self.throughput]
        return self.below[: min(beyond, default=0)]

    @property
    def with_spare_cpu(self) -> list[RateStep]:
        """The judged steps whose median counts too."""
        return [step for step in self.judged if step.second + 1 <= self.out_of_cpu_s]

    def is_slow(self, step: RateStep) -> bool:
        if not step.kept_up or step.p99_ms > P99_MAX_MS:
            return True
        return step.median_ms > MEDIAN_MAX_MS and step in self.with_spare_cpu

    @property
    def untested(self) -> list[RateStep]:
        """The judged steps in which only the median was too high, while the machine was out of CPU."""
        return [step for step in self.judged if step.median_ms > MEDIAN_MAX_MS and not self.is_slow(step)]


def check(run: RunDir, history: History) -> CheckResult:
    measured = curves(run, load_operations(history.operations), history.start_ns)
    if not measured:
        return CheckResult(name=NAME, result="unknown", why="no surge with 'to-saturation' was played")
    pressure = HostPressure(read_host_samples(run.host))
    doubts = [doubt for curve in measured if (doubt := _doubt(curve))]
    findings: list[Finding] = []
    excused = []
    for curve in measured:
        for step in filter(curve.is_slow, curve.judged):
            what = (
                f"{curve.name} had a median of {latency(step.median_ms)} and a p99 of {latency(step.p99_ms)} at "
                f"{step.served:,} requests a second, though it reached {curve.throughput:,}"
            )
            if pressure.covers((step.second, step.second + 1)):
                excused.append(Excuse.BUSY_HOST.of(f"{NAME}: {what}"))
            else:
                findings.append({"what": what, "invoked_s": step.second})
    if excused:
        doubts.append("latency was high, but only while the host was busy; run it again on a quiet machine")
    stretches = [_untested_stretch(curve) for curve in measured if curve.untested]
    doubts += [f"{stretch}; play it on a machine with more cores" for stretch in stretches]
    excused = excused[:1] + [Excuse.OUT_OF_CPU.of(f"{NAME}: {stretch}") for stretch in stretches]
    judged = [step for curve in measured for step in curve.judged]
    median_ms = max((step.median_ms for step in judged), default=0.0)
    p99_ms = max((step.p99_ms for step in judged), default=0.0)
    limits = " and ".join(f"{curve.throughput:,}/s with {curve.name}" for curve in measured)
    result = conclude(
        NAME,
        history,
        len(judged),
        findings,
        unsure="; ".join(doubts),
        fine=f"saturated at {limits}; up to half of that, "
        f"the median was at most {latency(median_ms)} and p99 {latency(p99_ms)}",
        bad=lambda _: findings[0]["what"],
    )
    unsent = sum(step.unsent for curve in measured for step in curve.saturated)
    return replace(result, excused=excused, counts={"unsent-at-saturation": unsent})


def curves(run: RunDir, load: Sequence[Operation], start_ns: int) -> list[Curve]:
    """Latency against throughput, for each surge with ``to-saturation`` that was played to its end."""
    ramps = {fault.name for fault in run.read_plan().faults if fault.options.get("to_saturation")}
    *_, unsent = read_load_statistics(run.load, run.start_boot_s)
    seconds = timeline(load, unsent, start_ns)
    samples = read_host_samples(run.host)
    measured = []
    for fault in fault_records(read_events(run.events)[0]):
        if fault.name not in ramps or fault.injected_s is None or fault.healed_s is None:
            continue
        whole_seconds = range(math.ceil(fault.injected_s), min(math.floor(fault.healed_s), len(seconds)))
        steps = [_step(second, seconds[second]) for second in whole_seconds]
        end = max((at + 1 for at, step in enumerate(steps) if step.kept_up), default=0)
        out_of_cpu_s = _out_of_cpu_since(samples, whole_seconds.start + end)
        measured.append(Curve(fault.name, steps[:end], steps[end:], out_of_cpu_s))
    return measured


def _out_of_cpu_since(samples: Sequence[HostSample], saturated_s: float) -> float:
    since_s = math.inf
    for sample in samples:
        is_out_of_cpu = sample.own + sample.unattributed >= ALL_CPU_SHARE
        since_s = min(since_s, sample.begin_s) if is_out_of_cpu else math.inf
        if sample.end_s >= saturated_s:
            return since_s
    return math.inf  # the samples end too soon to tell


def _step(at: int, second: Second) -> RateStep:
    due = second.sent + second.skipped
    # A request without an answer is slower than all others.
    latencies_ms = second.latencies_ms + [math.inf] * (second.sent - len(second.latencies_ms))
    median_ms, p99_ms = (percentile(latencies_ms, share) or math.inf for share in (0.5, 0.99))
    kept_up = due > 0 and second.prompt >= KEEPING_UP_SHARE * due
    return RateStep(at, second.good, median_ms, p99_ms, kept_up, second.skipped)


def _untested_stretch(curve: Curve) -> str:
    served = min(step.served for step in curve.untested)
    median_ms = max(step.median_ms for step in curve.untested)
    return (
        f"from {served:,} requests a second on, {curve.name} had a median of up to {latency(median_ms)}, "
        "but the machine was out of CPU"
    )


def _doubt(curve: Curve) -> str:
    if len(curve.saturated) < SATURATED_STEPS_MIN:
        return f"{curve.name} did not saturate the cluster: raise its rate"
    if len(curve.with_spare_cpu) < JUDGED_STEPS_MIN:
        return f"{curve.name} saturated the cluster too soon: lower its rate"
    return ""


CHECK = Check(
    check,
    title="Latency is predictable below saturation",
    meaning=f"Up to half the throughput at saturation, each second's median was at most {MEDIAN_MAX_MS:g} ms, "
    f"and its 99th percentile at most {P99_MAX_MS:g} ms.",
    failure="latency was high far below saturation",
)
