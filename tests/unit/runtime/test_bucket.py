"""An archive elsewhere: what its nodes are told, and from where that comes."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest

from cluster import topology
from cluster.runtime import bucket, state
from cluster.topology import ArchiveSpec


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A user without settings."""
    for name in os.environ:
        if name.startswith("AWS_") or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path


@pytest.fixture
def keys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIDEXAMPLE")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "temporary")


@pytest.mark.usefixtures("keys")
@pytest.mark.parametrize(
    ("spec", "environment", "url", "region"),
    [
        ({"url": "s3://logs"}, {}, "https://s3.us-east-1.amazonaws.com/logs", "us-east-1"),
        (
            {"url": "s3://logs"},
            {"AWS_DEFAULT_REGION": "eu-west-1"},
            "https://s3.eu-west-1.amazonaws.com/logs",
            "eu-west-1",
        ),
        ({"url": "s3://logs", "region": "cn-north-1"}, {}, "https://s3.cn-north-1.amazonaws.com.cn/logs", "cn-north-1"),
        ({"url": "s3://logs/"}, {"AWS_ENDPOINT_URL_S3": "http://minio:9000"}, "http://minio:9000/logs", "us-east-1"),
        (
            {"url": "s3://logs", "endpoint": "http://m:1/"},
            {"AWS_ENDPOINT_URL": "http://x"},
            "http://m:1/logs",
            "us-east-1",
        ),
        (
            {"url": "https://s3.eu-west-1.amazonaws.com/logs"},
            {"AWS_REGION": "us-west-2", "AWS_ENDPOINT_URL": "http://x"},
            "https://s3.eu-west-1.amazonaws.com/logs",
            "eu-west-1",
        ),
    ],
)
def test_region_and_endpoint(
    spec: dict[str, str], environment: dict[str, str], url: str, region: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert bucket.settings(ArchiveSpec(**spec)) == {  # type: ignore[arg-type]
        "url": url,
        "region": region,
        "access_key": "AKIDEXAMPLE",
        "secret_key": "secret",
        "token": "temporary",
        "proxy": "",
    }


def test_keys_of_a_profile_go_without_the_environments_token(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (home / ".aws").mkdir()
    (home / ".aws" / "credentials").write_text("[work]\naws_access_key_id = AKIDWORK\naws_secret_access_key = s%1\n")
    (home / ".aws" / "config").write_text("[default]\nregion = us-west-2\n[profile work]\nregion = eu-central-1\n")
    monkeypatch.setenv("AWS_PROFILE", "work")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "of other keys")
    found = bucket.settings(ArchiveSpec(url="s3://logs"))
    assert (found["access_key"], found["secret_key"], found["token"]) == ("AKIDWORK", "s%1", "")
    assert found["region"] == "eu-central-1"


def test_a_bucket_without_keys_is_refused_before_anything_is_started() -> None:
    with pytest.raises(ValueError, match="there are no keys for the archive s3://logs: set AWS_ACCESS_KEY_ID"):
        bucket.settings(ArchiveSpec(url="s3://logs"))


@pytest.mark.usefixtures("keys")
def test_the_proxy_to_a_bucket_is_the_users(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("https_proxy", "http://proxy.invalid:3128")
    assert bucket.settings(ArchiveSpec(url="s3://logs"))["proxy"] == "http://proxy.invalid:3128"
    monkeypatch.setenv("no_proxy", ".amazonaws.com")
    assert bucket.settings(ArchiveSpec(url="s3://logs"))["proxy"] == ""


@pytest.mark.usefixtures("keys")
def test_a_later_command_uses_what_the_nodes_were_told(monkeypatch: pytest.MonkeyPatch) -> None:
    """`scrub` in another terminal, where the keys were never set."""
    spec = replace(topology.load("small"), archive=ArchiveSpec(url="s3://logs"))
    record = state.create("docker", spec)
    state.write_configs(record)
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    found = state.archive_of(record)
    assert found is not None
    assert (found["access_key"], found["token"]) == ("AKIDEXAMPLE", "temporary")
