"""Which of a service's volumes are played, and which keep an audit from passing."""

import pytest

from chaos.audit.copy.container import Mount
from chaos.audit.copy.project import Project, normalized
from chaos.audit.copy.storage import Storage
from chaos.audit.data import volumes
from chaos.audit.data.files import File
from chaos.audit.data.volumes import VolumeSurvey
from chaos.audit.model.layout import Layout, Service, Store, Traffic
from chaos.audit.planning.playbooks import target_file
from chaos.audit.planning.series import Experiment
from tests.helpers.in_process.audits import container, sandbox_with


@pytest.fixture
def survey(monkeypatch, tmp_path):
    """The layout and the blocking gaps of a service ``web`` with one mount, which has written and found some files."""
    for name in ("source/app.py", "fresh/.gitkeep"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).touch()

    def run(mount, written=(), found=(), has_journey=False, store=None):
        mount = mount.replace("./", f"{tmp_path}/")
        place = mount.rpartition(":")[2]
        services = {"web": {"volumes": [mount]}, "migrate": {"volumes": [mount]}}
        project = Project("shop", tmp_path, normalized({"services": services}))
        web = container("web", mounts=(Mount(place),))
        sandbox = sandbox_with(web, project=project, storage=Storage(project, {}, tmp_path))

        def as_files(paths):
            files = [
                File(path, place if path.startswith(place) else "", len(path), path.endswith(".db")) for path in paths
            ]
            return [file._replace(size=0) if file.path == "/.dockerenv" else file for file in files]

        monkeypatch.setattr(volumes, "written_files", lambda *_, **__: as_files(written))
        monkeypatch.setattr(volumes, "databases_in", lambda *_: as_files(found))
        monkeypatch.setattr(volumes, "damage_in", lambda *_: "")
        traffic = Traffic(journeys={"notes.yaml": ""} if has_journey else {})
        layout = Layout({"web": Service(port=80, store=store)}, traffic)
        survey = VolumeSurvey(sandbox, layout, ())
        survey.run()
        return layout, [gap.what for gap in survey.gaps if gap.as_untested(()).blocks]

    return run


@pytest.mark.parametrize(
    ("mount", "how", "is_played", "blocks"),
    [
        ("state:/state", {"written": ["/state/a.json"]}, True, True),
        ("/state", {"written": ["/state/a.json"], "has_journey": True}, True, True),
        ("/var/cache", {"written": ["/var/cache/page"]}, True, False),
        ("state:/state", {"written": ["/state/a.json"], "has_journey": True}, True, False),
        ("state:/state", {"written": ["/state/a.db"], "has_journey": True}, True, True),
        ("state:/state", {"written": ["/state/app.log"]}, True, True),
        ("state:/state", {}, False, True),
        ("state:/app/uploads", {"has_journey": True}, False, True),
        ("logs:/var/log", {"written": ["/var/log/access"]}, True, False),
        ("sockets:/var/run/php", {}, False, False),
        ("./fresh:/state", {}, False, True),
        ("./source:/app", {}, False, False),
        ("./source:/app", {"written": ["/app/app.log"]}, True, False),
        ("./source:/app", {"found": ["/app/site.db"]}, True, True),
        ("./source:/app/data", {}, False, True),
    ],
)
def test_a_volume_that_may_hold_data_needs_a_journey(survey, mount, how, is_played, blocks):
    layout, gaps = survey(mount, **how)
    assert (bool(layout.services["web"].volumes), bool(gaps)) == (is_played, blocks)


def test_a_job_that_has_finished_does_not_keep_a_volume_from_losing_power(survey):
    layout, _ = survey("state:/state", ["/state/a.db"])
    (node,) = target_file(Experiment("power-off", "web"), layout, 10)["nodes"].values()
    assert (node["data"], node["data-shared-with"]) == ("/state", ["migrate"])


@pytest.mark.parametrize(
    ("written", "store", "undeclared"),
    [
        (["/app/site.db", "/tmp/browser/cookies.db", "/state/a.db"], None, {"web": ["/app/site.db"]}),
        (["/data/db/collection"], Store("other", False), {"web": ["/data/db"]}),
        (["/.dockerenv"], Store("other", False), {}),
        (["/state/a", "/etc/certificates/that-are-larger"], Store("other", False), {}),
    ],
)
def test_data_outside_the_declared_volumes(survey, written, store, undeclared):
    assert survey("state:/state", written, store=store)[0].undeclared == undeclared
