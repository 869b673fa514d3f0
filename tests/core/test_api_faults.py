"""Which requests a rule hits: by table, operation, key, share, attempt and number, alike at every router."""

from __future__ import annotations

import pytest

from cluster.core.api_faults import KINDS, STANDING_MAX, ActiveApiFault, ApiFault, ApiFaults, Asked, attempt_in


def asked(operation: str = "PutItem", *places: tuple[str, str], call: str = "", attempt: int = 1) -> Asked:
    return Asked(operation, places or (("orders", "1"),), call, attempt)


def standing(what: str = "throttled", **rule: object) -> ActiveApiFault:
    return ActiveApiFault(ApiFault("f", what, **rule), 10.0)  # type: ignore[arg-type]


def test_a_rule_without_conditions_hits_whatever_the_fault_can_happen_to() -> None:
    assert standing().choose(asked())
    assert standing("conflict").choose(asked("TransactWriteItems"))
    assert not standing("conflict").choose(asked("GetItem"))
    assert not standing("unprocessed").choose(asked("PutItem"))


def test_table_operation_and_key_must_all_fit() -> None:
    rule = standing(tables=("orders",), operations=("PutItem",), keys=("7",))
    assert rule.choose(asked("PutItem", ("orders", "7")))
    for other in (
        asked("GetItem", ("orders", "7")),
        asked("PutItem", ("users", "7")),
        asked("PutItem", ("orders", "8")),
    ):
        assert not rule.choose(other)
    assert (rule.matched, rule.chosen, rule.hit) == (1, 1, 0), "a hit is counted by whoever carries it out"


def test_a_rule_for_one_account_leaves_all_others_alone() -> None:
    rule = standing(account="111122223333")
    assert rule.choose(asked()._replace(account="111122223333"))
    assert not rule.choose(asked()._replace(account="444455556666"))


def test_of_a_transaction_only_the_items_that_fit_are_concerned() -> None:
    rule = standing("conflict", keys=("7",))
    assert rule.concerned(asked("TransactWriteItems", ("orders", "1"), ("orders", "7"), ("users", "7"))) == [1, 2]


def test_a_share_is_of_calls_and_every_router_chooses_the_same() -> None:
    one, other = standing(share=0.3, seed="1"), standing(share=0.3, seed="1")
    calls = [f"call-{number}" for number in range(2000)]
    chosen = [call for call in calls if one.choose(asked(call=call))]
    assert 500 < len(chosen) < 700
    assert chosen == [call for call in calls if other.choose(asked(call=call, attempt=2))], (
        "the next attempt, elsewhere"
    )
    assert chosen != [call for call in calls if standing(share=0.3, seed="2").choose(asked(call=call))]


def test_clients_without_call_ids_are_hit_by_the_same_share() -> None:
    rule = standing(share=0.3)
    assert 500 < sum(rule.choose(asked()) for _ in range(2000)) < 700


def test_only_the_first_attempts_are_hit_where_that_is_asked_for() -> None:
    rule = standing(attempts=2)
    assert [rule.choose(asked(call="a", attempt=attempt)) for attempt in (1, 2, 3)] == [True, True, False]


@pytest.mark.parametrize(
    ("header", "attempt"),
    [
        ("attempt=1", 1),
        ("attempt=2; max=4", 2),
        ("ttl=20261220T064800Z; attempt=3; max=4", 3),
        ("", 1),
        ("attempt=x; max=4", 1),
    ],
)
def test_attempts_are_counted_by_the_sdk(header: str, attempt: int) -> None:
    assert attempt_in(header) == attempt


def test_a_number_of_calls_is_hit_with_all_their_attempts() -> None:
    rule = standing(times=2)
    order = [("a", 1), ("a", 2), ("b", 1), ("c", 1), ("b", 2), ("a", 3)]
    hit = [rule.choose(asked(call=call, attempt=attempt)) for call, attempt in order]
    assert hit == [True, True, True, False, True, True]
    assert rule.matched == 5, "what comes after the last call is none of its business"


def test_two_requests_without_call_ids_are_two_calls() -> None:
    rule = standing(times=2)
    assert [rule.choose(asked()) for _ in range(3)] == [True, True, False]


def test_a_fault_ends_by_itself_and_is_still_told_of() -> None:
    faults = ApiFaults()
    faults.put(ApiFault("f", "slow", seconds=1.0), until=10.0)
    assert faults.choose(asked(), now=9.9) is not None
    assert faults.choose(asked(), now=10.0) is None
    assert faults.told(now=11.0) == [
        {"id": "f", "what": "slow", "left_s": 0.0, "matched": 1, "chosen": 1, "hit": 0},
    ]
    faults.lift(["f", "unknown"])
    assert faults.told(now=11.0) == []


def test_a_fault_that_is_renewed_keeps_its_counts() -> None:
    faults = ApiFaults()
    fault = ApiFault("f", "expired")
    faults.put(fault, until=10.0)
    faults.choose(asked(), now=1.0)
    faults.put(fault, until=20.0)
    assert faults.told(now=12.0)[0]["matched"] == 1
    assert faults.choose(asked(), now=12.0) is not None


def test_the_first_fault_that_wants_a_request_has_it() -> None:
    faults = ApiFaults()
    faults.put(ApiFault("once", "throttled", times=1), until=10.0)
    faults.put(ApiFault("then", "unavailable"), until=10.0)
    chosen = [faults.choose(asked(), now=1.0) for _ in range(2)]
    assert [each.fault.id for each in chosen if each is not None] == ["once", "then"]


def test_faults_that_nobody_lifts_do_not_pile_up() -> None:
    faults = ApiFaults()
    for number in range(3 * STANDING_MAX):
        faults.put(ApiFault(str(number), "throttled"), until=float(number))
    assert len(faults.told(now=0.0)) <= STANDING_MAX


@pytest.mark.parametrize(
    ("rule", "why"),
    [
        ({"what": "gone"}, "there is no fault 'gone'"),
        ({"what": "unprocessed", "operations": ("PutItem",)}, "never happens to PutItem"),
        ({"what": "throttled", "share": 0.0}, "a share lies above 0"),
        ({"what": "slow"}, "needs 'seconds'"),
        ({"what": "stale", "seconds": 60.0}, "at most 25"),
    ],
)
def test_what_cannot_be_is_refused(rule: dict[str, object], why: str) -> None:
    with pytest.raises(ValueError, match=why):
        ApiFaults().put(ApiFault("f", **rule), until=1.0)  # type: ignore[arg-type]


def test_every_kind_can_be() -> None:
    assert [ApiFault("f", what, seconds=1.0).problem() for what in KINDS] == [""] * len(KINDS)


def test_every_third_call_is_hit_in_all_its_attempts() -> None:
    standing = ActiveApiFault(ApiFault("f", "throttled", every=3), 9.0)
    assert [call for call in "abccadeffg" if standing.choose(Asked("PutItem", (("t", "k"),), call))] == list("ccff")


@pytest.mark.parametrize("calls", ["abcd", [""] * 4])
def test_a_request_that_was_spared_does_not_count_towards_times(calls):
    rule = standing("cut-after", times=2)
    first, *others = [asked(call=call) for call in calls]
    assert rule.choose(first)
    rule.spare(first)
    assert [rule.choose(other) for other in others] == [True, True, False]


def test_a_call_that_was_hit_still_counts_if_its_retry_is_spared():
    rule = standing("cut-after", times=1)
    assert all(rule.choose(asked(call="a", attempt=attempt)) for attempt in (1, 2))
    rule.spare(asked(call="a", attempt=2))
    assert not rule.choose(asked(call="b"))
