"""The guides' commands run, and print what the guides show."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.e2e.audit.images import monitoring_stand_ins, stand_ins
from tests.helpers.blackstart import Blackstart
from tests.helpers.places import DOCS
from tests.helpers.platform.guides import Reader, steps_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

FOLDERS = [DOCS / "applications", DOCS / "game-days", DOCS / "monitoring", DOCS / "database"]
ON_DOCKER = "<!-- needs Docker -->"
"""Other steps play the same ways in on containers, so only ``make test-repeats`` follows such a guide."""


def guides():
    for page in sorted(page for folder in FOLDERS for page in folder.glob("*.md")):
        text = page.read_text()
        marks = [pytest.mark.docker, pytest.mark.root, pytest.mark.repeat] if ON_DOCKER in text else []
        if "```console" in text:
            yield pytest.param(text, id=f"{page.parent.name}-{page.stem}", marks=marks)


@pytest.mark.parametrize("text", list(guides()))
def test_a_reader_gets_what_the_guide_shows(text, tmp_path):
    home = tmp_path / "home"
    shutil.copytree(DOCS / "examples", home / "docs" / "examples")
    env = Blackstart(tmp_path, "docker").env | {"COLUMNS": "120", "PYTHONUNBUFFERED": "1"}
    env["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{env['PATH']}"
    if ON_DOCKER in text:
        env |= stand_ins() | monitoring_stand_ins()
        env["IMAGE"] = env["PYTHON_IMAGE"]  # it has etcd, too
    with Reader(home, env) as reader:
        for step in steps_of(text):
            reader.follow(step)
