"""A body that the control API cannot read is the caller's mistake."""

from types import SimpleNamespace

import pytest

from cluster.serve.api import respond


@pytest.mark.parametrize("body", [b'{"with": {"x": ' + b"[" * 100_000, b'{"action": "\xff"}'], ids=["deep", "no-utf-8"])
def test_an_unreadable_body_is_a_bad_request(body):
    service = SimpleNamespace(expect_faults=lambda: None, faults=SimpleNamespace(inject=None))
    status, answer = respond(service, SimpleNamespace(method="POST", path="/faults", body=body))
    assert (status, answer["error"].startswith("the body is not understood")) == (400, True)
