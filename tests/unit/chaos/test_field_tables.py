"""The tables of ``blackstart schema --fields`` say once what several actions or blocks share."""

from canaries.watch.file import KIND as WATCH
from chaos.playbook.actions import FAULT_ACTIONS
from chaos.playbook.reference import table_of, tables


def cells(table):
    return [[cell.strip(" `") for cell in row.split("|")[1:-1]] for row in table[2:]]


def test_a_fault_has_the_shared_fields_and_its_own_except_those_that_it_denies():
    shown = tables()
    shared = {field for _, field, *_ in cells(shown["Actions"])}
    for name, action in FAULT_ACTIONS.items():
        (*_, about), *rows = [row for row in cells(shown["Faults"]) if row[0] == name]
        own = {field for _, field, *_ in rows}
        denied = set(about.partition("It takes no ")[2].split("`")[1::2])
        taken = {field.partition(".")[0] for field in (shared - denied) | own}
        assert own.isdisjoint(shared)
        assert taken | {"action", "with"} == set(action.model_json_schema()["properties"]), name


def test_other_actions_list_their_own_fields_and_one_of_takes_any_fault():
    rows = {(action, field): rest for action, field, *rest in cells(tables()["Other actions"])}
    assert ("rolling-restart", "targets") in rows
    assert [field for action, field in rows if action == "one-of"] == ["", "latest", "faults"]
    assert rows["one-of", "faults"][:2] == ["list", "required"]


def test_a_block_that_comes_again_refers_to_its_first_place():
    table = "\n".join(table_of(WATCH.schema))
    assert table.count("tls.server-name`") == 1
    assert "| `endpoints[].tls.server-name` with `http` |" in table
    assert "| `sources[].tls` | the fields of `endpoints[].tls` with `http` |" in table
