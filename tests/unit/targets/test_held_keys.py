"""After an outage the load leaves a key alone until a read has shown its last write."""

import pytest

from blackstart import Completion, Invocation, Replaced
from loadgen.workloads.held_keys import HeldKeys

PUT, GET = Invocation("write", "k", "next"), Invocation("read", "k")
ERROR = Completion("unknown", error="TimeoutError")


def after_an_error(error=ERROR, replaced=None, failing=GET):
    held = HeldKeys(quiet_s=5)
    for value in ("old", "last"):
        held.learn(PUT._replace(value=value), Completion("ok", replaced), 1)
    held.learn(failing._replace(key="other"), error, 2)
    return held


@pytest.mark.parametrize(("read", "key"), [("last", "k"), ("unanswered", "k"), ("old", "k-spare1"), (None, "k-spare1")])
def test_a_key_is_held_until_a_read_shows_that_it_lost_nothing(read, key):
    held = after_an_error()
    assert (held.divert(PUT).key, held.divert(GET)) == ("k-spare1", GET)
    held.learn(GET, Completion("ok", read), 3)
    assert held.divert(PUT) == PUT._replace(key=key)


def test_only_a_new_outage_holds_it_again():
    held = after_an_error()
    held.learn(GET, Completion("ok", "last"), 3)
    for second in (6, 10):
        held.learn(GET, ERROR, second)
    assert held.divert(PUT).key == "k"
    held.learn(GET, ERROR, 16)
    assert held.divert(PUT).key == "k-spare2"


def test_a_refused_condition_is_no_outage():
    assert (
        after_an_error(Completion("ok", False), failing=Invocation("compare_and_set", "k", "new", "old")).divert(PUT)
        == PUT
    )


def test_a_write_that_says_what_it_replaced_covers_nothing():
    assert after_an_error(replaced=Replaced(None)).divert(PUT) == PUT
