"""Applications that others wrote, in Compose projects. They are played by the platform alone."""

import shutil
from pathlib import Path

import pytest

from tests.e2e.audit.conftest import images as images
from tests.e2e.audit.conftest import rabbitmq_image as rabbitmq_image
from tests.e2e.journeys.images import applications_image
from tests.e2e.systems.conftest import project as project

HERE = Path(__file__).parent


@pytest.fixture(scope="session")
def image():
    return applications_image()


@pytest.fixture
def start(project, monkeypatch):
    def start(folder, *services, **variables):
        shutil.copytree(HERE / folder, project.folder, dirs_exist_ok=True)
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        project.compose("up", "-d", *services)
        return project

    return start
