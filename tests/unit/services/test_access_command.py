"""``blackstart cluster access`` and boto3 on an embedded cluster, with the policy of ``docs/database/access.md``."""

from __future__ import annotations

import json
import re
from pathlib import Path

import boto3
import pytest
from botocore.exceptions import ClientError

from blackstart.errors import InputError
from chaos.cli import run
from cluster.commands.access import check_policy
from tests.helpers.embedded import KEYED, ONCE, client_of, serving
from tests.helpers.places import DOCS
from tests.helpers.services.access import allow, policy
from tests.helpers.services.encrypted import sse

FAR = "arn:aws:dynamodb:us-east-1:*:table/orders"


@pytest.mark.parametrize(
    ("statement", "words"),
    [
        ({"Effect": "Deny", "Action": "dynamodb:DeleteItme", "Resource": "*"}, "did you mean dynamodb:DeleteItem"),
        ({"Effect": "Deny", "Action": "dynamdb:DeleteItem", "Resource": "*"}, "did you mean dynamodb:DeleteItem"),
        ({"Effect": "Allow", "NotAction": "dynamodb:Delte*", "Resource": "*"}, "no request here needs"),
        ({"Effect": "Deny", "Action": "*", "Resource": FAR}, "the region is local-1"),
        ({"Effect": "Allow", "Action": "*", "NotResource": FAR}, "the region is local-1"),
    ],
)
def test_a_policy_is_refused_only_if_its_mistake_allows_more(statement, words, capsys) -> None:
    with pytest.raises(InputError, match=words):
        check_policy(policy(statement), ["local-1"])
    check_policy(policy({**statement, "Effect": "Allow" if statement["Effect"] == "Deny" else "Deny"}), ["local-1"])
    assert words in capsys.readouterr().err


def test_other_services_and_the_clusters_other_regions_may_be_denied() -> None:
    actions = ["s3:DeleteObject", "dax:*", "dynamodb:Delete*"]
    check_policy(policy({"Effect": "Deny", "Action": actions, "Resource": FAR}), ["local-1", "us-east-1"])


@pytest.mark.slow
def test_a_user_and_a_key_from_beginning_to_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    file, own = tmp_path / "own.json", {"pk": {"S": "ann"}}

    def access(*words: str, code: int = 0) -> str:
        force = [] if words == ("show",) else ["--force"]  # the cluster is pytest's
        assert run(["cluster", "access", *words, "--cluster", cluster.id, *force]) == code, capsys.readouterr()
        return " ".join(capsys.readouterr()[bool(code)].split())

    with serving(tmp_path) as cluster:
        root, open_to_all = client_of(cluster), policy(allow("DescribeTable", Principal="*"))
        root.create_table(TableName="orders", **KEYED, SSESpecification=sse("payments"), ResourcePolicy=open_to_all)
        root.get_waiter("table_exists").wait(TableName="orders", WaiterConfig={"Delay": 1})
        root.put_item(TableName="orders", Item=own)
        assert "own.json" in access("put-policy", "ann", str(file), code=2)
        file.write_text("{}")
        assert "Missing required field Statement" in access("put-policy", "ann", str(file), code=2)
        file.write_text(policy(allow("GetItme Batch* PartiQLSelect GetRecords")))
        assert run(["cluster", "access", "put-policy", "ann", str(file), "--cluster", cluster.id, "--force"]) == 0
        assert "the new user" in (said := capsys.readouterr().err)
        assert re.findall("no request here.*", said) == [
            "no request here needs dynamodb:getitme; did you mean dynamodb:GetItem?"
        ]
        file.write_text(policy({"Effect": "Deny", "Action": "dynamodb:GetItme", "Resource": "*"}))
        assert "would allow more" in access("put-policy", "bob", str(file), code=2)
        assert "bob" not in access("show")
        file.write_text('{"Statement": \nAllow}')
        assert "line 2, column 1" in access("put-policy", "ann", str(file), code=2)
        file.write_text(policy(allow("GetItem", Resource="arn:aws:dynamodb:us-east-1:*:table/orders")))
        assert run(["cluster", "access", "put-policy", "ann", str(file), "--cluster", cluster.id, "--force"]) == 0
        assert "the region is local-1" in capsys.readouterr().err
        file.write_text(re.findall(r"```json\n(.*?)```", (DOCS / "database/access.md").read_text(), re.DOTALL)[0])
        access("put-policy", "ann", str(file))
        made = json.loads(access("create-access-key", "ann", "--json"))
        session = boto3.Session(made["access_key"], made["secret_key"], region_name=cluster.region)
        ann = session.client("dynamodb", endpoint_url=cluster.endpoints["b"], config=ONCE)
        assert ann.get_item(TableName="orders", Key=own, ConsistentRead=True)["Item"] == own
        with pytest.raises(ClientError, match=r"AccessDeniedException.*user/ann"):
            ann.get_item(TableName="orders", Key={"pk": {"S": "bob"}})
        assert "there is no key" in access("disable-key", "payment", code=2)
        access("disable-key", "payments")
        assert "InaccessibleEncryptionDateTime" in ann.describe_table(TableName="orders")["Table"]["SSEDescription"]
        assert re.search("policies: own .*payments disabled tables: orders", access("show"))
        assert "has no BSIA" in access("delete-access-key", "ann", "BSIA", code=2)
        access("delete-user", "ann")
        with pytest.raises(ClientError, match="UnrecognizedClientException"):
            ann.list_tables()
