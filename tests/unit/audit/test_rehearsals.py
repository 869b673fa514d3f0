"""What a rehearsal refuses, which releases it compares, and what it makes of a surge."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from blackstart.errors import Deviation, InputError
from chaos.actions import Planned
from chaos.audit.auditing import surge
from chaos.audit.copy.document import Copy
from chaos.audit.copy.older import compose_files_of, with_shared_files
from chaos.audit.copy.project import Project, normalized
from chaos.audit.copy.release import Release
from chaos.audit.docker.containers import stop_or_kill
from chaos.audit.judging.observation import Observation
from chaos.audit.model.rehearsals import Rehearsals, read_backup
from chaos.audit.rehearsals import capacity
from chaos.audit.rehearsals.upgrade import changed_services
from chaos.commands.show import options_text
from chaos.systems.surges import curve_of
from loadgen.recorder import Orders
from reports.judges.harm.baseline import Request
from tests.helpers.in_process.audits import BUSY, LAYOUT, sandbox_with

STEPS = 'backup: {service: db, run: "dump $DB > /backup/${DB}"}\nrestore: [{service: db, run: load, running: [web]}]'


def test_a_backup_file_leaves_variables_to_the_shell_and_names_only_services(tmp_path):
    (tmp_path / "backup.yaml").write_text(STEPS)
    procedure = read_backup(tmp_path / "backup.yaml")
    assert procedure.backup[0].run == "dump $DB > /backup/${DB}"
    with pytest.raises(InputError, match="names no service: 'web'"):
        Rehearsals(procedure).refuse_impossible(["db"], ())


@pytest.mark.parametrize("rehearsals", [Rehearsals(older="v1"), Rehearsals(has_surge=True)])
def test_nothing_is_rehearsed_on_a_copy_that_can_reach_out(rehearsals):
    with pytest.raises(InputError, match="--allow is refused"):
        rehearsals.refuse_impossible(["db"], ["dns"])


def project_in(directory, **settings):
    volumes = [f"{directory}/code:/code", f"{directory}/data:/data", "uploads:/uploads"]
    return Project(
        "shop", directory, normalized({"services": {"web": {"image": "web", "volumes": volumes, **settings}}})
    )


@pytest.fixture
def checkout(tmp_path):
    """With one commit, data and variables that are not in git, and a new file."""
    files = {"compose.yaml": "", "code/app.py": "1", "data/.gitkeep": "", ".gitattributes": "code export-ignore"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    for arguments in (["init"], ["add", "."], ["-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m1"]):
        subprocess.run(["git", *arguments], cwd=tmp_path, check=True, capture_output=True)
    for name in (".env", "data/orders"):
        (tmp_path / name).write_text("")
    return tmp_path


def releases(checkout, export, **settings):
    newer = project_in(checkout, **settings)
    older = with_shared_files(project_in(export), newer)
    images = {"web": {"Id": "1", "Config": {}, "RootFS": {}}}
    of_newer = Release.of(Copy(newer, "bs0"), images, checkout)
    return Release.of(Copy(older, "bs0"), images, checkout, of_newer.storage), of_newer


def test_both_releases_share_data_and_variables_but_not_code(checkout):
    (checkout / "code" / "migration.py").write_text("")
    status = ["git", "status", "--porcelain"]
    before = subprocess.check_output(status, cwd=checkout)
    with compose_files_of("HEAD", project_in(checkout), []) as (export,):
        assert ([path.name for path in (export / "code").iterdir()], (export / ".env").exists()) == (["app.py"], True)
        older, newer = releases(checkout, export)
        assert changed_services(older, newer) == {"web": "other files"}
    shared = older.storage.disks.keys() & newer.storage.disks.keys()
    assert sorted(place for disk in shared for place in older.storage.places_of(disk)) == ["web:/data", "web:/uploads"]
    assert (subprocess.check_output(status, cwd=checkout), export.exists()) == (before, False)


@pytest.mark.parametrize(
    ("settings", "changed"), [({}, {}), ({"ports": [80]}, {}), ({"command": "new"}, {"web": "other settings"})]
)
def test_a_service_has_changed_only_by_what_reaches_its_container(checkout, settings, changed):
    with compose_files_of("HEAD", project_in(checkout), []) as (export,):
        assert changed_services(*releases(checkout, export, **settings)) == changed


@pytest.mark.parametrize("reference", ["v9", "--output=x"])
def test_an_unknown_reference_is_refused(checkout, reference):
    with (
        pytest.raises(InputError, match="neither a file nor a commit"),
        compose_files_of(reference, project_in(checkout), []),
    ):
        pass


@pytest.mark.parametrize(
    ("code", "signal", "is_unclean"), [(137, None, True), (137, "SIGKILL", False), (143, None, False), (0, None, False)]
)
def test_a_stop_is_unclean_if_docker_has_to_kill(code, signal, is_unclean):
    stopped = {"State": {"ExitCode": code, "OOMKilled": False}, "Config": {"StopSignal": signal}}
    assert stop_or_kill(SimpleNamespace(stop=str, inspect_container=lambda _: stopped), "1") == is_unclean


def test_a_plan_shows_the_steps_of_a_backup():
    options = {"backup": [{"service": "db", "run": "dump", "running": None}], "expect": {"back_within": 60}}
    assert options_text(options, ", ".join) == "backup=(service=db, run=dump), expect=(back_within=60)"


def test_a_users_load_follows_the_curve_of_its_surges():
    action = Planned(0, "sale", "surge", 2, 12, "", (), False, {"rate": 30, "ramp": 4}, "")
    points = curve_of(SimpleNamespace(actions=[action], before_s=5), 10)
    curve = Orders(run="", nodes=[], curve=points).load_curve(5)
    assert [curve.rate_at(at_s) for at_s in (6, 9, 16, 17)] == [5, 12.5, 20, 5]


def day(failing, **facts):
    """A surge from 10 to 15 s; ``failing`` says of a time whether the request fails."""
    times = [tenths / 10 for tenths in range(1150)]
    requests = [Request(at_s, 0.05, "HTTP 503" if failing(at_s) else None) for at_s in times]
    return Observation(injected_s=10, healing_s=15, ended_s=115, requests={"GET /": requests}, **facts)


WELL, DOWN = day(lambda at_s: False), day(lambda at_s: at_s > 11)


@pytest.fixture
def play(monkeypatch):
    monkeypatch.setattr(capacity, "measure", lambda *_: capacity.Capacity(20, {}))
    monkeypatch.setattr(capacity, "limit", lambda *_: None)
    monkeypatch.setattr(surge, "errors_at", lambda *_: {})

    def with_days(*days):
        remaining = iter(days)
        layout = replace(LAYOUT, traffic=replace(LAYOUT.traffic, urls=("http://localhost/",)))
        sandbox = sandbox_with()
        return surge.play(SimpleNamespace(sandbox=sandbox, layout=layout, restart=str, play=lambda *_: next(remaining)))

    return with_days


def test_a_queue_that_drains_slowly_passes_with_its_time(play):
    assert play(day(lambda at_s: 11 < at_s < 95)).recovery_s == 79.9


def test_a_system_that_stays_down_is_found_if_its_control_holds(play):
    assert play(DOWN, WELL).recovery_s is None


@pytest.mark.parametrize(
    ("days", "why"),
    [
        ([DOWN, day(lambda at_s: at_s > 60)], "even without a surge"),
        ([day(lambda at_s: at_s > 11 and at_s % 1 < 0.25)], "neither a recovery nor an outage"),
        ([replace(DOWN, host=BUSY._replace(crowded=True))], "the host was busy"),
        ([replace(WELL, requests={})], "too few requests"),
        ([WELL] * 9, "nothing was overloaded"),
        ([Observation(trouble="its requests were never sent")], "never sent"),
    ],
)
def test_anything_else_proves_nothing(play, days, why):
    with pytest.raises(Deviation, match=why):
        play(*days)
