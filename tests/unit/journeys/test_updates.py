"""A journey whose writes replace one value is judged as a register."""

import pytest

from loadgen.journey.site import Failed
from loadgen.journey.updates import Updater
from tests.helpers.servers.shop import UPDATE


@pytest.fixture
def day(begin):
    day = begin(UPDATE)
    assert not day.problem
    return day


@pytest.fixture
def update(day):
    updater = Updater(day.visitor, day.terms, settle_s=0)

    def steps(count=1):
        for _ in range(count):
            updater.step()

    return steps


def fates(day):
    result, counts = day.check()
    counts.pop("replaced")
    return result, counts


def write_without_answer(shop, update, *, is_stored):
    """Returns its value."""
    sent = []
    shop.save = lambda note: sent.append(note) or (is_stored and shop.store(note) and False)
    with pytest.raises(Failed, match="HTTP 503"):
        update()
    shop.save = shop.store
    return sent[0]


def test_a_sound_application_passes_under_load(day, shop):
    day.load_until(lambda: len(shop.orders) > 20)
    assert fates(day) == ("ok", {})
    assert "of them until an update replaced them" in day.result.why


@pytest.mark.parametrize("later_writes", [0, 3])
def test_a_loss_is_found_also_if_later_writes_cover_it(day, shop, update, later_writes):
    update(3)
    _, lost = shop.orders.popitem()
    update(later_writes)
    assert fates(day) == ("failed", {"lost": 1})
    assert day.result.findings[0]["value"] == lost


@pytest.mark.parametrize("later_writes", [0, 3])
@pytest.mark.parametrize("is_stored", [False, True])
def test_a_write_without_an_answer_may_or_may_not_be_there(day, shop, update, is_stored, later_writes):
    update(2)
    write_without_answer(shop, update, is_stored=is_stored)
    update(later_writes)
    assert fates(day) == ("ok", {})


def test_it_may_take_effect_after_a_later_write(day, shop, update):
    update()
    delayed = write_without_answer(shop, update, is_stored=False)
    update()
    shop.store(delayed)
    assert fates(day) == ("ok", {})


def test_but_not_a_second_time(day, shop, update):
    update()
    write_without_answer(shop, update, is_stored=True)
    update()
    shop.orders.popitem()
    assert fates(day) == ("failed", {"lost": 1})


def test_it_does_not_excuse_a_loss_that_was_seen_before(day, shop, update):
    update(2)
    shop.orders.popitem()
    write_without_answer(shop, update, is_stored=True)
    assert fates(day) == ("failed", {"lost": 1})


def test_a_page_without_any_value_stops_the_writes_and_is_a_loss_only_if_it_stays(day, shop, update):
    update(2)
    kept, shop.orders = shop.orders, {}
    update(3)
    assert not shop.orders
    shop.orders = kept
    update()
    shop.orders = {}
    assert fates(day) == ("failed", {"lost": 1})


def test_a_value_that_comes_back_before_it_is_replaced_is_late(day, shop):
    updater = Updater(day.visitor, day.terms, settle_s=3600)
    updater.step()
    _, value = shop.orders.popitem()
    updater.step()
    shop.store(value)
    updater.step()
    assert fates(day) == ("failed", {"read-late": 1})


def test_without_a_final_read_nothing_is_proved(day, shop, update):
    update(3)
    shop.status = 502
    assert day.check()[0] == "unknown"
