"""Images are named by what is in them: nothing else may rebuild them, and nothing in them may go unnoticed."""

from __future__ import annotations

import re
import subprocess
import sys
import sysconfig
import tarfile
from pathlib import Path

import pytest

from chaos.machines.docker import engine
from chaos.machines.docker.helper import helper_image
from chaos.machines.docker.images import builder, local_base, native
from chaos.machines.errors import RuntimeFailed
from cluster.runtime import image
from cluster.runtime.image import requirements


def test_a_node_carries_what_a_node_needs_and_no_more() -> None:
    names = set(image.node_image().files)
    assert "code/cluster/node/__main__.py" in names
    assert not [
        n for n in names if n.startswith(("code/cluster/runtime", "code/cluster/sim", "code/chaos", "code/tests"))
    ]
    assert not [n for n in names if "__pycache__" in n or n.startswith("code/loadgen")]
    assert "code/loadgen/dynamodb/driver.py" in image.load_image().files
    assert {r.name for r in requirements("node")} >= {"msgspec", "httptools", "apsw"}
    assert not {r.name for r in requirements("node")} & {"docker", "locust", "pydantic"}
    assert {r.name for r in requirements("load")} == {"certifi", "gevent"}


@pytest.mark.parametrize(
    ("target", "program"),
    [
        (image.node_image, "cluster.real.launch, cluster.node.router.node"),
        (image.load_image, "loadgen.dynamodb.driver"),
        (image.load_image, "canaries.dynamodb.driver"),
        (helper_image, "chaos.machines.agent.outpost"),
    ],
)
def test_an_image_has_all_our_modules_that_its_programs_import(target, program, tmp_path):
    for name, content in target().files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    # Without 'site', the link of an editable install to the checkout is not followed.
    path = f"{tmp_path / 'code'}:{sysconfig.get_path('purelib')}"
    argv = [sys.executable, "-S", "-P", "-c", f"import {program}"]
    done = subprocess.run(argv, env={"PYTHONPATH": path}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_any_change_of_code_changes_the_tag_and_the_certificates_do_not() -> None:
    files = {"a.py": b"1", "b.py": b"2"}
    tag = builder.digest("node", files)
    assert tag == builder.digest("node", dict(reversed(files.items())))
    assert tag == builder.digest("node", files | {"ca-bundle.crt": b"x"})
    assert tag != builder.digest("load", files)
    assert tag != builder.digest("node", files | {"b.py": b"3"})
    assert tag != builder.digest("node", {"a.py": b"12", "b.py": b""})
    assert tag != builder.digest("node", {"a.py": b"1", "c.py": b"2"})


def test_the_same_files_make_the_same_context() -> None:
    files = {"a.py": b"1", "d/b.py": b"2"}
    archive = builder.archive(files)
    assert archive.getvalue() == builder.archive(dict(reversed(files.items()))).getvalue()
    with tarfile.open(fileobj=archive) as tar:
        assert tar.getnames() == ["a.py", "d/b.py"]


def test_requirements_are_followed_to_the_end() -> None:
    node = {d.name.lower().replace("_", "-") for d in local_base.distributions(image.node_image().base)}
    load = {d.name.lower().replace("_", "-") for d in local_base.distributions(image.load_image().base)}
    assert node >= {"msgspec", "apsw", "uvloop", "httptools", "google-crc32c"}
    assert load >= node | {"certifi", "gevent", "greenlet"}
    assert not node & {"locust", "pydantic", "docker", "pytest"}
    assert local_base.tag(image.node_image().base) != local_base.tag(image.load_image().base)


def test_programs_have_the_same_variables_on_either_base() -> None:
    settings = re.findall(r"^ENV (.*)", image.RECIPE.read_text().replace("\\\n", ""), re.MULTILINE)
    assert " ".join(settings).split() == f"PATH=/opt/venv/bin:{local_base.SYSTEM_PATH} {local_base.ENVIRONMENT}".split()


def test_the_last_layers_of_an_image_hold_code_alone() -> None:
    """What :data:`native.CODE_LAYERS` relies on: of the instructions that make layers, the last two of each stage."""
    stages = image.RECIPE.read_text().split("\nFROM ")
    for stage in ("node", "load"):
        text = next(each for each in stages if each.splitlines()[0].endswith(f" AS {stage}"))
        layers = [line for line in text.splitlines()[1:] if line.startswith(("COPY ", "RUN ", "ADD "))]
        assert len(layers) == native.CODE_LAYERS
        assert all(line.rstrip("]").rstrip('"').rstrip("/").endswith(native.CODE) for line in layers)
    steps = [
        line for line in builder.LOCAL_RECIPE.read_text().splitlines() if line.startswith(("COPY ", "RUN ", "ADD "))
    ]
    assert [step for step in steps if native.CODE in step] == steps[-native.CODE_LAYERS :]


def test_shared_libraries_of_a_binary_are_found() -> None:
    names = [path.name for path in local_base.needed([Path("/bin/sh").resolve()])]
    assert any(name.startswith("libc.so") for name in names)
    assert any(name.startswith("ld-") for name in names)


def test_an_engine_that_cannot_be_used_is_explained(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("DOCKER_HOST", "tcp://example.invalid:2375")
    assert "only unix://" in str(engine.missing())
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
    assert "no Docker engine" in str(engine.missing())
    with pytest.raises(RuntimeFailed, match="no Docker engine"):
        engine.connect()
