"""A new default boto3 session for each test. Only the AWS service models are shared.

Loading them takes ten times as long as the rest of creating a first client.
"""

from __future__ import annotations

from functools import cache
from typing import Any

import boto3  # type: ignore[import-untyped, unused-ignore]
import botocore.session


@cache
def _descriptions() -> Any:
    return botocore.session.get_session().get_component("data_loader")


def fresh_session() -> Any:
    """Create a boto3 session that inherits no credentials, settings or event handlers."""
    inner = botocore.session.get_session()
    inner.register_component("data_loader", _descriptions())
    session = boto3.Session(botocore_session=inner)
    paths = _descriptions().search_paths  # to which each session adds boto3's own
    paths[:] = dict.fromkeys(paths)
    return session
