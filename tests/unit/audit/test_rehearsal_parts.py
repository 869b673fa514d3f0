"""The steps of a backup, the volumes that no journey reads, the releases of an upgrade, and the labels of claims."""

from dataclasses import replace

import pytest

from blackstart.errors import Deviation, InputError
from chaos.audit.copy.container import Mount, StoredFile
from chaos.audit.copy.project import Project, normalized
from chaos.audit.copy.release import content_of
from chaos.audit.copy.storage import Storage
from chaos.audit.judging.observation import Observation
from chaos.audit.judging.rehearsals import of_checks
from chaos.audit.planning.series import Experiment
from chaos.audit.rehearsals import steps, volumes
from chaos.audit.rehearsals.upgrade import links_with_old_connections
from chaos.playbook.rehearsals import BackupProcedure, Step
from reports.rundir import CheckResult
from tests.helpers.in_process.audits import LAYOUT, container, sandbox_with

NO_DATABASE = 'pg_dump: error: database "WRONG" does not exist'


@pytest.mark.parametrize(
    ("command", "has_succeeded", "output", "fails", "warns"),
    [
        ("pg_dump WRONG", False, NO_DATABASE, True, False),
        ("pg_dump WRONG | gzip", True, NO_DATABASE, False, True),
        ("pg_dump shop | gzip", True, "done", False, False),
        ("psql -f dump", True, "ERROR: role exists", False, False),
    ],
)
def test_an_error_within_a_pipeline_is_reported(command, has_succeeded, output, fails, warns):
    sandbox = sandbox_with(run_shell=lambda *_: (has_succeeded, output))
    result = steps.run_step(sandbox, Step(service="db", run=command))
    assert (output in result.failure, output in result.warning, any(result)) == (fails, warns, fails or warns)


@pytest.mark.parametrize("bare", ["db", "client"])
def test_a_step_in_an_image_without_a_shell_is_refused(bare):
    procedure = BackupProcedure(backup=[Step(service="db", run="dump")], restore=[Step(service="client", run="load")])
    steps.refuse_steps_without_shell(sandbox_with(has_shell=lambda name: name != "redis"), procedure)
    with pytest.raises(InputError, match=f"in {bare}, whose image has no 'sh'"):
        steps.refuse_steps_without_shell(sandbox_with(has_shell=lambda name: name != bare), procedure)


def test_every_written_volume_is_compared_unless_a_journey_reads_it_or_a_store_has_it(tmp_path):
    files = {"/.n8n/key": b"a", "/.n8n/app.log": b"a", "/uploads/a": b"a", "/pg/table": b"a"}
    places = {"client": ["/.n8n", "/uploads", "/pg"], "db": ["/pg"]}
    services = {name: {"volumes": [f"{path.strip('/.')}:{path}" for path in paths]} for name, paths in places.items()}
    project = Project("shop", tmp_path, normalized({"services": services | {"redis": {}}}))
    sandbox = sandbox_with(
        *(container(name, mounts=tuple(map(Mount, paths))) for name, paths in places.items()),
        storage=Storage(project, {}, tmp_path),
        mount_points=lambda one: places[one.service],
        files=lambda _, place, __: [StoredFile(path, 1) for path in files if path.startswith(place)],
        read_file=lambda _, path, __: files[path],
    )
    ((place, before),) = volumes.written_data(sandbox, replace(LAYOUT, journeys_data={("client", "/uploads")})).items()
    assert (place, list(before)) == (("client", "/.n8n"), ["/.n8n/key"])
    assert volumes.same_files_now(sandbox, place, before) == before
    files["/.n8n/key"] = b"b"  # made anew, and as long as the old one
    assert volumes.same_files_now(sandbox, place, before) != before


@pytest.mark.parametrize(
    ("after_backup", "restored", "why"),
    [
        ({"key": "2"}, {"key": "1"}, []),
        ({"key": "2"}, {"key": "2"}, []),
        ({}, {}, []),
        ({"key": "1", "later": "1"}, {"key": "1"}, []),
        ({"key": "1"}, {}, ["the restore does not bring back key"]),
        ({"key": "2"}, {"key": "3"}, ["the content of key differs after the restore"]),
    ],
)
def test_a_file_that_outlasts_the_backup_must_come_back_as_it_was_before_or_after_it(after_backup, restored, why):
    assert list(volumes.differences({"key": "1"}, after_backup, restored)) == why


@pytest.mark.parametrize(
    ("replaced", "stale"),
    [
        ([], set()),
        (["db"], {("web", "db")}),
        (["db", "web"], {("proxy", "web")}),
        (["web", "db"], {("proxy", "web"), ("web", "db")}),
        (["db", "web", "proxy"], set()),
    ],
)
def test_a_caller_has_old_connections_unless_it_was_replaced_after_what_it_calls(replaced, stale):
    links = [("proxy", "web"), ("web", "db"), ("removed", "db")]
    assert links_with_old_connections(links, replaced, ["proxy", "web", "db"]) == stale


def build(number, layers=("a", "b"), command="serve"):
    config = {"Cmd": [command], "Labels": {"project": f"bs{number}"}, "Image": f"sha256:{number}"}
    return {"Id": f"sha256:{number}", "Created": number, "Config": config, "RootFS": {"Layers": list(layers)}}


def test_two_builds_differ_only_by_their_layers_and_settings():
    others = build(2), build(1, layers=("a", "c")), build(1, command="migrate")
    assert [content_of(other) == content_of(build(1)) for other in others] == [True, False, False]


def blocking_labels(name, results, writes="unknown"):
    checks = [CheckResult(name=f"{name}:{claim}", result=result, why="why") for claim, result in results.items()]
    seen = Observation(rehearsed=checks, journey=CheckResult(name="journey", result=writes, why="why"))
    examination = of_checks(Experiment(name), seen, LAYOUT)
    return [finding.id for finding in examination.findings] + [gap.id for gap in examination.gaps if gap.blocks]


@pytest.mark.parametrize(
    ("name", "results", "label"),
    [
        ("upgrade", {"new-release": "failed", "rollback": "unknown"}, "upgrade:new-release"),
        ("upgrade", {"new-release": "unknown", "rollback": "unknown"}, "untested:upgrade:new-release"),
        ("upgrade", {"new-release": "ok", "rollback": "failed"}, "upgrade:rollback"),
        ("upgrade", {"new-release": "ok", "rollback": "ok"}, "untested:upgrade:writes"),
        ("restore", {"backup": "ok", "steps": "failed"}, "restore:steps"),
        ("restore", {"backup": "ok", "steps": "ok", "service": "unknown"}, "untested:restore:service"),
    ],
)
def test_one_cause_has_one_blocking_label(name, results, label):
    assert blocking_labels(name, results) == [label]


def test_a_claim_that_does_not_follow_from_the_failed_one_keeps_its_label():
    labels = blocking_labels("restore", {"disaster": "unknown", "in-time": "failed"})
    assert labels == ["restore:in-time", "untested:restore:disaster", "untested:restore:writes"]


def test_a_rehearsal_that_could_not_be_played_proves_nothing():
    with pytest.raises(Deviation, match="no steady state"):
        of_checks(Experiment("restore"), Observation(trouble="no steady state"), LAYOUT)
