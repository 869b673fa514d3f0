"""The guards and controls of restores, upgrades and surges, on generated applications."""

import itertools
import math
from dataclasses import replace

import pytest

from blackstart.errors import InputError
from chaos.audit.copy.project import Project, normalized
from chaos.audit.load.journeys import Trials
from chaos.playbook.rehearsals import BackupProcedure
from reports.rundir.clock import boot_s
from tests.helpers.applications.deployment import Deployment, with_flaw
from tests.helpers.applications.programs import Database, Migration, Shop, ShopProgram, Web
from tests.helpers.applications.whole import Copies, audit
from tests.helpers.memory.engine import NoAnswer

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


def with_services(change):
    """A kind of deployment whose services ``change(services, release)`` edits."""

    class Changed(Deployment):
        def project(self, directory, release=2):
            services = dict(super().project(directory, release).services)
            change(services, release)
            return Project("shop", directory, normalized({"services": services, "volumes": {}}))

    return Changed


# Restores.


class KeepsItsRowsElsewhere(Database):
    """As a hosted database would, once there is a backup."""

    def __init__(self, container, shop, release):
        disk = container.disks["/data"]
        if container.disks["/backup"].files and not disk.files:
            disk.files.update(shop.data.files)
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
        if self.container.read("/config/key") is not None:
            return super().run()
        self.container.print("error: no such file: /config/key")
        return 1


KEYLESS = with_flaw(RESTORE, "backup-forgets-the-key")


def test_a_service_that_cannot_start_without_an_emptied_mount_is_a_gap_that_names_the_field():
    gap = only_gap_of(audit(KEYLESS, shop=Shop.where(web=NeedsItsKey)))
    assert gap.id == "untested:restore:service"
    assert all(part in gap.why for part in ("./config", "no such file: /config/key", "'keep'"))


def test_what_the_backup_file_keeps_survives_and_is_listed():
    result = audit(KEYLESS, source=with_backup(lambda backup: backup | {"keep": ["./config"]}))
    assert (result.exit_code, "./config survived" in notes_of(result)) == (0, True)


def test_files_that_answer_500_after_a_restore_come_with_the_log_line():
    (finding,) = audit(with_flaw(RESTORE, "backup-forgets-the-uploads")).findings
    assert ("HTTP 500" in finding.what, "cannot open /uploads/" in finding.log) == (True, True)


def test_the_first_command_of_a_pipeline_is_named_when_it_fails():
    (finding,) = audit(with_flaw(RESTORE, "backup-dumps-nothing")).findings
    assert "cannot find /data/wrong" in finding.detail


def test_a_pipeline_that_fails_on_data_which_no_journey_writes_is_a_gap():
    failing = {"service": "db", "run": "cp -r /data/invoices /backup/invoices | true"}
    gap = only_gap_of(audit(RESTORE, source=with_backup(lambda steps: steps | {"backup": [*steps["backup"], failing]})))
    assert (gap.id, "cannot find /data/invoices" in gap.why) == ("untested:restore:backup", True)


@pytest.mark.parametrize(("part", "label"), [("backup", "restore:backup"), ("restore", "restore:steps")])
def test_a_step_that_fails_is_one_finding_and_no_gap(part, label):
    result = audit(RESTORE, source=with_backup(lambda backup: backup | {part: [{"service": "db", "run": "exit 1"}]}))
    assert (findings_of(result), result.gaps()) == ([label], [])


@pytest.mark.parametrize(("limit", "findings"), [("2s", ["restore:in-time"]), ("60s", [])])
def test_a_restore_is_held_to_its_time(limit, findings):
    source = with_backup(lambda backup: backup | {"expect": {"back_within": limit}})
    assert findings_of(audit(replace(RESTORE, start_s=4.0), source=source)) == findings


def without_settings(backup):
    return {part: [step for step in steps if "settings" not in step["run"]] for part, steps in backup.items()}


WITHOUT_SETTINGS = with_backup(without_settings)


def test_an_accepted_worker_that_stays_down_hides_no_forgotten_volume():
    deployment = with_flaw(replace(RESTORE, has_settings=True), "backup-forgets-the-workers-table")
    result = audit(deployment, accepted=["restore:service"], source=WITHOUT_SETTINGS)
    assert [gap.id for gap in result.gaps()] == ["untested:volume:web:/settings"]


class WritesTheSettings(Migration):
    def run(self):
        if self.container.read("/settings/site") is None:
            self.container.write("/settings/site", f"site{next(self.engine.numbers)}")
        self.sleep(1)
        return super().run()


def test_a_volume_that_a_job_has_written_must_come_back():
    kind = with_services(lambda services, release: services["migrate"].update(volumes=["settings:/settings"]))
    deployment = kind(only="restore", has_migration=True, has_settings=True)
    result = audit(deployment, shop=Shop.where(migrate=WritesTheSettings), source=WITHOUT_SETTINGS)
    assert only_gap_of(result).id == "untested:volume:web:/settings"


def test_a_volume_that_only_a_job_mounts_must_come_back():
    kind = with_services(lambda services, release: services["migrate"].update(volumes=["keys:/settings"]))
    result = audit(kind(only="restore", has_migration=True), shop=Shop.where(migrate=WritesTheSettings))
    assert only_gap_of(result).id == "untested:volume:migrate:/settings"


class LosesAPage(Web):
    """The page needs a file that no backup has, and that only the very first start makes."""

    def _page(self, path):
        is_restored = self.container.disks["/backup"].files and self.container.read("/first") is None
        return (500, {}, "") if is_restored else super()._page(path)

    def run(self):
        if not self.container.disks["/backup"].files:
            self.container.write("/first", "yes")
        return super().run()


def test_a_route_that_stays_dead_after_a_restore_is_a_finding():
    assert findings_of(audit(RESTORE, shop=Shop.where(web=LosesAPage))) == ["restore:service"]


class WithoutShell(Copies):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.project.services["db"]["environment"] = {"PATH": "/nowhere"}


def test_a_step_in_an_image_without_a_shell_is_refused():
    with pytest.raises(InputError, match="db, where 'sh' fails"):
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
    assert result.experiments[0].recovery == "–"


@pytest.mark.parametrize("flaw", ["migration-drops-a-column", "never-reconnects-to-a-new-store"])
def test_one_flaw_of_an_upgrade_has_one_label_and_passes_once_that_is_accepted(flaw):
    deployment = with_flaw(replace(UPGRADE, has_migration=True, upgrades_its_store=True), flaw)
    result = audit(deployment)
    assert (len(result.findings), result.gaps()) == (1, [])
    assert audit(deployment, accepted=findings_of(result)).exit_code == 0


def shop_whose_page(before, after):
    """Its first page does one thing in the old release, and another in the new one on the old data.

    Each is given the program, and returns an error status or None.
    """

    class Changing(Web):
        def _page(self, path):
            if path != "/page/0":
                return super()._page(path)
            is_upgraded = self.release == 2 and self.engine.of("db")[0].read("/data/old")
            status = (after if is_upgraded else before)(self)
            return (status, {}, "") if status else super()._page(path)

    return Shop.where(web=Changing)


@pytest.mark.parametrize(
    ("before", "after", "label"),
    [
        (lambda web: web.sleep(2), lambda web: web.sleep(60), "upgrade:new-release"),
        (lambda web: 404 if web.release == 1 else None, lambda web: 500, "upgrade:new-release"),
        (lambda web: web.sleep(0.1), lambda web: web.sleep(0.4), "untested:upgrade:new-release"),
    ],
    ids=["a slow route hangs", "a new route fails", "a route is four times as slow"],
)
def test_each_route_of_the_new_release_is_judged_on_the_old_data(before, after, label):
    result = audit(replace(UPGRADE, pages=3), shop=shop_whose_page(before, after))
    assert [*findings_of(result), *(gap.id for gap in result.gaps())] == [label]


@pytest.mark.parametrize("is_linked", [True, False], ids=["linked", "named"])
def test_a_route_that_the_new_release_breaks_even_on_new_data_is_a_finding(is_linked):
    shop = shop_whose_page(lambda web: 500 if web.release == 2 else None, lambda web: 500)
    result = audit(replace(UPGRADE, pages=3, broken_pages=int(is_linked)), shop=shop)
    assert findings_of(result) == ["upgrade:new-release"]


def test_a_linked_route_that_fails_in_both_releases_is_only_listed():
    result = audit(replace(UPGRADE, pages=3, broken_pages=1), shop=shop_whose_page(lambda web: 500, lambda web: 500))
    assert (result.exit_code, "untested:links" in [gap.id for gap in result.untested]) == (0, True)


def test_an_upgrade_also_requests_the_linked_routes_that_other_experiments_can_do_without():
    deployment = replace(with_flaw(UPGRADE, "new-release-breaks-one-route"), broken_pages=1)
    result = audit(deployment)
    assert ("GET /page/5" in result.routes, findings_of(result)) == (False, ["upgrade:new-release"])


def test_a_release_that_fails_every_eighth_request_does_not_pass_by_its_first_answers():
    turns = itertools.count(1)
    shop = shop_whose_page(lambda web: None, lambda web: None if next(turns) % 8 else 500)
    assert audit(replace(UPGRADE, pages=3), shop=shop).verdict != "passed"


class GarblesOldRows(Web):
    def note_in(self, row, **options):
        return "garbled" if self.release == 2 and row.endswith(";1") else super().note_in(row, **options)


def test_a_release_that_cannot_read_the_old_rows_is_a_finding():
    assert findings_of(audit(UPGRADE, shop=Shop.where(web=GarblesOldRows))) == ["upgrade:old-data"]


class DeletesRows(Migration):
    def _migrate(self, database):
        files = database.container.disks["/data"].files
        if self.release == 2 and "/old" in files:
            for path in [path for path in files if path.startswith("/rows/")][4:10]:
                del files[path]
        super()._migrate(database)


class RefusesANewerSchema(Web):
    def run(self):
        return 1 if int(self.engine.of("db")[0].read("/data/schema")) > self.release else super().run()


def test_a_project_without_a_rollback_still_learns_of_lost_writes():
    deployment, accepted = replace(UPGRADE, has_migration=True), ["upgrade:rollback"]
    sound = audit(deployment, accepted=accepted, shop=Shop.where(web=RefusesANewerSchema))
    flawed = audit(deployment, accepted=accepted, shop=Shop.where(web=RefusesANewerSchema, migrate=DeletesRows))
    assert (sound.exit_code, flawed.exit_code, findings_of(flawed)) == (0, 1, ["upgrade:writes", "upgrade:rollback"])


class NeverEnds(Migration):
    def run(self):
        return None if self.release == 2 and self.engine.of("db")[0].read("/data/old") else super().run()


def test_a_migration_that_never_ends_is_a_finding():
    (finding,) = audit(replace(UPGRADE, has_migration=True), shop=Shop.where(migrate=NeverEnds)).findings
    assert (finding.id, "has not ended within" in finding.what) == ("upgrade:new-release", True)


class RejectsUpgradedStores(Web):
    def _on(self, database, work):
        if database.release == 2 and database.container.read("/data/old"):
            raise NoAnswer
        return super()._on(database, work)


def test_a_store_with_which_neither_release_works_has_one_label():
    result = audit(replace(UPGRADE, upgrades_its_store=True), shop=Shop.where(web=RejectsUpgradedStores))
    assert (findings_of(result), result.gaps()) == (["upgrade:new-release"], [])


class Search(ShopProgram):
    port = 9000


class Searches(Web):
    def handle(self, *request):
        if self.release == 2 and self.engine.first_running("search") is None:
            return 503, {}, ""
        return super().handle(*request)


def test_a_service_that_the_release_adds_starts_before_the_first_new_replica():
    def add_search(services, release):
        if release == 2:
            services["search"] = {"image": "search:2", "expose": [Search.port]}
            services["web"]["depends_on"]["search"] = {"condition": "service_started"}

    deployment = with_services(add_search)(only="upgrade", replicas=2)
    assert audit(deployment, shop=Shop.where(web=Searches, search=Search)).exit_code == 0


def test_both_releases_meet_also_if_the_new_one_has_fewer_replicas():
    kind = with_services(lambda services, release: services["web"].update(deploy={"replicas": 4 - release}))
    assert "upgrade:side-by-side" in findings_of(audit(kind(only="upgrade", flaw="old-release-cannot-read-new-rows")))


def test_replicas_that_cannot_be_asked_directly_are_not_known_to_work_side_by_side(monkeypatch):
    monkeypatch.setattr(Trials, "all_work", lambda _: False)
    assert only_gap_of(audit(replace(UPGRADE, replicas=2))).id == "untested:upgrade:side-by-side"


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


class WearsOut(Web):
    """With little processor time, it fails after a while under any load."""

    limited_s = math.inf

    def handle(self, *request):
        if self.container.processor_share < 1:
            self.limited_s = min(self.limited_s, boot_s())
        return (503, {}, "") if boot_s() > self.limited_s + 30 else super().handle(*request)


def test_what_the_same_load_does_without_a_surge_is_no_finding_of_the_surge():
    gap = only_gap_of(audit(SURGE, shop=Shop.where(web=WearsOut)))
    assert "even without a surge" in gap.why
