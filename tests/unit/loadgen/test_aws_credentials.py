"""Credentials are found where AWS's tools find them. Every search here ends before it would ask a network."""

from __future__ import annotations

import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from loadgen.dynamodb.aws_credentials import KeyChain, NoCredentials
from loadgen.fleet import Credentials


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """No credentials of this machine, and no service that might have some."""
    import os

    for name in [name for name in os.environ if name.startswith(("AWS_", "BOTO"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("BOTO_CONFIG", str(tmp_path / "none"))
    monkeypatch.setenv("HOME", str(tmp_path))
    return tmp_path


@pytest.fixture
def _without_botocore(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "botocore", None)
    monkeypatch.setitem(sys.modules, "botocore.session", None)


@pytest.mark.usefixtures("_without_botocore")
def test_the_environment_is_enough_without_botocore(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AK")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "SK")
    assert KeyChain().credentials() == Credentials("AK", "SK", "us-east-1")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "T")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-west-1")
    assert KeyChain().credentials() == Credentials("AK", "SK", "eu-west-1", "T")
    monkeypatch.setenv("AWS_REGION", "eu-west-3")
    assert KeyChain().region == "eu-west-3"


def test_a_profile_that_is_not_there_is_told_whatever_it_was_for(monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("botocore")
    for name, text in {"AWS_ACCESS_KEY_ID": "AK", "AWS_SECRET_ACCESS_KEY": "SK", "AWS_PROFILE": "gone"}.items():
        monkeypatch.setenv(name, text)
    with pytest.raises(NoCredentials, match=r"no region can be looked up: .*gone"):
        KeyChain()


def test_half_of_the_credentials_are_none(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AK")
    with pytest.raises(NoCredentials, match="AWS_SECRET_ACCESS_KEY is missing"):
        KeyChain()


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Each time that botocore turned to a metadata address. A mock answers in its place: there is no role."""
    credentials = pytest.importorskip("botocore.credentials")
    found: list[str] = []
    fetcher = SimpleNamespace(retrieve_iam_role_credentials=lambda: found.append("machine"))
    monkeypatch.setattr(credentials, "InstanceMetadataFetcher", lambda **_: fetcher)
    return found


def test_only_for_aws_is_the_machine_s_role_looked_for(asked: list[str]) -> None:
    keys = KeyChain()
    assert (keys.credentials(), keys.throw_away) == (Credentials("throwaway", "throwaway", "us-east-1"), True)
    assert asked == []
    with pytest.raises(NoCredentials):
        KeyChain(on_aws=True)
    assert asked == ["machine"], "the mock stands where the search ends"


def test_other_endpoints_get_the_keys_that_are_written_down(
    home: Path, asked: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    (home / "credentials").write_text("[default]\naws_access_key_id = A0\naws_secret_access_key = S0\n")
    role = "role_arn = arn:aws:iam::123456789012:role/r\ncredential_source = Ec2InstanceMetadata\n"
    (home / "config").write_text(f"[profile day]\n{role}")
    keys = KeyChain()
    assert (keys.credentials(), keys.throw_away) == (Credentials("A0", "S0", "us-east-1"), False)
    monkeypatch.setenv("AWS_PROFILE", "day")
    with pytest.raises(NoCredentials, match="the profile day has no keys of its own"):
        KeyChain()
    monkeypatch.setenv("AWS_PROFILE", "night")
    with pytest.raises(NoCredentials, match="night"):
        KeyChain()
    assert asked == []


@pytest.mark.usefixtures("_without_botocore")
def test_a_database_that_asks_for_no_keys_needs_no_botocore() -> None:
    assert KeyChain().throw_away
    with pytest.raises(NoCredentials, match="pip install botocore"):
        KeyChain(on_aws=True)


def test_a_profile_has_its_credentials_and_its_region(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("botocore")
    (home / "credentials").write_text(
        "[default]\naws_access_key_id = A0\naws_secret_access_key = S0\n"
        "[day]\naws_access_key_id = A1\naws_secret_access_key = S1\naws_session_token = T1\n"
    )
    (home / "config").write_text("[profile day]\nregion = ap-south-1\n")
    assert KeyChain(on_aws=True).credentials() == Credentials("A0", "S0", "us-east-1")
    monkeypatch.setenv("AWS_PROFILE", "day")
    assert KeyChain(on_aws=True).credentials() == Credentials("A1", "S1", "ap-south-1", "T1")
    monkeypatch.setenv("AWS_PROFILE", "night")
    with pytest.raises(NoCredentials, match="night"):
        KeyChain(on_aws=True)


def test_without_any_a_person_is_told_what_to_set() -> None:
    pytest.importorskip("botocore")
    with pytest.raises(NoCredentials, match="set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE"):
        KeyChain(on_aws=True)


@pytest.mark.usefixtures("_without_botocore")
def test_a_profile_that_needs_botocore_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_PROFILE", "day")
    with pytest.raises(NoCredentials, match="pip install botocore"):
        KeyChain(on_aws=True)


def test_credentials_that_expire_are_asked_for_each_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """As botocore's refreshable ones: they renew themselves when they are asked."""
    fresh = ["T2", "T1"]

    def frozen() -> SimpleNamespace:
        if not fresh:
            raise RuntimeError("the SSO session has expired")
        return SimpleNamespace(access_key="A", secret_key="S", token=fresh.pop())

    session = SimpleNamespace(
        get_credentials=lambda: SimpleNamespace(get_frozen_credentials=frozen), get_config_variable=lambda name: None
    )
    monkeypatch.setattr("loadgen.dynamodb.aws_credentials._session", lambda: session)
    keys = KeyChain(on_aws=True)
    assert [keys.credentials().session_token for _ in range(2)] == ["T1", "T2"]
    with pytest.raises(NoCredentials, match="the SSO session has expired"):
        keys.credentials()
