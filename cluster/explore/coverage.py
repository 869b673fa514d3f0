"""Exploration coverage: faults, probes, node events, role changes, responses and functions.

A count of passing seeds means little without it. All events that a node can record and all functions of core, node and
store are read from the source, so that uncovered ones can be listed.
"""

from __future__ import annotations

import ast
import cProfile
from collections import Counter
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from types import CodeType
from typing import Any, Final

import cluster
from cluster.explore.features import FEATURES
from cluster.explore.scenario import FAULTS, OPERATIONS

ROOT: Final = Path(cluster.__file__).resolve().parent
PARTS: Final = ("core", "node", "store")
EVERY: Final = 16
"""One seed in this many records function coverage, which doubles its run time."""

NOT_HERE: Final = ("node/__main__.py", "store/files.py")
"""Parts that only real nodes run."""


class CallCoverage:
    """Records which functions of the cluster are entered, between start and stop."""

    def __init__(self) -> None:
        self._profile = cProfile.Profile(subcalls=False, builtins=False)
        """Not used for timing: it records calls in C, far more cheaply than a Python hook."""

    def start(self) -> None:
        self._profile.enable()

    def stop(self) -> None:
        self._profile.disable()

    def names(self) -> list[str]:
        """The sorted names of the functions that were called, such as ``core/paxos/group.py:Group.step``."""
        prefix = f"{ROOT}/"
        found = {
            f"{code.co_filename[len(prefix) :]}:{code.co_qualname.replace('.<locals>', '')}"
            for code in (entry.code for entry in self._profile.getstats())
            if isinstance(code, CodeType) and code.co_filename.startswith(prefix) and "<" not in code.co_name
        }
        return sorted(found)


def _sources() -> Iterator[tuple[str, ast.Module]]:
    for part in PARTS:
        for path in sorted((ROOT / part).rglob("*.py")):
            name = path.relative_to(ROOT).as_posix()
            if not name.startswith(NOT_HERE):
                yield name, ast.parse(path.read_text())


def known_events() -> tuple[str, ...]:
    """Every event that a node of an explored cluster can record."""
    return _names_passed_to("event")


def known_probes() -> tuple[str, ...]:
    """Every protocol step that the code marks as a probe."""
    return _names_passed_to("probe")


@cache
def _names_passed_to(method: str) -> tuple[str, ...]:
    found: dict[str, None] = {}
    for _, tree in _sources():
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == method:
                first = node.args[0] if node.args else None
                if isinstance(first, ast.Constant) and isinstance(first.value, str):
                    found[first.value] = None
    return tuple(sorted(found))


@cache
def known_functions() -> tuple[str, ...]:
    """Every function of the parts that an explored cluster runs, as :meth:`CallCoverage.names` names them; protocols
    aside."""
    found: list[str] = []
    for name, tree in _sources():
        _functions(tree, "", f"{name}:", found)
    return tuple(sorted(found))


def _functions(tree: ast.AST, path: str, prefix: str, found: list[str]) -> None:
    for node in ast.iter_child_nodes(tree):
        if isinstance(node, ast.ClassDef):
            if not any(isinstance(base, ast.Name) and base.id == "Protocol" for base in node.bases):
                _functions(node, f"{path}{node.name}.", prefix, found)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            found.append(f"{prefix}{path}{node.name}")
            _functions(node, f"{path}{node.name}.", prefix, found)


class Coverage:
    """Accumulates which faults, features, events and functions the explored scenarios exercised."""

    def __init__(self) -> None:
        self.seen: dict[str, Counter[str]] = {}
        self.calls: set[str] = set()
        self.drawn: Counter[str] = Counter()
        self.played: Counter[str] = Counter()
        """Scheduled actions by kind, and those of them that were carried out."""

    def add(self, seen: dict[str, dict[str, int]], calls: Iterable[str] | None) -> None:
        for section, counts in seen.items():
            self.seen.setdefault(section, Counter()).update(counts)
        self.calls.update(calls or ())

    def shares_played(self) -> dict[str, float]:
        """The share of the scheduled actions that were carried out: of ``all``, and by kind from the lowest on."""
        if not self.drawn:
            return {}
        shares = sorted((self.played[kind] / drawn, kind) for kind, drawn in self.drawn.items())
        of_all = self.played.total() / self.drawn.total()
        return {"all": round(of_all, 3)} | {kind: round(share, 3) for share, kind in shares}

    def count(self, section: str, name: str) -> int:
        return self.seen.get(section, Counter())[name]

    def never(self) -> dict[str, list[str]]:
        """Uncovered names by section. Includes functions only if any were recorded."""
        missing = {
            "faults": [kind for kind in (*FAULTS, *OPERATIONS) if not self.count("faults", kind)],
            "features": [name for name in FEATURES if not self.count("features", name)],
            "probes": [probe for probe in known_probes() if not self.count("probes", probe)],
            "events": [event for event in known_events() if not self.count("events", event)],
        }
        if self.calls:
            missing["functions"] = [name for name in known_functions() if name not in self.calls]
        return missing

    def to_json(self) -> dict[str, Any]:
        """The coverage counts and uncovered names, as the object that ``--json`` prints."""
        met = {section: dict(sorted(counts.items())) for section, counts in sorted(self.seen.items())}
        known = known_functions()
        functions = {"known": len(known), "entered": len(self.calls & set(known))} if self.calls else None
        return {"met": met, "never": self.never(), "functions": functions, "played": self.shares_played()}
