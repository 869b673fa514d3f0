"""An audit finds out whether a real worker loses the job that it holds."""

import re
import shutil
from pathlib import Path

import pytest

from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1000),
    needs("docker-compose"),
]
HERE = Path(__file__).parent


@pytest.mark.parametrize(
    ("queue", "careful", "within", "expected"),
    [
        ("rq", "yes", "90s", []),  # RQ takes a minute to call a job abandoned
        ("rq", "no", "25s", ["unfinished:worker"]),
        ("celery", "yes", "25s", []),
        ("celery", "no", "25s", ["unfinished:worker"]),
    ],
)
def test_an_audit_kills_a_worker_within_a_job_of_15_ms(
    project, images, rabbitmq_image, monkeypatch, queue, careful, within, expected
):
    shutil.copytree(HERE / queue, project.folder, dirs_exist_ok=True)
    for name, value in (images | {"RABBITMQ_IMAGE": rabbitmq_image, "CAREFUL": careful, "JOB_S": "0.015"}).items():
        monkeypatch.setenv(name, value)
    journey = project.folder / {"rq": "reports.yaml", "celery": "invoices.yaml"}[queue]
    journey.write_text(re.sub(r"within: \w+", f"within: {within}", journey.read_text()))
    words = "audit", f"--journey={journey.name}", "--only=crash:worker", "--json"
    _, result = project.blackstart.call(*words, timeout_s=900)
    assert [finding["id"] for finding in result["findings"]] == expected, project.blackstart.said()
    assert [experiment["name"] for experiment in result["experiments"]] == ["crash:worker"]
