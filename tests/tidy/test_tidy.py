"""Our own rules, enforced: a pure core, what drivers may not use, sizes, dead modules, what the wheel holds."""

from __future__ import annotations

import ast
import sys
import tomllib
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from canaries.watch.registry import kinds
from chaos.commands.registry import commands
from chaos.faults.registry import built_in
from cluster.gameday import plants
from tests.helpers.places import ROOT

PACKAGES = ("cluster", "chaos", "loadgen", "canaries", "reports")
IMPURE = {"time", "random", "asyncio", "socket", "os", "threading", "subprocess", "datetime", "secrets", "uuid"}
UNSTEADY_ORDER = {"wait", "as_completed", "TaskGroup", "wait_for"}
MODULE_LINES_MAX = 600
FUNCTION_LINES_MAX = 70
ENTRY_POINTS = {
    "cluster.node.__main__",
    "chaos.machines.agent.hostops",
    "loadgen.dynamodb.driver",
    "canaries.dynamodb.driver",
    "chaos.cli",
    "cluster.gameday.kubernetes.runtime",
    "loadgen.locustfile.runner",
}
"""Run as programs, so that nobody has to import them."""


def sources(*packages: str) -> Iterator[Path]:
    for package in packages:
        yield from sorted((ROOT / package).rglob("*.py"))


class Module(NamedTuple):
    """What the rules look at in a source file."""

    lines: int
    imports: list[str]
    functions: list[tuple[str, int]]
    """Names and lengths in lines."""


def statements(tree: ast.AST) -> Iterator[ast.AST]:
    """All statements, however deep; expressions are most of a tree, and few rules need them."""
    for block in ("body", "orelse", "finalbody", "handlers", "cases"):
        for node in getattr(tree, block, ()):
            yield node
            yield from statements(node)


def examine(text: str) -> Module:
    found = Module(text.count("\n"), [], [])
    for node in statements(ast.parse(text)):
        if isinstance(node, ast.Import):
            found.imports.extend(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            found.imports.append(node.module)
            found.imports.extend(f"{node.module}.{alias.name}" for alias in node.names)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            found.functions.append((node.name, (node.end_lineno or node.lineno) - node.lineno + 1))
    return found


@cache
def module(path: Path) -> Module:
    """Each file is examined once for all tests."""
    return examine(path.read_text())


def impure_imports(text: str) -> list[str]:
    """Imports that the core may not have: clocks, chance, I/O, all that is neither the standard library nor core."""
    found = []
    for name in examine(text).imports:
        top = name.partition(".")[0]
        if top in IMPURE or (top not in sys.stdlib_module_names and not name.startswith("cluster.core")):
            found.append(name)
    return [name for name in found if name not in ("cluster", "cluster.core")]


def order_dependent(text: str) -> list[str]:
    """Uses of what runs in an order that addresses in memory or the release of Python decide: some of asyncio, and
    loops over sets made on the spot."""
    found = []
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Attribute) and node.attr in UNSTEADY_ORDER and ast.unparse(node.value) == "asyncio":
            found.append(f"line {node.lineno}: asyncio.{node.attr}")
        iterated = [node.iter] if isinstance(node, ast.For | ast.comprehension) else []
        for value in iterated:
            call = isinstance(value, ast.Call) and ast.unparse(value.func) in ("set", "frozenset")
            if call or isinstance(value, ast.Set | ast.SetComp):
                found.append(f"line {value.lineno}: a loop over a set")
    return found


def test_the_core_is_pure() -> None:
    assert {str(path): bad for path in sources("cluster/core") if (bad := impure_imports(path.read_text()))} == {}


def test_what_is_simulated_runs_in_one_order_everywhere() -> None:
    simulated = sources(
        "cluster/core", "cluster/node", "cluster/sim", "cluster/explore/side_loads", "cluster/gameday/simulated"
    )
    assert {str(path): bad for path in simulated if (bad := order_dependent(path.read_text()))} == {}


def test_drivers_reach_outside_only_through_their_world() -> None:
    banned = {"time", "random", "socket", "os", "threading", "subprocess", "pathlib"}
    found = {}
    for path in sources("cluster/node"):
        bad = sorted({name for name in module(path).imports if name.partition(".")[0] in banned})
        if bad:
            found[path.name] = bad
    assert found == {}


@pytest.mark.parametrize(
    ("text", "check"),
    [
        ("import time", impure_imports),
        ("from os import path", impure_imports),
        ("import msgspec", impure_imports),
        ("from cluster.node import host", impure_imports),
        ("import asyncio\nasyncio.wait([])", order_dependent),
        ("import asyncio\nasyncio.wait_for(answer, 1)", order_dependent),
        ("for x in {1, 2}: pass", order_dependent),
        ("y = [x for x in set(z)]", order_dependent),
    ],
)
def test_these_checks_can_fail(text: str, check: Callable[[str], list[str]]) -> None:
    assert check(text) != []


def test_modules_and_functions_stay_readable() -> None:
    found = []
    for path in sources(*PACKAGES):
        if module(path).lines > MODULE_LINES_MAX:
            found.append(f"{path.relative_to(ROOT)}: {module(path).lines} lines")
        for name, length in module(path).functions:
            if length > FUNCTION_LINES_MAX:
                found.append(f"{path.relative_to(ROOT)}: {name} has {length} lines")
    assert found == []


def unused(names: Iterable[str], paths: Iterable[Path]) -> list[str]:
    """Those of ``names`` of which no file imports the module or anything in it; only files that may are parsed."""
    left = list(names)
    for path in paths:
        text = path.read_text()
        if any(name.rpartition(".")[2] in text for name in left):
            parts = [name.split(".") for name in module(path).imports]
            imported = {".".join(each[:length]) for each in parts for length in range(1, len(each) + 1)}
            left = [name for name in left if name not in imported]
    return left


def test_no_module_is_dead() -> None:
    """Every module is imported by another one, by a test, or by its name, or is a program."""
    text = "".join(path.read_text() for path in [*sources(*PACKAGES), ROOT / "pyproject.toml"])
    names = [".".join(path.relative_to(ROOT).with_suffix("").parts) for path in sources(*PACKAGES)]
    names = [name.removesuffix(".__init__") for name in names if not name.endswith("__main__")]
    names = [name for name in names if name not in {*PACKAGES, *ENTRY_POINTS} and f'"{name}' not in text]
    discovered = {kind.__module__ for kind in built_in()}
    discovered |= {getattr(model, "prober", model).__module__ for model in kinds().values()}
    discovered |= {command.module for command in commands().values()}
    names = [name for name in names if name not in discovered]
    assert unused(names, sources(*PACKAGES, "tests", "benchmarks")) == []


def test_a_dead_module_is_found() -> None:
    assert unused(["cluster.world", "cluster.nowhere"], sources("cluster/node")) == ["cluster.nowhere"]


def test_the_wheel_ships_the_seeded_bugs_where_plant_finds_them_and_no_other_tests() -> None:
    wheel = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    included = wheel["force-include"]
    seeded = plants.DIRECTORY.relative_to(ROOT)
    assert [Path(path) for path in (*wheel["packages"], *included) if path.startswith("tests")] == [seeded]
    assert Path(included[seeded.as_posix()]) == Path(included["chaos"]).parent / seeded


def test_no_seeded_bug_is_in_a_package_of_the_product() -> None:
    assert not [path for path in sources(*PACKAGES, "blackstart") if "plants" in path.parent.name]


def test_seeded_bugs_and_invariants_replace_no_private_method() -> None:
    nodes = sources("cluster/node", "cluster/core")
    private = {name for path in nodes for name, _ in module(path).functions if name[0] == "_" and name[1] != "_"}
    replaced = [
        f"{path.name}: {ast.unparse(target)}"
        for path in sources("tests/plants", "cluster/sim", "cluster/explore")
        for node in statements(ast.parse(path.read_text()))
        for target in getattr(node, "targets", ())
        if getattr(target, "attr", "") in private and ast.unparse(target.value) != "self"
    ]
    assert not replaced, "intercept a probe instead"
