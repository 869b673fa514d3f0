"""Endpoints of any database: how they are named, what they cost, and what becomes of the table there."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from blackstart._shared.web.responses import Response
from blackstart.errors import InputError
from canaries.commands import canaries as command
from canaries.commands.request import checked
from canaries.dynamodb.cost import monthly_usd
from canaries.dynamodb.identification import is_from_dynamodb
from canaries.monitor.canary_run import CanaryRun
from canaries.monitor.endpoints import endpoints_watched, parse_endpoints
from chaos.cli import run
from loadgen.address import on_aws, region_of
from loadgen.dynamodb.aws_credentials import KeyChain
from reports.rundir import Probe
from tests.helpers.blackstart import wait_until
from tests.helpers.servers.load import deaf
from tests.helpers.servers.odd_endpoint import KEYS, OddEndpoint, error, odd_endpoint

TABLE = "blackstart-canaries"


@pytest.fixture(autouse=True)
def _keys(monkeypatch: pytest.MonkeyPatch) -> None:
    """Throw-away credentials; the search for others never begins."""
    for name, text in {
        "AWS_EC2_METADATA_DISABLED": "true", "AWS_ACCESS_KEY_ID": "AK", "AWS_SECRET_ACCESS_KEY": "SK",
        "AWS_REGION": "local-1",
    }.items():  # fmt: skip
        monkeypatch.setenv(name, text)


@pytest.fixture
def endpoint() -> Iterator[OddEndpoint]:
    with odd_endpoint() as serving:
        yield serving


# Names.


def test_endpoints_have_the_name_given_or_their_host_and_port() -> None:
    texts = ["b=https://db.example:8043", "http://10.0.0.1:8000", "http://[::1]:8000/", "eu-west-1a=http://10.0.0.2"]
    found = parse_endpoints(texts)
    assert [(endpoint.az, endpoint.url) for endpoint in found] == [
        ("10.0.0.1:8000", "http://10.0.0.1:8000"),
        ("[::1]:8000", "http://[::1]:8000/"),
        ("b", "https://db.example:8043"),
        ("eu-west-1a", "http://10.0.0.2"),
    ]


@pytest.mark.parametrize(
    ("texts", "wanted"),
    [
        (["10.0.0.1:8000"], "expected http://HOST:PORT"),
        (["a=ftp://x"], "expected http://HOST:PORT"),
        (["a=http://x/path"], "and nothing else"),
        (["a=http://key:secret@x"], "and nothing else"),
        (["a b=http://x"], "'a b' is not a name"),
        (["../a=http://x"], "is not a name"),
        (["a=http://x", "a=http://y"], "two are called a"),
    ],
)
def test_what_is_no_endpoint_is_refused(texts: list[str], wanted: str) -> None:
    with pytest.raises(InputError, match=wanted):
        parse_endpoints(texts)


@pytest.mark.parametrize(
    ("host", "region"),
    [
        ("dynamodb.eu-west-1.amazonaws.com", "eu-west-1"),
        ("123456789012.ddb.us-gov-west-1.amazonaws.com", "us-gov-west-1"),
        ("vpce-0a1b-2c3d.dynamodb.us-east-2.vpce.amazonaws.com", "us-east-2"),
        ("dynamodb.ap-southeast-2.api.aws", "ap-southeast-2"),
        ("dynamodb.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"),
        ("dynamodb.cn-north-1.amazonaws.com.cn", "cn-north-1"),
    ],
)
def test_endpoints_on_aws_are_known_and_say_their_region(host: str, region: str) -> None:
    assert on_aws(host)
    assert region_of(host) == region


@pytest.mark.parametrize(
    "host",
    [
        "127.0.0.1",
        "amazonaws.com.example.org",
        "eu-west-1.example.org",
        "notamazonaws.com",
        "dynamodb-12.eu-west-1.elb.amazonaws.com",
        "ec2-1.us-east-2.compute.amazonaws.com",
    ],
)
def test_other_hosts_are_not_on_aws(host: str) -> None:
    assert not on_aws(host)
    assert region_of(host) == ""


def test_a_cluster_and_endpoints_exclude_one_another(endpoint: OddEndpoint, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["canaries", "--cluster", "x", "--endpoint", endpoint.url]) == 2
    assert "--cluster or --endpoint, not both" in capsys.readouterr().err
    assert endpoint.heard == []


def test_a_window_at_endpoints_needs_no_interval_for_each_zone() -> None:
    asked = {"interval": "1s", "window": "2s"}
    assert checked(asked, at_endpoints=True).window == 2.0
    with pytest.raises(InputError, match="--window: a window of canaries holds at least three intervals"):
        checked(asked, at_endpoints=False)
    assert checked({"interval": "1d"}, at_endpoints=True).interval == 86400


# Cost.


def test_the_cost_is_that_of_three_writes_and_two_reads_a_round() -> None:
    rounds = 730 * 3600
    assert monthly_usd(1.0) == pytest.approx((3 * 0.625 + 1.5 * 0.125) * rounds / 1e6)
    assert monthly_usd(60.0) == pytest.approx(monthly_usd(1.0) / 60)
    assert monthly_usd(1.0, ["eget"]) == pytest.approx(0.5 * 0.125 * rounds / 1e6)


def test_nothing_is_sent_to_a_paid_endpoint_before_somebody_agrees(
    endpoint: OddEndpoint, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The endpoint is one of the test's, which is taken for one that costs something."""
    monkeypatch.setattr(command, "is_paid", lambda endpoint: True)
    monkeypatch.setattr(command, "at_terminal", lambda: False)
    assert run(["canaries", "--endpoint", f"a={endpoint.url}", "--out", str(tmp_path)]) == 2
    said = capsys.readouterr().err
    assert "endpoint a: requests cost about 0.54 US dollars a month" in said
    assert "--yes" in said
    assert endpoint.heard == []
    assert list(tmp_path.iterdir()) == []


# Credentials.


def test_only_endpoints_on_aws_have_credentials_searched_for(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Nothing is sent, and the search is a mock's."""
    searches: list[str] = []
    session = SimpleNamespace(get_credentials=lambda: searches.append("all"), get_scoped_config=dict)
    monkeypatch.setattr("loadgen.dynamodb.aws_credentials._session", lambda: session)
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE"):
        monkeypatch.delenv(name, raising=False)
    watched = command.at_endpoints(command.wanted_by(None, ["a=http://127.0.0.1:1"], None, {}), keep_table=False)
    assert (watched.credentials.access_key, searches) == ("throwaway", [])
    assert "throw-away keys are used" in capsys.readouterr().err
    monkeypatch.setattr(command, "is_paid", lambda endpoint: True)
    with pytest.raises(InputError, match="no AWS credentials were found"):
        command.at_endpoints(command.wanted_by(None, ["a=http://127.0.0.1:1"], None, {}), keep_table=False)
    assert searches == ["all"]


# The table.


class Watching:
    """The observer of canaries at one endpoint, without canaries."""

    def __init__(self, url: str, out: Path, *, keep: bool = False) -> None:
        self.said: list[str] = []
        watched = endpoints_watched(parse_endpoints([f"a={url}"]), KeyChain(), keep_table=keep, say=self.said.append)
        self.run = CanaryRun(watched, out)
        self.observer = watched.observer(self.run)

    def end(self) -> None:
        self.observer.close()
        self.run.close("completed")

    def killed(self) -> None:
        """Nobody tidies up."""
        self.run._lock.close()


def test_a_missing_table_is_made_and_removed(endpoint: OddEndpoint, tmp_path: Path) -> None:
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    made = endpoint.tables[TABLE]
    assert made["BillingMode"] == "PAY_PER_REQUEST"
    assert made["Tags"] == [{"Key": "blackstart:made-by", "Value": "canaries"}]
    watching.end()
    assert endpoint.tables == {}
    assert watching.said == []


@pytest.mark.parametrize("may_delete", [True, False])
def test_after_a_failed_start_the_table_is_removed_or_on_record(endpoint, tmp_path, capsys, may_delete):
    denied = ["GetItem"] if may_delete else ["GetItem", "DeleteTable"]
    endpoint.answers = dict.fromkeys(denied, lambda body: error("AccessDeniedException"))
    assert run(["canaries", "--endpoint", f"a={endpoint.url}", "--out", str(tmp_path)]) == 2
    said = capsys.readouterr().err
    assert "AccessDeniedException: as the test wants it" in said
    assert "--print-policy" in said
    records = [json.loads(path.read_text()) for path in tmp_path.glob("*/canaries/endpoints.json")]
    assert (
        [it for record in records for it in record["a"]["made"]] == list(endpoint.tables) == [TABLE] * (not may_delete)
    )


@pytest.mark.parametrize(
    ("answer", "ours"), [(error("InternalServerError", 500), True), (error("ResourceInUseException"), False)]
)
def test_a_table_is_ours_unless_its_creation_was_refused(endpoint, tmp_path, answer, ours):
    endpoint.answers["CreateTable"] = lambda body: endpoint.tables.update({TABLE: body}) or answer
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    watching.end()
    assert (TABLE not in endpoint.tables) == ours


def test_a_table_is_kept_where_that_was_asked_for(endpoint: OddEndpoint, tmp_path: Path) -> None:
    watching = Watching(endpoint.url, tmp_path, keep=True)
    watching.observer.prepare(TABLE)
    watching.end()
    assert list(endpoint.tables) == [TABLE]


def test_a_table_that_was_there_stays(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.tables[TABLE] = {"KeySchema": KEYS}
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    watching.end()
    assert list(endpoint.tables) == [TABLE]
    assert not {"CreateTable", "DeleteTable"} & set(endpoint.operations())


def test_the_trial_leaves_no_item_behind(endpoint: OddEndpoint, tmp_path: Path) -> None:
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    watching.end()
    sent = {operation: json.loads(body) for operation, _, body in endpoint.heard}
    assert sent["PutItem"]["Item"]["pk"] == sent["UpdateItem"]["Key"]["pk"] == sent["DeleteItem"]["Key"]["pk"]


def test_a_table_with_other_keys_is_somebody_elses(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.tables[TABLE] = {"KeySchema": [{"AttributeName": "customer", "KeyType": "HASH"}]}
    watching = Watching(endpoint.url, tmp_path)
    with pytest.raises(InputError, match="other keys than the canaries'"):
        watching.observer.prepare(TABLE)
    watching.end()
    assert set(endpoint.operations()) == {"DescribeTable"}


def test_canaries_that_go_on_remove_what_those_before_them_made(endpoint: OddEndpoint, tmp_path: Path) -> None:
    first = Watching(endpoint.url, tmp_path)
    first.observer.prepare(TABLE)
    first.killed()
    second = Watching(endpoint.url, tmp_path)
    assert second.run.run.path == first.run.run.path
    second.observer.prepare(TABLE)
    second.end()
    assert endpoint.tables == {}


def test_an_endpoint_without_its_table_gets_it_again(endpoint: OddEndpoint, tmp_path: Path) -> None:
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    endpoint.tables.clear()
    missed = Probe(boot=1, az="here", endpoint=endpoint.url, endpoint_az="a", op="put", key="k", outcome="fail", ms=1,
                   status=400, error="ResourceNotFoundException")  # fmt: skip
    watching.observer.look([msgspec.structs.replace(missed, error="ConnectRefused")])
    assert endpoint.tables == {}
    watching.observer.look([missed])
    wait_until(lambda: "it was recreated" in watching.run.run.events.read_text())
    assert list(endpoint.tables) == [TABLE]
    watching.end()
    assert endpoint.tables == {}


# What an endpoint refuses.


def test_operations_that_an_endpoint_lacks_are_left_out(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.answers["UpdateItem"] = lambda body: error("UnknownOperationException")
    endpoint.answers["DeleteItem"] = lambda body: error("InternalServerError", 500)  # trouble is not absence
    watching = Watching(endpoint.url, tmp_path)
    (tried,) = watching.observer.prepare(TABLE)
    assert tried.lacks == ("update",)
    assert watching.said == ["endpoint a lacks UpdateItem: not tried there"]
    watching.end()


def test_operations_that_are_denied_are_not_called_missing(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.tables[TABLE] = {"KeySchema": KEYS}
    for operation in ("PutItem", "UpdateItem", "DeleteItem"):
        endpoint.answers[operation] = lambda body: error("AccessDeniedException")
    watching = Watching(endpoint.url, tmp_path)
    (tried,) = watching.observer.prepare(TABLE)
    assert tried.lacks == tried.denied == ("put", "update", "delete")
    assert watching.said == []
    watching.end()


@pytest.mark.parametrize(
    "denied", [["CreateTable"], ["DescribeTable", "PutItem", "GetItem", "UpdateItem", "DeleteItem"]]
)
def test_credentials_that_allow_no_probe_are_named(endpoint: OddEndpoint, tmp_path: Path, denied: list[str]) -> None:
    endpoint.answers = dict.fromkeys(denied, lambda body: error("AccessDeniedException"))
    watching = Watching(endpoint.url, tmp_path)
    with pytest.raises(InputError, match=r"^not allowed to"):
        watching.observer.prepare(TABLE)
    watching.end()


def test_an_endpoint_that_refuses_the_credentials_is_no_outage(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.answers["DescribeTable"] = lambda body: error("UnrecognizedClientException")
    watching = Watching(endpoint.url, tmp_path)
    with pytest.raises(InputError, match=r"endpoint a refuses: UnrecognizedClient[\s\S]*AWS_PROFILE"):
        watching.observer.prepare(TABLE)
    watching.end()


def test_a_first_start_needs_an_answer_and_leaves_nothing_without_one(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with deaf() as port:
        assert run(["canaries", "--endpoint", f"a=http://127.0.0.1:{port}", "--out", str(tmp_path)]) == 2
    assert "endpoint a cannot be watched: no endpoint answered" in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


def test_a_server_that_fails_over_the_region_has_it_named(endpoint: OddEndpoint, tmp_path: Path) -> None:
    """moto's, say, which answers with a page of its web server."""
    endpoint.answers["DescribeTable"] = lambda body: (500, "<!doctype html>")
    watching = Watching(endpoint.url, tmp_path)
    with pytest.raises(InputError, match="HTTP 500 is not a DynamoDB response; does it know the region local-1"):
        watching.observer.prepare(TABLE)
    watching.end()


def test_canaries_that_go_on_begin_in_an_outage_too(tmp_path: Path) -> None:
    with odd_endpoint() as endpoint:
        first = Watching(endpoint.url, tmp_path)
        first.observer.prepare(TABLE)
        first.killed()
    second = Watching(endpoint.url, tmp_path)
    assert [one.az for one in second.observer.prepare(TABLE)] == ["a"]
    assert "endpoint a does not answer" in second.said[0]
    second.end()
    assert "could not be removed" in second.said[-1]
    assert json.loads((second.run.run.canaries / "endpoints.json").read_text())["a"]["made"] == [TABLE]


def test_a_web_server_is_no_database(endpoint: OddEndpoint, tmp_path: Path) -> None:
    endpoint.answers["DescribeTable"] = lambda body: (404, {})
    watching = Watching(endpoint.url, tmp_path)
    with pytest.raises(InputError, match=r"HTTP 404 is not a DynamoDB response\n.*get:URL"):
        watching.observer.prepare(TABLE)
    watching.end()


# Who gets the credentials.


def with_credentials(endpoint: OddEndpoint) -> list[str]:
    """The operations that were sent with the user's key or token."""
    sent = [(operation, str(headers)) for operation, headers, _ in endpoint.heard]
    return [operation for operation, headers in sent if "Credential=AK/" in headers or "made-up-token" in headers]


@pytest.mark.parametrize(
    "answer",
    [
        (200, "<h1>Welcome</h1>"),
        (200, {"Table": "for two"}),
        (403, {"message": "Missing Authentication Token"}),
        (405, {}),
        error("UnknownOperationException"),
    ],
)
def test_what_is_not_dynamodb_gets_no_credentials(endpoint, tmp_path, monkeypatch, capsys, answer):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "made-up-token")
    endpoint.answers["DescribeTable"] = lambda body: answer
    (tmp_path / "watch.yaml").write_text(f"version: 1\nendpoints: [{{name: shop, url: '{endpoint.url}'}}]")
    assert run(["canaries", "--watch", str(tmp_path / "watch.yaml"), "--out", str(tmp_path / "out")]) == 2
    assert "'http' in a watch file" in " ".join(capsys.readouterr().err.split())
    assert (endpoint.operations(), with_credentials(endpoint)) == (["DescribeTable"], [])


def test_a_database_behind_a_gateway_gets_them_once_it_has_refused_the_throw_away_keys(endpoint, tmp_path):
    answers = [(503, {}), error("UnrecognizedClientException")]
    described = 200, {"Table": {"TableStatus": "ACTIVE"}}
    endpoint.tables[TABLE] = {"KeySchema": KEYS}
    endpoint.answers["DescribeTable"] = lambda body: answers.pop(0) if answers else described
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    watching.end()
    assert with_credentials(endpoint) == endpoint.operations()[2:] != []


def test_a_refusal_in_xml_counts_if_it_has_dynamodbs_checksum() -> None:
    """So moto refuses an unknown key, if it is told to check them."""
    body = b"<ErrorResponse><Code>InvalidClientTokenId</Code></ErrorResponse>"
    assert is_from_dynamodb(Response(403, {"x-amz-crc32": "1"}, body, False))
    assert not is_from_dynamodb(Response(403, {}, body, False))


def test_no_table_is_removed_where_a_web_server_has_taken_the_place(endpoint, tmp_path):
    watching = Watching(endpoint.url, tmp_path)
    watching.observer.prepare(TABLE)
    endpoint.heard.clear()
    endpoint.answers["DescribeTable"] = lambda body: (404, {})
    watching.end()
    assert (with_credentials(endpoint), "could not be removed" in watching.said[-1]) == ([], True)


def test_a_gateways_own_refusal_will_do_for_an_endpoint_that_was_watched_before(endpoint, tmp_path):
    endpoint.tables[TABLE] = {"KeySchema": KEYS}
    first = Watching(endpoint.url, tmp_path)
    first.observer.prepare(TABLE)
    first.end()
    endpoint.heard.clear()
    answers = [(403, "<h1>Forbidden</h1>"), (200, {"Table": {"TableStatus": "ACTIVE"}})]
    endpoint.answers["DescribeTable"] = lambda body: answers[len(endpoint.heard) > 1]
    second = Watching(endpoint.url, tmp_path)
    (prepared,) = second.observer.prepare(TABLE)
    second.end()
    assert (prepared.is_vouched_for, bool(with_credentials(endpoint))) == (True, True)
