"""The host is evidence: other work on the machine makes a timing failure invalid, and excuses nothing else."""

import msgspec
import pytest

from reports.judges import canaries
from reports.judges.expectations import Measurements, grade
from reports.judges.judge import gather, judge
from reports.judges.pressure import HostPressure
from reports.judges.refusals import Refusals
from reports.render.page import render
from reports.rundir import AlarmRecord, Expectation, FaultRecord, Operation, Plan, Probe, Recovery
from reports.rundir.host import HostSample
from tests.helpers.report_runs import Shape, make_run


def samples(begin, end, *, other=0.0, steal=0.0, unattributed=0.0):
    return [HostSample(t, t + 1, 0.1, other, steal, unattributed) for t in range(begin, end)]


def graded(host, *bad, query="latency"):
    """A continuous probe that does not hold within each of the periods ``bad``."""
    probe = {"event": "probe", "name": "p", "query": query, "mode": "continuous", "when": "during", "value": 1}
    events = [{**probe, "t": t, "ok": ok} for period in bad for t, ok in zip(period, (False, True), strict=True)]
    (result,) = grade(Plan(playbook="p"), Measurements(events=events, pressure=HostPressure(host)))
    return result.result, "of this machine's CPU" in result.why


@pytest.mark.excuse("busy-host")
@pytest.mark.parametrize(
    ("host", "bad", "expected"),
    [
        (samples(10, 20, other=0.6), [(11, 24)], ("unknown", True)),
        (samples(10, 20, other=0.15, steal=0.15), [(11, 24)], ("unknown", True)),
        (samples(10, 20, other=0.6), [(5, 15)], ("failed", True)),
        (samples(10, 20, other=0.6), [(11, 40)], ("failed", True)),
        (samples(10, 20, other=0.6), [(11, 15), (50, 52)], ("failed", True)),
        (samples(10, 12, other=0.6) + samples(30, 40, other=0.6), [(11, 35)], ("failed", True)),
        (samples(10, 20, other=0.6), [(50, 52)], ("failed", False)),
        (samples(10, 20, other=0.2), [(11, 15)], ("failed", False)),
        (samples(10, 20, unattributed=0.9), [(11, 15)], ("failed", False)),
        ([], [(11, 15)], ("failed", False)),
    ],
)
def test_a_probe_of_the_load_is_unknown_only_if_it_failed_under_pressure_throughout(host, bad, expected):
    assert graded(host, *bad) == expected


def test_other_probes_have_the_pressure_named_and_stay_failed():
    assert graded(samples(10, 20, other=0.6), (11, 15), query="redundancy") == ("failed", True)


@pytest.mark.parametrize(("busy", "result"), [((9, 11), "failed"), ((40, 47), "unknown")])
def test_time_without_writes_is_held_against_the_host_when_writes_stopped(busy, result):
    measured = Measurements(
        faults=[FaultRecord(name="f", kind="pause", injected_s=10, healed_s=50)],
        recovery=[Recovery(fault="f", writes_stopped_s=5)],
        pressure=HostPressure(samples(*busy, other=0.6)),
        write_gaps=[(10, 11), (40, 45), (60, 70)],
    )
    assert grade(Plan(playbook="p", expect={"recovery": {"writes": 2}}), measured)[0].result == result


def test_lost_data_is_a_failure_whatever_the_host_did_and_the_report_draws_the_host(tmp_path):
    run = make_run(tmp_path, Shape(lose=3))
    evidence = gather(run)
    assert "no record of the host" in render(evidence, judge(evidence))
    run.host.write_bytes(b"\n".join(map(msgspec.json.encode, samples(0, 80, other=0.8))) + b'\n{"torn')
    evidence = gather(run)
    verdict = judge(evidence)
    assert (verdict.verdict, "up to 80 % of this machine's CPU" in verdict.why[-1]) == ("failed", True)
    assert "CPU of the host" in render(evidence, verdict)


@pytest.mark.parametrize(("busy", "result"), [((10, 30), "unknown"), ((20, 40), "failed"), ((0, 0), "failed")])
def test_an_alarm_that_should_stay_quiet_is_excused_only_if_the_host_was_busy_in_all_bad_windows(busy, result):
    events = [{"event": "canaries", "state": "begin", "threshold": 0.9, "window_s": 10}]
    for t, share in ((10, 1.0), (20, 0.5), (30, 0.5), (40, None)):
        events.append({"event": "window", "t": t + 2, "boot": t + 102, "end_boot": t + 100, "zones": {"a": share}})
    alarms, pressure = [AlarmRecord(name="cfa-zone-a", fired_s=32)], HostPressure(samples(*busy, other=0.6))
    assert canaries.grade({"quiet": ["cfa-zone-a"]}, alarms, [], [], "completed", events, pressure)[0].result == result


@pytest.mark.parametrize(
    ("own", "other", "steal", "waited", "is_busy"),
    [
        (0.3, 0.7, 0.0, 1.5, True),
        (0.05, 0.95, 0.0, 0.2, True),
        (0.3, 0.0, 0.5, 0.0, True),
        (0.3, 0.7, 0.0, 0.05, False),  # with its weight, the run has left the others only what it did not need
        (0.72, 0.28, 0.0, 4.0, False),  # it starves itself
        (0.6, 0.4, 0.0, 8.0, False),
        (0.6, 0.4, 0.0, 0.5, True),
        (0.1, 0.2, 0.0, 4.0, False),
        (0.3, 0.7, 0.0, None, True),  # as earlier releases have judged it
    ],
)
def test_the_host_is_busy_if_the_run_waited_while_others_had_the_cores(own, other, steal, waited, is_busy):
    assert bool(HostPressure([HostSample(0, 1, own, other, steal, 0.0, waited)]).periods()) == is_busy


@pytest.mark.excuse("busy-host")
@pytest.mark.parametrize(
    ("name", "expected", "ms", "error", "since_s", "result"),
    [
        ("steady state: p", "the load's availability", 2, "503", 10, "failed"),
        ("steady state: p", "the load's availability", 900, "503", 10, "unknown"),
        ("steady state: p", "the load's availability", 100, "ReadTimeout", 10, "unknown"),
        ("steady state: p", "the load's availability", 2, "503", 25, "unknown"),
        ("steady state: p", "latency p99 < 1s", 2, "503", 10, "unknown"),
        ("recovery.writes (f)", "at most 2 s", 2, "503", 10, "failed"),
        ("recovery.writes (f)", "at most 2 s", 900, "503", 10, "unknown"),
        ("failover", "a new leader", 2, "503", 10, "unknown"),
        ("alarm cfa-zone-a stays quiet", "quiet", 2, "503", 10, "failed"),
        ("alarm cfa-zone-b stays quiet", "quiet", 2, "503", 10, "unknown"),
    ],
)
def test_a_busy_host_excuses_no_requests_that_are_refused_at_once(name, expected, ms, error, since_s, result):
    load, probes = [], []
    for at_s in range(30):
        outcome, said = ("fail", error) if at_s >= since_s else ("ok", None)
        sent, done = at_s * 10**9, at_s * 10**9 + ms * 10**6
        times = (sent, sent, done, done)
        load.append(Operation("w", 1, "put", "t", "k", None, None, "a", "u", *times, outcome, 0, said, None))
        probe = {"boot": at_s, "az": "a", "endpoint": "u", "op": "put", "key": "k", "ms": ms}
        probes += [Probe(**probe, endpoint_az="a", outcome=outcome, error=said)]
        probes += [Probe(**probe, endpoint_az="b", outcome="ok")]
    refusals = Refusals(load, probes, [FaultRecord(name="f", kind="pause", injected_s=10)], 0)
    pressure = HostPressure(samples(0, 30, other=0.6), refusals.bear_on)
    failed = Expectation(name=name, expected=expected, measured="", result="failed")
    assert pressure.qualify(failed, [(12, 20)], excusable=True).result == result


def test_a_pass_on_a_busy_host_says_so_in_its_reservations(tmp_path):
    run = make_run(tmp_path, Shape())
    assert "busy-host" not in judge(gather(run)).why[0]
    run.host.write_bytes(b"\n".join(map(msgspec.json.encode, samples(0, 8, other=0.8))) + b"\n")
    evidence = gather(run)
    verdict = judge(evidence)
    assert (verdict.verdict, "excused: busy-host" in verdict.why[0]) == ("passed", True)
    assert "Other work kept the host busy for 8 s" in render(evidence, verdict)
