"""Canaries and alarms in the verdict and in the report."""

from __future__ import annotations

import re
from pathlib import Path

import msgspec
import pytest

from reports.conclude import conclude
from reports.judges.alarm_cause import by_moment
from reports.judges.canaries import alarm_records, grade, strip, summarise
from reports.judges.judge import gather, judge
from reports.judges.words.wording import alarms, details
from reports.render.charts import Axis, Bin, LabelledSpan, timeline
from reports.render.page import render
from reports.rundir import AlarmRecord, Event, FaultRecord, Probe, RunDir
from tests.helpers.report_runs import Shape, make_run


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> RunDir:
    return make_run(tmp_path_factory.mktemp("canaries"), Shape(rate=60))


@pytest.mark.long
def test_the_verdict_grades_alarms_and_says_what_the_canaries_saw(run: RunDir) -> None:
    verdict = conclude(run)
    assert verdict.verdict == "passed", verdict.why
    promises = {one.name: (one.result, one.measured) for one in verdict.expect if one.name.startswith("alarm")}
    assert promises == {
        "alarm cfa-availability fires": ("ok", "after 12.0 s"),
        "alarm cfa-availability clears": ("ok", "after 14.9 s"),
        "alarm cfa-zone-a stays quiet": ("ok", "never fired"),
    }
    assert verdict.canaries is not None
    assert verdict.canaries.availability.by_endpoint["zone b"] == pytest.approx(38 / 60, abs=0.001)
    assert verdict.canaries.availability.by_endpoint["zone a"] == 1.0
    assert verdict.canaries.availability.by_az["a"] < 1.0
    assert [(alarm.name, alarm.az) for alarm in verdict.alarms] == [("cfa-availability", None), ("cfa-zone-b", "b")]
    assert any("cfa-zone-b fired at" in sentence for sentence in verdict.why)


def test_an_alarm_after_the_outage_is_explained(run: RunDir) -> None:
    evidence = gather(run)
    verdict = judge(evidence)
    (sentence,) = [why for why in verdict.why if "cfa-zone-b fired" in why]
    assert "after the last fault" not in sentence
    fault = msgspec.structs.replace(verdict.faults[0], healed_s=verdict.alarms[1].fired_s - 2.5)
    (sentence,) = [why for why in details(msgspec.structs.replace(verdict, faults=[fault])) if "cfa-zone-b" in why]
    assert "2.5 s after the last fault was reverted (two windows had been bad by then)" in sentence


def test_an_alarm_that_flaps_has_one_sentence(run: RunDir) -> None:
    verdict = judge(gather(run))
    flaps = [AlarmRecord(name="cfa-zone-b", az="b", fired_s=10.0 * n, cleared_s=10.0 * n + 5) for n in range(1, 5)]
    other = AlarmRecord(name="cfa-availability", az=None, fired_s=12.0, cleared_s=20.0)

    def said(*records: AlarmRecord) -> list[str]:
        return alarms(msgspec.structs.replace(verdict, faults=[], alarms=list(records)))

    assert said(flaps[0], other, *flaps[1:]) == [
        "The alarm cfa-zone-b fired 4 times, first at 10.0 s, and last cleared at 45.0 s.",
        "The alarm cfa-availability fired at 12.0 s and cleared 8.0 s later.",
    ]
    lasting = msgspec.structs.replace(flaps[3], cleared_s=None)
    assert said(flaps[0], lasting) == [
        "The alarm cfa-zone-b fired 2 times, first at 10.0 s, and was still firing at the end."
    ]


def test_the_page_draws_the_strip_and_the_alarms(run: RunDir) -> None:
    evidence = gather(run)
    page = render(evidence, judge(evidence))
    assert "Canaries through router b" in page
    assert "Alarm cfa-availability" in page
    assert "through the router of zone b" in page


@pytest.mark.long
def test_a_run_without_canaries_has_neither(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=60))
    for file in run.canaries.glob("*.jsonl"):
        file.unlink()
    evidence = gather(run)
    verdict = judge(evidence)
    assert verdict.canaries is None
    assert summarise([]) is None
    assert "Canaries through" not in render(evidence, verdict)
    # The events say that the zone was quiet; without a single probe that is hearsay.
    quiet = next(one for one in verdict.expect if one.name == "alarm cfa-zone-a stays quiet")
    assert quiet.result == "unknown"
    assert verdict.verdict == "invalid"


def test_a_probe_that_cannot_be_read_is_said(tmp_path: Path) -> None:
    run = make_run(tmp_path, Shape(rate=60))
    with (run.canaries / "a.jsonl").open("ab") as file:
        file.write(b'{"boot": 1')
    assert any("canaries/a.jsonl" in problem for problem in gather(run).event_problems)


def probe(at: float, good: bool) -> Probe:
    return Probe(boot=at, az="a", endpoint="u", endpoint_az="b", op="get", key="k",
                 outcome="ok" if good else "wrong", ms=1.0)  # fmt: skip


def test_a_column_without_probes_has_no_availability() -> None:
    probes = [probe(101.0, True), probe(101.5, False), probe(104.0, True), probe(90.0, True), probe(999.0, True)]
    assert strip(probes, 100.0, 0.0, 2.0, 3) == [{"b": 0.5}, {}, {"b": 1.0}]


def alarm(t: float, state: str, name: str = "x") -> Event:
    return {"event": "alarm", "t": t, "name": name, "state": state, "az": None}


def test_firings_are_paired_with_their_clearings() -> None:
    events = [alarm(1, "cleared"), alarm(2, "fired"), alarm(3, "fired"), alarm(4, "cleared"), alarm(5, "fired")]
    assert alarm_records(events) == [AlarmRecord(name="x", fired_s=2, cleared_s=4), AlarmRecord(name="x", fired_s=5)]


@pytest.mark.parametrize(
    ("alarms", "healed", "ended", "fires", "clears"),
    [
        ([(35.0, 70.0)], 60.0, "completed", "ok", "ok"),
        ([(45.0, 70.0)], 60.0, "completed", "failed", "ok"),
        ([(35.0, 90.0)], 60.0, "completed", "ok", "failed"),
        ([(35.0, None)], 60.0, "completed", "ok", "failed"),
        ([(35.0, None)], 60.0, "interrupted", "ok", "unknown"),
        ([(35.0, 70.0)], None, "completed", "ok", "unknown"),
        ([(10.0, 20.0), (35.0, 70.0)], 60.0, "completed", "failed", "ok"),
        ([(35.0, 65.0), (66.0, None)], 60.0, "completed", "ok", "failed"),
        ([], 60.0, "completed", "failed", "skipped"),
        ([], 60.0, "aborted", "unknown", "skipped"),
    ],
)
def test_promises_about_alarms(
    alarms: list[tuple[float, float | None]], healed: float | None, ended: str, fires: str, clears: str
) -> None:
    records = [AlarmRecord(name="cfa-availability", fired_s=f, cleared_s=c) for f, c in alarms]
    faults = [FaultRecord(name="f", kind="power-off", injected_s=30.0, healed_s=healed)]
    promised = {"alarms": [{"name": "cfa-availability", "within": 10.0, "clears_within": 20.0}]}
    found = grade(promised, records, faults, [probe(1.0, True)], ended)
    assert [one.result for one in found] == [fires, clears]


@pytest.mark.parametrize(
    ("small_until_s", "bad_from_s", "fired_s", "expected"),
    [
        (5, 66, 72.5, ("within 10 s of 'zone c'", "after 7.5 s", "ok")),
        (90, 66, 72.5, ("within 10 s of 'zone c'", "after 7.5 s", "ok")),
        (5, 66, 80, ("within 10 s of 'zone c'", "after 15.0 s", "failed")),
        (90, 3, 72.5, ("within 10 s of 'small'", "after 71.5 s", "failed")),
    ],
    ids=["after a small fault", "during one", "late", "late for the first fault, and just after the second"],
)
def test_an_alarm_is_timed_from_the_fault_that_it_is_about(small_until_s, bad_from_s, fired_s, expected):
    faults = [
        FaultRecord(name="small", kind="pause", injected_s=1.0, healed_s=small_until_s),
        FaultRecord(name="zone c", kind="power-off", injected_s=65.0, healed_s=85.0),
    ]
    events = [{"t": 0, "event": "canaries", "state": "begin", "threshold": 0.99, "window_s": 3}]
    for t in range(3, 90, 3):
        shares = {"region": 1.0, "zones": {"a": float(t < bad_from_s)}}
        events.append({"t": t, "boot": t, "end_boot": t, "event": "window", **shares})
    records = [AlarmRecord(name="cfa-zone-a", fired_s=fired_s)]
    (found,) = grade({"alarms": [{"name": "cfa-zone-a", "within": 10}]}, records, faults, [], "completed", events)
    assert (found.expected, found.measured, found.result) == expected


@pytest.mark.parametrize(("onset_s", "cause"), [(0.5, None), (3, "long"), (12, "long"), (25, "long"), (41, "last")])
def test_without_windows_an_alarm_is_about_the_oldest_active_fault(onset_s, cause):
    times = {"long": (1.0, 20.0), "short": (10.0, 15.0), "last": (40.0, None)}
    faults = [FaultRecord(name=name, kind="pause", injected_s=at, healed_s=end) for name, (at, end) in times.items()]
    assert getattr(by_moment(faults, onset_s), "name", None) == cause


def test_an_alarm_of_a_fault_that_never_came_proves_nothing() -> None:
    found = grade({"alarms": [{"name": "cfa-availability"}]}, [], [], [probe(1.0, True)], "completed")
    assert [one.result for one in found] == ["unknown"]


def test_the_name_of_an_alarm_is_escaped_and_stands_where_there_is_room() -> None:
    columns = [Bin(0.0, canaries={"a": 1.0}), Bin(1.0)]
    early = timeline(columns, Axis(0, 100), [], [], [], ["a"], [LabelledSpan("<x>", 1.0, 5.0)])
    late = timeline(columns, Axis(0, 100), [], [], [], ["a"], [LabelledSpan("<x>", 70.0, 75.0)])
    assert "<x>" not in early + late
    assert re.search(r'class="alarm-label" text-anchor="start"', early)
    assert re.search(r'class="alarm-label" text-anchor="end"', late)


def test_what_was_answered_late_stays_within_its_panel() -> None:
    """After an outage a second has more answers than requests; its column must not cover the caption."""
    columns = [Bin(0.0, sent=10, good=10), Bin(1.0, sent=10, good=40, failed=3, unknown=4, skipped=2)]
    drawn = timeline(columns, Axis(0, 2), [], [], [], ["a"])
    caption = float(re.search(r'y="([\d.]+)" class="panel">Operations', drawn)[1])  # type: ignore[index]
    tops = [float(y) for y in re.findall(r'class="bar \w+" x="[\d.]+" y="([\d.]+)"', drawn)]
    assert len(tops) == 5
    assert min(tops) >= caption + 7
