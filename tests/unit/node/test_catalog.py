"""The control loop finds the tables that need work without looking at the others, and no change undoes another."""

import asyncio

import pytest

from cluster.node.control.catalog import Catalog, Conflict, DrainRecord, TableRecord
from cluster.node.control.concurrency import concurrently, in_turn


def test_a_selection_follows_changes_and_tests_only_the_changed_tables():
    catalog, tested = Catalog([]), []

    def is_creating(table):
        tested.append(table.name)
        return table.status == "CREATING"

    def change(*dropped, **statuses):
        tables = tuple(TableRecord(name, name, status, {}, ()) for name, status in statuses.items())
        catalog.take(catalog.writes(tables=tables, drop_tables=dropped))
        return [table.name for table in catalog.tables_where(is_creating)]

    assert change(a="CREATING", b="ACTIVE") == ["a"]
    assert change(c="CREATING") == ["a", "c"]
    assert change(a="ACTIVE") == ["c"]
    assert change("c") == []
    assert tested == ["a", "b", "c", "a"]


def test_a_change_is_refused_unless_it_names_the_current_version_of_all_that_it_replaces():
    rows = Catalog([]).writes(drains=(DrainRecord("a"), DrainRecord("b")))
    catalog, earlier_term = Catalog(rows), Catalog(rows)
    a, old_b = catalog.drains["a"], catalog.drains["b"]
    catalog.take(catalog.writes(drains=(DrainRecord("b", back=True),)))
    catalog.check([a], catalog.writes(drop_drains=("a",), drains=(DrainRecord("new"),)))
    refused = [
        ([old_b], {"drains": (old_b,)}),
        ([a, old_b], {"drop_drains": ("a",)}),
        ([a], {"drains": (old_b,)}),
        ([a], {"drop_drains": ("b",)}),
        ([earlier_term.drains["a"]], {"drop_drains": ("a",)}),
    ]
    for read, change in refused:
        with pytest.raises(Conflict):
            catalog.check(read, catalog.writes(**change))


@pytest.mark.parametrize("run", [in_turn, concurrently])
def test_conflicts_hold_up_no_other_part_of_a_pass(run):
    done = []

    async def work(number):
        if number < 20:
            raise Conflict
        done.append(number)

    asyncio.run(run(range(22), work))
    assert done == [20, 21]
