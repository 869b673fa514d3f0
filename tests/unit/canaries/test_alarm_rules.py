"""Alarms by the user's own rules, and the defects that would make them worthless."""

from __future__ import annotations

import random
import re
from collections.abc import Callable, Sequence

import jsonschema
import pytest
import yaml

from benchmarks.alarm_rules import through_the_rules
from blackstart._shared.documents.problems import DocumentError
from canaries.alarms.availability import Sample, Window
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import Alarm, AlarmChange, Rule, alarms_for, rules_for
from canaries.alarms.events import own_alarm_of
from canaries.alarms.stretch import Stretch
from canaries.notify import bodies
from canaries.notify.notices import Episodes, Message
from canaries.notify.wording import Wording
from canaries.rules.applied import applied
from canaries.rules.file import EXAMPLE, KIND, load, parse
from canaries.rules.rule_tests import tried
from chaos.playbook import json_schema
from reports.judges.checkers import alarms as checker
from reports.rundir import Probe
from tests.helpers.places import DOCS

ZONES = "abc"
WINDOW_S = 10.0
Shares = Sequence[float | None]


def rules(text: str, zones: str = ZONES, window_s: float = WINDOW_S) -> tuple[Rule, ...]:
    """Rules from the lines below ``rules:``."""
    return applied(*parse(f"version: 1\nrules:\n{text}", "rules.yaml", {}), zones, window_s)


def window(number: int, shares: dict[str, float | None], probes: int = 100, op: str = "get") -> Window:
    made = Window(number * WINDOW_S, (number + 1) * WINDOW_S)
    for zone, share in shares.items():
        if share is not None:
            made.put(("a", zone, op), probes, round(share * probes))
    return made


def played(made: Sequence[Rule], windows: Sequence[Window]) -> list[tuple[int, str, str]]:
    """In which window, counted from 0, which alarm fired or cleared."""
    alarms = alarms_for(made)
    changes = [alarm.take(each) for each in windows for alarm in alarms]
    return [(round(c.at_s / WINDOW_S) - 1, c.name, c.state) for c in changes if c is not None]


def alike(shares: Shares, probes: int = 100) -> list[Window]:
    """Windows in which all zones are equally well."""
    return [window(number, dict.fromkeys(ZONES, share), probes) for number, share in enumerate(shares)]


def steps(text: str, shares: Shares, probes: int = 100) -> list[tuple[int, str]]:
    return [(number, state) for number, _, state in played(rules(text), alike(shares, probes))]


# The alarms that need no rules.


def as_ever(shares: Shares, threshold: float, firing: bool) -> list[tuple[int, str]]:
    """Two of three windows, as those alarms were first written."""
    found = []
    for number in range(len(shares)):
        last = shares[max(0, number - 2) : number + 1]
        low = sum(share is not None and share < threshold for share in last)
        fine = sum(share is not None and share >= threshold for share in last)
        if (low if not firing else fine) >= 2:
            firing = not firing
            found.append((number, "fired" if firing else "cleared"))
    return found


def test_alarms_without_rules_are_as_ever() -> None:
    chance = random.Random(5)
    for _ in range(2000):
        shares = chance.choices([0.0, 0.89, 0.9, 1.0, None], k=12)
        alarm = Alarm(rules_for("a", 0.9)[0])
        alarm.firing = chance.random() < 0.5
        wanted = as_ever(shares, 0.9, alarm.firing)
        changes = [alarm.take(each) for each in alike(shares)]
        assert [(round(c.at_s / WINDOW_S) - 1, c.state) for c in changes if c is not None] == wanted, shares


# What rules say.

PLAIN = "  - {alert: x, availability: {threshold: 90%}}"


@pytest.mark.parametrize(
    ("more", "shares", "wanted"),
    [
        ("", [0, None, None, 0, None], []),
        ("missing: bad", [1, None, None, 1, 1], [(2, "fired"), (4, "cleared")]),
        ("missing: good", [0, 0, None, None, 0], [(1, "fired"), (3, "cleared")]),
        ("for: 20s", [0, 0, 0, 1, 0, 0, 0, 1, 1], [(3, "fired"), (8, "cleared")]),
        ("for: 20s", [0, 0, 1, 1, 0, 0, 1, 1], []),
        ("for: 20s, clear: {threshold: 99%}", [0, 0, 0.95, 0.95, 0.95, 0, 0, 1, 1], []),
        ("clear: {windows: 4}", [0, 0, 1, 1, 1, 0, 1, 1, 1, 1], [(1, "fired"), (9, "cleared")]),
    ],
)
def test_what_a_rule_makes_of_windows(more: str, shares: Shares, wanted: list[tuple[int, str]]) -> None:
    assert steps(PLAIN.replace("}}", f"}}, {more}}}" if more else "}}"), shares) == wanted


def test_one_error_in_low_traffic_pages_nobody() -> None:
    thin, busy = (4, [0.75] * 4), (100, [0.75] * 4)
    assert steps(PLAIN, thin[1], thin[0]) == [(1, "fired")]
    assert steps(PLAIN.replace("}}", "}, min-probes: 20}"), thin[1], thin[0]) == []
    assert steps(PLAIN.replace("}}", "}, min-probes: 20}"), busy[1], busy[0]) == [(1, "fired")]


def test_a_rule_looks_at_its_zones_and_operations_alone() -> None:
    made = rules(
        "  - {alert: each, by: az, availability: {threshold: 90%}}\n"
        "  - {alert: some, az: [a, c], availability: {threshold: 90%}}\n"
        "  - {alert: puts, operations: put, availability: {threshold: 90%}}\n"
        "  - {alert: two, composite: {alerts: [each], count: 2}}\n"
        "  - {alert: both, composite: {alerts: [some, puts], count: all}}\n"
    )
    dark = [window(number, {"a": 1.0, "b": 0.0, "c": 1.0}) for number in range(3)]
    assert played(made, dark) == [(1, "each-b", "fired")]
    darker = [window(number, {"a": 1.0, "b": 0.0, "c": 0.0}) for number in range(3)]
    assert [name for _, name, _ in played(made, darker)] == ["each-b", "each-c", "some", "two"]
    puts = [window(number, dict.fromkeys(ZONES, 0.0), op="put") for number in range(3)]
    assert [name for _, name, _ in played(made, puts)][-2:] == ["two", "both"]


BURN = "  - {alert: x, burn-rate: {objective: 99.9%, threshold: 14.4, long: 1h, short: 5m}}"


def test_an_objective_that_burns_fast_fires_and_clears_soon_after() -> None:
    # 14.4 times 0.1 % of an hour are 52 s of an outage, so the sixth window of ten seconds is the one too many.
    changes = steps(BURN, [*[1.0] * 360, *[0.0] * 10, *[1.0] * 60])
    assert changes == [(365, "fired"), (399, "cleared")]
    assert rules(BURN.replace("99.9%, threshold: 14.4", "99%, threshold: 10"))[0].threshold == 0.9
    # Two errors in a hundred are too many for minutes, and none for a moment.
    assert steps(BURN, [*[1.0] * 360, *[0.98] * 20, *[1.0] * 60]) == []
    assert [state for _, state in steps(BURN, [0.98] * 360)] == ["fired"]


def test_one_error_among_few_probes_is_no_outage_and_an_outage_still_is() -> None:
    one, outage = [*[1.0] * 20, 0.0, *[1.0] * 60], [*[1.0] * 20, *[0.0] * 60]
    for text in (PLAIN, BURN.replace("}}", "}, az: a}")):
        assert steps(text, one, probes=1) == []
        assert [state for _, state in steps(text, outage, probes=1)] == ["fired"]


def test_a_burn_rate_knows_nothing_of_the_first_moments_and_of_silence() -> None:
    assert steps(BURN, [0.9, *[1.0] * 100]) == []
    assert steps(BURN, [*[1.0] * 30, *[None] * 400, 0.9, *[1.0] * 100]) == []
    burning = [*[1.0] * 30, *[0.0] * 30, *[None] * 500]
    assert [state for _, state in steps(BURN, burning)] == ["fired"]
    assert [state for _, state in steps(BURN.replace("}}", "}, missing: good}"), burning)] == ["fired", "cleared"]


@pytest.mark.parametrize(
    ("objective", "threshold", "shares"),
    [("99%", 7, [1, 0.86] * 3), ("80%", 4, [0.2, 0.4, 0.0] * 2), ("90%", 3, [0.7] * 6), ("95%", 2.5, [1, 0.75] * 3)],
)
def test_an_objective_that_burns_just_as_fast_as_allowed_fires_nothing(
    objective: str, threshold: float, shares: Shares
) -> None:
    """Prometheus has it so, too."""
    rate = f"objective: {objective}, long: 60s, short: 20s"
    just = f"  - {{alert: x, burn-rate: {{{rate}, threshold: {threshold}}}}}"
    assert steps(just, shares) == []
    over = just.replace(f"threshold: {threshold}", f"threshold: {threshold - 0.001}")
    assert steps(over, shares)[0][1] == "fired"


# Planted defects: each is caught by what the honest alarm does.


def after(made: Callable[[], Sequence[Alarm]], shares: Shares) -> list[str]:
    """What the first alarm has done by the end."""
    alarm = made()[0]
    return [change.state for each in alike(shares) if (change := alarm.take(each)) is not None]


def test_no_data_counted_as_success_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    class Hopeful(Stretch):
        def add(self, begin_s: float, end_s: float, share: float | None) -> None:
            super().add(begin_s, end_s, 1.0 if share is None else share)

    # Of what was seen 2 % are lost, and of all windows 1 %.
    shares = [0.98, None] * 200
    assert after(lambda: alarms_for(rules(BURN)), shares) == ["fired"]
    monkeypatch.setattr("canaries.alarms.evaluation.Stretch", Hopeful)
    assert after(lambda: alarms_for(rules(BURN)), shares) == []


def test_an_alarm_that_never_clears_is_caught() -> None:
    class Stuck(Alarm):
        def take(self, window: Window) -> AlarmChange | None:
            return None if self.firing else super().take(window)

    hour = [*[0.0] * 40, *[1.0] * 360]
    for text in (PLAIN, BURN, PLAIN.replace("}}", "}, clear: {threshold: 99%, windows: 30}}")):
        assert after(lambda text=text: alarms_for(rules(text)), hour) == ["fired", "cleared"]  # type: ignore[misc]
    assert after(lambda: [Stuck(rules(PLAIN)[0])], hour) == ["fired"]


def test_an_alarm_that_flaps_at_its_threshold_is_caught() -> None:
    edge = [1.0, *[0.89, 0.89, 0.91, 0.91] * 20, *[1.0] * 5]
    assert len(steps(PLAIN, edge)) == 40
    calm = PLAIN.replace("}}", "}, clear: {threshold: 95%}}")
    assert steps(calm, edge) == [(2, "fired"), (82, "cleared")]


@pytest.mark.long
def test_weeks_of_windows_fire_and_clear_once_for_each_outage() -> None:
    """Nine outages, and four alarms of each."""
    assert through_the_rules(days=30)["changes"] == 9 * 4 * 2


# Files.

WRONG = """\
version: 1
rules:
  - alert: x
    severity: page
    availability: {threshold: 99, windows: 4}
  - alert: x
    composite: {alerts: [y, x], count: most}
  - alert: z
    burn-rate: {objective: 100%, threshold: 14}
    labels: {az: b, a-b: c}
  - alert: w
    burn-rate: {objective: 99%, threshold: 140}
    operations: [scan]
  - alert: v
    az: a
    composite: {alerts: x, count: 1}
  - alert: u
  - alert: t
    availability: {threshold: 90%}
    clear: {threshold: 80%}
    annotations: {summary: "{{ $labels.az }}"}
  - alert: s
    availability: {threshold: 90%}
    clear: {threshold: 80%}
"""


def test_every_mistake_is_told_with_its_line() -> None:
    with pytest.raises(DocumentError) as caught:
        parse(WRONG, "rules.yaml", {})
    wanted = [
        (4, "unknown field; .* it is a label: labels: {severity: page}"),
        (5, "99 is not an availability: write 0.999 or 99.9%"),
        (6, "'x' is the name of another rule, on line 3"),
        (7, "there is no rule 'y' above this one"),
        (7, "'most' is not understood: write any, all or a number"),
        (9, "an objective of 100 % leaves no errors to burn"),
        (10, "'a-b' is not a valid label name"),
        (10, "the label 'az' comes from Blackstart"),
        (12, "the burn rate of this objective cannot exceed 100"),
        (13, "canaries have no operation 'scan'"),
        (14, "'az' belongs in the rules that a composite names"),
        (17, "a rule has one of 'availability', 'latency', 'burn-rate' and 'composite'"),
        (21, "templates are not expanded"),
        (22, "clear.threshold: must be between the availability's threshold and 1"),
    ]
    assert len(caught.value.problems) == len(wanted)
    for (line, text), problem in zip(wanted, caught.value.problems, strict=True):
        assert re.match(f"line {line}: .*{text}", problem), problem


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("  - {alert: x, az: q, availability: {threshold: 90%}}", "line 3: rules[0].az[0]: 'q' is not there"),
        (BURN.replace("5m", "15s"), "must hold two windows, which last 10s each"),
        (f"{PLAIN}\n  - {{alert: y, composite: {{alerts: x, count: 2}}}}", "exceeds the number of its alarms (1)"),
        (
            "  - {alert: x, by: az, availability: {threshold: 90%}}\n  - {alert: x-b, availability: {threshold: 90%}}",
            "line 4: rules[1].alert: an alarm of 'x' is called x-b, too",
        ),
    ],
)
def test_what_does_not_fit_what_is_watched_is_told(text: str, wanted: str) -> None:
    with pytest.raises(DocumentError, match=re.escape(wanted)):
        rules(text)


def test_the_example_is_right() -> None:
    jsonschema.validate(yaml.safe_load(EXAMPLE.read_text()), json_schema(KIND))
    made = applied(*load(str(EXAMPLE), {}), ZONES, WINDOW_S)
    assert [rule.name for rule in made][2:5] == ["zone-down-c", "region-down", "writes-burn"]


def test_the_example_of_the_manual_fails_as_shown() -> None:
    page = (DOCS / "monitoring/alarm-rules.md").read_text()
    (example,) = re.findall(r"```yaml\n# rules.yaml\n(.*?)```", page, re.DOTALL)
    (outcome,) = tried(*parse(example, "alarms.md", {}))
    assert [difference.got for difference in outcome.differences] == ["off*4 on*6 off*4"], "as the page shows it"


# From a probe to a receiver.


def test_labels_and_annotations_reach_receivers_and_practice_is_told_from_an_outage() -> None:
    text = (
        "  - {alert: down, by: az, availability: {threshold: 90%}, labels: {severity: page}, annotations: {doc: u}}\n"
        "  - {alert: any, composite: {alerts: [down], count: any}}\n"
    )
    board = AlarmBoard(ZONES, 0.0, window_s=WINDOW_S, grace_s=0.0, threshold=0.9, rules=rules(text), disabled=["*"])
    assert board.described()["alarms"] == [{"name": f"down-{az}", "az": az} for az in ZONES] + [
        {"name": "any", "az": None}
    ]
    for second in range(20):
        board.windows.add(Sample(second, "a", "b", "get", False))
    changes = board.tick(20.0)
    assert [change.name for change in changes] == ["down-b", "any"]
    notices = []
    for game_day in ("", "cut"):
        episodes = Episodes("cluster x", game_day)
        told = [{"event": "alarm", "boot": 20.0, "wall": 1e9, **own_alarm_of(change)} for change in changes]
        notices += [notice for event in told if (notice := episodes.hear(event)) is not None]
    down, anything, practice, _ = notices
    assert bodies.labels(down) == {"severity": "page", "watched": "cluster x", "az": "b"}
    assert bodies.labels(practice)["game_day"] == "cut"
    (alert,) = bodies.as_alerts([down], 1e9)
    assert alert["annotations"] == {"summary": bodies.summary(down), "severity": "critical", "doc": "u"}
    assert bodies.as_json(down, 1e9)["annotations"] == {"doc": "u"}
    assert "doc: u" in Wording(Message((down,), "began")).versions()[0].splitlines()
    assert (anything.availability, anything.threshold) == (None, None)
    assert "annotations" not in bodies.as_json(anything, 1e9)


@pytest.mark.parametrize(("topic", "expected"), [("availability", 0.25), ("latency", None)])
def test_a_cause_does_not_displace_the_availability(topic, expected):
    event = {"event": "alarm", "name": "a", "state": "fired", "boot": 1.0, "wall": 1e9, "shares": [0.25]}
    notice = Episodes("x").hear(event | {"topic": topic, "threshold": 0.9, "why": "HTTP 500"})
    assert notice.availability == expected


def test_the_checker_of_our_own_alarms_says_nothing_of_others() -> None:
    probe = Probe(boot=1.0, az="a", endpoint="u", endpoint_az="a", op="get", key="k", outcome="fail", ms=1.0)
    board = AlarmBoard(ZONES, 0.0, window_s=WINDOW_S, grace_s=0.0, threshold=0.9, rules=rules(PLAIN))
    begin = {"event": "canaries", "state": "begin", "boot": 0.0, **board.described()}
    assert checker.check([probe], [begin], 0.0).result == "skipped"
