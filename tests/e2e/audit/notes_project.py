"""Compose projects around the application in ``notes.py``, and their audits."""

import shutil
from pathlib import Path

import yaml

JOURNEY = """write: {post: /notes, text: "{value}"}
read: {get: /notes, query: {text: "{value}"}}
"""


def notes(*volumes, command="", ports=(8000,), **environment):
    return {
        "image": "${PYTHON_IMAGE}",
        "command": f"python3 -u /notes.py {command}",
        "init": True,
        "restart": "always",
        "environment": environment,
        "ports": list(ports),
        "volumes": ["./notes.py:/notes.py:ro", *volumes],
    }


def write(project, **services):
    shutil.copy(Path(__file__).with_name("notes.py"), project.folder)
    (project.folder / "notes.yaml").write_text(JOURNEY)
    (project.folder / "compose.yaml").write_text(yaml.safe_dump({"services": services, "volumes": {"data": {}}}))
    project.blackstart.cwd = project.folder


def audit(project, *options, **services):
    """The exit code, the findings by id, and the whole result."""
    write(project, **services)
    code, result = project.blackstart.call("audit", *options, "--json", timeout_s=800)
    print(project.blackstart.said())
    return code, {finding["id"]: finding for finding in result.get("findings", ())}, result
