"""When a drill's fault ends, and what its verdict says of the response."""

import json

import pytest

from chaos.cli import run as blackstart
from reports.conclude import unrepeatable
from reports.judges.comparing.regressions import compare
from reports.judges.judge import gather, judge
from tests.helpers.platform.drills import FAILS, FINE, HANGS, INJECTED_S, SLOW, outage, play

MARKS = [(8, "acknowledged", ""), (12, "cause-found", "the cache"), (21, "cause-found", "the power")]


def blocking(verdict):
    return [claim.id for claim in verdict.claims if claim.blocks]


@pytest.mark.parametrize("fate", [FAILS, HANGS, SLOW])
@pytest.mark.parametrize("rate", [2, 50])
def test_the_times_count_from_the_first_harm_to_the_last(tmp_path, fate, rate):
    verdict, _ = play(tmp_path, outage(3, 33, fate), entries=MARKS, rate=rate)
    incident = verdict.incident
    assert verdict.verdict == "passed", verdict.why
    assert "the incident was mitigated after 30 s" in verdict.why[0]
    assert "lost power for" not in verdict.why[0], "nobody knows how long the fault itself lasted"
    times = (incident.harm_s - INJECTED_S, incident.acknowledged_s, incident.cause_s, incident.mitigated_s)
    assert times == pytest.approx((3, 5, 18, 30), abs=1 / rate + 0.01)
    assert (incident.failed + incident.slow, incident.diagnosis, incident.lost_writes) == (30 * rate, "the power", 0)
    assert 43 <= verdict.faults[0].healed_s - INJECTED_S <= 47 + fate[1]


@pytest.mark.parametrize(
    "fate_at",
    [
        outage(0, 999),
        outage(0, 115),
        lambda at_s: FAILS if at_s > 0 and at_s % 9 < 1 else FINE,
        lambda at_s: FAILS if at_s > 0 and round(at_s * 10) % 20 == 0 else FINE,
        lambda at_s: FINE if at_s < 0 else FAILS if at_s < 5 else None,
        lambda at_s: FINE if at_s < 0 else FAILS if at_s < 5 else ("unknown", 500.0),
    ],
    ids=["never", "not for long enough", "flapping", "a trickle of errors", "a silent load", "nothing is answered"],
)
def test_a_load_that_is_not_well_again_is_not_mitigated(tmp_path, fate_at):
    verdict, _ = play(tmp_path, fate_at)
    assert (verdict.verdict, blocking(verdict)) == ("failed", ["response.mitigated"])
    assert verdict.faults[0].healed_s == pytest.approx(INJECTED_S + 120)


@pytest.mark.parametrize(
    "fate_at", [outage(0, 0), outage(10, 10.2), lambda at_s: FAILS if round(at_s * 10) % 10 == 0 else FINE]
)
def test_a_fault_that_never_hurt_is_not_mitigated(tmp_path, fate_at):
    verdict, _ = play(tmp_path, fate_at)
    assert (verdict.verdict, verdict.incident.mitigated_s) == ("invalid", None)
    assert "never hurt the load" in verdict.why[0]


def test_errors_that_the_load_always_has_do_not_prolong_the_incident(tmp_path):
    verdict, _ = play(tmp_path, lambda at_s: FAILS if 0 <= at_s < 20 or round(at_s * 10) % 10 == 0 else FINE)
    assert verdict.incident.mitigated_s == pytest.approx(20, abs=2)


def test_a_relapse_counts(tmp_path):
    verdict, _ = play(tmp_path, lambda at_s: FAILS if 0 <= at_s < 10 or 17 <= at_s < 25 else FINE)
    assert verdict.incident.mitigated_s == pytest.approx(25, abs=0.2)


@pytest.mark.parametrize(
    ("limits", "entries", "word", "blocks"),
    [
        ("acknowledged: 9s, cause: 22s, mitigated: 31s", MARKS, "passed", []),
        ("acknowledged: 7s", MARKS, "failed", ["response.acknowledged"]),
        ("cause: 20s", MARKS, "failed", ["response.cause"]),
        ("mitigated: 29s", MARKS, "failed", ["response.mitigated"]),
        ("acknowledged: 1m", [], "failed", ["response.acknowledged"]),
        ("acknowledged: 1m", [(-2, "acknowledged", "")], "failed", ["response.acknowledged"]),
        ("cause: 1m", [(5, "reveal", ""), (6, "cause-found", "it says so")], "failed", ["response.cause"]),
        ("cause: 10m", [(300, "cause-found", "the report says so")], "failed", ["response.cause"]),
        ("alert: 20s", [], "invalid", ["response.alert"]),
    ],
)
def test_limits(tmp_path, limits, entries, word, blocks):
    verdict, run = play(tmp_path, outage(0, 30), more=f"expect: {{response: {{{limits}}}}}", entries=entries)
    assert (verdict.verdict, blocking(verdict)) == (word, blocks)
    assert judge(gather(run), also=unrepeatable(run)).incident == verdict.incident


def test_an_abort_is_no_failure_to_mitigate(tmp_path):
    abort = (20, lambda game: game.stop.request("interrupted", "enough"))
    verdict, _ = play(tmp_path, outage(0, 999), more="expect: {response: {acknowledged: 1m}}", actions=[abort])
    assert verdict.verdict == "interrupted"


def restart(game):
    game.system.machine.starts["a"] += 1


def with_alerts(run, event):
    """The verdict if Prometheus had been watched."""
    begin = {"t": 0, "state": "begin", "rules": [], "alertmanager": False, "pages": '{severity="page"}'}
    end = {"t": 60, "state": "end", "errors": {}, "series": {}}
    with run.events.open("a") as file:
        file.writelines(json.dumps({"event": "alerts", **each}) + "\n" for each in (begin, event, end))
    return judge(gather(run))


@pytest.mark.excuse("players-restart")
@pytest.mark.parametrize(
    ("gap_ends_s", "more", "blocks"),
    [(22, "", []), (35, "", ["alerts"]), (22, "expect: {response: {alert: 25s}}", ["response.alert"])],
)
def test_prometheus_may_be_away_only_while_something_is_restarted(tmp_path, gap_ends_s, more, blocks):
    _, run = play(tmp_path, outage(0, 30), more=more, actions=[(20, restart)])
    gap = {"t": INJECTED_S + gap_ends_s, "state": "gap", "seconds": 10, "why": "it does not answer"}
    assert blocking(with_alerts(run, gap)) == blocks


@pytest.mark.parametrize(
    ("limit", "severity", "result"),
    [("8s", "page", "ok"), ("6s", "page", "failed"), ("20s", "info", "failed"), ("1m", "info", "unknown")],
)
def test_the_time_to_an_alert_that_pages(tmp_path, limit, severity, result):
    _, run = play(tmp_path, outage(3, 33), more=f"expect: {{response: {{alert: {limit}}}}}")
    fired = {"t": INJECTED_S + 10, "event": "alert", "name": "Down", "state": "firing", "for_s": 0, "alertmanager": ""}
    verdict = with_alerts(run, fired | {"labels": {"severity": severity}})
    assert {each.name: each.result for each in verdict.expect}["response.alert"] == result


def test_compare_and_trend_know_the_times(tmp_path, capsys):
    quick, _ = play(tmp_path, outage(0, 10), entries=MARKS[:1])
    slow, run = play(tmp_path, outage(0, 60), entries=MARKS[:1])
    changes = {row.key: row.change for row in compare(quick, slow)}
    assert (changes["time_to_mitigated"], changes["time_to_acknowledged"]) == ("worse", "same")
    assert blackstart(["trend", "secret-file", "--out", str(run.path.parent)]) == 0
    assert "1 min 00 s" in capsys.readouterr().out
    assert "Time to mitigate" in (run.path.parent / "trend-secret-file.html").read_text()


@pytest.mark.excuse("players-restart")
def test_a_restart_does_not_excuse_a_prometheus_that_stays_away(tmp_path):
    _, run = play(tmp_path, outage(0, 30), actions=[(20, restart)])
    verdict = with_alerts(run, {"t": 60, "state": "gap", "seconds": 55, "why": "Connection refused"})
    assert [claim.id for claim in verdict.claims if claim.blocks] == ["alerts"]


def test_an_outage_before_the_fault_does_not_hide_its_harm(tmp_path):
    def fate_at(at_s):
        every_third_fails = 3 <= at_s < 33 and round(at_s * 10) % 3 == 0
        return FAILS if -14 <= at_s < -6 or every_third_fails else FINE

    verdict, _ = play(tmp_path, fate_at)
    assert verdict.incident.mitigated_s == pytest.approx(30, abs=0.5), verdict.why


def test_failures_that_are_usual_are_no_harm(tmp_path):
    verdict, _ = play(tmp_path, lambda at_s: FAILS if round(at_s * 10) % 3 == 0 else FINE)
    assert (verdict.verdict, verdict.incident.harm_s) == ("invalid", None)
