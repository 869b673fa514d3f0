"""Which writes a restore may lose."""

import pytest

from reports.judges.checkers.promises.strikes import Strike
from reports.judges.words.rehearsals import RESTORE_BACKUP
from reports.rundir.clock import boot_ns
from tests.helpers.servers.shop import API


def around_a_restore(day):
    """A write before the backup, one after it, and one after the restore; and that restore."""
    earlier = day.write()
    began_ns = boot_ns()
    later = day.write()
    restore = Strike(RESTORE_BACKUP, began_ns, began_ns, boot_ns(), "restore")
    return {"earlier": earlier, "later": later, "new": day.write()}, restore


@pytest.mark.excuse("after-the-backup")
@pytest.mark.parametrize(
    ("gone", "expected"),
    [
        ("later", ("ok", {"after-the-backup": 1})),
        ("earlier", ("failed", {"lost": 1})),
        ("new", ("failed", {"lost": 1})),
    ],
)
def test_only_a_write_between_the_backup_and_the_restore_may_be_gone(begin, shop, gone, expected):
    day = begin()
    writes, restore = around_a_restore(day)
    del shop.orders[writes[gone].details["id"]]
    assert day.check(restore) == expected
    assert bool(day.result.excused) == (gone == "later")


def test_nor_may_such_a_write_be_there_twice(begin, shop):
    day = begin()
    writes, restore = around_a_restore(day)
    shop.store(writes["later"].value)
    assert day.check(restore) == ("failed", {"duplicated": 1})


def test_work_that_was_still_in_the_background_may_be_gone(begin, shop):
    day = begin(API.replace('read: {get: "/api/orders/{id}"', 'read: {get: "/api/orders/{id}", within: 200ms'))
    writes, restore = around_a_restore(day)
    del shop.orders[writes["earlier"].details["id"]]
    restore = restore._replace(began_ns=round(writes["earlier"].acknowledged_s * 1e9))
    assert day.check(restore) == ("ok", {"after-the-backup": 1})
