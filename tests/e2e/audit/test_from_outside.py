"""Private copies for a user who shares nothing with Docker's engine but its socket and the project, as on a Mac."""

import json
import os
import re
import socket
import sys
from pathlib import Path

import pytest

from chaos.machines.docker import engine
from chaos.nemesis.leftovers import OwnerMarks, collect
from tests.e2e.audit.notes_project import notes, write
from tests.e2e.audit.test_private import reaches
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1500),
    *map(needs, ("docker-compose", "haproxy", "setpriv")),
]
USER = 4321
OUTSIDER = Path(__file__).with_name("outsider.sh")


@pytest.fixture
def api():
    with engine.connect() as api:
        yield api


@pytest.fixture
def outside(project, api):
    """A project whose commands run as the outsider. Afterwards nothing may be left of its copies."""
    blackstart, folder = project.blackstart, project.folder
    python, root = blackstart.installation
    wrapper = blackstart.home / "python"
    wrapper.write_text(f'#!/bin/sh\nexec {OUTSIDER} {folder} {root.parent} {sys.prefix} {python} "$@"\n')
    wrapper.chmod(0o755)
    root.parent.chmod(0o755)
    blackstart.installation = blackstart.installation._replace(python=str(wrapper))
    (folder / "uploads").mkdir()
    write(project, web=notes("data:/data", "./uploads:/uploads", DATABASE="/data/notes.db", SYNCHRONOUS="OFF"))
    for path in [folder, *folder.iterdir()]:
        os.chown(path, USER, USER)
    yield project
    wait_until(lambda: not leftovers(project, api), 150, lambda: leftovers(project, api))
    assert {path.lstat().st_uid for path in folder.rglob("*")} == {USER}


def copies(project):
    return re.findall(r"making the private copy (\w+)", project.blackstart.said())


def controllers(project, api):
    all_of_them = api.containers(all=True, filters={"label": "blackstart.role=controller"})
    return [container for container in all_of_them if project.folder.name in json.dumps(container["Mounts"])]


def leftovers(project, api):
    state = Path(api.inspect_volume(f"blackstart-state-{USER}")["Mountpoint"])
    things = [*api.containers(all=True), *api.networks(), *api.images(), *(api.volumes()["Volumes"] or ())]
    images = [path.read_text() for path in Path("/sys/block").glob("loop*/loop/backing_file")]
    found = controllers(project, api)
    for copy in copies(project):
        found += [thing for thing in [*things, *images] if copy in json.dumps(thing)]
        found += [*state.glob(f"blackstart/audits/{copy}"), *Path("/dev/shm").glob(f"*{copy}")]
        found += [line for lines in collect(OwnerMarks(copy))[0].values() for line in lines]
    return found


def test_an_audit_finds_a_loss_and_its_report_arrives(outside):
    options = ["--journey=notes.yaml", "--only=power-off:web:writes", "--json"]
    code, result = outside.blackstart.call("audit", *options, timeout_s=1200)
    assert (code, "loss:web" in [finding["id"] for finding in result["findings"]]) == (1, True), result
    assert (outside.folder / result["directory"] / "report.html").is_file()
    assert "in a container beside it" in outside.blackstart.said()


@pytest.mark.parametrize("victim", ["command", "controller"])
def test_the_copy_is_confined_and_goes_when_either_side_is_killed_during_a_fault(outside, api, victim):
    blackstart = outside.blackstart
    audit = blackstart.start("audit", "--only=pause", "--timeout=60")
    wait_until(lambda: "looking at ports" in blackstart.said(), 900, blackstart.said)
    ours = {"label": f"com.docker.compose.project={copies(outside)[0]}"}
    (container,), (network,) = api.containers(filters=ours), api.networks(filters=ours)
    with socket.create_server((network["IPAM"]["Config"][0]["Gateway"], 0)) as on_the_host:
        assert not reaches(api, container, *on_the_host.getsockname())
    (controller,) = controllers(outside, api)
    writable = [mount["Source"] for mount in controller["Mounts"] if mount["RW"] and "original-" in mount["Source"]]
    assert writable == [str(outside.folder / "runs")]
    state = Path(api.inspect_volume(f"blackstart-state-{USER}")["Mountpoint"])
    wait_until(lambda: copies(outside)[0] in journalled(state), 200, blackstart.said)
    if victim == "command":
        audit.kill()
    else:
        api.kill(controller)


def journalled(state):
    """The records of the systems that have a fault at present."""
    directories = [entry.parent.parent for entry in state.glob("blackstart/targets/*/journal/*.json")]
    return "".join(file.read_text() for directory in directories for file in directory.glob("*.json"))


def test_a_search_finds_it_too(outside):
    code, result = outside.blackstart.call(
        "explore", ".", "--journey=notes.yaml", "--repeat=1", "--json", timeout_s=1400
    )
    assert (code, (outside.folder / result["violation"]["playbook"]).is_file()) == (1, True)
