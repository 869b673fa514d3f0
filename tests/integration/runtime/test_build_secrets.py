"""The password of a private package index reaches a build, and is in nothing that the build leaves behind."""

from __future__ import annotations

import base64
import json

import pytest

from cluster.runtime import build_settings, engine, trial
from cluster.runtime.image import Images, on_base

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
        pytest.skip(missing)
    monkeypatch.setenv("PIP_INDEX_URL", "https://ada:hunter2@index.invalid/simple")
    monkeypatch.setenv("https_proxy", "http://ada:hunter2@proxy.invalid:3128")
    api = engine.connect()
    trial.import_image(api, BASE)
    try:
        Images(api)._build_by(on_base(BASE, "node"), {"Dockerfile": RECIPE}, TAG)
        left = json.dumps([api.history(TAG), api.inspect_image(TAG)])
        assert "echo reached" in left
        assert "hunter2" not in left
        assert base64.b64encode(build_settings.pip_settings().encode()).decode() not in left
    finally:
        for tag in (TAG, BASE):
            api.remove_image(tag, force=True)
