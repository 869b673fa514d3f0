"""Backups and point-in-time restores through the API."""

from __future__ import annotations

import asyncio
import re
from typing import Any

import pytest

from cluster.api.backups import PROGRESS
from cluster.sim.deploy import ACCESS_KEY
from cluster.sim.objects import SimObjects
from tests.helpers.accounts import OURS, THEIRS, index, table
from tests.helpers.backups import JOB_OPERATIONS, ON, ArchivedScene
from tests.helpers.database import zone_of
from tests.helpers.splitting import acting, plan, split

UNITS = {"ReadCapacityUnits": 500, "WriteCapacityUnits": 1}


def test_a_backup_has_what_was_acknowledged_before_it_and_nothing_after() -> None:
    scene = ArchivedScene().make(recovery=False)
    scene.put("old")
    before, arn = scene.items(), scene.back_up()
    assert "BackupInUse" in scene.refused("RestoreTableFromBackup", BackupArn=arn, TargetTableName="back")
    scene.put("new", range(5, 15))
    scene.call("DeleteTable", TableName="orders")
    assert scene.from_backup(arn, "back") == before
    assert scene.ended("Backup", arn)["SourceTableDetails"]["ItemCount"] == 10
    assert "RestoreSummary" not in scene.active("back")
    assert "TableAlreadyExists" in scene.refused("RestoreTableFromBackup", BackupArn=arn, TargetTableName="back")

    begun = scene.call("RestoreTableFromBackup", BackupArn=arn, TargetTableName="again")["TableDescription"]
    assert begun["RestoreSummary"]["SourceBackupArn"] == arn
    assert "TableInUse" in scene.refused("RestoreTableFromBackup", BackupArn=arn, TargetTableName="again")
    assert "BackupInUse" in scene.refused("RestoreTableFromBackup", BackupArn=arn, TargetTableName="third")
    assert "TableNotFound" in scene.refused("CreateBackup", TableName="again", BackupName="early")
    assert "BackupInUse" in scene.refused("DeleteBackup", BackupArn=arn)
    scene.active("again")
    assert scene.objects("!copy")
    assert scene.call("DeleteBackup", BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"] == "DELETED"
    assert "BackupNotFound" in scene.refused("DescribeBackup", BackupArn=arn)
    scene.until(lambda: not scene.objects("!copy"))


def test_backups_are_listed_by_page_and_time() -> None:
    scene = ArchivedScene().make(1)
    first, between, second = scene.back_up(), scene.moment(), scene.back_up()

    def listed(**body: Any) -> list[str]:
        return [one["BackupArn"] for one in scene.call("ListBackups", **body)["BackupSummaries"]]

    assert scene.call("ListBackups", Limit=1)["LastEvaluatedBackupArn"] == first
    assert listed(ExclusiveStartBackupArn=first) == listed(TimeRangeLowerBound=between) == [second]
    assert listed(TimeRangeUpperBound=between, TableName=scene.arn) == [first]
    assert listed(BackupType="SYSTEM") == listed(TableName="other") == []


def test_every_moment_comes_back_across_splits() -> None:
    scene = ArchivedScene().make(1)
    moments = [(scene.moment(), scene.items())]
    for turn in range(3):
        scene.put(str(turn), range(5 * turn, 5 * turn + 12))
        scene.delete(turn)
        moments.append((scene.moment(), scene.items()))
        split(scene, "orders")
    for number, (at, items) in enumerate([*moments, (None, scene.items())]):
        scene.restore(f"back-{number}", at)
        assert scene.items(f"back-{number}") == items


def test_the_first_second_of_a_window_does_not_reach_back_into_the_tables_own_restore() -> None:
    scene = ArchivedScene().make(1)
    scene.put("x")
    arn = scene.back_up()
    scene.ended("Backup", arn)
    scene.sim.run_for(1.1 - (scene.sim.epoch_s + scene.sim.now) % 1)
    items = scene.from_backup(arn, "copy")
    (shown,) = scene.call("UpdateContinuousBackups", TableName="copy", PointInTimeRecoverySpecification=ON).values()
    second = int(shown["PointInTimeRecoveryDescription"]["EarliestRestorableDateTime"])
    assert second < scene.active("copy")["CreationDateTime"]
    scene.call("RestoreTableToPointInTime", SourceTableName="copy", TargetTableName="back", RestoreDateTime=second)
    assert scene.items("back") == items


def test_a_time_outside_the_window_is_refused() -> None:
    scene = ArchivedScene().make(1)
    names = {"SourceTableName": "orders", "TargetTableName": "back"}
    for at in (scene.moment() - 60, scene.moment() + 60):
        assert "InvalidRestoreTime" in scene.refused("RestoreTableToPointInTime", **names, RestoreDateTime=at)
    assert "in seconds" in scene.refused("RestoreTableToPointInTime", **names, RestoreDateTime=1e30)
    assert "Either one" in scene.refused("RestoreTableToPointInTime", **names)
    off = {"PointInTimeRecoveryEnabled": False}
    scene.call("UpdateContinuousBackups", TableName="orders", PointInTimeRecoverySpecification=off)
    assert "RecoveryUnavailable" in scene.refused("RestoreTableToPointInTime", **names, UseLatestRestorableTime=True)


def test_a_cluster_without_an_archive_says_so() -> None:
    scene = ArchivedScene(archive=False).make(1, recovery=False)
    assert "no archive" in scene.refused("CreateBackup", TableName="orders", BackupName="nightly")
    assert "no archive" in scene.refused(
        "UpdateContinuousBackups", TableName="orders", PointInTimeRecoverySpecification=ON
    )


def test_a_deleted_table_waits_for_its_system_backup_which_lasts_35_days() -> None:
    scene = ArchivedScene().make()
    scene.sim.crash("archive")
    scene.put("last")
    before = scene.items()
    scene.call("DeleteTable", TableName="orders")
    scene.sim.run_for(6)
    (backup,) = scene.call("ListBackups", BackupType="SYSTEM")["BackupSummaries"]
    assert (backup["BackupName"], backup["BackupStatus"]) == ("orders$DeletedTableBackup", "CREATING")
    assert "archive" in scene.call("DescribeBackup", **backup)["BackupDescription"][PROGRESS]["Problem"]
    scene.sim.restart("archive")
    scene.until(lambda: not scene.call("ListTables")["TableNames"])
    scene.age(34)
    assert scene.from_backup(backup["BackupArn"], "orders") == before
    scene.age(1)
    scene.until(lambda: not scene.objects("!copy"))


@pytest.mark.parametrize("after_s", [0.0, 0.004, 0.02])
def test_a_table_that_is_deleted_in_the_middle_of_a_split_has_its_backup(after_s: float) -> None:
    scene = ArchivedScene().make(1)
    scene.put("x")
    before = scene.items()
    scene.sim.run_for(2)
    plan(scene, "orders")
    scene.sim.run_for(after_s)
    scene.call("DeleteTable", TableName="orders")
    (backup,) = scene.call("ListBackups", BackupType="SYSTEM")["BackupSummaries"]
    assert scene.from_backup(backup["BackupArn"], "back") == before


def test_indexes_and_capacity_follow_the_overrides() -> None:
    def keys(sort: str) -> list[dict[str, str]]:
        return [{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": sort, "KeyType": "RANGE"}]

    locals_ = [{**index("pk"), "IndexName": f"by-{name}", "KeySchema": keys(name)} for name in ("a", "v")]
    scene = ArchivedScene().make(
        AttributeDefinitions=[{"AttributeName": name, "AttributeType": "S"} for name in ("pk", "sk", "a", "v")],
        KeySchema=keys("sk"),
        LocalSecondaryIndexes=locals_,
        GlobalSecondaryIndexes=[index("v")],
        TableClass="STANDARD_INFREQUENT_ACCESS",
        DeletionProtectionEnabled=True,
        StreamSpecification={"StreamEnabled": True, "StreamViewType": "KEYS_ONLY"},
    )
    scene.put("x", range(60), sk={"S": "s"}, a={"S": "a"})
    scene.restore(
        "back",
        LocalSecondaryIndexOverride=locals_[1:],
        BillingModeOverride="PROVISIONED",
        ProvisionedThroughputOverride=UNITS,
        GlobalSecondaryIndexOverride=[{**index("v"), "ProvisionedThroughput": UNITS}],
    )
    shown = scene.active("back")
    assert "TableClassSummary" not in shown
    assert shown["GlobalSecondaryIndexes"][0]["ProvisionedThroughput"]["WriteCapacityUnits"] == 1
    assert (shown["DeletionProtectionEnabled"], shown.get("LatestStreamArn")) == (False, None)
    assert scene.call("ListTagsOfResource", ResourceArn=shown["TableArn"])["Tags"] == []
    for name in ("by-v", "by-key"):
        assert scene.items("back", IndexName=name) == scene.items(IndexName=name)
    scene.restore("bare", LocalSecondaryIndexOverride=[], GlobalSecondaryIndexOverride=[])
    assert scene.items("bare") == scene.items("back") == scene.items()
    with pytest.raises(Exception, match="cannot be created during the restore"):
        scene.restore("more", GlobalSecondaryIndexOverride=[index("a")])
    with pytest.raises(Exception, match="a member that is null"):
        scene.restore("more", GlobalSecondaryIndexOverride=[None])


@pytest.mark.long
def test_a_restore_goes_on_without_the_zone_that_ran_it() -> None:
    scene = ArchivedScene().make(3)
    scene.put("x" * 100_000, range(60))
    before = scene.items()
    zone = acting(scene).state.config.az
    scene.be(ACCESS_KEY, "b" if zone == "a" else "a")
    scene.restore("back")
    held = scene.nodes[f"storage-{zone}1"].role.host.replicas
    scene.sim.run_until(lambda: any(r.spec.table == "back" and r.leading and r.applied > 2 for r in held.values()))
    for name in zone_of(scene.configs, zone):
        scene.sim.crash(name)
    assert not scene.sim.count("restore-done")
    assert scene.items("back") == before


def test_a_fill_that_a_dead_control_plane_began_overwrites_no_clients_write(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = ArchivedScene().make(1)
    scene.put("old", range(1))
    arn, get, delays = scene.back_up(), SimObjects.get, [8.0]
    scene.ended("Backup", arn)

    async def slow_once(store: SimObjects, name: str) -> bytes | None:
        if "!copy" in name and delays:
            await asyncio.sleep(delays.pop())
        return await get(store, name)

    monkeypatch.setattr(SimObjects, "get", slow_once)
    scene.call("RestoreTableFromBackup", BackupArn=arn, TargetTableName="back")
    scene.until(lambda: not delays)
    scene.sim.crash(acting(scene).state.config.name)
    scene.until(lambda: scene.sim.count("restore-done"))
    newer = {"pk": {"S": "k0"}, "v": {"S": "new"}}
    scene.call("PutItem", TableName="back", Item=newer)
    scene.sim.run_for(8)
    assert scene.items("back") == [newer]


def test_a_restore_from_a_damaged_log_leaves_no_table_and_says_why() -> None:
    scene = ArchivedScene().make(1)
    scene.put("x")
    scene.sim.run_for(5)
    scene.store.write_small(scene.objects("/orders/", ".log")[0], b"rot")
    scene.restore("back")
    scene.until(lambda: "back" not in scene.call("ListTables")["TableNames"])
    assert re.search(r"its restore failed: \S+/0+1.log is damaged", scene.refused("DescribeTable", TableName="back"))


def test_no_operation_tells_of_another_account() -> None:
    scene = ArchivedScene()
    scene.be(THEIRS)
    scene.make(1).put("secret")
    export = {"TableArn": scene.arn, "S3Bucket": "bucket"}
    taken = {
        "S3BucketSource": {"S3Bucket": "bucket"},
        "InputFormat": "DYNAMODB_JSON",
        "TableCreationParameters": table("taken"),
    }
    del taken["TableCreationParameters"]["Tags"]
    theirs = {
        **export,
        "TableName": scene.arn,
        "SourceTableArn": scene.arn,
        "BackupArn": scene.back_up(),
        "ExportArn": scene.call("ExportTableToPointInTime", **export)["ExportDescription"]["ExportArn"],
        "ImportArn": scene.call("ImportTable", **taken)["ImportTableDescription"]["ImportArn"],
        "BackupName": "mine",
        "TargetTableName": "mine",
        "UseLatestRestorableTime": True,
    }
    scene.ended("Export", theirs["ExportArn"])
    assert len(scene.from_backup(theirs["BackupArn"], "back")) == 10
    scene.be(OURS)
    for operation in JOB_OPERATIONS:
        assert operation == "ImportTable" or "AccessDenied" in scene.refused(operation, **theirs)
        assert not operation.startswith("List") or list(scene.call(operation).values()) == [[]]
    assert "NotFound" in scene.refused("DescribeBackup", BackupArn=theirs["BackupArn"].replace(THEIRS, OURS))
    ours = scene.call("ImportTable", **taken)["ImportTableDescription"]["ImportArn"]
    assert scene.ended("Import", ours)["FailureCode"] == "S3NoSuchBucket"
    scene.sim.call(acting(scene).state.config.name, "drop-account", {"account": THEIRS})
    scene.until(lambda: not scene.objects("!copy"))
    assert scene.objects("orders/", ".log")
    scene.age(0.001)
    scene.until(lambda: not scene.objects("orders/", ".log"))
