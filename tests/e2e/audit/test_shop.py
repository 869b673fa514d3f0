"""The whole series finds the five flaws of the example, and nothing once they are repaired."""

import shutil

import pytest

from tests.helpers.places import ROOT
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.alone,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(4200),
    needs("docker-compose"),
    needs("haproxy"),
]


def audit(project, *files):
    shutil.copytree(ROOT / "docs/examples/shop", project.folder, dirs_exist_ok=True)
    project.blackstart.cwd = project.folder
    load = "--openapi=openapi.yaml", "--journey=orders.yaml"
    return project.blackstart.call("audit", *files, *load, "--json", timeout_s=4100)


def test_flawed(project):
    code, result = audit(project)
    found = [it["id"] for it in result.get("findings", ())]
    assert (code, found) == (1, ["loss:db", "down:web", "recovery:db", "hang:db", "cache:cache"]), (
        project.blackstart.said()
    )
    assert "With synchronous_commit=on, 0 of" in result["findings"][0]["detail"]
    assert "is the shop running already?" in result["findings"][1]["log"]
    assert all(finding["remedy"] for finding in result["findings"])
    assert result["dependencies"] == [["proxy", "web"], ["web", "cache"], ["web", "db"]]


def test_repaired(project):
    code, result = audit(project, "compose.yaml", "repaired.yaml")
    assert (code, result.get("findings")) == (0, []), project.blackstart.said()
    assert [control["noticed_by"] for control in result["controls"]] == [["orders.journey.yaml"]]
