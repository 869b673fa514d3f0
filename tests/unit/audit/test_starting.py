"""What a project can say about the start of its private copy, and what the copy keeps of unusual settings."""

import pytest
import yaml

from blackstart.errors import InputError
from chaos.audit.copy import labels
from chaos.audit.copy.document import Copy
from chaos.audit.copy.project import SERVICES_MAX, Project, normalized
from chaos.audit.copy.storage import Storage
from chaos.audit.copy.trimming import trimmed
from chaos.audit.discovery.expectation import expected
from chaos.audit.docker import bind_mounts
from chaos.audit.model.layout import Traffic
from chaos.audit.planning.series import series
from chaos.audit.vm.sharing import shared_paths
from chaos.machines.agent.targetops.volumes import copy_tree


@pytest.fixture
def project(tmp_path):
    def of(text, **how):
        return Project("shop", tmp_path, normalized(yaml.safe_load(text.replace("HERE", str(tmp_path))), **how))

    return of


def running(project):
    return Copy(project, "bs000000").for_running(Storage(project, {}, project.directory / "copy"), {})["services"]


@pytest.fixture
def photos(tmp_path):
    """A directory with 3 GiB in one of its own."""
    (tmp_path / "data/photos").mkdir(parents=True)
    (tmp_path / "data/settings").write_text("kept")
    with (tmp_path / "data/photos/all").open("wb") as file:
        file.truncate(3 << 30)
    return "services: {web: {image: web, volumes: ['HERE/data:/srv'], labels: {%s}}}"


@pytest.mark.parametrize(("path", "copied"), [("/srv", []), ("/srv/photos/", ["photos", "settings"])])
def test_a_bind_mount_that_is_too_large_can_start_empty(project, photos, tmp_path, path, copied):
    with pytest.raises(InputError, match=f"{labels.EMPTY}=/srv"):
        bind_mounts.check_readable_mounts(project(photos % ""))
    labelled = project(photos % f"{labels.EMPTY}: {path}")
    bind_mounts.check_readable_mounts(labelled)
    copy_tree(str(tmp_path / "data"), str(tmp_path / "copy"), labels.emptied_directories(labelled))
    assert sorted(path.name for path in (tmp_path / "copy").rglob("*")) == copied


@pytest.mark.parametrize(
    "label", [f"{labels.EMPTY}: /elsewhere", f"{labels.EMPTY}: /srv/..", f"{labels.START_TIMEOUT}: soon"]
)
def test_a_wrong_label_is_refused_by_name(project, photos, label):
    with pytest.raises(InputError, match=label.partition(":")[0]):
        labels.refuse_wrong_labels(project(photos % label))


SIDECAR = """
services:
  proxy: {image: nginx, ports: ["80:80"]}
  app:
    image: app
    network_mode: "service:proxy"
    hostname: app
    depends_on: {proxy: {condition: service_started}, db: {condition: service_started}}
  db: {image: postgres}
"""


def test_a_service_keeps_the_network_that_it_shares_and_the_plan_cuts_no_link_within_it(project):
    copied, left_out = trimmed(project(SIDECAR))
    app = running(copied)["app"]
    assert (left_out, app["network_mode"], app.keys() & {"networks", "dns", "hostname"}) == ([], "service:proxy", set())
    assert [one.name for one in series(expected(copied, Traffic())) if one.fault == "cut"] == ["cut:proxy:db"]


def test_without_the_other_service_it_gets_a_network_of_its_own(project):
    copied, (left_out,) = trimmed(project(SIDECAR, skip=["proxy"]))
    assert (left_out.settings, "network_mode" in running(copied)["app"]) == (["network_mode: service:proxy"], False)


def test_the_time_zone_is_that_of_the_engines_machine(project, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("os.path.realpath", lambda path, **_: "/var/db/timezone" if "localtime" in str(path) else path)
    zoned = project("services: {web: {image: web, volumes: ['/etc/localtime:/etc/localtime:ro']}}")
    assert running(zoned)["web"]["volumes"][0]["source"] == "/etc/localtime"
    assert shared_paths(zoned, []) == [tmp_path]


def test_a_large_project_is_planned_and_a_larger_one_refused(project):
    def with_services(count):
        return project(yaml.safe_dump({"services": {f"s{number}": {"image": "app"} for number in range(count)}}))

    assert len(series(expected(with_services(SERVICES_MAX), Traffic()))) == 3 * SERVICES_MAX + 2
    with pytest.raises(InputError, match="--skip"):
        with_services(SERVICES_MAX + 1)
