"""Which files a step uses.

A file counts as used unless a rule here says otherwise, so one in a new place makes every step due.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path

Part = tuple[str, ...]
"""Files and folders that only some steps use. ``tests/tidy/test_ci_uses.py`` checks who imports them."""

DATABASE = ("cluster", "playbooks", "tests/plants")
AUDITS = ("chaos/audit", "chaos/commands/compose", "loadgen/journey/generators", "reports/audit")
BENCHMARKS = ("benchmarks",)
EXPLORER = ("cluster/gameday/explore",)
ISOLATION = ("loadgen/isolation",)
LIVE_PAGE = ("canaries/dashboard", "chaos/commands/drills")
PODS = ("chaos/kubernetes", "cluster/gameday/kubernetes")
SEARCH = ("chaos/search",)
SWEEP = ("blackstart/sweep",)
TARGET_FILES = ("chaos/systems", "chaos/machines/ssh", "loadgen/clients")
PARTS = (DATABASE, AUDITS, BENCHMARKS, EXPLORER, ISOLATION, LIVE_PAGE, PODS, SEARCH, SWEEP, TARGET_FILES)

COMMON = (
    "chaos/commands/compose/flags.py",
    "chaos/commands/compose/private_copy.py",
    "chaos/kubernetes/faults",
    "chaos/kubernetes/manifests.py",
    "chaos/kubernetes/settings.py",
    "chaos/search/player.py",
)
"""They lie in a part, but every game day or target file goes through them."""
UNUSED = (
    *("README.md", "ARCHITECTURE.md", "CHANGELOG.md", "reports/rundir/README.md"),
    *(".ci/job.py", ".ci/passes.py", ".ci/runner.py", ".ci/steps.py", ".ci/uses.py"),
    "tests/helpers/plugins/busy_host.py",  # it acts only on tests that have failed, so no pass rests on it
)
"""They make only ``lint`` and ``test`` due, which use every file."""

TEST_IMPORT = re.compile(r"\btests((?:\.\w+)+)(?: import (\([^)]*\)|.*))?")
TEST_PATH = re.compile(r"\btests/(?!plants)[\w/.]*\w")
MANUAL_PATH = re.compile(r'(?:\bDOCS / "|\bdocs/)([\w./-]*\w)')


class Uses:
    """The files of one step, given its command and the parts that it names."""

    def __init__(self, root: Path, command: str, parts: Iterable[Part]) -> None:
        self._root = root
        self._parts = set(parts)
        self.modules = with_imports(root, modules_run_by(root, command))
        """The tests and scripts that it runs, and the helpers that they import."""
        text = "".join(map(_read, self.modules))
        self._manual = [f"docs/{name}" for name in MANUAL_PATH.findall(text)]
        self._named_data = TEST_PATH.findall(text)

    def __contains__(self, file: str) -> bool:
        if is_within(file, COMMON):
            return True
        if is_within(file, UNUSED):
            return False
        parts = [part for part in PARTS if is_within(file, part)]
        if parts:  # two, if one lies within the other, as the explorer does in the database
            return self._parts.issuperset(parts)
        if is_within(file, ["docs"]):
            return is_within(file, self._manual)
        if is_within(file, ["tests"]):
            return self._has_test_file(file)
        return True

    def _has_test_file(self, file: str) -> bool:
        path = self._root / file
        if path in self.modules:
            return True
        if path in _all_modules(self._root):
            return False
        if is_within(file, self._named_data):
            return True
        # Data, or a program that is started by its path. It belongs to the nearest folder that has tests or helpers.
        folders = {module.parent for module in _all_modules(self._root)}
        owner = next((folder for folder in path.parents if folder in folders), self._root)
        return any(module.is_relative_to(owner) for module in self.modules)


def is_within(file: str, paths: Iterable[str]) -> bool:
    return any(file == path or file.startswith(f"{path}/") for path in paths)


def modules_run_by(root: Path, command: str) -> set[Path]:
    """The files below ``tests/`` that a command names, and those that a script among them names in turn."""
    words = shlex.split(command)
    named = {root / word for word in words if is_within(word, ["tests"])}
    for script in [path for path in named if path.parent == root / "tests/scripts"]:
        named.update(root / path for path in TEST_PATH.findall(_read(script)))
    modules = {path for path in named if path.is_file()}
    for folder in named - modules:
        modules.update(folder.rglob("test_*.py"))
    ignored = {root / word.removeprefix("--ignore=") for word in words if word.startswith("--ignore=")}
    return modules - ignored


def with_imports(root: Path, modules: Iterable[Path]) -> set[Path]:
    """The modules, and all below ``tests/`` that they load, directly or not."""
    loaded: set[Path] = set()
    pending = list(modules)
    while pending:
        module = pending.pop()
        if module not in loaded and module.is_file():
            loaded.add(module)
            pending.extend(_candidates(root, module))
    return loaded


def _candidates(root: Path, module: Path) -> Iterator[Path]:
    """The files that a module may load. The text is searched, since programs in strings import, too."""
    for folder in module.relative_to(root).parents:
        yield root / folder / "conftest.py"
    for package, names in TEST_IMPORT.findall(_read(module)):
        path = root / f"tests{package}".replace(".", "/")
        yield path.with_suffix(".py")
        yield from (path / f"{name}.py" for name in re.findall(r"\w+", names))


@cache
def _all_modules(root: Path) -> set[Path]:
    """The files below ``tests/`` whose users can be told from commands and imports."""
    scripts = (root / "tests/scripts").glob("*.*")
    return with_imports(root, [*(root / "tests").rglob("test_*.py"), *scripts])


@cache
def _read(path: Path) -> str:
    return path.read_text()
