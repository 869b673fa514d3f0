"""The commands, and boto3 beside them, against an embedded cluster."""

from __future__ import annotations

import json
import shlex
import time
from pathlib import Path

import boto3
import pytest

from blackstart.errors import InputError, PlatformError
from chaos import cli
from cluster.admin.tables import Tables
from cluster.commands.backups.client import ApiClient, moment, when
from cluster.commands.backups.import_table import define
from cluster.commands.backups.locations import LocalFiles
from cluster.serve.seeding import Seed, seed
from tests.helpers.embedded import client_of, serving

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    home = tmp_path_factory.mktemp("state")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(home))
        with serving(home, regional={"archive": 1}) as it:
            yield it


@pytest.fixture
def typed(cluster, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "people.csv").write_text("id;name\n1;Ada\n2;Grace\n")

    def run(line, code=0):
        reads = line.split()[1] in ("list", "get")
        ended = cli.run(["cluster", *shlex.split(line), "--cluster", cluster.id, *([] if reads else ["--force"])])
        out, err = capsys.readouterr()
        assert ended == code, err
        return err if code else out

    return run


def names(cluster, table):
    return sorted(item["name"]["S"] for item in client_of(cluster).scan(TableName=table, ConsistentRead=True)["Items"])


def test_a_table_comes_back_in_three_ways(cluster, typed):
    dynamodb = client_of(cluster)
    assert "2 items imported" in typed("import people people.csv --key id:N")
    assert "backup recovery TABLE --on" in typed("restore people", 2)
    assert "up to 7 days" in typed("backup recovery people --days 7")
    assert "has 2 items" in typed("backup create people --name nightly")
    before_the_damage = when(ApiClient(cluster).backups("people")[0]["BackupCreationDateTime"] + 0.002, "milliseconds")
    dynamodb.delete_item(TableName="people", Key={"id": {"N": "1"}})
    typed("restore people older --backup nightly")
    typed("restore people --at '0s ago' --no-indexes --on-demand")
    assert "must be within" in typed("restore people never --at '1h ago'", 2)
    dynamodb.delete_table(TableName="people")
    assert "backup recovery people --on" in typed("restore people")
    assert "takes people$DeletedTableBackup" in typed("restore people again", 2)
    assert "takes nightly" in typed(f"restore people again --at {before_the_damage}", 2)
    assert names(cluster, "older") == ["Ada", "Grace"]
    assert names(cluster, "people") == names(cluster, "people-restored") == ["Grace"]
    typed("backup delete people nightly")
    assert dynamodb.list_backups()["BackupSummaries"] == []
    assert "people$DeletedTableBackup" in typed("backup list")


def test_excels_unicode_text_is_csv_and_no_item_replaces_another(capsys, tmp_path):
    (tmp_path / "twice.txt").write_text("id\tname\n1\tAda\n1\tAda\n1\tGrace\n2\tAlan\n", "utf-16")
    command = ["cluster", "import", "twice", str(tmp_path / "twice.txt"), "--key", "id", "--dry-run"]
    assert cli.run(command) == 2
    assert "twice.txt, line 4: an earlier item has the same key" in " ".join(capsys.readouterr().err.split())
    assert cli.run([*command, "--skip-invalid"]) == 0
    out, err = capsys.readouterr()
    assert [json.loads(line)["Item"]["name"]["S"] for line in out.splitlines()] == ["Ada", "Alan"]
    assert "left out 1 invalid item" in err


def test_rounded_keys_are_refused_by_the_command_by_a_seed_and_by_import_table(cluster, typed, tmp_path):
    rounded = b"id,name\n1.23457E+15,Ada\n"
    (tmp_path / "rounded.csv").write_bytes(rounded)
    assert "a spreadsheet rounds" in " ".join(typed("import rounded rounded.csv --key id:N", 2).split())

    api, definition = ApiClient(cluster), define("rounded", ["id:N"])
    seeds = [Seed({"table.json": json.dumps(definition).encode()}), Seed({"rounded.csv": rounded}, "rounded")]
    with pytest.raises(InputError, match="a spreadsheet rounds"):
        seed(Tables(api.call, time.sleep), seeds)
    assert "rounded" not in api.call("ListTables")["TableNames"]

    typed("bucket put rounded.csv sheets/in")
    source = {"S3BucketSource": {"S3Bucket": "sheets"}, "InputFormat": "CSV"}
    arn = api.call("ImportTable", TableCreationParameters=definition, **source)["ImportTableDescription"]["ImportArn"]
    shown = api.wait("importing", "DescribeImport", lambda it: it["ImportStatus"] == "IN_PROGRESS", ImportArn=arn)
    assert (shown["ImportStatus"], shown["ImportedItemCount"]) == ("FAILED", 0)
    assert "a spreadsheet rounds" in shown["FailureMessage"]


def test_a_key_that_no_item_has_is_suspected(capsys, tmp_path):
    (tmp_path / "items.json").write_text('{"Item": {"pk": {"S": "1"}}}\n' * 20)
    assert cli.run(["cluster", "import", "items", str(tmp_path / "items.json"), "--key", "id", "--dry-run"]) == 2
    assert "Do --key and --sort-key name" in capsys.readouterr().err


@pytest.mark.slow
def test_an_export_is_imported_from_a_directory_and_from_a_bucket(cluster, typed, monkeypatch, tmp_path):
    from moto.server import ThreadedMotoServer

    typed("import staff people.csv --key id:N")
    typed("backup recovery staff --on")
    full = json.loads(typed("export staff out --json"))
    typed("import from-directory out --key id:N")
    client_of(cluster).delete_item(TableName="staff", Key={"id": {"N": "1"}})
    assert "1 changed item" in typed(f"export staff more --since {when(full['export']['ExportTime'], 'milliseconds')}")
    assert "as of any time since" in " ".join(typed("export staff never --since '1h ago'", 2).split())
    assert "incremental" in typed("import changes more --key id:N", 2)
    next(tmp_path.glob("out/*/*/data/*")).unlink()
    assert "No such file" in typed("import partly out --key id:N", 2)

    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    try:
        url = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
        settings = {"ENDPOINT_URL_S3": url, "ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b", "REGION": "us-east-1"}
        for name, value in settings.items():
            monkeypatch.setenv(f"AWS_{name}", value)
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        boto3.Session("a", "b", region_name="us-east-1").client("s3", endpoint_url=url).create_bucket(Bucket="mine")
        typed("export staff s3://mine/nightly/")
        typed("import from-bucket s3://mine/nightly --key id:N")
    finally:
        server.stop()
    assert (names(cluster, "from-directory"), names(cluster, "from-bucket")) == (["Ada", "Grace"], ["Grace"])


def test_files_go_to_an_applications_import_and_come_from_its_export(cluster, typed, tmp_path):
    dynamodb, api = client_of(cluster), ApiClient(cluster)
    assert "1 file" in typed("bucket put people.csv theirs/in")
    dynamodb.import_table(
        S3BucketSource={"S3Bucket": "theirs", "S3KeyPrefix": "in/people.csv"},
        InputFormat="CSV",
        InputFormatOptions={"Csv": {"Delimiter": ";"}},
        TableCreationParameters=define("guests", ["id"]),
    )
    table = api.wait("importing", "DescribeTable", lambda it: it["TableStatus"] != "ACTIVE", TableName="guests")
    typed("backup recovery guests --on")
    assert "nothing in theirs/out" in typed("bucket get theirs/out here", 2)
    assert "may not begin with a dot" in typed("bucket put people.csv theirs/../up", 2)
    begun = dynamodb.export_table_to_point_in_time(TableArn=table["TableArn"], S3Bucket="theirs", S3Prefix="out")
    arn = begun["ExportDescription"]["ExportArn"]
    shown = api.wait("exporting", "DescribeExport", lambda it: it["ExportStatus"] == "IN_PROGRESS", ExportArn=arn)
    typed("bucket get theirs here")
    assert json.loads((tmp_path / "here" / shown["ExportManifest"]).read_text())["itemCount"] == 2


def test_a_file_with_a_wrong_row_creates_nothing(cluster, typed, tmp_path):
    (tmp_path / "bad.csv").write_text("id,name\n1,Ada\nTotal,1\n")
    assert "bad.csv, line 3" in typed("import bad bad.csv --key id:N", 2)
    assert "1 item imported" in typed("import bad bad.csv --key id:N --skip-invalid")
    assert "exists" in typed("import bad people.csv --key id:N", 2)


def test_times_as_people_type_them(monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 87_000.0)
    assert moment("1970-01-02 01:00:00+01:00") == moment("1970-01-02T00:00Z") == 86_400
    assert moment("10 min ago") == 86_400
    assert when(moment("9:05"))[11:19] == "09:05:00"
    with pytest.raises(InputError, match="not understood"):
        moment("01/02/2026")


def test_an_export_writes_nothing_outside_its_directory(tmp_path: Path) -> None:
    for key in ("../beside", str(tmp_path / "beside")):
        with pytest.raises(PlatformError, match="outside"):
            LocalFiles(str(tmp_path / "out")).write(key, b"")
    assert not list(tmp_path.iterdir())
