import shutil

import pytest

from tests.e2e.audit.conftest import images, project
from tests.e2e.audit.images import monitoring_stand_ins
from tests.helpers.places import ROOT

__all__ = ["images", "project"]


@pytest.fixture(scope="session")
def monitoring_images():
    return monitoring_stand_ins()


@pytest.fixture
def shop(project, monitoring_images):
    """The example with its monitoring, on ports of Docker's choice."""
    shutil.copytree(ROOT / "docs/examples/shop", project.folder, dirs_exist_ok=True)
    variables = monitoring_images | dict.fromkeys(("PORT", "PROMETHEUS_PORT", "ALERTMANAGER_PORT"), 0)
    with (project.folder / ".env").open("a") as file:
        file.writelines(f"{name}={value}\n" for name, value in variables.items())
    project.blackstart.cwd = project.folder
    return project
