"""Finds the credentials with which requests to a DynamoDB endpoint are signed.

For AWS's endpoints, credentials are found where AWS's own tools look. The environment is read here. Everything else is
botocore's: profiles, shared files, SSO, roles, the machine's own role, and renewing what expires. It is needed for
nothing more, and so need not be installed.

Any other endpoint gets static keys from the environment or AWS's files, or throw-away ones. No provider is
queried: the chain ends at the instance metadata service, which must not be used for such an endpoint.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from loadgen.fleet import Credentials

REGION: Final = "us-east-1"
"""Default region: other databases accept any region, or any AWS region."""
THROW_AWAY: Final = "throwaway"
"""Access key and secret key for a database that asks for none: letters alone, as DynamoDB Local wants them. Always the
same, because some databases give every access key tables of its own."""


class NoCredentials(ValueError):
    """No usable credentials; the message has the remedy."""


class KeyChain:
    """Provides the current AWS credentials for signing requests to a DynamoDB endpoint.

    Raises :class:`NoCredentials` if there are none initially.

    Only with ``on_aws`` are they searched for beyond the environment and AWS's files.
    """

    def __init__(self, environment: Mapping[str, str] = os.environ, *, on_aws: bool = False) -> None:
        self._fixed: tuple[str, str, str] | None = None
        self._renewed: Any = None
        self.throw_away = False
        """True if no keys are configured."""
        access, secret = (environment.get(name, "") for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))
        if bool(access) != bool(secret):
            missing = "AWS_SECRET_ACCESS_KEY" if access else "AWS_ACCESS_KEY_ID"
            raise NoCredentials(f"the environment has half of the credentials: {missing} is missing")
        session = None
        if access:
            self._fixed = access, secret, environment.get("AWS_SESSION_TOKEN", "")
        else:
            session = _session()
            if session is None and (on_aws or environment.get("AWS_PROFILE")):
                raise NoCredentials(_without_botocore(environment))
            if on_aws:
                self._renewed = _found(session)
            else:
                self._fixed = _written_down(session, environment.get("AWS_PROFILE", ""))
                self.throw_away = self._fixed is None
                self._fixed = self._fixed or (THROW_AWAY, THROW_AWAY, "")
        self.region = environment.get("AWS_REGION") or environment.get("AWS_DEFAULT_REGION") or ""
        if not self.region:
            self.region = _region_of_profile(session or _session()) or REGION

    def credentials(self) -> Credentials:
        """The current credentials; may block while renewing them. Raises :class:`NoCredentials`."""
        if self._fixed is not None:
            access, secret, token = self._fixed
            return Credentials(access, secret, self.region, token)
        try:
            frozen = self._renewed.get_frozen_credentials()
        except Exception as error:  # botocore has a family of them for each source
            raise NoCredentials(f"the credentials could not be renewed: {error}") from error
        return Credentials(frozen.access_key, frozen.secret_key, self.region, frozen.token or "")


def _session() -> Any:
    """botocore's session; None where it is not installed."""
    try:
        import botocore.session
    except ImportError:
        return None
    return botocore.session.Session()


def _region_of_profile(session: Any) -> str:
    """The profile's region, or empty. Raises :class:`NoCredentials` for an unknown profile."""
    try:
        return (session.get_config_variable("region") if session is not None else None) or ""
    except Exception as error:
        raise NoCredentials(f"no region can be looked up: {error}") from error


def _written_down(session: Any, profile: str) -> tuple[str, str, str] | None:
    """Static keys from AWS's files, or None. Only reads the files.

    Raises :class:`NoCredentials` if an explicit ``profile`` has no keys.
    """
    if session is None:
        return None
    try:
        said = session.get_scoped_config()
    except Exception as error:  # a file that cannot be read, a profile that is not there
        raise NoCredentials(f"the credentials cannot be used: {error}") from error
    access, secret = (said.get(name) for name in ("aws_access_key_id", "aws_secret_access_key"))
    if access and secret:
        return access, secret, said.get("aws_session_token") or ""
    if profile:
        raise NoCredentials(
            f"the profile {profile} has no keys of its own. SSO and roles are used only for AWS endpoints: set "
            "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or leave out AWS_PROFILE for throw-away keys."
        )
    return None


def _found(session: Any) -> Any:
    try:
        found = session.get_credentials()
    except Exception as error:
        raise NoCredentials(f"the credentials cannot be used: {error}") from error
    if found is None:
        raise NoCredentials(
            "no AWS credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE."
        )
    return found


def _without_botocore(environment: Mapping[str, str]) -> str:
    files = [environment.get("AWS_SHARED_CREDENTIALS_FILE"), environment.get("AWS_CONFIG_FILE")]
    home = Path(environment.get("HOME", "/")) / ".aws"
    if environment.get("AWS_PROFILE") or any(files) or home.is_dir():
        return "profiles and shared files are read by botocore, which is not installed: pip install botocore"
    return (
        "no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Profiles, SSO and roles need botocore, "
        "which is not installed: pip install botocore"
    )
