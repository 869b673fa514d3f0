"""The projects that searches are tried on, and the command that searches them."""

import shutil
from pathlib import Path

from tests.e2e.systems.test_etcd import FILES

SEARCH = ("explore", "--targets", "targets.yaml", "--seed", "1")
ON_A_COPY = ("--targets", "targets.yaml", "--compose", "compose.yaml")


def set_up(project, system, **variables):
    if system == "etcd":
        for name, text in FILES.items():
            (project.folder / name).write_text(text.replace("${IMAGE:-debian-etcd}", "${PYTHON_IMAGE}"))
    else:
        shutil.copytree(Path(__file__).with_name(system), project.folder, dirs_exist_ok=True)
    with (project.folder / ".env").open("a") as file:
        file.writelines(f"{name}={value}\n" for name, value in variables.items())
    project.blackstart.cwd = project.folder
    return project.blackstart


def found(blackstart, shrink_for="0s"):
    code, record = blackstart.call(*SEARCH, "--shrink-for", shrink_for, "--repeat", "0", "--json", timeout_s=1200)
    assert code == 1, blackstart.said()
    return record["violation"]
