"""The fate of a value, against an enumeration of all that the application could have done with it."""

import itertools
import random
from collections import Counter

import pytest
from msgspec.structs import replace

from blackstart.history import NEVER_NS, Call, Undecided
from reports.judges.checkers import application_writes as run_check
from reports.judges.checkers.evidence import History
from reports.judges.checkers.promises.strikes import Strike
from reports.judges.checkers.workloads.journey import check
from reports.rundir.records import Cache
from tests.helpers.oracles.journeys import history_of

MOMENTS = 16


def random_calls(chance):
    """A write and some looks at it. Their times are even and distinct; a value is due at an odd one."""
    times = sorted(chance.sample(range(0, 2 * MOMENTS, 2), 2 * chance.randint(1, 5)))
    outcome = chance.choice(["ok", "ok", "ok", "unknown"])
    terms = {"within_s": chance.choice([0, 0, 5e-9, 11e-9])}
    calls = [Call(0, 0, 0, "write", terms, times[0], times[1] if outcome == "ok" else NEVER_NS, outcome)]
    final_from = chance.choice(times)
    for number, (began, ended) in enumerate(zip(times[2::2], times[3::2], strict=True), 1):
        function = chance.choice(["read", "read", "read", "list"])
        result = chance.choice([0, 1, 1, 2] if function == "list" else [0, 1])
        outcome = chance.choice(["ok", "ok", "ok", "fail"])
        value = result if outcome == "ok" else None
        calls.append(Call(number, number, number, function, value, began, ended, outcome, final=began >= final_from))
    return calls


def can_be_kept(calls):
    """Whether one copy that appears in time, and then stays, explains all answers. Before it is due, it may come and
    go; a list may leave it out."""
    write, *looks = calls
    answered = [look for look in looks if look.outcome == "ok"]
    due = write.ended_ns + round(write.value["within_s"] * 1e9)
    for shown in itertools.product([0, 1], repeat=len(answered)):
        for moments in itertools.product(*((look.invoked_ns, look.ended_ns) for look in answered)):
            in_time = all(copies or moment < due for copies, moment in zip(shown, moments, strict=True))
            as_seen = all(
                look.value == copies or (look.f, look.value) == ("list", 0)
                for look, copies in zip(answered, shown, strict=True)
            )
            if in_time and as_seen:
                return True
    return False


def last_word(calls):
    """What the last final look says that can say anything: True if the value is there."""
    write, *looks = calls
    due = write.ended_ns + round(write.value["within_s"] * 1e9)
    for look in reversed(looks):
        if look.final and look.outcome == "ok" and (look.value or (look.f == "read" and look.invoked_ns >= due)):
            return bool(look.value)
    return None


def test_it_agrees_with_brute_force():
    chance, met = random.Random(58), Counter()
    for _ in range(6000):
        calls = random_calls(chance)
        is_open = calls[0].outcome == "ok" and last_word(calls) is None
        try:
            fates = {anomaly.kind for anomaly in check(calls)}
        except Undecided:
            assert is_open, calls
            met["undecided"] += 1
            continue
        met.update(fates or ["kept"])
        assert bool(fates) != can_be_kept(calls), calls
        assert fates or not is_open, calls
        is_gone = calls[0].outcome == "ok" and last_word(calls) is False
        assert is_gone == (not fates.isdisjoint({"lost", "never-finished"})), calls
        assert ("duplicated" in fates) == any(call.value == 2 for call in calls), calls
        assert "never-finished" not in fates or not any(call.value for call in calls if call.f == "read"), calls
    assert set(met) == {"kept", "undecided", "lost", "duplicated", "never-finished", "read-late"}
    assert min(met.values()) > 50


def test_each_finding_has_its_request_its_time_and_its_fault():
    history = History(history_of(100, lost=[39, 40, 41], duplicated=[70]))
    strikes = [Strike("power-off", int(0.0415e9), int(0.042e9), int(0.05e9), "cut")]
    strikes.append(Strike("response-lost", int(0.06e9), int(0.061e9), int(0.08e9), "mute"))
    result = run_check.check(history, strikes)
    facts = [
        (finding["fate"], finding["request"], finding["invoked_s"], finding["fault"]) for finding in result.findings
    ]
    assert facts == [
        *(("lost", "POST /orders", at_s, "mute") for at_s in (0.039, 0.04, 0.041)),
        ("duplicated", "POST /orders", 0.07, "mute"),
    ]
    gone = "gone between a read at 0.0 s and one at 0.1 s, with 'cut' and 'mute' in between"
    assert result.why.startswith(f"3 writes were lost (POST /orders, sent at 0.0 s, {gone}); 1 write was")


@pytest.mark.parametrize(
    ("kind", "targets", "has_cache", "lost", "result"),
    [
        ("power-off", ("db",), True, [], "unknown"),
        ("power-off", ("db", "cache"), True, [], "unknown"),
        ("vendor.fault", ("db",), True, [], "unknown"),
        ("power-off", ("db",), True, [3], "failed"),
        ("power-off", ("db",), False, [], "ok"),
        ("power-off", ("cache",), True, [], "ok"),
        ("latency", ("db",), True, [], "ok"),
    ],
)
def test_behind_a_cache_a_fault_that_can_lose_data_is_untested(kind, targets, has_cache, lost, result):
    caches = [Cache(name="redis", nodes=["cache"], remedy="add a line")] * has_cache
    strike = Strike(kind, 1000, 2000, 3000, "it", targets)
    checked = run_check.check(History(history_of(10, lost)), [strike], caches=caches)
    assert checked.result == result
    assert ("cache" in checked.why, "add a line" in checked.why) == (result != "ok", result != "ok")


@pytest.mark.parametrize(
    ("seen_s", "missed_s", "told"),
    [
        (5, 9, "between a read at 5.0 s and one at 9.0 s, with 'blackout' in between"),
        (1.5, 4, "between a read at 1.5 s and one at 4.0 s, with 'pause' in between"),
        (3, 4, "between a read at 3.0 s and one at 4.0 s, with no fault in between, after 'pause'"),
    ],
)
def test_a_loss_is_put_between_two_reads_and_not_where_it_was_written(seen_s, missed_s, told):
    """The write is sent during the pause."""
    operations = history_of(2, lost=[0])
    read = operations[2]
    for at_s, copies in ((seen_s, "1"), (missed_s, "0")):
        operations.append(replace(read, invoked_ns=int(at_s * 1e9), ended_ns=int(at_s * 1e9) + 1, observed=copies))
    late = {"invoked_ns": 10**10, "ended_ns": 10**10 + 1}
    operations = sorted((replace(it, **late) if it.is_final else it for it in operations), key=lambda it: it.invoked_ns)
    strikes = [Strike("pause", 0, 0, 2 * 10**9, "pause"), Strike("power-off", *[6 * 10**9] * 2, 7 * 10**9, "blackout")]
    result = run_check.check(History(operations), strikes)
    assert told in result.why
    assert told in result.findings[0]["what"]


def test_the_last_error_is_the_latest_whichever_value_it_is_of():
    *operations, _, _ = history_of(5)  # the last value has no final read
    first_value, last_value = operations[2], operations[10]
    operations.append(replace(first_value, outcome="fail", observed=None, error="login refused", invoked_ns=10**11))
    operations.append(replace(last_value, outcome="fail", observed=None, error="HTTP 500", invoked_ns=10**10))
    assert "(the last error: login refused)" in run_check.check(History(operations), []).why


@pytest.mark.parametrize("control", [None, "1"])
def test_without_a_control_that_finds_nothing_no_read_is_believed(control):
    assert run_check.check(History(history_of(5)), []).result == "ok"
    assert run_check.check(History(history_of(5, control=control)), []).result == "unknown"
