"""What the type checker lets pass about the timeline's events: a misspelt key in ``get``, or a state after ``in``.

A variable is taken for an event by its annotation, by ``is_a``, or by a loop over ``events_of`` or over such a
parameter. One that gets its event in another way is not checked.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from typing import Literal, get_args, get_origin, get_type_hints

import pytest

from reports.rundir.events import Event
from tests.helpers.places import ROOT

PACKAGES = ("canaries", "chaos", "cluster", "reports")
FIELDS = {kind.__name__: get_type_hints(kind) for kind in get_args(Event)}


def kinds_in(node: ast.AST | None) -> set[str]:
    names = {one.id for one in ast.walk(node) if isinstance(one, ast.Name)} if node else set()
    return set(FIELDS) if "Event" in names else names & FIELDS.keys()


def is_call(node: ast.AST, name: str) -> bool:
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == name


def variables_in(function: ast.FunctionDef) -> dict[str, set[str]]:
    """By variable: the classes of the events that it may hold, anywhere in the function."""
    found = {one.arg: kinds_in(one.annotation) for one in function.args.args}
    for node in ast.walk(function):
        if isinstance(node, ast.For | ast.comprehension):
            kinds = kinds_in(node.iter) if is_call(node.iter, "events_of") else found.get(ast.unparse(node.iter), ())
            found.setdefault(ast.unparse(node.target), set()).update(kinds)
        elif is_call(node, "is_a"):
            found.setdefault(ast.unparse(node.args[0]), set()).update(kinds_in(node.args[1]))
    return {name: kinds for name, kinds in found.items() if kinds}


def field_read(node: ast.AST) -> tuple[str, object] | None:
    """The variable and the key of ``variable["key"]`` or ``variable.get("key")``."""
    match node:
        case ast.Subscript(ast.Name(variable), ast.Constant(str(key))):
            return variable, key
        case ast.Call(ast.Attribute(ast.Name(variable), "get"), [ast.Constant(str(key)), *_]):
            return variable, key
    return None


def unknown_words(node: ast.AST, variables: dict[str, set[str]]) -> list[object]:
    match node:
        case ast.Compare(read, [ast.In() | ast.NotIn()], [ast.Tuple(items)]):
            values = [item.value for item in items if isinstance(item, ast.Constant)]
        case _:
            read, values = node, []
    variable, key = field_read(read) or ("", "")
    if variable not in variables:
        return []
    types = [FIELDS[kind][key] for kind in variables[variable] if key in FIELDS[kind]]
    if not types:
        return [key]
    if any(get_origin(one) is not Literal for one in types):
        return []
    return [value for value in values if not any(value in get_args(one) for one in types)]


def misspelt(source: str) -> Iterator[tuple[int, object]]:
    for function in ast.walk(ast.parse(source)):
        if isinstance(function, ast.FunctionDef) and (variables := variables_in(function)):
            for node in ast.walk(function):
                yield from ((node.lineno, word) for word in unknown_words(node, variables))


def test_readers_name_only_fields_and_states_that_events_have():
    found = []
    for path in (path for package in PACKAGES for path in (ROOT / package).rglob("*.py")):
        source = path.read_text()
        if "Event" in source and "reports.rundir" in source:
            found += [f"{path.relative_to(ROOT)}:{line}: {word}" for line, word in misspelt(source)]
    assert not found


@pytest.mark.parametrize(
    ("source", "word"),
    [
        ("def f(event: Event): return event.get('detial')", "detial"),
        ("def f(event: FaultEvent): return event.get('detail'), event.get('phase')", "phase"),
        ("def f(run): return [one.get('taregts') for one in events_of(FaultEvent, run.events)]", "taregts"),
        ("def f(said: list[FaultEvent]): return [one['state'] in ('healed', 'heald') for one in said]", "heald"),
    ],
)
def test_a_misspelt_word_is_found(source, word):
    assert list(misspelt(source)) == [(1, word)]
