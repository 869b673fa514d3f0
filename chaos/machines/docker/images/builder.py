"""Builds the Docker images of Blackstart's own programs, tagged and found again by the hash of their contents.

A build needs a base with Python. ``python:3.11-slim-bookworm`` is used where it is present or can be pulled
(``BLACKSTART_BASE`` names another); where it cannot, :mod:`.local_base` makes one of this machine's own Python.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import os
import tarfile
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from chaos.machines.docker.images import build_settings, local_base
from chaos.machines.errors import RuntimeFailed

BASE = "python:3.11-slim-bookworm"
"""With a Debian release: the helper's nft writes rules that the host's nft must be able to read."""
KEEP = 4
"""How many older images of a name stay, for other clones of the project on this machine."""
PULL_FIRST_LINE_S = 20.0
LOCAL_RECIPE = Path(__file__).with_name("local.Dockerfile")
AUTHORITIES = "ca-bundle.crt"

Progress = Callable[[str, int, int], None]
"""``progress(what, done, total)``; called from any thread."""


class Image(NamedTuple):
    """The inputs of an image's build: its base, its files and its build arguments."""

    base: local_base.Base
    """Its name, which is also its stage in the ``Dockerfile``, and what it needs of this machine's Python."""
    files: Mapping[str, bytes]
    """The build context by path: the ``Dockerfile``, and our code below ``code/``."""
    arguments: Mapping[str, str] = {}
    """The build arguments of the ``Dockerfile``."""


class Images:
    """Finds or builds this checkout's Docker images on one engine. ``api`` is a low-level docker client."""

    def __init__(self, api: Any, progress: Progress | None = None) -> None:
        self.api = api
        self.progress = progress or (lambda what, done, total: None)

    def ensure(self, image: Image) -> str:
        """The tag of an image, which is built if it is not there yet. Raises :class:`RuntimeFailed`."""
        name = image.base.name
        files = context_of(image)
        tag = f"blackstart-{name}:{digest(name, files)}"
        if self._present(tag):
            return tag
        self.progress(f"image {name}", 0, 1)
        self._build(image, files, tag)
        self._prune(name, keep=tag)
        self.progress(f"image {name}", 1, 1)
        return tag

    def _present(self, tag: str) -> bool:
        import docker.errors

        try:
            self.api.inspect_image(tag)
        except docker.errors.ImageNotFound:
            return False
        return True

    def _build(self, image: Image, files: dict[str, bytes], tag: str) -> None:
        failures: list[str] = []
        for way in self._ways(image, failures):
            try:
                self._build_by(way, files, tag)
                return
            except RuntimeFailed as failure:
                failures.append(str(failure))
        raise RuntimeFailed("\n".join([f"the {image.base.name} image cannot be built", *failures]))

    def _ways(self, image: Image, failures: list[str]) -> Iterator[dict[str, Any]]:
        """Yield the Docker build settings to try for an image, best first."""
        asked = os.environ.get("BLACKSTART_BASE")
        local = local_base.tag(image.base)
        if asked is None and self._present(local):
            yield on_local_base(local)
            return
        base = asked or BASE
        why = None if self._present(base) else self._pull(base)
        if why is None:
            yield on_base(base, image)
        else:
            failures.append(f"{base} cannot be pulled: {why}")
        if asked is None:
            self.progress(f"base for {image.base.name} from this machine's Python", 0, 1)
            try:
                local_base.make(self.api, image.base)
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

    def _prune(self, name: str, keep: str) -> None:
        """Remove the oldest images of a name; Docker refuses to remove those in use."""
        import docker.errors

        found = self.api.images(name=f"blackstart-{name}")
        found.sort(key=lambda image: image["Created"], reverse=True)
        for image in found[KEEP:]:
            for tag in image["RepoTags"] or []:
                if tag != keep:
                    with contextlib.suppress(docker.errors.APIError):
                        self.api.remove_image(tag)


def on_base(base: str, image: Image) -> dict[str, Any]:
    """The settings of a build that installs what the image needs."""
    return {
        "target": image.base.name,
        "buildargs": {"BASE": base, **build_settings.arguments(), **image.arguments},
        "network_mode": build_settings.network(),
        "labels": {"blackstart.image": image.base.name},
    }


def on_local_base(base: str) -> dict[str, Any]:
    """The settings of a build that only adds our code."""
    return {
        "dockerfile": LOCAL_RECIPE.name,
        "buildargs": {"BASE": base},
        "network_mode": "none",
        "use_config_proxy": False,
    }


def context_of(image: Image) -> dict[str, bytes]:
    """An image's files, and those that any build may need."""
    files = {**image.files, LOCAL_RECIPE.name: LOCAL_RECIPE.read_bytes()}
    authorities = os.environ.get("PIP_CERT") or os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("SSL_CERT_FILE")
    if authorities and Path(authorities).is_file():
        files[AUTHORITIES] = Path(authorities).read_bytes()
    return files


def digest(name: str, files: dict[str, bytes]) -> str:
    """Twelve hexadecimal digits that change with anything in the image."""
    state = hashlib.sha256(f"{name}\n{os.environ.get('BLACKSTART_BASE', '')}\n".encode())
    for path in sorted(files):
        if path != AUTHORITIES:
            state.update(f"{path}\n{len(files[path])}\n".encode() + files[path])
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
