"""The guide to zones on several Docker engines, followed on three engines of the test's own."""

import os

import pytest

from tests.helpers.places import DOCS
from tests.helpers.platform.guides import follow_guide
from tests.helpers.servers.engines import share_images

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
ENGINES = {"rack-one": "ENGINE_A", "ssh://me@two.example.com": "ENGINE_B", "tcp://three.example.com:2376": "ENGINE_C"}
"""The guide's engines, and the variables that name those of the test."""


@pytest.mark.parametrize("blackstart", ["local"], indirect=True)  # which asks for no engine of the machine's
def test_a_reader_with_engines_gets_what_the_guide_shows(machines, blackstart):
    page = (DOCS / "database/engines.md").read_text()
    for example, variable in ENGINES.items():
        assert example in page, "the test must not be sent to an engine that is not its own"
        page = page.replace(example, os.environ[variable])
    share_images(*machines)
    follow_guide(page, blackstart, ADDRESS=machines[0].address)
