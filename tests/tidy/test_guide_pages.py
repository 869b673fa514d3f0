"""Guides stay short and show real output, and the manual's commands have only options that exist."""

import re
import shlex
import tomllib

import pytest

from chaos import cli
from chaos.commands import registry
from tests.helpers.places import DOCS, ROOT
from tests.helpers.platform.guides import need_of

GUIDES = sorted(
    page for folder in ("applications", "game-days", "monitoring", "database") for page in (DOCS / folder).glob("*.md")
)
WORDS_MAX = 2000
"""Ten minutes of reading."""


def name_of(page):
    return page.relative_to(ROOT).as_posix()


def unknown_options(text):
    """Each command of a page's shell blocks with an option that it does not have."""
    for block in re.findall(r"^```(?:sh|console)\n(.*?)^```$", text.replace("\\\n", " "), re.MULTILINE | re.DOTALL):
        for line in re.findall(r"^(?:\$ )?(?:\w+=\S+ )*blackstart ([^|>&;\n]*)", block, re.MULTILINE):
            name, *words = shlex.split(line, comments=True)
            if name not in registry.commands():
                continue
            command = cli.load_command(name)
            while words and words[0] in cli.subcommands(command):
                command = cli.subcommands(command)[words.pop(0)]
            if command.context_settings.get("ignore_unknown_options"):
                continue  # they are passed on to another program
            known = {option for parameter in command.params for option in (*parameter.opts, *parameter.secondary_opts)}
            options = {word.partition("=")[0] for word in words if re.match(r"--\w", word)}
            yield from (f"{name} {option}" for option in sorted(options - known - {"--help"}))


@pytest.mark.parametrize("page", GUIDES, ids=name_of)
def test_a_guide_is_short_and_shows_a_command_with_its_output(page):
    text = page.read_text()
    assert len(text.split()) <= WORDS_MAX, "move the edge cases to the reference"
    assert "```console" in text


def test_a_guide_that_needs_other_machines_has_a_test_of_its_own():
    tests = "".join(path.read_text() for path in (ROOT / "tests").rglob("test_guide.py"))
    for page in GUIDES:
        if need_of(page.read_text()) not in (None, "Docker"):
            assert page.relative_to(DOCS).as_posix() in tests


@pytest.mark.long
def test_the_commands_of_the_manual_have_only_options_that_exist():
    pages = [ROOT / "README.md", *DOCS.rglob("*.md")]
    assert [(name_of(page), option) for page in pages for option in unknown_options(page.read_text())] == []
    assert list(unknown_options("```sh\nblackstart fault list --json --fly\n```")) == ["fault --fly"]


def test_the_front_door_names_the_three_uses():
    description = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["description"]
    assert description == cli.DESCRIPTION
    first_screen = (ROOT / "README.md").read_text().partition("![")[0].lower()
    for use in ("game days", "continuous canaries", "dashboards of customer-facing alarms"):
        assert use in description
        assert use in first_screen
