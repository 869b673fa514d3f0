"""Blackstart as users install it: outside the checkout and without extras, from a wheel or from a git URL."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.helpers.places import DOCS, ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
NOBODY = 65534


class Shell:
    """Runs commands in a folder, with an environment's programs first on the path."""

    def __init__(self, folder, venv, user=None, **variables):
        self.folder, self.user = folder, user
        self.env = os.environ | {"PATH": f"{venv}/bin:/usr/sbin:/usr/bin:/sbin:/bin"} | variables

    def run(self, command, exit_code=0):
        """Returns the command's output."""
        identity = {} if self.user is None else {"user": self.user, "group": self.user, "extra_groups": []}
        done = subprocess.run(
            command, shell=True, cwd=self.folder, env=self.env, capture_output=True, text=True, **identity
        )
        assert done.returncode == exit_code, f"{command}\n{done.stdout}{done.stderr}"
        return done.stdout


def installed(requirement, folder):
    """A new environment that has only this."""
    venv = folder / "venv"
    Shell(folder, venv).run(f"{sys.executable} -m venv venv && pip install --quiet {requirement}")
    return venv


@pytest.fixture(scope="module")
def wheel():
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # other users cannot enter pytest's own folders
        subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder], cwd=ROOT, check=True)
        yield next(Path(folder).glob("*.whl"))


@pytest.fixture(scope="module")
def from_wheel(wheel, tmp_path_factory):
    return installed(wheel, tmp_path_factory.mktemp("wheel"))


@pytest.fixture
def project(tmp_path):
    """A user's project that has packages of our names, which must stay its own."""
    for name in ("cluster", "reports"):
        (tmp_path / "project" / name).mkdir(parents=True)
        (tmp_path / "project" / name / "__init__.py").write_text('raise SystemExit("the package of the project")')
    return tmp_path / "project"


@pytest.mark.docker
@pytest.mark.alone  # its 22 nodes need most of two cores, and another game day has the same CPU weight
def test_from_a_git_url_a_zone_of_containers_loses_power(project, tmp_path):
    venv = installed(f"git+file://{ROOT}", tmp_path)
    Shell(project, venv).run("blackstart run az-power-off --runtime docker")


def test_from_a_wheel_a_simulated_zone_loses_power(project, from_wheel):
    Shell(project, from_wheel).run("blackstart run az-power-off --runtime simulated --seed 7")


def test_the_example_plug_ins_play_on_their_own_machine_and_in_the_simulator(from_wheel, tmp_path):
    folder = shutil.copytree(DOCS / "example-plug-in", tmp_path / "plug-in")
    shell = Shell(folder, from_wheel, STORE=str(tmp_path / "store"))
    shell.run("pip install --quiet .")
    # Also outside the command's own processes.
    shell.run("python -c 'import acme.checker, acme.client, acme.fault, acme.machine, acme.system, acme.workload'")
    shell.run("blackstart run day.yaml --targets targets.yaml")
    (report,) = folder.glob("runs/*/report.html")
    assert "<h2>Database files</h2>" in report.read_text()

    targets = (folder / "targets.yaml").read_text()
    with_workload = targets.replace("{client: acme.store}", "{client: acme.store, workload: acme.write-once}")
    assert with_workload != targets
    (folder / "write-once.yaml").write_text(with_workload)
    shell.run("blackstart run day.yaml --targets write-once.yaml")
    shell.run("blackstart run day.yaml --runtime simulated --seed 7")
    shell.run("blackstart explore --seeds 2 --with acme.cascade")


@pytest.fixture(scope="module")
def unprivileged(wheel):
    """The shell of somebody who is neither root nor in Docker's group, with a new home and the system's Python."""
    user = NOBODY if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory() as home:
        os.chown(home, user or os.geteuid(), -1)
        shell = Shell(Path(home), f"{home}/venv", user, HOME=home, XDG_STATE_HOME="")
        shell.run(f"python3 -m venv venv && pip install --quiet {wheel} boto3 pytest")
        yield shell


def test_without_privileges_the_manuals_tests_find_the_double_charge(unprivileged):
    page = (DOCS / "applications/dynamodb.md").read_text()
    for name, code in re.findall(r"```python\n# (shop\.py|test_shop\.py)\n(.*?)```", page, re.DOTALL):
        (unprivileged.folder / name).write_text(code)
    output = unprivileged.run("pytest -q -p no:cacheprovider", exit_code=1)
    assert "assert Decimal('1000') == 500" in output
    assert "1 failed, 2 passed" in output


def test_without_privileges_an_embedded_zone_loses_power(unprivileged, tmp_path):
    try:
        unprivileged.run("blackstart run az-power-off --runtime embedded")
    finally:
        # The home is removed, and an invalid verdict is looked for here.
        shutil.copytree(unprivileged.folder / "runs", tmp_path / "runs")
