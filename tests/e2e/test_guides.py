"""The guides' commands run, and print what the guides show.

A guide that needs hosts, Kubernetes or several engines has its test beside the fixture that provides them.
"""

import secrets

import pytest

from tests.e2e.audit.images import monitoring_stand_ins, stand_ins
from tests.helpers.blackstart import Blackstart
from tests.helpers.places import DOCS
from tests.helpers.platform.guides import follow_guide, need_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

FOLDERS = [DOCS / "applications", DOCS / "game-days", DOCS / "monitoring", DOCS / "database"]
JUDGE_LATENCY = [DOCS / "game-days/your-system.md"]
"""Beside other tests, their game days have no steady state to begin with."""


def guides_that_need(need):
    for page in sorted(page for folder in FOLDERS for page in folder.glob("*.md")):
        text = page.read_text()
        if need_of(text) == need:
            marks = [pytest.mark.alone] if page in JUDGE_LATENCY else []
            yield pytest.param(text, id=f"{page.parent.name}-{page.stem}", marks=marks)


@pytest.mark.parametrize("text", list(guides_that_need(None)))
def test_a_reader_gets_what_the_guide_shows(text, tmp_path):
    follow_guide(text, Blackstart(tmp_path, "docker"), DOCS / "examples")


@pytest.mark.docker
@pytest.mark.root
@pytest.mark.parametrize("text", list(guides_that_need("Docker")))
def test_a_reader_with_docker_gets_what_the_guide_shows(text, tmp_path):
    variables = stand_ins() | monitoring_stand_ins()
    variables["IMAGE"] = variables["PYTHON_IMAGE"]  # it has etcd, too
    variables["PROJECT"] = f"guide{secrets.token_hex(3)}"  # it is removed with its volumes, so it must be nobody's
    follow_guide(text, Blackstart(tmp_path, "docker"), DOCS / "examples", DOCS / "game-days", **variables)
