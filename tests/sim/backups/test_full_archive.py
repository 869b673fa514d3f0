"""What does not fit into the archive fails with that reason and leaves nothing behind, and deleting makes room."""

from __future__ import annotations

import json
from base64 import b64encode
from random import Random

import msgspec
import pytest

from cluster.api.backups import PROGRESS
from cluster.core.backups import room
from cluster.node.config import Limits
from cluster.node.storage.backups import archived_log, exporting
from tests.helpers.accounts import Body, table
from tests.helpers.backups import EAGER, ArchivedScene

FULL = "the archive is full"
ITEMS, ITEM_BYTES = 20, 10_000
TABLE_BYTES = ITEMS * ITEM_BYTES


@pytest.fixture(autouse=True)
def small_objects(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archived_log, "PART_BYTES", ITEM_BYTES)
    monkeypatch.setattr(exporting, "FILE_BYTES", ITEM_BYTES)


def write(scene: ArchivedScene, seed: int = 0) -> None:
    """Give every item a value that cannot be compressed, and leave time to archive it."""
    rng = Random(seed)
    for key in range(ITEMS):
        scene.put("", range(key, key + 1), noise={"B": b64encode(rng.randbytes(ITEM_BYTES)).decode()})
    scene.sim.run_for(3)


def written(limits: Limits | None = None) -> ArchivedScene:
    scene = ArchivedScene(limits=limits).make()
    write(scene)
    return scene


def leave(scene: ArchivedScene, name: str, free: int) -> None:
    """Fill the archive's disk until it takes only ``free`` more bytes of objects that are named like ``name``."""
    disk = scene.sim.nodes["archive"].disk.memory
    disk.fill(room.reserve(name, disk.space().size) + free)


def problem(shown: Body) -> str:
    return str(shown.get(PROGRESS, {}).get("Problem", ""))


def test_a_backup_that_does_not_fit_fails_and_fits_once_another_is_deleted() -> None:
    scene = written()
    first = scene.back_up()
    scene.ended("Backup", first)
    kept = scene.objects("!copy")
    leave(scene, kept[0], TABLE_BYTES // 2)
    assert FULL in problem(scene.ended("Backup", scene.back_up()))
    scene.until(lambda: scene.objects("!copy") == kept)
    write(scene, 1)
    assert not scene.sim.count("archive-away"), "the log has room of its own"
    leave(scene, kept[0], TABLE_BYTES // 2)
    scene.call("DeleteBackup", BackupArn=first)
    scene.until(lambda: not scene.objects("!copy"))
    assert scene.from_backup(scene.back_up(), "copy") == scene.items()


def test_what_a_slow_worker_writes_after_the_failure_is_removed_too() -> None:
    scene = written()
    leave(scene, "c/!copy-1/", 0)
    arn = scene.back_up()
    assert FULL in problem(scene.ended("Backup", arn))
    scene.store.write_small(f"{scene.configs[0].cluster}/!copy-{arn.rpartition('/')[2]}/g/late", b"part")
    scene.until(lambda: not scene.objects("!copy"))
    assert FULL in problem(scene.ended("Backup", arn))


def test_nothing_waits_for_log_that_cannot_be_archived_and_deleting_a_backup_lets_it_resume() -> None:
    scene = written()
    first, before = scene.back_up(), scene.items()
    scene.ended("Backup", first)
    write(scene, 1)
    second = scene.back_up()
    scene.ended("Backup", second)
    leave(scene, "c/t/g/1.log", 0)
    scene.put("unarchived")
    assert FULL in problem(scene.ended("Backup", scene.back_up()))
    scene.restore("never")
    scene.until(lambda: scene.sim.count("table-deleted"))
    assert FULL in scene.refused("DescribeTable", TableName="never")
    scene.until(lambda: room.means_full(scene.sim.call("storage-a1", "status")["archive_trouble"]))
    assert scene.from_backup(first, "copy") == before
    for arn in (first, second):
        scene.call("DeleteBackup", BackupArn=arn)
    scene.until(lambda: not scene.sim.call("storage-a1", "status")["archive_trouble"])
    scene.call("DeleteTable", TableName="copy")
    scene.restore("latest")
    assert scene.items("latest") == scene.items()


@pytest.mark.parametrize("incremental", [False, True])
def test_an_export_that_does_not_fit_fails_and_removes_its_own_files_only(incremental: bool) -> None:
    scene = ArchivedScene().make()
    since = scene.moment()
    write(scene)
    between = {"ExportFromTime": since, "ExportToTime": scene.moment()}
    more = {"ExportType": "INCREMENTAL_EXPORT", "IncrementalExportSpecification": between} if incremental else {}

    def export() -> Body:
        begun = scene.call("ExportTableToPointInTime", TableArn=scene.arn, S3Bucket="bucket", **more)
        return scene.ended("Export", begun["ExportDescription"]["ExportArn"])

    assert export()["ExportStatus"] == "COMPLETED"
    kept = scene.objects("!buckets")
    leave(scene, kept[0], TABLE_BYTES // 2)
    shown = export()
    assert (shown["ExportStatus"], shown["FailureCode"]) == ("FAILED", "ArchiveFull")
    scene.until(lambda: scene.objects("!buckets") == kept)


def test_an_import_that_does_not_fit_fails_and_leaves_no_table() -> None:
    scene = written()
    lines = [json.dumps({"Item": item}) for item in scene.items()]
    scene.store.write_small(scene.in_bucket("in/items.json"), "\n".join(lines).encode())
    leave(scene, "c/!copy-1/", TABLE_BYTES // 2)
    wanted = {member: value for member, value in table("copy").items() if member != "Tags"}
    source = {"S3Bucket": "bucket", "S3KeyPrefix": "in"}
    begun = scene.call(
        "ImportTable", S3BucketSource=source, InputFormat="DYNAMODB_JSON", TableCreationParameters=wanted
    )
    assert FULL in scene.ended("Import", begun["ImportTableDescription"]["ImportArn"])["FailureMessage"]
    assert not scene.objects("!copy")
    scene.until(lambda: scene.call("ListTables")["TableNames"] == ["orders"])


def test_the_last_backup_of_a_deleted_table_gives_its_room_back_and_is_tried_again() -> None:
    scene = written()
    before = scene.items()
    leave(scene, "c/!copy-1/", TABLE_BYTES // 2)
    scene.call("DeleteTable", TableName="orders")
    (summary,) = scene.call("ListBackups", BackupType="SYSTEM")["BackupSummaries"]
    arn = summary["BackupArn"]
    scene.until(lambda: FULL in problem(scene.call("DescribeBackup", BackupArn=arn)["BackupDescription"]))
    scene.until(lambda: not scene.objects("!copy"))
    scene.sim.nodes["archive"].disk.memory.empty()
    assert scene.from_backup(arn, "copy") == before


def test_a_snapshot_that_does_not_fit_is_removed_and_expired_log_goes_all_the_same() -> None:
    scene = ArchivedScene(limits=msgspec.structs.replace(EAGER, snapshot_look_s=20.0)).make(1, recovery=False)
    write(scene)
    scene.until(lambda: scene.sim.count("snapshot-archived"))
    kept = scene.objects(".snapshot")
    write(scene, 1)
    write(scene, 2)
    leave(scene, kept[0], TABLE_BYTES // 2)
    scene.until(lambda: scene.sim.count("snapshot-failed"))
    assert scene.objects(".snapshot") == kept
    leave(scene, kept[0], 0)
    scene.age(2)
    scene.until(lambda: scene.sim.count("archive-trimmed"), 60)
