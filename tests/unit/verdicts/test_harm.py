"""The model of harm and recovery."""

from random import Random

import pytest

from reports.judges.harm.baseline import WHOLE_LOAD, Baselines, Request, RequestCounts
from reports.judges.harm.course import State
from reports.judges.harm.limits import Limits, Severity, latest_requests
from reports.judges.harm.recovery import Assessment, Recovery, Standing, assess, standing_of

FAULT_S = 20
OK, ERROR = (0.1, None), (0.1, "HTTP 500")


def route(after=lambda at_s, number: OK, before=lambda at_s, number: OK, rate=5, until_s=80):
    """The requests of a route, which behaves in one way before the fault, and in another from then on."""
    times_s = [number / rate for number in range(round(until_s * rate))]
    return [Request(at_s, *(before if at_s < FAULT_S else after)(at_s, number)) for number, at_s in enumerate(times_s)]


def always(result):
    return lambda at_s, number: result


def every(count, result):
    return lambda at_s, number: result if number % count == 0 else OK


def until(end_s, result):
    return lambda at_s, number: result if at_s < end_s else OK


def at_random(share, seed):
    random = Random(seed)
    return lambda at_s, number: ERROR if random.random() < share else OK


def baselines_of(requests):
    return Baselines.of({name: [one for one in sent if one.sent_s < FAULT_S] for name, sent in requests.items()})


def assessed(requests, until_s=80):
    return assess(baselines_of(requests), requests, FAULT_S, until_s)


def first_healthy_s(requests):
    """When a command that waits for recovery would stop."""
    moments_s = range(FAULT_S + 3, 66)
    return next((now_s for now_s in moments_s if assessed(requests, now_s).state is State.HEALTHY), None)


def test_an_outage_has_its_times():
    assessment = assessed({"/": route(lambda at_s, number: ERROR if 25 <= at_s < 31 else OK), "/other": route()})
    assert (assessment.state, assessment.harm_began_s, assessment.recovered_s) == (State.HEALTHY, 25, 31)
    assert assessment.routes["/other"] == Standing(State.HEALTHY, None, FAULT_S)


@pytest.mark.parametrize("result", [ERROR, (8.0, None)])
def test_one_route_of_twelve_is_not_hidden_by_the_others(result):
    requests = {f"/{number}": route(rate=1) for number in range(11)} | {"/cart": route(always(result), rate=1)}
    assert assessed(requests).routes_in(State.HARMED) == ["/cart"]
    assert first_healthy_s(requests) is None


def test_routes_that_never_worked_neither_hide_harm_nor_are_awaited():
    missing = {name: route(always(ERROR), always(ERROR)) for name in ("/a", "/b")}
    assert assessed(missing | {"/orders": route(always(ERROR)), "/": route()}).routes_in(State.HARMED) == ["/orders"]
    assert assessed(missing | {"/orders": route(until(30, ERROR))}).recovered_s == 30


def test_a_route_that_is_always_slow_does_not_raise_the_bar_for_another():
    report = route(always((8.0, None)), always((8.0, None)))
    assert assessed({"/report": report, "/": route(always((1.0, None)))}).routes_in(State.HARMED) == ["/"]


def test_a_route_that_often_fails_is_harmed_if_it_always_does():
    flaky = lambda at_s, number: ERROR if number % 5 < 3 else OK  # noqa: E731
    assert assessed({"/": route(flaky, flaky)}).state is State.HEALTHY
    assert assessed({"/": route(always(ERROR), flaky)}).state is State.HARMED


@pytest.mark.parametrize("share", [0.005, 0.02, 0.05])
@pytest.mark.parametrize("seed", range(5))
def test_forty_sound_routes_with_stray_errors_are_never_harmed(share, seed):
    stray = at_random(share, seed)
    requests = {f"/{number}": route(stray, stray, rate=1) for number in range(40)}
    assert assessed(requests).harm_began_s is None
    assert first_healthy_s(requests) <= FAULT_S + 12
    assert assessed(requests | {"/0": route(always(ERROR), stray, rate=1)}).routes_in(State.HARMED) == ["/0"]


def test_a_few_errors_on_each_of_many_routes_harm_the_whole_load():
    requests = {f"/{number}": route(until(FAULT_S + 1, ERROR), rate=1) for number in range(40)}
    period = {name: sent[FAULT_S:] for name, sent in requests.items()}
    assert baselines_of(requests).harmed(period) == [WHOLE_LOAD]
    assert assessed(requests).harm_began_s == FAULT_S


@pytest.mark.parametrize("after", [every(12, ERROR), always((0.4, None)), always((0.8, None))])
def test_harm_that_lasts_is_no_recovery_at_any_moment(after):
    assert first_healthy_s({"/": route(after)}) is None


@pytest.mark.parametrize("share", [0.3, 0.5, 0.75])
def test_luck_does_not_end_harm(share):
    lucky = [seed for seed in range(20) if first_healthy_s({"/": route(at_random(share, seed))})]
    assert len(lucky) <= 1


@pytest.mark.parametrize(
    ("before", "outage_s", "began_s"),
    [(always(OK), 25, 21), (always(OK), 55, 55), (every(50, ERROR), 25, 25)],
    ids=["soon", "much later", "with stray errors"],
)
def test_harm_begins_with_a_lone_error_soon_before_it_unless_errors_are_usual(before, outage_s, began_s):
    sent = route(lambda at_s, number: ERROR if at_s == 21 or at_s >= outage_s else OK, before)
    assert assessed({"/": sent}).harm_began_s == began_s


def test_two_errors_are_no_harm_but_take_more_requests_to_tell():
    requests = {"/": route(lambda at_s, number: ERROR if number in (101, 108) else OK)}
    assert assessed(requests, FAULT_S + 3).state is State.UNKNOWN
    assert (first_healthy_s(requests), assessed(requests).harm_began_s) == (FAULT_S + 10, None)


def test_twice_the_usual_time_and_a_quarter_of_a_second_are_not_slow():
    assert assessed({"/": route(always((0.25, None)))}).harm_began_s is None
    assert assessed({"/": route(always((2.0, None)), always((1.0, None)))}).harm_began_s is None
    assert assessed({"/": route(always((2.1, None)), always((1.0, None)))}).state is State.HARMED


def test_too_few_requests_mean_unknown():
    assert Assessment().state is State.UNKNOWN
    assert assessed({"/": route(rate=1)}, FAULT_S + 9).state is State.UNKNOWN
    assert assessed({"/": route(rate=1)}, FAULT_S + 10).state is State.HEALTHY
    rare = assessed({"/": route(), "/rare": route(rate=0.2)}, FAULT_S + 10)
    assert (rare.state, rare.routes_in(State.UNKNOWN)) == (State.UNKNOWN, ["/rare"])


def test_a_load_that_has_fallen_silent_is_not_healthy():
    assert assessed({"/": route(until_s=30)}).state is State.UNKNOWN


def test_a_route_that_was_last_seen_failing_is_awaited():
    requests = {"/": route(), "/rare": [Request(1, *OK), Request(FAULT_S - 1, *ERROR)], "/login": [Request(1, *OK)]}
    assert assessed(requests).routes.keys() == {"/", "/rare"}
    assert assessed(requests).state is State.UNKNOWN


def test_an_outage_before_the_fault_does_not_count_as_usual():
    baselines = baselines_of({"/": route(before=until(10, ERROR))})
    assert baselines.routes["/"].is_harm(RequestCounts(30, 3))


def test_recovery_takes_as_long_a_calm_as_is_asked_for():
    requests = {"/": route(until(25, ERROR))}
    recovery = Recovery(baselines_of(requests), FAULT_S, calm_s=30)
    states = []
    for second in range(40):
        recovery.add(second, {"/": requests["/"][5 * (FAULT_S + second) :][:5]})
        states.append(recovery.assessment(second + 1).state)
    assert states == [State.HARMED] * 34 + [State.HEALTHY] * 6


@pytest.mark.parametrize(("usual_requests", "state"), [(1, State.HEALTHY), (3, State.UNKNOWN)])
def test_only_a_route_that_may_never_recur_is_given_up(usual_requests, state):
    requests = {"/": route(), "/item/17": [Request(1, *OK)] * usual_requests}
    recovery = Recovery(baselines_of(requests), FAULT_S, rare_routes_s=30)
    recovery.add(0, {"/item/17": [Request(FAULT_S, *ERROR)]})
    for second in range(1, 31):
        recovery.add(second, {"/": [Request(FAULT_S + second, *OK)]})
    assert (recovery.assessment(30).state, recovery.assessment(31).state) == (State.UNKNOWN, state)


def test_two_failures_are_within_any_limit_unless_nothing_succeeds():
    failed, good = Request(0, *ERROR), Request(0, *OK)
    assert Limits(0.1).severity(Baselines().whole, [failed, good, failed]) is Severity.MILD
    assert Limits(0.1).severity(Baselines().whole, [failed, failed]) is Severity.FAILING


def test_services_and_workers_count_beside_the_routes():
    routes = assessed({"/": route(until(22, ERROR))})
    returned = standing_of([(0, True), (19, False), (26, True), (27, True)])
    assert routes.with_services({"db": returned}).recovered_s == 26
    assert routes.with_services({"worker": standing_of([(0, True), (19, False)])}).state is State.HARMED
    assert routes.with_services({"db": standing_of([])}).state is State.UNKNOWN


@pytest.mark.parametrize(
    ("after", "severity"),
    [
        (every(12, ERROR), Severity.MILD),
        (every(8, ERROR), Severity.FAILING),
        (always((0.4, None)), Severity.MILD),
        (always((0.8, None)), Severity.OVERLOADED),
        (until(60, ERROR), Severity.MILD),
    ],
)
def test_limits_say_which_harm_is_a_finding(after, severity):
    requests = {"/": route(after)}
    latest = latest_requests(requests["/"], FAULT_S, 80)
    assert Limits(0.1, 5).severity(baselines_of(requests).routes["/"], latest) is severity


def test_a_request_that_is_still_open_shows_how_a_route_has_ended():
    hung = Request(FAULT_S + 1, 100, "no answer")
    assert latest_requests([Request(FAULT_S, *OK), hung], FAULT_S, 80) == [hung]
    assert Limits(0.1).severity(Baselines().whole, []) is Severity.UNSEEN
