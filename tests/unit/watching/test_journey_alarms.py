"""Which alarm a canary's journey raises for each way in which an application damages data."""

import pytest

from tests.helpers.applications.application import Application, Traits
from tests.helpers.applications.canary import under_a_canary
from tests.helpers.applications.world import World


@pytest.mark.parametrize(
    ("traits", "complaint"),
    [
        (Traits(flaw="loses", missing=500, listing=""), "cannot be read, although others can"),
        (Traits(flaw="loses", missing=403, listing="", login="lasts"), "cannot be read, although others can"),
        (Traits(flaw="loses", cache="writing"), "is lost"),
        (Traits(flaw="drops", style="form-to-list"), "is lost"),
        (Traits(flaw="doubles"), "2 times"),
    ],
)
def test_damage_fires_an_alarm(traits, complaint):
    verdict, why = under_a_canary(World(traits))
    assert (verdict, complaint in why) == ("failed", True), why


def test_a_token_that_expires_is_no_outage_but_a_login_that_keeps_failing_is(monkeypatch):
    assert under_a_canary(World(Traits(login="expires"))).verdict == "passed"
    world = World(Traits(login="expires"))
    world.strike = lambda fault: monkeypatch.setattr(Application, "_log_in", lambda *_: (401, {}, ""))
    assert under_a_canary(world) == ("failed", "login: POST /login: HTTP 401")
