"""The control loop finds the tables that need work without looking at the others."""

from cluster.node.control.catalog import Catalog, TableRecord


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
