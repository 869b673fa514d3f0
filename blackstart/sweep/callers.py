"""Finds out whether an error that reached a test is one that the application's own callers handle.

A test of an inner function takes the place of its callers, and so meets errors that never leave the application. The
callers are found in the source, by name. A namesake adds callers, so it may bring a handler or a caller without one.
"""

from __future__ import annotations

import ast
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from traceback import walk_tb
from types import FrameType
from typing import NamedTuple

from blackstart.sweep.origins import is_test_code


class CallSite(NamedTuple):
    """A place in the application's source that calls a function, with its handler of the error, if any."""

    function: str
    """The function in which the call is made. Empty at the top level of a module."""
    handler: str
    """The file and line of the ``except`` clause around it that names the error, if there is one."""


def handlers_of(error: BaseException, code: str, test: Path) -> list[str]:
    """The ``except`` clauses that name ``code`` in the callers of the function through which ``error`` reached a test.

    Empty unless all its callers in its package have one, directly or through their own callers.
    """
    frame = _called_by_the_test(error, test)
    if frame is None:
        return []
    package = frame.f_globals.get("__name__", "").partition(".")[0]
    return _handlers(frame.f_code.co_name, _call_sites(package, code, test))


def _called_by_the_test(error: BaseException, test: Path) -> FrameType | None:
    """The first frame below the test's code whose function that code names, so not a decorator's."""
    called = None
    names: Sequence[str] = ()
    for frame, _ in walk_tb(error.__traceback__):
        if frame.f_code.co_filename == str(test):
            called, names = None, frame.f_code.co_names
        elif called is None and frame.f_code.co_name in names:
            called = frame
    return called


def _handlers(function: str, sites: Mapping[str, Sequence[CallSite]]) -> list[str]:
    handlers = set()
    waiting, seen = [function], {function}
    while waiting:
        name = waiting.pop()
        callers = [site for site in sites.get(name, ()) if site.function != name]
        if not callers:
            return []  # an entry point, through which the error leaves the application
        for caller in callers:
            if caller.handler:
                handlers.add(caller.handler)
            elif caller.function not in seen:
                seen.add(caller.function)
                waiting.append(caller.function)
    return sorted(handlers)


@cache
def _call_sites(package: str, code: str, test: Path) -> dict[str, list[CallSite]]:
    """The calls in a package, by the name of what they call."""
    sites = defaultdict(list)
    for path, shown in _sources(package):
        if path == test or path.name.startswith("test_") or is_test_code(shown):
            continue
        try:
            tree = ast.parse(path.read_bytes())
        except (OSError, SyntaxError, ValueError):
            continue  # the application cannot import it either
        for name, site in _calls(tree, CallSite("", ""), code, shown):
            sites[name].append(site)
    return sites


def _sources(package: str) -> Iterator[tuple[Path, str]]:
    """The files of a package, or those beside a single module, each with its name in messages."""
    module = sys.modules.get(package)
    folders = list(getattr(module, "__path__", ()))
    for folder in map(Path, folders):
        yield from ((path, str(path.relative_to(folder.parent))) for path in folder.rglob("*.py"))
    if not folders and (file := getattr(module, "__file__", None)):
        yield from ((path, path.name) for path in Path(file).parent.glob("*.py"))


def _calls(node: ast.AST, site: CallSite, code: str, file: str) -> Iterator[tuple[str, CallSite]]:
    """The name and the site of each call in ``node``, which is itself at ``site``."""
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        site = CallSite(node.name, "")
    if isinstance(node, ast.Call):
        if isinstance(node.func, ast.Attribute):
            yield node.func.attr, site
        elif isinstance(node.func, ast.Name):
            yield node.func.id, site
    protected: Sequence[ast.AST] = ()
    handled = site
    if isinstance(node, ast.Try):
        clause = next((clause for clause in node.handlers if code in ast.unparse(clause)), None)
        if clause is not None and not _always_raises_again(clause):
            protected, handled = node.body, site._replace(handler=f"{file}:{clause.lineno}")
    for child in ast.iter_child_nodes(node):
        yield from _calls(child, handled if child in protected else site, code, file)


def _always_raises_again(clause: ast.ExceptHandler) -> bool:
    """Whether the clause has no way out but to raise what it has caught, as one that only logs the error."""
    ways_out = [
        node for node in ast.walk(clause) if isinstance(node, ast.Raise | ast.Return | ast.Break | ast.Continue)
    ]
    if not _ends_in_raise(clause.body):
        return False
    return all(ast.unparse(way_out) in ("raise", f"raise {clause.name}") for way_out in ways_out)


def _ends_in_raise(block: Sequence[ast.stmt]) -> bool:
    match block:
        case [*_, ast.Raise()]:
            return True
        case [*_, ast.If(body=body, orelse=orelse)]:
            return _ends_in_raise(body) and _ends_in_raise(orelse)
    return False
