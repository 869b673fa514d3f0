"""The host is evidence: other work on the machine makes a timing failure invalid, and excuses nothing else."""

import msgspec
import pytest

from reports import canaries
from reports.expectations import Measurements, grade
from reports.judge import gather, judge
from reports.pressure import HostPressure
from reports.render.page import render
from reports.rundir import AlarmRecord, FaultRecord, Plan, Recovery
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
