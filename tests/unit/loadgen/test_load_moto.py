"""Every request form against another implementation of DynamoDB's API: what we send is valid, what we read is right."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator
from importlib.util import find_spec

import pytest

from loadgen.address import Address, Timeouts
from loadgen.dynamodb.client import LoadClient, signers_for
from loadgen.dynamodb.plan import PlannedOperation
from loadgen.dynamodb.table import Admin, TableFailed, ensure_table
from loadgen.dynamodb.translate import API, RecordedOutcome, body_of, outcome_of
from tests.helpers.places import ROOT
from tests.helpers.servers.load import standin
from tests.helpers.servers.ports import reserved_port

pytestmark = [pytest.mark.long, pytest.mark.skipif(find_spec("moto") is None, reason="needs moto (extra: dev)")]

OLD = "load-a.1"
NEW = "load-a.2"


@pytest.fixture(scope="module")
def moto() -> Iterator[str]:
    port = reserved_port()
    process = subprocess.Popen(
        [sys.executable, "-m", "moto.server", "-p", str(port)],
        cwd=ROOT,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    url = f"http://127.0.0.1:{port}"
    try:
        ensure_table(Admin([url], "AK", "SK", "us-east-1"), "load", limit_s=60)
        yield url
    finally:
        process.kill()
        process.wait()


def perform(url: str, operation: PlannedOperation) -> RecordedOutcome:
    addresses = (Address.of(url),)
    client = LoadClient(addresses, signers_for(addresses, "AK", "SK", "us-east-1"), Timeouts(5, 20))
    response = client.call(0, API[operation.op], body_of(operation, 300))
    return outcome_of(operation, response.status, response.body, 300)


FAILED = "ConditionalCheckFailedException"


def test_a_chain_of_every_operation_tells_its_predecessors(moto: str) -> None:
    key = f"k{time.monotonic_ns()}"

    def op(name: str, value: str | None = None, expect: str | None = None) -> RecordedOutcome:
        return perform(moto, PlannedOperation(name, "load", key, value, expect))  # type: ignore[arg-type]

    assert op("get") == RecordedOutcome("ok", 200, None, None)
    assert op("cput", OLD, "-") == RecordedOutcome("ok", 200, None, None)
    assert op("cput", NEW, "-") == RecordedOutcome("fail", 400, FAILED, OLD)
    assert op("eget") == RecordedOutcome("ok", 200, None, OLD)
    assert op("put", NEW) == RecordedOutcome("ok", 200, None, OLD)
    assert op("update", "load-a.3") == RecordedOutcome("ok", 200, None, NEW)
    assert op("update", "load-a.4", "load-a.9") == RecordedOutcome("fail", 400, FAILED, "load-a.3")
    assert op("update", "load-a.4", "load-a.3") == RecordedOutcome("ok", 200, None, "load-a.3")
    assert op("cput", "load-a.5", "load-a.4") == RecordedOutcome("ok", 200, None, "load-a.4")
    assert op("final") == RecordedOutcome("ok", 200, None, "load-a.5")
    assert op("delete") == RecordedOutcome("ok", 200, None, "load-a.5")
    assert op("update", "load-a.6", "-") == RecordedOutcome("ok", 200, None, None)
    assert op("get") == RecordedOutcome("ok", 200, None, "load-a.6")


def test_making_a_table_that_exists_is_no_error(moto: str) -> None:
    ensure_table(Admin([f"http://127.0.0.1:{reserved_port()}", moto], "AK", "SK", "us-east-1"), "load", limit_s=20)


def test_a_table_that_can_not_be_made_says_why() -> None:
    with (
        standin("--fail", "400:ValidationException") as port,
        pytest.raises(TableFailed, match=r"load: ValidationException"),
    ):
        ensure_table(Admin([f"http://127.0.0.1:{port}"], "AK", "SK", "us-east-1"), "load", limit_s=20)


def test_a_target_that_does_not_answer_is_given_up_at_the_limit() -> None:
    with pytest.raises(TableFailed, match="no endpoint answered"):
        ensure_table(Admin([f"http://127.0.0.1:{reserved_port()}"], "AK", "SK", "r"), "load", limit_s=0.3)
