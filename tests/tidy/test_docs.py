"""The docs name what exists: files, names in files, make targets, commands. And programs name no page of the docs,
which an installation does not have."""

from __future__ import annotations

import ast
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import typer

from benchmarks.run import ON_REQUEST, PARTS
from chaos.commands import registry
from docs import generate_reference
from tests.helpers.places import DOCS, ROOT

AREAS = ("chaos/README.md", "canaries/README.md", "cluster/README.md")
BESIDE_THE_CODE = ("README.md", "ARCHITECTURE.md", "CHANGELOG.md", *AREAS)
PAGES = [*(ROOT / name for name in BESIDE_THE_CODE), *sorted(DOCS.rglob("*.md"))]
RESULTS = {"runs"}
"""Folders that commands write to: what is in them here is nobody's to name."""
FOLDERS = {path.name for path in ROOT.iterdir() if path.is_dir() and not path.name.startswith(".")} - RESULTS
CODE = re.compile(r"`([^`\n]+)`")


def prose(text: str) -> str:
    """A page without its blocks of code, whose files may be yet to be written."""
    return re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL)


def missing_files(text: str, page: Path) -> list[str]:
    """Paths in backticks, from the root or beside a file named before, and targets of links."""
    named = [name for name in CODE.findall(prose(text)) if re.fullmatch(r"[\w.]+/[\w./-]*", name)]
    missing = [name for name in named if name.partition("/")[0] in FOLDERS and not (ROOT / name).exists()]
    links = [link.partition("#")[0] for link in re.findall(r"\]\(([^)\s]+)\)", prose(text)) if "://" not in link]
    return missing + [link for link in links if link and not (page.parent / link).exists()]


def missing_sections(text: str, page: Path) -> Iterator[str]:
    """Links to headings that do not exist."""
    for file, anchor in re.findall(r"\]\(([\w./-]*)#([\w-]+)\)", prose(text)):
        target = (page.parent / file).read_text() if file else text
        headings = re.findall(r"^#+ (.+)", prose(target), flags=re.MULTILINE)
        if anchor not in {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}:
            yield f"{file}#{anchor}"


def missing_names(text: str) -> list[str]:
    """In rows of tables: names that stand behind a Python file and are not in it."""
    found = []
    for line in prose(text).splitlines():
        words = CODE.findall(line) if line.startswith("|") else []
        files = [word for word in words if word.endswith(".py") and (ROOT / word).is_file()]
        if len(files) == 1:
            source = (ROOT / files[0]).read_text()
            behind = words[words.index(files[0]) + 1 :]
            found += [f"{files[0]}: {name}" for name in behind if name.isidentifier() and name not in source]
    return found


def unknown_commands(text: str) -> Iterator[str]:
    """Subcommands of ``blackstart``, targets of make and parts of the benchmark that are not there."""
    targets = set(re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), flags=re.MULTILINE))
    code = "\n".join([*re.findall(r"^```\w*\n(.*?)^```$", text, flags=re.MULTILINE | re.DOTALL), *CODE.findall(text)])
    for program, known in (("blackstart", registry.commands()), ("make", targets)):
        used = re.findall(rf"(?:^|[ /]){program} ([a-z][a-z-]*)", code, flags=re.MULTILINE)
        yield from (f"{program} {name}" for name in used if name not in known)
    for parts in re.findall(r"benchmarks\.run --only ([a-z_,-]+)", code):
        yield from (f"--only {part}" for part in parts.split(",") if part not in PARTS + ON_REQUEST)


def pages_said(text: str) -> list[str]:
    """What a source file says to users that names a page: its strings, but for docstrings."""
    if not re.search(r"docs/\w|[A-Z]\.md", text):
        return []
    said = []
    for node in ast.walk(ast.parse(text)):
        strings = [part for part in ast.iter_child_nodes(node) if isinstance(part, ast.Constant)]
        if not isinstance(node, ast.Expr):  # a string by itself is for readers of the source
            said += [str(part.value) for part in strings if re.search(r"docs/\w|[A-Z]\.md", str(part.value))]
    return said


def test_no_program_sends_users_to_a_page() -> None:
    with (ROOT / "pyproject.toml").open("rb") as file:
        wheel = tomllib.load(file)["tool"]["hatch"]["build"]["targets"]["wheel"]
    packages = [*wheel["packages"], *wheel["force-include"]]
    said = {str(path): found for name in packages for path in (ROOT / name).rglob("*.py")
            if (found := pages_said(path.read_text()))}  # fmt: skip
    assert said == {}, "say the command or the fact"


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_a_page_names_what_exists(page: Path) -> None:
    text = page.read_text()
    assert [*missing_files(text, page), *missing_names(text), *unknown_commands(text)] == []
    assert list(missing_sections(text, page)) == []


def test_the_pages_avoid_the_pitfalls_of_prometheus_and_alertmanager() -> None:
    assert set(re.findall(r"credentials_file: (.)", "".join(page.read_text() for page in PAGES))) == {"/"}
    assert "each instance of a cluster" in (DOCS / "monitoring/notifying.md").read_text()


def test_the_index_links_to_every_page() -> None:
    index = DOCS / "README.md"
    linked = {DOCS / link for link in re.findall(r"\]\(([^)#]+)", index.read_text())}
    assert set(DOCS.rglob("*.md")) - linked == {index}


@pytest.mark.long
def test_the_generated_reference_is_up_to_date() -> None:
    directory = generate_reference.DIRECTORY
    texts = {path.relative_to(directory).as_posix(): path.read_text() for path in directory.rglob("*.md")}
    stored = {name: text for name, text in texts.items() if text.startswith(generate_reference.NOTICE)}
    assert stored == generate_reference.pages(), "run 'make docs'"


def test_a_shared_option_is_named_and_another_meaning_of_it_stays_with_its_command() -> None:
    def command(meaning: str) -> Any:
        app = typer.Typer(add_completion=False)

        @app.command()
        def play(seed: int = typer.Option(1, help=meaning)) -> None: ...

        return typer.main.get_command(app)

    usual, other, often = command("Usual."), command("Other."), generate_reference.SHARED_FROM
    assert generate_reference.shared_options([usual] * (often - 1)) == {}
    shared = generate_reference.shared_options([other] * often + [usual] * (often + 1))
    assert list(shared) == ["| `--seed VALUE` | `1` | Usual. |"]
    *_, last = generate_reference.command_blocks("blackstart play", usual, shared)
    assert last == ["[Shared options](#shared-options): `--seed`."]
    *_, last = generate_reference.command_blocks("blackstart play", other, shared)
    assert last[-1] == "| `--seed VALUE` | `1` | Other. |"


def test_these_checks_can_fail() -> None:
    assert pages_said('"""As docs/a.md says."""\nraise Error(f"no {x}; see docs/a.md")') == ["; see docs/a.md"]
    page = ROOT / "README.md"
    assert missing_files("`cluster/gone.py` and [a page](docs/gone.md)", page) == ["cluster/gone.py", "docs/gone.md"]
    assert list(missing_sections("## A title\n[a](#a-title) [b](#gone)", page)) == ["#gone"]
    assert missing_names("| lease | `cluster/core/paxos/lease.py` | `Liveliness` |") == [
        "cluster/core/paxos/lease.py: Liveliness"
    ]
    assert list(unknown_commands("```\nblackstart fly\nmake coffee\n```")) == ["blackstart fly", "make coffee"]
    assert list(unknown_commands("`python -m benchmarks.run --only memds,long_log`")) == ["--only long_log"]
