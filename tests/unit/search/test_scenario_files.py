"""Which documents are scenarios of the simulator."""

import pytest

from chaos.playbook.scenarios import is_scenario


@pytest.mark.parametrize("text", ["explore: 2\nseed: 1", '{"seed": 1, "explore": 2}', "  explore : 1\n  seed: 1"])
def test_a_scenario_is_known_however_it_is_written(text):
    assert is_scenario(text)


@pytest.mark.parametrize("text", ["", "[", "- explore", 'title: "to\nexplore: 2"', "explore: {survives: [crash]}"])
def test_other_documents_are_none(text):
    assert not is_scenario(text)
