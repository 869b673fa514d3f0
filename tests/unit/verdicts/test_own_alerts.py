"""The user's own alerts: how playbooks name them, and what their timeline and the load's harm say of them."""

from types import SimpleNamespace

import msgspec
import pytest

from blackstart.errors import InputError
from chaos.alerts.promql import selectors_in
from chaos.alerts.servers import Alert, Servers, Unreadable, refuse_unknown
from chaos.alerts.watch import AlertWatch
from chaos.audit.copy.paging import confined, server_in
from chaos.audit.judging.alerts import add_grade
from chaos.audit.judging.observation import Observation
from chaos.audit.planning.series import Experiment
from chaos.errors import FileProblems
from chaos.planning.prepare import alarms_of, alerts_of, refuse_alerts
from chaos.playbook.load import parse
from reports.judges.alerts import expectations
from reports.judges.alerts.grading import review
from reports.judges.alerts.selector import selector_of
from reports.judges.alerts.timeline import Rule, watched_in
from reports.judges.audit import Audit
from reports.judges.run_claims import decided
from reports.render.alerts import grade_words
from reports.rundir import FaultRecord, Plan, Verdict

RULE = {"name": "Down", "labels": {"severity": "page"}, "query": "errors > 0", "for_s": 300.0, "interval_s": 2.0}
FAULT = FaultRecord(name="crash", kind="crash", injected_s=10.0, healed_s=30.0, effect="confirmed")


def alert(at_s, state, alertmanager="active", **labels):
    fate = alertmanager if state == "firing" else ""
    return {
        "t": at_s,
        "event": "alert",
        "name": "Down",
        "labels": labels,
        "state": state,
        "for_s": 300,
        "alertmanager": fate,
    }


def gap(at_s):
    return {"t": at_s, "event": "alerts", "state": "gap", "seconds": 6.0, "why": "Prometheus answered HTTP 503"}


def watched(*events, errors=None, series=((0, 60),)):
    begin = {"t": 0.0, "event": "alerts", "state": "begin", "rules": [RULE], "alertmanager": True}
    end = {"t": 60.0, "event": "alerts", "state": "end", "errors": errors or {}, "series": {"Down": {"errors": series}}}
    return watched_in([begin, *events, end])


def load(fails=lambda at_s: False, took_s=lambda at_s: 0.01, route="GET /"):
    operations = []
    for number in range(600):
        at_s = number / 10
        times = {"intended_ns": at_s * 1e9, "answered_ns": (at_s + took_s(at_s)) * 1e9}
        outcome = "unknown" if fails(at_s) else "ok"
        answer = {"outcome": outcome, "error": None, "condition_failed": False, "cancelled": False}
        operations.append(SimpleNamespace(op="request", key=route, **answer, **times))
    return operations


OUTAGE = load(fails=lambda at_s: 12 <= at_s < 30)
FIRES = (alert(14, "pending"), alert(17, "firing"), alert(35, "inactive"))
LAPSES = (alert(14, "pending") | {"for_s": 8}, alert(17, "inactive"))


@pytest.mark.parametrize(
    ("events", "requests", "grade"),
    [
        (FIRES, OUTAGE, "alerted"),
        (FIRES, load(took_s=lambda at_s: 2 if 12 <= at_s < 30 else 0.01), "alerted"),
        (FIRES, load(), "noise"),
        (FIRES, load(took_s=lambda at_s: 1), "noise"),
        (FIRES, load(fails=lambda at_s: at_s * 10 % 10 == 0), "noise"),
        (FIRES, load(took_s=lambda at_s: 0.5 if 10 <= at_s < 11 else 0.01), "noise"),
        (FIRES, load(fails=lambda at_s: 10 <= at_s < 11), "alerted"),
        (FIRES, [], "unknown"),
        ((), OUTAGE, "missed"),
        ((), load(), "quiet"),
        ((), [], "unknown"),
        ((), OUTAGE + load(fails=lambda at_s: True, route="GET /old"), "missed"),
        ((), load(fails=lambda at_s: True), "unknown"),
        ((), load(took_s=lambda at_s: 8 if at_s > 12 else 0.01, route="GET /cart") + 11 * load(), "missed"),
        ((), load(took_s=lambda at_s: 2 if at_s > 12 else 0.01) + load(took_s=lambda at_s: 3, route="/a"), "missed"),
        ((gap(20),), OUTAGE, "unknown"),
        ((gap(20),), load(), "unknown"),
        ((alert(1, "firing"),), OUTAGE, "missed"),
        ((alert(1, "firing", job="a"), alert(17, "firing", job="b")), OUTAGE, "alerted"),
        ((alert(14, "pending"), alert(31, "inactive")), OUTAGE, "pending"),
        ((alert(17, "firing", "silenced"),), OUTAGE, "muted"),
        ((alert(17, "firing"), alert(18, "firing", "inhibited")), OUTAGE, "muted"),
        ((alert(17, "firing"), alert(55, "firing", "silenced")), OUTAGE, "alerted"),
        ((alert(17, "firing", ""),), OUTAGE, "muted"),
        ((alert(17, "firing", "inhibited"), alert(34, "firing"), alert(35, "inactive")), OUTAGE, "muted"),
        (LAPSES, OUTAGE, "missed"),
        ((alert(8, "pending"), alert(17, "firing")), OUTAGE, "unknown"),
        ((alert(17, "firing", "silenced"),), load(), "quiet"),
    ],
)
def test_the_grade_of_a_fault(events, requests, grade):
    assert [found.grade for found in review(watched(*events), [FAULT], requests, 0).faults] == [grade]


def test_the_times_of_a_grade_and_what_was_firing_before():
    found = review(watched(alert(1, "firing", job="old"), *FIRES), [FAULT], OUTAGE, 0)
    (grade,) = found.faults
    assert (grade.harm.began_s, grade.delay_s, [alert.cleared_s for alert in grade.alerts]) == (12, 5, [35])
    assert [alert.labels for alert in found.before] == [{"job": "old"}]
    (late,) = review(watched(alert(17, "firing", "silenced"), alert(25, "firing")), [FAULT], OUTAGE, 0).faults
    assert late.delay_s == 13
    (pending,) = review(watched(alert(14, "pending")), [FAULT], OUTAGE, 0).faults
    assert "would have fired 302.0 s after the harm began" in pending.text


def test_stray_errors_of_another_route_do_not_move_the_beginning_of_harm():
    stray = load(fails=lambda at_s: at_s % 2 == 0, route="GET /other")
    (grade,) = review(watched(*FIRES), [FAULT], OUTAGE + stray, 0).faults
    assert (grade.harm.began_s, grade.harm.ended_s) == (12, 29.9)


def test_an_alert_that_an_earlier_fault_has_left_on_is_neither_praised_nor_blamed():
    second = FaultRecord(name="again", kind="crash", injected_s=40.0, healed_s=50.0)
    requests = load(fails=lambda at_s: 12 <= at_s < 30 or 40 <= at_s < 50)
    grades = review(watched(alert(17, "firing")), [FAULT, second], requests, 0).faults
    assert [grade.grade for grade in grades] == ["alerted", "unknown"]


@pytest.mark.parametrize(
    ("seen", "result", "why"),
    [
        (watched(*FIRES), "ok", ""),
        (watched(alert(45, "firing")), "failed", "it fired after 35.0 s"),
        (watched(), "failed", "its condition never held: errors > 0"),
        (watched(series=[[0, 13], [33, 60]]), "failed", "errors had no series from 3.0 s into the fault"),
        (watched(series=[]), "failed", "errors had no series at any time"),
        (watched(errors={"Down": "many-to-many"}), "failed", "cannot be evaluated: many-to-many"),
        (watched(alert(17, "firing", job="other")), "failed", 'only other labels were active, such as {job="other"}'),
        (watched(alert(14, "pending")), "unknown", "would have fired 304.0 s after the fault began"),
        (watched(*LAPSES), "failed", "held for only 3.0 s at a time"),
        (watched(alert(1, "firing")), "unknown", "active before the first fault"),
        (watched(gap(20)), "unknown", "HTTP 503"),
        (watched(gap(20), alert(45, "firing")), "unknown", "HTTP 503"),
        (None, "unknown", "never read"),
    ],
)
def test_an_expected_alert(seen, result, why):
    promised = {"alarms": [{"name": 'Down{job!="other"}', "within": 20}]}
    (graded,) = expectations.grade(promised, seen, [FAULT], "completed")
    assert (graded.result, why in graded.why) == (result, True)


@pytest.mark.parametrize(
    ("seen", "result"),
    [
        (watched(), "ok"),
        (watched(alert(14, "pending"), alert(31, "inactive")), "ok"),
        (watched(*FIRES), "failed"),
        (watched(alert(17, "firing", "silenced")), "failed"),
        (watched(alert(14, "pending")), "unknown"),
        (watched(errors={"Down": "broken"}), "unknown"),
        (watched(gap(20)), "unknown"),
        (None, "unknown"),
    ],
)
def test_an_alert_that_must_stay_quiet(seen, result):
    assert [graded.result for graded in expectations.grade({"quiet": ["Down"]}, seen, [FAULT], "completed")] == [result]


@pytest.mark.parametrize(
    ("name", "seen", "doubt"),
    [
        ("Down", watched(), ""),
        (
            'Down{job="wbe"}',
            watched(alert(17, "firing", job="web")),
            'only other labels were active, such as {job="web"}',
        ),
    ],
)
def test_a_quiet_alert_that_may_be_unable_to_fire_says_so(name, seen, doubt):
    (graded,) = expectations.grade({"quiet": [name]}, seen, [FAULT], "completed")
    assert (graded.result, graded.why) == ("ok", doubt)


@pytest.mark.parametrize(
    ("query", "result"),
    [
        ("missing > 0", "unknown"),
        ("missing / there > 0.1", "unknown"),
        ("missing > 0 unless there", "unknown"),
        ("missing > 0 or vector(0) > 0", "unknown"),
        ("there > 0 unless missing", "ok"),
        ("missing > 0 or there > 0", "ok"),
    ],
)
def test_a_rule_without_series_is_not_known_to_stay_quiet(query, result):
    seen = watched()
    seen.rules = [msgspec.structs.replace(seen.rules[0], query=query)]
    seen.series = {"Down": {name: [[0, 60]] * (name == "there") for name in selectors_in(query)}}
    (graded,) = expectations.grade({"quiet": ["Down"]}, seen, [FAULT], "completed")
    assert graded.result == result
    assert "missing had no series" in graded.why


def test_an_alert_has_cleared_when_its_last_series_has():
    seen = watched(alert(15, "firing", job="a"), alert(17, "firing", job="b"), alert(33, "inactive", job="b"))
    promised = {"alarms": [{"name": "Down", "clears_within": 10}]}
    assert [graded.result for graded in expectations.grade(promised, seen, [FAULT], "completed")] == ["ok", "failed"]


@pytest.mark.parametrize(
    ("text", "matches"),
    [
        ("Shop Down", True),
        ("Shop", False),
        ('Shop Down{job="web", zone!="b"}', True),
        ("Shop Down{job=web}", True),
        ('{job=~"w.*"}', True),
        ('{job=~"w"}', False),
        ("{job!~'web|db'}", False),
        ('{team=""}', True),
    ],
)
def test_selectors(text, matches):
    assert selector_of(text).matches("Shop Down", {"job": "web"}) == matches


@pytest.mark.parametrize(
    ("name", "problem"),
    [("Dwn", "no alerting rule Dwn.*Down"), ('Down{severity="ticket"}', "labels differ"), ('{severity="x"}', "differ")],
)
def test_a_name_that_no_rule_can_give_is_refused(name, problem):
    refuse_unknown(['Down{job="web"}', '{severity="page"}'], [Rule(**RULE)])
    with pytest.raises(InputError, match=problem):
        refuse_unknown([name], [Rule(**RULE)])


PLAYBOOK = """
title: t
targets: {all: {select: all}}
steady-state-hypothesis: {probes: [{name: calm, alarm: A}]}
safety: {stop-conditions: [{name: stop, alarm: B}]}
method: [{action: pause, targets: all, for: 1m, until: C}]
expect: {alarms: [D, cfa-availability], quiet: ['{severity="page"}']}
"""


def test_a_playbook_names_alerts_everywhere_and_needs_a_prometheus_for_them():
    playbook = parse(PLAYBOOK, "p")
    assert (sorted(alerts_of(playbook)), alarms_of(playbook)) == ([*"ABCD", '{severity="page"}'], ["cfa-availability"])
    with pytest.raises(InputError, match="'D' is not an alarm"):
        refuse_alerts(playbook)


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("for: 1m, ", "", "'until' needs 'for'"),
        ("[D,", "['D{job}',", "is not understood"),
    ],
)
def test_mistakes_in_a_playbook(old, new, problem):
    with pytest.raises(FileProblems, match=problem):
        parse(PLAYBOOK.replace(old, new), "p")


@pytest.mark.parametrize(
    ("query", "selectors"),
    [
        ('up{job="a}b"} == 0 or absent(up)', ['up{job="a}b"}', "up"]),
        (
            "sum by (job) (rate(errors_total[5m] offset 1h)) / on (job) group_left () job:total > bool 1e3",
            ["errors_total", "job:total"],
        ),
        (
            'label_replace({__name__="x"}, "a", "b", "c", "d") unless max without (le) (y @ end())',
            ['{__name__="x"}', "y"],
        ),
        ("vector(1)", []),
    ],
)
def test_the_series_that_a_query_reads(query, selectors):
    assert selectors_in(query) == selectors


def test_a_watch_knows_nothing_while_its_server_is_silent_and_records_the_gap(monkeypatch):
    monkeypatch.setattr("chaos.alerts.watch.POLL_S", 3600.0)
    world = SimpleNamespace(now_s=0.0, is_up=True)

    def alerts():
        if not world.is_up:
            raise Unreadable("Prometheus is off")
        return {Alert("Down", (("job", "web"),)): "firing"}

    received = {"Down": [({"job": "db"}, "active"), ({"job": "web", "region": "eu"}, "silenced")]}
    servers = SimpleNamespace(
        rules=lambda: ([Rule(**RULE)], {}), alerts=alerts, received=lambda: received, has_alertmanager=True
    )
    servers.states = lambda: Servers.states(servers)
    events = []
    watch = AlertWatch(
        servers,
        ["Down"],
        lambda: world.now_s,
        lambda event, **fields: events.append({"t": world.now_s, "event": event, **fields}),
    )
    watch.start()
    assert (watch.is_firing("Down"), watch.is_firing("Down{job=db}")) == (True, False)
    world.now_s, world.is_up = 9.0, False
    assert watch.is_firing("Down") is None
    watch.stop()
    seen = watched_in(events)
    assert ([gap.why for gap in seen.gaps], seen.alerts[0].muted) == (["Prometheus is off"], "silenced")


@pytest.mark.parametrize(
    ("name", "service", "image", "kind"),
    [
        ("pager", {"image": "quay.example/prometheus/alertmanager:v0.27"}, {}, "alertmanager"),
        ("pager", {"command": ["sh", "-c", "envsubst < a > b && exec /bin/alertmanager --x"]}, {}, "alertmanager"),
        ("pager", {"build": {}}, {"Entrypoint": ["/bin/alertmanager"]}, "alertmanager"),
        ("metrics", {"image": "prom/prometheus", "command": ["--alertmanager.timeout=1s"]}, {}, "prometheus"),
        ("web", {"command": "serve --metrics prometheus"}, {}, ""),
        ("exporter", {"image": "prom/node-exporter"}, {}, ""),
    ],
)
def test_the_servers_that_a_private_copy_keeps_from_paging(name, service, image, kind):
    assert server_in(name, service, image) == kind


def test_a_confined_service_keeps_its_other_settings():
    settings = confined({"sysctls": ["net.core.somaxconn=9", "net.ipv4.ip_default_ttl=64"]})["sysctls"]
    assert settings == {"net.core.somaxconn": "9", "net.ipv4.ip_default_ttl": "1"}


def paging(*events):
    seen = [{"t": 0.0, "event": "alerts", "state": "begin", "rules": [RULE], "alertmanager": True, "pages": PAGES}]
    return watched_in([*seen, *events, {"t": 60.0, "event": "alerts", "state": "end", "errors": {}, "series": {}}])


PAGES = '{severity="page"}'
INFO, PAGE = alert(17, "firing", severity="info"), alert(20, "firing", severity="page")


@pytest.mark.parametrize(
    ("seen", "requests", "grade", "word"),
    [
        (watched(INFO), OUTAGE, "alerted", "alerted"),
        (paging(INFO), OUTAGE, "muted", "nobody was paged"),
        (paging(INFO, PAGE), OUTAGE, "alerted", "paged"),
        (paging(INFO, PAGE | {"state": "pending"}), OUTAGE, "pending", "only pending"),
        (paging(INFO | {"state": "pending"}), OUTAGE, "missed", "harm without an alert"),
        (paging(INFO), load(), "quiet", "no harm, no page"),
    ],
)
def test_only_what_pages_counts_as_a_page(seen, requests, grade, word):
    found = review(seen, [FAULT], requests, 0)
    assert (found.faults[0].grade, grade_words(found.pages)[grade][1]) == (grade, word)


def test_an_expected_alert_that_has_reached_nobody_has_not_behaved():
    seen = paging(INFO)
    expect = list(expectations.grade({"alarms": [{"name": "Down", "within": 20}]}, seen, [FAULT], "completed"))
    draft = Verdict(verdict="invalid", faults=[FAULT], expect=expect, alerts=review(seen, [FAULT], OUTAGE, 0))
    headline = decided(draft, Plan(playbook="day")).why[0]
    assert "behaved as expected" not in headline
    assert "Nobody was paged although there was harm in crash." in headline


@pytest.mark.parametrize(("for_s", "limit_s", "is_finding"), [(300, 900, False), (3600, 900, True), (300, 60, True)])
def test_a_required_alert_must_not_be_pending_for_too_long(for_s, limit_s, is_finding):
    graded = review(watched(alert(14, "pending") | {"for_s": for_s}), [FAULT], OUTAGE, 0)
    result = Audit(project="shop", alert_within_s=limit_s)
    finding = add_grade(result, Experiment("crash", "db"), Observation(alerts=graded), is_required=True)
    assert (finding is not None) == is_finding
