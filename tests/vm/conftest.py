"""Tests in a guest with a current kernel, Docker, nft and systemd. Only ``make test-vm`` collects them."""

import shutil

import pytest

from tests.vm.image import build


@pytest.fixture(scope="session")
def disk(tmp_path_factory):
    directory = tmp_path_factory.mktemp("guest")
    build(directory)
    yield directory
    shutil.rmtree(directory)
