"""The guards and controls of restores, upgrades and surges, on generated applications."""

from dataclasses import replace

import pytest

from blackstart.errors import InputError
from chaos.playbook.rehearsals import BackupProcedure
from tests.helpers.applications.deployment import Deployment, with_flaw
from tests.helpers.applications.programs import Database, Shop, Web
from tests.helpers.applications.whole import Copies, audit

pytestmark = [pytest.mark.long, pytest.mark.deterministic]
RESTORE, UPGRADE, SURGE = (Deployment(only=name) for name in ("restore", "upgrade", "surge"))
MEASURING_S = 10


def findings_of(result):
    return [finding.id for finding in result.findings]


def only_gap_of(result):
    (gap,) = result.gaps()
    assert (result.exit_code, result.findings) == (3, [])
    return gap


def notes_of(result):
    (outcome,) = result.experiments
    return " ".join(outcome.notes)


def with_backup(change):
    """A source of copies whose backup file is what ``change`` makes of the right one."""

    class Changed(Copies):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            document = self.rehearsals.backup.model_dump(exclude_unset=True)
            self.rehearsals = self.rehearsals._replace(backup=BackupProcedure.model_validate(change(document)))

    return Changed


# Restores.


class KeepsItsRowsElsewhere(Database):
    """As a hosted database would, once there is a backup."""

    def __init__(self, container, shop, release):
        disk = container.disks["/data"]
        if container.disks["/backup"].files and not disk.files:
            disk.files.update(shop.disk.files)
        shop.disk = disk
        super().__init__(container, shop, release)


def test_data_that_outlasts_the_disaster_proves_no_backup():
    gap = only_gap_of(audit(RESTORE, shop=Shop.where(mongo=KeepsItsRowsElsewhere)))
    assert (gap.id, "any backup would pass" in gap.why) == ("untested:restore:disaster", True)


class NeedsItsRestore(Web):
    def run(self):
        has_backup = bool(self.container.disks["/backup"].files)
        if has_backup and len(self.engine.of("db")[0].below("/data/rows")) == 1:
            return 1
        return super().run()


def test_a_copy_that_does_not_work_on_empty_volumes_cannot_show_that_the_data_is_gone():
    gap = only_gap_of(audit(RESTORE, shop=Shop.where(web=NeedsItsRestore)))
    assert (gap.id, "does not work on empty volumes" in gap.why) == ("untested:restore:disaster", True)


class NeedsItsKey(Web):
    def run(self):
        return 1 if self.container.read("/config/key") is None else super().run()


KEYLESS = with_flaw(RESTORE, "backup-forgets-the-key")


def test_a_service_that_cannot_start_without_an_emptied_mount_is_a_gap_that_names_the_field():
    gap = only_gap_of(audit(KEYLESS, shop=Shop.where(web=NeedsItsKey)))
    assert gap.id == "untested:restore:service"
    assert "./config" in gap.why
    assert "'keep'" in gap.why


def test_what_the_backup_file_keeps_survives_and_is_listed():
    result = audit(KEYLESS, source=with_backup(lambda backup: backup | {"keep": ["./config"]}))
    assert (result.exit_code, "./config survived" in notes_of(result)) == (0, True)


def test_files_that_answer_500_after_a_restore_come_with_the_log_line():
    (finding,) = audit(with_flaw(RESTORE, "backup-forgets-the-uploads")).findings
    assert ("HTTP 500" in finding.what, "cannot open /uploads/" in finding.log) == (True, True)


def test_the_first_command_of_a_pipeline_is_named_when_it_fails():
    (finding,) = audit(with_flaw(RESTORE, "backup-dumps-nothing")).findings
    assert "cannot find /data/wrong" in finding.detail


@pytest.mark.parametrize(("part", "label"), [("backup", "restore:backup"), ("restore", "restore:steps")])
def test_a_step_that_fails_is_one_finding_and_no_gap(part, label):
    result = audit(RESTORE, source=with_backup(lambda backup: backup | {part: [{"service": "db", "run": "exit 1"}]}))
    assert (findings_of(result), result.gaps()) == ([label], [])


@pytest.mark.parametrize(("limit", "findings"), [("2s", ["restore:in-time"]), ("60s", [])])
def test_a_restore_is_held_to_its_time(limit, findings):
    source = with_backup(lambda backup: backup | {"expect": {"back_within": limit}})
    assert findings_of(audit(replace(RESTORE, start_s=4.0), source=source)) == findings


class WithoutShell(Copies):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.project.services["db"]["image"] = "distroless"


def test_a_step_in_an_image_without_a_shell_is_refused():
    with pytest.raises(InputError, match="db, whose image has no 'sh'"):
        audit(RESTORE, source=WithoutShell)


# Upgrades.


class OneRelease(Copies):
    def older_project(self):
        return self.deployment.project(self.directory)


def test_an_upgrade_to_the_same_release_proves_nothing():
    gap = only_gap_of(audit(UPGRADE, source=OneRelease))
    assert (gap.id, "same" in gap.why) == ("untested:upgrade", True)


def test_requests_that_fail_while_the_store_and_the_only_replica_are_replaced_are_downtime():
    result = audit(replace(UPGRADE, upgrades_its_store=True, start_s=4.0))
    assert result.exit_code == 0
    assert "replacing db meant a downtime of" in notes_of(result)


@pytest.mark.parametrize("flaw", ["migration-drops-a-column", "never-reconnects-to-a-new-store"])
def test_one_flaw_of_an_upgrade_has_one_label_and_passes_once_that_is_accepted(flaw):
    deployment = with_flaw(replace(UPGRADE, has_migration=True, upgrades_its_store=True), flaw)
    result = audit(deployment)
    assert (len(result.findings), result.gaps()) == (1, [])
    assert audit(deployment, accepted=findings_of(result)).exit_code == 0


class IgnoresItsStop(Web):
    heeds_its_stop = False


def test_a_service_that_must_be_killed_in_an_upgrade_is_a_finding():
    assert findings_of(audit(UPGRADE, shop=Shop.where(web=IgnoresItsStop))) == ["stop:web"]


# Surges.


class ScalesUp(Web):
    """It gets all the processors that it needs, though only after its capacity has been measured."""

    def run(self):
        while self.container.processor_share == 1:
            self.sleep(1)
        self.sleep(MEASURING_S)
        self.container.processor_share = 100.0


def test_a_surge_in_which_nothing_became_slow_is_a_gap():
    gap = only_gap_of(audit(SURGE, shop=Shop.where(web=ScalesUp)))
    assert (gap.id, "nothing was overloaded" in gap.why) == ("untested:surge", True)


@pytest.mark.parametrize(
    ("flaw", "verdict"),
    [("stays-overloaded", "invalid"), ("exits-in-a-surge", "failed"), ("one-route-dies-in-a-surge", "failed")],
)
def test_a_crowded_host_excuses_only_what_a_lack_of_processors_explains(flaw, verdict):
    assert audit(with_flaw(replace(SURGE, is_host_busy=True), flaw)).verdict == verdict
