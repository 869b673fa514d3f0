"""The catalogue of playbooks."""

from pathlib import Path

import pytest

from chaos import cli
from chaos.playbook.catalogue import OTHER, THEMES, Entry, catalogue
from tests.helpers.places import PLAYBOOKS


def test_a_new_playbook_is_listed_under_the_theme_of_its_first_tag_that_has_one(tmp_path: Path) -> None:
    tags = {"a": "[lesson, network, power]", "b": "[unheard-of]", "c": "[shop, power]"}
    for name, its_tags in tags.items():
        (tmp_path / f"{name}.yaml").write_text(f"title: Day {name}\ntags: {its_tags}\n")
    assert list(catalogue(tmp_path).items()) == [
        (next(iter(THEMES)), [Entry("c", "Day c")]),
        ("Networks", [Entry("a", "Day a")]),
        (OTHER, [Entry("b", "Day b")]),
    ]


def test_every_shipped_playbook_has_a_theme() -> None:
    assert catalogue().get(OTHER) is None


def test_run_without_a_playbook_lists_each_once_and_is_an_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.run(["run"]) == 2
    out, err = capsys.readouterr()
    first_words = [line.split()[0] for line in err.splitlines() if line.strip()]
    assert {first_words.count(path.stem) for path in PLAYBOOKS.glob("*.yaml")} == {1}
    assert out == ""
