"""What AWS asks of its clients, tried on our own database and on stand-ins."""

import json
import time

import pytest

from cluster.commands.backups.locations import user_files
from tests.helpers.blackstart import Blackstart
from tests.helpers.embedded import KEYED, client_of, serving
from tests.helpers.servers.load import scripted

FAST = ("--interval=200ms", "--window=1s", "--seconds=2", "--json")


def probes(home):
    lines = map(json.loads, next(home.glob("runs/*/canaries/here.jsonl")).read_text().splitlines())
    return [it for it in lines if "op" in it]


@pytest.mark.slow
def test_canaries_work_under_their_policy_including_its_less_obvious_actions(tmp_path, monkeypatch):
    cli = Blackstart(tmp_path, "embedded", cwd=tmp_path)
    with serving(tmp_path) as cluster:
        (tmp_path / "watch.yaml").write_text(
            json.dumps({"version": 1, "endpoints": [{"name": "a", "url": cluster.endpoints["a"]}]})
        )
        policy = cli.call("canaries", "--watch=watch.yaml", "--print-policy")[1]
        actions = policy["Statement"][0]["Action"]

        named = ("--cluster", cluster.id, "--force")

        def allow(some):
            policy["Statement"][0]["Action"] = some
            (tmp_path / "policy.json").write_text(json.dumps(policy))
            assert cli.start("cluster", "access", "put-policy", "ann", "policy.json", *named).wait() == 0, cli.said()
            (tmp_path / "stderr").unlink()

        allow(actions)
        key = cli.call("cluster", "access", "create-access-key", "ann", "--json", *named)[1]
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", key["access_key"])
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", key["secret_key"])
        assert cli.call("canaries", "--watch=watch.yaml", *FAST)[0] == 0, cli.said()
        assert len({it["op"] for it in probes(tmp_path) if it["outcome"] == "ok"}) == 7
        client_of(cluster).get_waiter("table_not_exists").wait(
            TableName="blackstart-canaries", WaiterConfig={"Delay": 1}
        )
        for action in ("dynamodb:TagResource", "dynamodb:ConditionCheckItem"):
            allow([it for it in actions if it != action])
            cli.call("canaries", "--watch=watch.yaml", f"--out={action}", *FAST)
            assert "not allowed to" in cli.said()


@pytest.mark.slow
def test_a_wrong_clock_is_named_and_is_no_outage(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("import time\ntime.time = lambda real=time.time: real() - 7200")
    cli = Blackstart(tmp_path, "embedded", cwd=tmp_path, path=[tmp_path])
    with serving(tmp_path) as cluster, pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_ACCESS_KEY_ID", cluster.access_key)
        patch.setenv("AWS_SECRET_ACCESS_KEY", cluster.secret_key)
        assert cli.call("canaries", f"--endpoint=a={cluster.endpoints['a']}", *FAST)[0] == 0, cli.said()
    assert "behind that of endpoint a" in cli.said()
    assert {it["outcome"] for it in probes(tmp_path)} == {"ok"}


@pytest.mark.long
def test_stream_arns_name_the_region_of_the_topology(tmp_path):
    stream = {"StreamEnabled": True, "StreamViewType": "NEW_IMAGE"}
    with serving(tmp_path, region="us-east-1") as cluster:
        made = client_of(cluster).create_table(TableName="orders", StreamSpecification=stream, **KEYED)
    assert made["TableDescription"]["LatestStreamArn"].startswith("arn:aws:dynamodb:us-east-1:")


@pytest.mark.parametrize("delay_s", [0, pytest.param(9, marks=pytest.mark.slow)])
def test_a_file_is_fetched_from_a_busy_bucket_in_another_region(monkeypatch, delay_s):
    statuses = iter([503, 200])

    def bucket(connection):
        status = next(statuses) if b"/eu-north-1/s3/" in connection.recv(65536) else 301
        time.sleep(delay_s * (status == 200))
        head = "x-amz-bucket-region: eu-north-1\r\nconnection: close\r\ncontent-length: 2"
        connection.sendall(f"HTTP/1.1 {status} X\r\n{head}\r\n\r\nok".encode())

    with scripted(bucket) as port:
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", f"http://127.0.0.1:{port}")
        with user_files("s3://far") as files:
            assert files.open("items.json").read() == b"ok"
