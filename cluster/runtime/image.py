"""The node, load and helper images: found by the hash of what is in them, built when that changed.

A build needs a base with Python. ``python:3.11-slim-bookworm`` is used where it is present or can be pulled
(``BLACKSTART_BASE`` names another); where it cannot, :mod:`cluster.runtime.local_base` makes one of this machine's own
Python. Dependencies are layers of their own, so that a change of our code costs one copy.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import json
import os
import tarfile
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cluster
from cluster.runtime import build_settings, local_base
from cluster.runtime.base import Progress, RuntimeFailed
from cluster.runtime.requirements import requirements

BASE = "python:3.11-slim-bookworm"
"""With a Debian release: the helper's nft writes rules that the host's nft must be able to read."""
KEEP = 4
"""How many older images of a target stay, for other clones of the project on this machine."""

PULL_FIRST_LINE_S = 20.0
ROOT = Path(cluster.__file__).resolve().parents[1]
RECIPE = Path(__file__).with_name("recipe") / "Dockerfile"
LOCAL_RECIPE = RECIPE.with_name("local.Dockerfile")
CONTROLLER_ONLY = (
    "cluster/runtime",
    "cluster/sim",
    "cluster/specs",
    "cluster/topology.py",
    "cluster/documents",
)
"""Not in a node's image: a change there rebuilds nothing."""

PACKAGES = {
    "node": ("cluster",),
    "load": ("cluster", "loadgen", "canaries", "reports"),
    "helper": (),
}
PUBLIC = ROOT.parent if ROOT.name == "_inside" else ROOT / "blackstart"
"""The package ``blackstart``, of whose modules ``reports`` imports some. In a wheel it contains :data:`ROOT`."""
CODE = {
    "node": {"NODE_CODE": "code"},
    "load": {"LOAD_CODE": "code"},
    "helper": {"HELPER_CODE": "code/cluster/runtime"},
}
STUBS = dict.fromkeys(("NODE_CODE", "LOAD_CODE", "HELPER_CODE"), "stub")


class Images:
    """The images of this checkout on one engine. ``api`` is a low-level docker client."""

    def __init__(self, api: Any, progress: Progress | None = None) -> None:
        self.api = api
        self.progress = progress or (lambda what, done, total: None)

    def ensure(self, target: str) -> str:
        """The tag of the image for ``target``, built if it is not there yet. Raises :class:`RuntimeFailed`."""
        files = context_files(target)
        tag = f"blackstart-{target}:{digest(target, files)}"
        if self._present(tag):
            return tag
        self.progress(f"image {target}", 0, 1)
        self._build(target, files, tag)
        self._prune(target, keep=tag)
        self.progress(f"image {target}", 1, 1)
        return tag

    def _present(self, tag: str) -> bool:
        import docker.errors

        try:
            self.api.inspect_image(tag)
        except docker.errors.ImageNotFound:
            return False
        return True

    def _build(self, target: str, files: dict[str, bytes], tag: str) -> None:
        failures: list[str] = []
        for way in self._ways(target, failures):
            try:
                self._build_by(way, files, tag)
                return
            except RuntimeFailed as failure:
                failures.append(str(failure))
        raise RuntimeFailed("\n".join([f"the {target} image cannot be built", *failures]))

    def _ways(self, target: str, failures: list[str]) -> Iterator[dict[str, Any]]:
        """Yield the Docker build settings to try for an image, best first."""
        asked = os.environ.get("BLACKSTART_BASE")
        local = local_base.tag(target)
        if asked is None and self._present(local):
            yield on_local_base(local)
            return
        base = asked or BASE
        why = None if self._present(base) else self._pull(base)
        if why is None:
            yield on_base(base, target)
        else:
            failures.append(f"{base} cannot be pulled: {why}")
        if asked is None:
            self.progress(f"base for {target} from this machine's Python", 0, 1)
            try:
                local_base.make(self.api, target)
            except local_base.BaseFailed as failure:
                failures.append(str(failure))
            else:
                yield on_local_base(local)

    def _pull(self, base: str) -> str | None:
        """Pull the base image; return the reason for failure, or None. Gives up early if there is no response."""
        outcome: list[str | None] = []
        begun = threading.Event()

        def pull() -> None:
            try:
                for line in self.api.pull(base, stream=True, decode=True):
                    if "error" in line:
                        raise RuntimeFailed(str(line["error"]))
                    begun.set()
                outcome.append(None)
            except Exception as error:
                outcome.append(str(getattr(error, "explanation", None) or error))
            begun.set()

        thread = threading.Thread(target=pull, daemon=True)
        thread.start()
        if not begun.wait(PULL_FIRST_LINE_S):
            return f"no answer in {PULL_FIRST_LINE_S:g} s"
        thread.join()
        return outcome[0]

    def _build_by(self, way: dict[str, Any], files: dict[str, bytes], tag: str) -> None:
        import docker.errors

        lines: list[str] = []
        try:
            output = self.api.build(
                fileobj=archive(files), custom_context=True, tag=tag, rm=True, forcerm=True, decode=True, **way
            )
            for item in output:
                lines.append(str(item.get("stream") or item.get("error") or ""))
                if "error" in item:
                    raise RuntimeFailed("".join(lines[-40:]).strip())
        except docker.errors.APIError as error:
            raise RuntimeFailed(f"{error.explanation}") from error

    def _prune(self, target: str, keep: str) -> None:
        """Remove the oldest images of the build target; Docker refuses to remove those in use."""
        import docker.errors

        found = self.api.images(name=f"blackstart-{target}")
        found.sort(key=lambda image: image["Created"], reverse=True)
        for image in found[KEEP:]:
            for tag in image["RepoTags"] or []:
                if tag != keep:
                    with contextlib.suppress(docker.errors.APIError):
                        self.api.remove_image(tag)


def on_base(base: str, target: str) -> dict[str, Any]:
    """The settings of a build that installs what the target needs."""
    return {
        "target": target,
        "buildargs": {"BASE": base} | build_settings.arguments() | STUBS | CODE[target],
        "network_mode": build_settings.network(),
        "labels": {"blackstart.image": target},
    }


def on_local_base(base: str) -> dict[str, Any]:
    """The settings of a build that only adds our code."""
    return {
        "dockerfile": LOCAL_RECIPE.name,
        "buildargs": {"BASE": base},
        "network_mode": "none",
        "use_config_proxy": False,
    }


def context_files(target: str) -> dict[str, bytes]:
    """The files of the target image's Docker build context, as a map from path to content."""
    files = {recipe.name: recipe.read_bytes() for recipe in (RECIPE, LOCAL_RECIPE)}
    files["pyproject.toml"] = dependencies().encode()
    # The stages before the target copy something too: always the same there, so that they stay cached.
    files["stub/hostops.py"] = b""
    for package in PACKAGES[target]:
        for path in sorted((ROOT / package).rglob("*")):
            name = path.relative_to(ROOT).as_posix()
            if path.is_file() and "__pycache__" not in path.parts and not name.startswith(CONTROLLER_ONLY):
                files[f"code/{name}"] = path.read_bytes()
    if target == "load":
        for path in sorted(PUBLIC.glob("*.py")):
            files[f"code/blackstart/{path.name}"] = path.read_bytes()
    if target == "helper":
        here = ROOT / "cluster/runtime"
        for path in (here / "hostops.py", *sorted(here.glob("victimops/*.py"))):
            files[f"code/{path.relative_to(ROOT).as_posix()}"] = path.read_bytes()
    authorities = os.environ.get("PIP_CERT") or os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("SSL_CERT_FILE")
    if authorities and Path(authorities).is_file():
        files["ca-bundle.crt"] = Path(authorities).read_bytes()
    return files


def dependencies() -> str:
    """The part of pyproject.toml that images need, from the installed metadata: other changes rebuild nothing."""
    node = [str(requirement) for requirement in requirements("node")]
    extras = f"load = {json.dumps([str(r) for r in requirements('load')])}\n"
    return (
        f"[project]\nname = 'blackstart'\nversion = '0'\ndependencies = {json.dumps(node)}\n"
        f"[project.optional-dependencies]\n{extras}"
    )


def digest(target: str, files: dict[str, bytes]) -> str:
    """Twelve hexadecimal digits that change with anything in the image."""
    state = hashlib.sha256(f"{target}\n{os.environ.get('BLACKSTART_BASE', '')}\n".encode())
    for name in sorted(files):
        if name != "ca-bundle.crt":
            state.update(f"{name}\n{len(files[name])}\n".encode() + files[name])
    return state.hexdigest()[:12]


def archive(files: dict[str, bytes]) -> io.BytesIO:
    """A build context as a tar; the same files always give the same bytes, which is what layer caches go by."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name in sorted(files):
            entry = tarfile.TarInfo(name)
            entry.size = len(files[name])
            entry.mode = 0o644
            tar.addfile(entry, io.BytesIO(files[name]))
    buffer.seek(0)
    return buffer
