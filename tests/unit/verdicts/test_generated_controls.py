"""What the controls of an audit make of a generated application."""

import pytest

from tests.helpers.applications.application import Application, Traits
from tests.helpers.applications.judging import MemoryRunner, audit, in_place
from tests.helpers.applications.world import MemoryStore, World


def test_a_cache_that_nothing_gets_past_is_a_gap():
    result = audit(World(Traits(cache="writing", cache_outlasts_restart=True, listing="")), only=["power-off"])
    assert (result.verdict, "such as a cache on disk" in result.headline) == ("invalid", True)
    assert not any(outcome.proof for outcome in result.experiments)


def test_a_failed_login_is_not_noticing(monkeypatch):
    world = World(Traits(login="lasts"))

    def lose_the_account(runner, places):
        world.application._is_signed_in = lambda headers: False

    monkeypatch.setattr(MemoryRunner, "_restore", lose_the_account)
    result = audit(world, only=["crash:db"])
    assert (result.verdict, "as when its login fails" in result.headline) == ("invalid", True)


def test_what_only_the_restart_loses_is_a_gap_and_no_finding_of_the_fault():
    world = World(Traits())
    world.restart_callers = lambda: world.store.rows.clear()
    result = audit(world, only=["crash:db"])
    assert (result.findings, [gap.id for gap in result.gaps()]) == ([], ["untested:caches"])


@pytest.fixture
def every_fifth_write(monkeypatch):
    """Has every fifth write stored in so many copies."""

    def store_as(copies):
        def insert(application, note, key):
            count = 1 if (len(application.confirmed) + 1) % 5 else copies
            keys = [MemoryStore.insert(application.store, note, key) for _ in range(count)]
            return keys[0] if keys else application._own_id()

        monkeypatch.setattr(Application, "_insert", insert)

    return store_as


@pytest.mark.parametrize(("copies", "finding"), [(0, "loss:without-fault"), (2, "duplicate:without-fault")])
def test_writes_that_go_wrong_without_a_fault_are_a_finding_of_their_own(every_fifth_write, copies, finding):
    every_fifth_write(copies)
    result = audit(World(Traits(cache="writing")))
    assert (result.exit_code, [found.id for found in result.findings]) == (1, [finding])
    assert audit(World(Traits()), accepted=[finding]).exit_code == 3


def test_a_game_day_does_not_blame_its_fault_for_a_write_that_was_missing_before(every_fifth_write):
    every_fifth_write(0)
    assert any("without any fault" in in_place(World(Traits(), seed)).sentence for seed in range(4))
