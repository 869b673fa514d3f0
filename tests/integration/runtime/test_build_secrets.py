"""The password of a private package index reaches a build, and is in nothing that the build leaves behind."""

from __future__ import annotations

import base64
import json

import pytest

from chaos.machines.docker import engine
from chaos.machines.docker.images import build_settings
from chaos.machines.docker.images.builder import Images, on_base
from cluster.runtime import smoke
from cluster.runtime.image import node_image
from tests.helpers.programs import lacks

BASE, TAG = "blackstart-trial:secrets-base", "blackstart-trial:secrets"
RECIPE = b"""\
ARG BASE
FROM ${BASE} AS node
RUN test -n "$ftp_proxy" && test -n "$HTTPS_PROXY" && echo reached
"""


@pytest.mark.docker
def test_no_password_stays_in_an_image(monkeypatch: pytest.MonkeyPatch) -> None:
    missing = engine.missing()
    if missing is not None:
        lacks(missing)
    monkeypatch.setenv("PIP_INDEX_URL", "https://ada:hunter2@index.invalid/simple")
    monkeypatch.setenv("https_proxy", "http://ada:hunter2@proxy.invalid:3128")
    api = engine.connect()
    smoke.import_image(api, BASE)
    try:
        Images(api)._build_by(on_base(BASE, node_image()), {"Dockerfile": RECIPE}, TAG)
        left = json.dumps([api.history(TAG), api.inspect_image(TAG)])
        assert "echo reached" in left
        assert "hunter2" not in left
        assert base64.b64encode(build_settings.pip_settings().encode()).decode() not in left
    finally:
        for tag in (TAG, BASE):
            api.remove_image(tag, force=True)
