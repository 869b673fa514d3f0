import secrets

import pytest

from tests.e2e.audit.images import rabbitmq_stand_in, stand_ins
from tests.e2e.systems.conftest import Project
from tests.helpers.blackstart import Blackstart


@pytest.fixture(scope="session")
def images():
    return stand_ins()


@pytest.fixture
def rabbitmq_image():
    return rabbitmq_stand_in()


@pytest.fixture
def project(images, without_database, tmp_path):
    folder = tmp_path / f"original-{secrets.token_hex(4)}"
    folder.mkdir()
    (folder / ".env").write_text("".join(f"{name}={image}\n" for name, image in images.items()))
    made = Project(folder, Blackstart(tmp_path, "docker", cwd=tmp_path, installation=without_database))
    yield made
    for process in made.blackstart.started:
        process.terminate()
        process.wait()
