"""Whether a project has recovered, on made-up evidence."""

from dataclasses import replace

import pytest

from chaos.audit.judging.analysis import ending_of
from chaos.audit.judging.ending import Sign, Symptom
from chaos.audit.judging.excuses import diagnose
from chaos.audit.judging.observation import Observation
from chaos.audit.model.layout import SurgePlan
from chaos.audit.planning.series import SURGE_EXPERIMENT
from reports.judges.audit import Writes
from reports.judges.harm.baseline import Request
from reports.judges.harm.course import State
from tests.helpers.in_process.audits import (
    BUSY,
    BUSY_EARLIER,
    CRASH,
    CUT_POWER,
    ERROR,
    HANG,
    LAYOUT,
    OK,
    PAUSE,
    QUIET,
    SLOW_CHECK,
    audited,
    back_at,
    baseline_of,
    down,
    seen,
)


@pytest.mark.parametrize(
    ("signs", "host", "counting", "left_open"),
    [
        ("", BUSY, "", ""),
        ("DOWN DOWN FAILING", BUSY, "DOWN DOWN", ""),
        ("LATE FAILING", QUIET, "LATE", ""),
        ("LATE FAILING", BUSY_EARLIER, "", "LATE"),
        ("SLOW_CHECK", BUSY, "", ""),
        ("SLOW_CHECK FAILING", BUSY, "FAILING", ""),
        ("SLOW_CHECK OVERLOADED", BUSY, "", "OVERLOADED"),
        ("TIMING_OUT MILD", BUSY, "", "TIMING_OUT"),
        ("TIMING_OUT MILD", BUSY_EARLIER, "TIMING_OUT", ""),
        ("MILD UNKNOWN", QUIET, "", "MILD"),
        ("UNKNOWN", QUIET, "", "UNKNOWN"),
    ],
)
def test_the_worst_symptom_that_is_not_excused_decides(signs, host, counting, left_open):
    diagnosis = diagnose([Symptom(Sign[name], ("db",), "") for name in signs.split()], host, ["db"])
    assert [symptom.sign.name for symptom in diagnosis.counting] == counting.split()
    assert (diagnosis.open[0].sign.name if diagnosis.open else "") == left_open
    assert diagnosis.has_recovered == (not counting and not left_open)


def test_a_symptom_that_counts_does_not_hide_a_worse_one_that_is_open():
    symptoms = [Symptom(Sign.SLOW_CHECK, ("worker",), ""), Symptom(Sign.FAILING, ("GET /",), "")]
    diagnosis = diagnose(symptoms, BUSY, ["db"])
    assert (diagnosis.open[0], list(diagnosis.counting)) == (symptoms[0], symptoms[1:])


@pytest.mark.parametrize("host", [QUIET, BUSY])
def test_a_store_that_is_back_four_seconds_after_a_power_cut_has_recovered(host):
    evidence = Observation("run", healing_s=12, ended_s=18, services=back_at(16), writes=Writes(99, 0, None), host=host)
    result = audited(CUT_POWER, evidence)
    assert (result.verdict, result.experiments[0].recovery_s) == ("passed", 4)


def test_a_slow_health_check_on_a_very_busy_host_is_no_finding():
    evidence = seen(ERROR, services=down(client=SLOW_CHECK), host=BUSY._replace(crowded=True))
    result = audited(CRASH, evidence)
    assert (result.exit_code, result.findings) == (0, [])


def test_a_service_that_is_down_for_no_known_reason_gets_no_remedy():
    (finding,) = audited(CRASH, seen(ERROR, services=down(db=SLOW_CHECK))).findings
    assert finding.remedy == ""


def test_an_accepted_hang_does_not_hide_lasting_timeouts_on_a_busy_host():
    evidence = seen(HANG, None, host=BUSY)
    evidence.requests["GET /"] += [Request(at_s, *(HANG if at_s % 4 else OK)) for at_s in range(12, 72)]
    result = audited(PAUSE, evidence, evidence, accepted=["hang:db"])
    assert (result.exit_code, [gap.id for gap in result.gaps()]) == (3, ["untested:pause:db"])


@pytest.mark.parametrize(
    ("took_s", "percent", "plays", "verdict"),
    [(0.1, 0, 1, "passed"), (0.1, 8, 2, "invalid"), (0.4, 0, 2, "invalid"), (0.8, 0, 2, "failed")],
)
def test_audits_and_surges_agree_on_what_is_harm(took_s, percent, plays, verdict):
    layout = replace(LAYOUT, baseline=baseline_of("GET /", took_s=0.1))
    errors = ["HTTP 500" if number * percent % 100 < percent else None for number in range(620)]
    after = [Request(10 + number / 10, took_s, error) for number, error in enumerate(errors)]
    evidence = Observation("run", injected_s=10, healing_s=12, ended_s=72)
    evidence.requests["GET /"] = [*layout.baseline["GET /"], *after]
    for experiment in (CRASH, SURGE_EXPERIMENT._replace(surge=SurgePlan(10, 50, 2))):
        state = ending_of(experiment, layout, evidence).assessment.state
        assert state is (State.HEALTHY if verdict == "passed" else State.HARMED)
    assert audited(CRASH, *[evidence] * plays, layout=layout).verdict == verdict
