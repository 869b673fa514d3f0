"""Each real bug that was put back as a seeded bug fails the tests that came with its fix, and its scenario."""

from __future__ import annotations

import inspect
import json
from importlib import import_module

import pytest

from cluster.explore.language.file import from_yaml
from cluster.explore.plants import planted
from cluster.explore.play import play
from cluster.gameday.plants import DIRECTORY
from cluster.node.process import Node
from tests.helpers.plants import plant

CASES = [
    pytest.param(bug["name"], test, how, id=f"{bug['name']}-{number}")
    for path in sorted((DIRECTORY / "regressions").glob("*.json"))
    for bug in json.loads(path.read_text())["plants"]
    for number, (test, how) in enumerate(bug["tests"].items())
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "test", "how"), CASES)
def test_the_regression_test_fails_with_the_bug(name, test, how, monkeypatch):
    path, function = test.split("::")
    module, bug, create = import_module(path.removesuffix(".py").replace("/", ".")), plant(name), Node.__init__

    def seeded(node, *args, **kwargs):
        create(node, *args, **kwargs)
        bug.install(node)

    monkeypatch.setattr(Node, "__init__", seeded)
    # Unit tests create no node, so they get the bug's subclass in place of the class that they test.
    for _, broken in inspect.getmembers(bug, inspect.isclass):
        if broken.__module__ == bug.__name__ and not broken.__name__.startswith("_"):
            monkeypatch.setattr(module, broken.__base__.__name__, broken, raising=False)
    run = getattr(module, function)
    fixtures = {"monkeypatch": monkeypatch} if "monkeypatch" in inspect.signature(run).parameters else {}
    with pytest.raises((Exception, pytest.fail.Exception)) as failure:
        run(**how.get("arguments", {}), **fixtures)
    assert failure.typename == how.get("raises", "AssertionError"), "a seeded bug that merely crashes proves nothing"


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted((DIRECTORY / "regressions/scenarios").iterdir()), ids=lambda path: path.stem)
def test_a_saved_scenario_shows_the_bug_and_passes_without_it(path):
    """If a change of timing makes it miss, ``python -m benchmarks.explorer`` saves another, for ``--shrink``."""
    scenario = from_yaml(path.read_text(), path.name)
    assert play(scenario, planted(path.stem)).finding.prop == scenario.fails
    assert play(scenario).finding is None
