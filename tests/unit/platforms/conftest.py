import os

import pytest

from loadgen.transport import tls


@pytest.fixture(autouse=True)
def plain_environment(tmp_path, monkeypatch):
    for name in [it for it in os.environ if it.startswith("AWS_") or it.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    settings = {"AWS_ACCESS_KEY_ID": "AK", "AWS_SECRET_ACCESS_KEY": "SK", "AWS_EC2_METADATA_DISABLED": "true"}
    for name, value in {**settings, "AWS_CONFIG_FILE": tmp_path / "aws", "XDG_STATE_HOME": tmp_path / "state"}.items():
        monkeypatch.setenv(name, str(value))
    tls.context.cache_clear()
    yield
    tls.context.cache_clear()
