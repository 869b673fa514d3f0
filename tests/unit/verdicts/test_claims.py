"""The one function that turns claims into a verdict."""

import random
from dataclasses import replace

import pytest

from blackstart.claims import Claim, Stop, decide
from blackstart.excuses import Excuse

KEPT = Claim("durability", "held", "all 7 writes survived", evidence=7)
LOST = Claim("durability", "refuted", "2 writes were lost", evidence=7)
UNREAD = Claim("probe:shop", "untested", "the probe shop was never read")
CTRL_C = Stop("interrupted", "a person stopped the run")


@pytest.mark.parametrize(
    ("claims", "stop", "word", "code"),
    [
        ([KEPT], None, "passed", 0),
        ([KEPT, replace(UNREAD, excluded=True)], None, "passed", 0),
        ([KEPT, UNREAD], None, "invalid", 3),
        ([LOST, UNREAD], None, "failed", 1),
        ([LOST], CTRL_C, "failed", 1),
        ([KEPT], CTRL_C, "interrupted", 3),
        ([KEPT, replace(UNREAD, stopped=True)], CTRL_C, "interrupted", 3),
        ([KEPT, UNREAD], CTRL_C, "invalid", 3),
        ([KEPT, replace(UNREAD, stopped=True)], None, "invalid", 3),
        ([], None, "invalid", 3),
        ([replace(UNREAD, excluded=True)], None, "invalid", 3),
        ([replace(KEPT, evidence=0)], None, "invalid", 3),
    ],
)
def test_the_word_and_its_exit_code(claims, stop, word, code):
    decision = decide(claims, "The shop", stop=stop)
    assert (decision.word, decision.exit_code) == (word, code)


def test_the_sentence_names_every_claim_that_did_not_hold():
    slow = Claim("latency", "untested", "no request was answered")
    assert decide([KEPT, UNREAD, slow], "The shop").sentence == (
        "The shop was not fully tested: the probe shop was never read [untested:probe:shop]; "
        "other gaps: untested:latency; 1 other claim held."
    )
    assert decide([LOST, UNREAD], "The shop", "when db crashed").sentence == (
        "The shop failed: when db crashed, 2 writes were lost; gaps: untested:probe:shop."
    )


def test_a_pass_names_what_was_accepted_left_out_and_excused():
    excused = replace(KEPT, excused=(Excuse.BUSY_HOST.of("requests were slow"),))
    skipped = Claim("pause:db", "untested", excluded=True)
    assert decide([excused, UNREAD, skipped], "The shop", accepted=["untested:probe:shop"]).sentence == (
        "The shop passed: all 7 writes survived; accepted: untested:probe:shop; left out: pause:db; "
        "excused: busy-host (requests were slow)."
    )


def test_accepting_a_lack_of_evidence_does_not_accept_a_violation():
    other = replace(KEPT, id="leftovers")
    assert decide([other, LOST], "The shop", accepted=["untested:durability"]).word == "failed"
    assert decide([other, LOST], "The shop", accepted=["durability"]).word == "passed"


def test_accepting_everything_proves_nothing():
    assert decide([UNREAD], "The shop", accepted=[UNREAD.label]).word == "invalid"


def test_a_worse_claim_never_gives_a_better_word():
    rank = {"failed": 0, "invalid": 1, "aborted": 1, "interrupted": 1, "passed": 2}
    worse = {"held": ["untested", "refuted"], "untested": ["refuted"], "refuted": ["refuted"]}
    rng = random.Random(1)
    for _ in range(2000):
        claims = [Claim(f"c{n}", rng.choice(["held", "held", "untested", "refuted"]), evidence=1) for n in range(3)]
        accepted = [f"untested:c{n}" for n in range(3) if rng.random() < 0.3]
        stop = rng.choice([None, None, CTRL_C])
        before = decide(claims, "It", accepted=accepted, stop=stop)
        claims[0] = replace(claims[0], state=rng.choice(worse[claims[0].state]))
        assert rank[decide(claims, "It", accepted=accepted, stop=stop).word] <= rank[before.word]
