"""The first screen of a report: its headline, what qualifies it, the first violation, and the timeline."""

import json

import pytest
from msgspec.structs import replace
from pydantic import ValidationError

from blackstart import Chart, Summary
from blackstart.claims import Claim
from blackstart.errors import PlatformError
from blackstart.excuses import Excuse
from chaos.playbook.model import ReportSpec
from reports.judges.checkers.evidence import FINDINGS_MAX
from reports.judges.judge import gather, judge
from reports.render.charts import Axis
from reports.render.headline import CHARACTERS_MAX
from reports.render.lanes import POINTS_MAX, lines
from reports.render.opening import opening
from reports.render.page import render
from reports.render.reservations import reservations
from reports.render.run import ReportedRun
from reports.rundir import NodeInfo, Plan, RunDir
from reports.rundir.history import CHANGE, JOURNEYS, UNTOLD
from reports.rundir.records import Promises
from reports.rundir.summary import summary_fields
from tests.helpers.report_synth import operation, write_history

NODES = [NodeInfo(name=name, role="db", az=name) for name in ("db-1", "db-2")]
CRASH, CUT = ("crash", "crash", "db-1", 10, 12), ("cut", "partition", "db-2", 20, 22)
VERBS = {"crash": "was killed"}


class Day:
    """A made-up game day on an external store. Times are seconds since it began."""

    def __init__(self, folder):
        self.run = RunDir.create(folder, "day", 1)
        self.operations, self.events = [], []

    def op(self, op, at_s, value=None, node="db-1", key="k", table="t", writer="w"):
        ns = round((self.run.start_boot_s + at_s) * 1e9)
        answer = "{}" if table == JOURNEYS else UNTOLD
        fields = {"observed": value} if op in ("get", "final") else {"value": value, "observed": answer}
        made = operation(op, len(self.operations) + 1, ns, ns + 10**6, endpoint=node, key=key, writer=writer, **fields)
        self.operations.append(replace(made, table=table))

    def judged(self, *faults, checks=("durability", "linearizability"), promises=None, **extra):
        extra |= {"targets": "t.yaml", "verbs": VERBS}
        plan = Plan(playbook="day", runtime="targets", nodes=NODES, checks=list(checks), promises=promises, extra=extra)
        self.run.write_plan(plan)
        write_history(self.run.history, self.operations)
        for name, kind, target, begin_s, end_s in faults:
            fault = {"event": "fault", "name": name, "fault_kind": kind, "targets": [target]}
            states = {"injected": begin_s, "confirmed": begin_s, "healed": end_s}
            self.events += [fault | {"state": state, "t": t} for state, t in states.items()]
        self.run.events.write_text("".join(json.dumps(event) + "\n" for event in self.events))
        self.evidence = gather(self.run)
        self.verdict = judge(self.evidence, ended="completed")
        return opening(ReportedRun(self.evidence, self.verdict))


@pytest.fixture
def day(tmp_path):
    return Day(tmp_path)


def lane(opened, name):
    return next(lane for lane in opened.story.timelines[0].lanes if lane.name == name)


def test_a_loss_is_told_with_its_node_and_times_and_only_the_fault_between_them(day):
    day.op("put", 1, "old")
    day.op("put", 5, "new", node="db-2")
    day.op("get", 15, "new")
    day.op("get", 25, "old")
    day.op("final", 30, "old")
    opened = day.judged(CRASH, CUT)
    assert opened.headline == "1 acknowledged write was lost when db-2 was cut off for 2 s"
    assert opened.story.sentence == (
        "The write of “new” to k through db-2 was acknowledged at 5.0 s and last seen at 15.0 s, "
        "but has been missing since a read at 25.0 s."
    )
    assert opened.story.link.target == "#check-durability"


def test_a_read_of_a_later_write_is_not_the_first_miss(day):
    for at_s, value in ((1, "old"), (5, "first"), (6, "second")):
        day.op("put", at_s, value)
    day.op("get", 7, "second")
    day.op("final", 30, "old")
    assert day.judged(CRASH).story.sentence.endswith("at 5.0 s, but has been missing since a read at 30.0 s.")


def test_a_loss_before_any_fault_is_not_blamed_on_one(day):
    day.op("put", 1, "value")
    day.op("get", 2, None)
    day.op("final", 30, None)
    assert day.judged(CRASH).headline == "1 acknowledged write was lost before any fault"


@pytest.mark.parametrize(
    ("read_s", "setting"), [(21, "when db-2 was cut off for 2 s"), (15, "after db-1 was killed for 2 s")]
)
@pytest.mark.parametrize("promises", [None, Promises(consistency={"db-1": "linearizable", "db-2": "linearizable"})])
def test_a_stale_read_names_the_write_that_it_missed(day, read_s, setting, promises):
    day.op("put", 1, "old")
    day.op("put", 5, "new")
    day.op("get", read_s, "old", node="db-2")
    day.op("final", 30, "new")
    opened = day.judged(CRASH, CUT, checks=["consistency" if promises else "linearizability"], promises=promises)
    assert opened.headline == f"A read returned stale data {setting}"
    assert opened.story.sentence == (
        f"At {read_s}.0 s, a read of k through db-2 found “old”, "
        "although the write of “new” through db-1 had been acknowledged at 5.0 s."
    )
    assert lane(opened, "1 wrong answer").shapes


def test_an_invented_value_is_not_called_stale(day):
    day.op("put", 1, "value")
    day.op("get", 11, "invented")
    opened = day.judged(CRASH, checks=["linearizability"])
    assert opened.headline == "Reads or writes gave wrong answers when db-1 was killed for 2 s"
    assert opened.story.sentence.endswith("found “invented”, which the acknowledged writes do not explain.")


def test_a_journeys_loss_names_its_request_and_the_service_that_got_it(day):
    terms = json.dumps(["write", {"source": "orders.yaml", "request": "POST /orders"}])
    for at_s, value, kept in ((2, "bs1000000001", "1"), (9, "bs1000000002", "0")):
        day.op(CHANGE, at_s, terms, node="", key=value, table=JOURNEYS)
        day.op("request", at_s, node="web", key="POST /orders")
        day.op("get", at_s + 0.5, "1", node="", key=value, table=JOURNEYS)
        day.op("final", 30, kept, node="", key=value, table=JOURNEYS)
    day.op("get", 1, "0", node="", key="bs0000000001", table=JOURNEYS)
    assert day.judged(CRASH, checks=["journey"]).story.sentence == (
        "The write of “bs1000000002” by POST /orders through web was acknowledged at 9.0 s and last seen at 9.5 s, "
        "but has been missing since a read at 30.0 s."
    )


def many_losses(day):
    """The earliest loss is on the key that the checker comes to last."""
    for number in range(3 * FINDINGS_MAX):
        day.op("get", number / 1000, None, key=f"k{number}")
        day.op("put", 9 - number / 10, f"v{number}", key=f"k{number}")
        day.op("final", 30, None, key=f"k{number}")
    return day.judged(CRASH)


def test_all_losses_are_drawn_where_they_were_acknowledged_and_the_earliest_is_told(day):
    opened = many_losses(day)
    assert "“v59” to k59" in opened.story.sentence
    assert lane(opened, "60 lost writes").note == "by when they were acknowledged"
    page = render(day.evidence, day.verdict)
    columns = json.loads(page.partition('id="columns">')[2].partition("</script>")[0])
    assert {column["begin_s"]: column["lost"] for column in columns if column["lost"]} == {
        3: 9, 4: 10, 5: 10, 6: 10, 7: 10, 8: 10, 9: 1,
    }  # fmt: skip
    assert not any(column["good"] for column in columns[3:10])


def test_a_verdict_of_an_earlier_release_opens_the_same(day):
    opened = many_losses(day)
    checks = [replace(check, found_at=[], findings=check.findings[:5]) for check in day.verdict.checks]
    assert opening(ReportedRun(day.evidence, replace(day.verdict, checks=checks, claims=[]))) == opened


def test_no_heading_states_a_hope_that_has_failed(day):
    many_losses(day)
    page = render(day.evidence, day.verdict)
    assert "<h2>60 acknowledged writes were lost</h2>" in page
    assert "Nothing acknowledged was lost" not in page


def test_an_undecided_check_gives_a_headline_without_its_label(day):
    day.op("put", 1, "value")
    opened = day.judged(CRASH, checks=["durability"])
    assert "[untested:durability]" in day.verdict.why[0]
    assert opened.headline == "No verdict, because there is no proof that nothing acknowledged was lost"
    assert [statement.labels for statement in opened.facts[1].statements] == [
        ["untested:durability"],
        ["untested:system"],
    ]


def kept(day):
    day.op("put", 1, "value")
    day.op("final", 30, "value")


@pytest.mark.parametrize(
    ("faults", "setting"),
    [
        ([(f"cut {n}", "partition", "db-2", 4 * n, 4 * n + 2) for n in (1, 2, 3)], "when db-2 was cut off 3 times"),
        ([CRASH, CUT, ("frozen", "pause", "db-1", 24, 26)], "under 3 faults (crash, partition and pause)"),
        ([("long", "x" * 200, "db-1", 4, 6)], "under 1 fault"),
    ],
)
def test_a_headline_stays_short_however_many_faults_there_were(day, faults, setting):
    kept(day)
    headline = day.judged(*faults).headline
    assert headline == f"The one acknowledged write survived {setting}"
    assert len(headline) <= CHARACTERS_MAX


def test_a_pass_with_a_check_left_out_says_so(day, tmp_path):
    kept(day)
    assert not day.judged(CRASH).has_reservations
    other = Day(tmp_path)
    kept(other)
    assert other.judged(CRASH, left_out=["journey"]).has_reservations


def test_gaps_and_excuses_are_grouped_by_cause_and_none_is_dropped():
    busy = [Excuse.BUSY_HOST.of(name) for name in ("a", "b")]
    claims = [
        Claim("durability", "untested", "durability: the history is damaged"),
        Claim("linearizability", "untested", "linearizability: the history is damaged"),
        Claim("fault:zone-b", "untested", "the fault 'zone b' was never injected"),
        Claim("fault:zone-c", "untested", "the fault 'zone c' was never injected"),
        Claim("quick", "untested", "quick: too slow, on a busy host", excused=(busy[0],)),
        Claim("up", "untested", "up: timed out, on a busy host", excused=(busy[1],)),
        Claim("hang:db", "refuted", "requests hang without db", accepted=True),
        Claim("leftovers", "untested", "a flag leaves it out", excluded=True),
        Claim("pause:web", "held", excused=(Excuse.ENTRY_SERVICE.of("one waits"), Excuse.ENTRY_SERVICE.of("two wait"))),
    ]
    shown = {fact.title: [tuple(statement) for statement in fact.statements] for fact in reservations(claims)}
    assert shown == {
        "Not tested": [
            (
                "durability and linearizability: the history is damaged.",
                ["untested:durability", "untested:linearizability"],
                (),
            ),
            (
                "The fault 'zone b' was never injected.",
                ["untested:fault:zone-b", "untested:fault:zone-c"],
                ["The fault 'zone c' was never injected."],
            ),
            ("quick: too slow, on a busy host.", ["untested:quick", "untested:up"], ["up: timed out, on a busy host."]),
        ],
        "Accepted": [("Requests hang without db.", ["hang:db"], ())],
        "Left out": [("A flag leaves it out.", ["leftovers"], ())],
        "Excused": [("One waits.", ["entry-service"], ["Two wait."])],
    }


def test_a_playbooks_headline_has_measured_figures_and_its_chart_comes_first(day):
    kept(day)
    opened = day.judged(CRASH, headline="Checkout stayed at {availability}", chart="latency")
    assert opened.headline == "Checkout stayed at 100 %"
    assert [timeline.title for timeline in opened.story.timelines] == ["Latency", ""]
    assert "acknowledged write survived" in opened.facts[1].statements[0].text


def test_a_playbook_cannot_ask_for_a_figure_that_does_not_exist():
    with pytest.raises(ValidationError, match="no figure 'uptime'; there are availability"):
        ReportSpec(headline="It had {uptime}")


@pytest.mark.parametrize(
    ("final", "headline", "titles"),
    [
        ("value", "The queue drained", ["Depth", ""]),
        (None, "1 acknowledged write was lost when db-1 was killed for 2 s", ["", "Depth"]),
    ],
)
def test_a_systems_own_opening_never_stands_above_a_failure(day, final, headline, titles):
    chart = Chart("Depth", {"jobs": [(1002.0, 5), (1004.0, float("nan")), (1006.0, 0)]})
    day.events.append({"event": "summary", "t": 30, "wall": 1030} | summary_fields(Summary("The queue drained", chart)))
    day.op("put", 1, "value")
    day.op("final", 30, final)
    opened = day.judged(CRASH)
    assert (opened.headline, [timeline.title for timeline in opened.story.timelines]) == (headline, titles)
    (line,) = opened.story.timelines[titles.index("Depth")].lanes[-1].shapes
    assert line.path.count("L") == 1


def test_a_chart_may_have_another_axis_than_time_and_count_in_powers_of_ten(day):
    chart = Chart("Curve", {"p99": [(0, 0), (1000, 2), (4000, 100)]}, "ms", across="requests", logarithmic=True)
    day.events.append({"event": "summary", "t": 30, "wall": 1030} | summary_fields(Summary("Flat", chart)))
    kept(day)
    timeline = day.judged(CRASH).story.timelines[0]
    (plot,) = timeline.lanes
    assert (timeline.across, timeline.ticks[-1].label, timeline.shades) == ("requests", "4,000", ())
    assert plot.levels == [(0, "1 ms"), (50, "10 ms"), (100, "100 ms")]
    assert plot.shapes[0].path == "M25 84.9h0L100 0.0"


def test_a_wrong_summary_of_a_plug_in_is_explained():
    with pytest.raises(PlatformError, match="summary"):
        summary_fields(Summary("", Chart("Depth", {"jobs": [1, 2]})))


def test_a_long_series_is_thinned_without_losing_its_peak():
    points = [(at / 100, 100.0 if at == 5432 else 1.0) for at in range(10_000)]
    (line,), scale = lines(Axis(0, 100), [points])
    assert (scale.top, " 0.0L" in line.path) == (100, True)
    assert line.path.count("L") <= POINTS_MAX
