"""Gets the older release that an upgrade rehearsal begins with, from a git reference or from other Compose files.

A reference is exported to a temporary directory, so the user's checkout is not touched.
"""

from __future__ import annotations

import filecmp
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import Any

from blackstart.errors import InputError
from chaos.audit.copy import policy
from chaos.audit.copy.project import Project, literal

VARIABLE_FILES = re.compile(r"(^|/)\.env[^/]*$|\.env$")
NOT_OF_A_RELEASE = [".git", "__pycache__"]


@contextmanager
def compose_files_of(release: str, project: Project, files: Sequence[Path]) -> Iterator[list[Path]]:
    """The Compose files of a release. ``files`` are those of the working tree, as the user has named them."""
    if os.path.exists(release):
        yield [Path(release)]
        return
    with tempfile.TemporaryDirectory(prefix="blackstart-") as scratch:
        root = Path(_git(project, "rev-parse", "--show-toplevel"))
        export = Path(os.path.realpath(scratch), root.name)
        _export(project, root, release, export)
        exported = []
        for file in files or [project.directory]:
            real = file.resolve()
            counterpart = export / real.relative_to(root) if real.is_relative_to(root) else real
            if not counterpart.exists():
                raise InputError(f"--from: {release} has no {file}")
            exported.append(counterpart)
        yield exported


def is_commit(reference: str, project: Project) -> bool:
    try:
        return bool(_commit_of(reference, project))
    except InputError:
        return False


def _commit_of(reference: str, project: Project) -> str:
    return _git(project, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{reference}^{{commit}}")


def _export(project: Project, root: Path, reference: str, export: Path) -> None:
    """Check a commit out through an index of its own. Unlike an archive, that has the files marked export-ignore."""
    try:
        commit = _commit_of(reference, project)
    except InputError:
        raise InputError(f"--from: '{reference}' is neither a file nor a commit of {root}") from None
    index = {"GIT_INDEX_FILE": str(export.with_name("index"))}
    _git(project, "-C", str(root), "read-tree", commit, environment=index)
    _git(project, "-C", str(root), "checkout-index", "--all", f"--prefix={export}/", environment=index)
    # The variables belong to the deployment, and are the same for both releases.
    for name in _git(project, "-C", str(root), "ls-files", "-z", "--others", "--directory").split("\0"):
        if VARIABLE_FILES.search(name) and (root / name).is_file() and not (export / name).exists():
            (export / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, export / name)


def _git(project: Project, *arguments: str, environment: dict[str, str] | None = None) -> str:
    if shutil.which("git") is None:
        raise InputError("--from needs git for a reference", hint="Install it, or name the release's Compose file.")
    argv, variables = ["git", *arguments], os.environ | (environment or {})
    done = subprocess.run(argv, cwd=project.directory, env=variables, capture_output=True, text=True, errors="replace")
    if done.returncode:
        hint = "Give a git reference of the project, or the Compose file of the earlier release."
        raise InputError(f"--from: {done.stderr.strip() or 'git has failed'}", hint=hint)
    return done.stdout.strip()


def with_shared_files(older: Project, newer: Project) -> Project:
    """The older release with the working tree's path for each that it mounts but does not contain: data, keys and
    the like."""
    document: dict[str, Any] = deepcopy(dict(older.document))

    def shared(source: str) -> str:
        path, directory = Path(os.path.realpath(source)), older.directory.resolve()
        if not path.is_relative_to(directory) or _has_content(path):
            return source
        return os.path.realpath(newer.directory / path.relative_to(directory))

    for service in document["services"].values():
        for mount in service["volumes"]:
            if mount["type"] == "bind":
                mount["source"] = shared(mount["source"])
    for section in policy.FILE_SECTIONS:
        for definition in (document.get(section) or {}).values():
            if "file" in definition:
                definition["file"] = shared(literal(definition["file"])).replace("$", "$$")
    return replace(older, name=newer.name, document=document)


def _has_content(path: Path) -> bool:
    """A directory for data is in git only by a file such as .gitkeep."""
    if not path.is_dir():
        return path.exists()
    return any(not name.startswith(".") for name in os.listdir(path))


def have_same_files(one: str, other: str) -> bool:
    """Whether two sources of bind mounts have the same content."""
    if one == other:
        return True
    if not (os.path.isdir(one) and os.path.isdir(other)):
        return os.path.isfile(one) and os.path.isfile(other) and filecmp.cmp(one, other, shallow=False)
    names = set(os.listdir(one)).union(os.listdir(other)).difference(NOT_OF_A_RELEASE)
    return all(have_same_files(os.path.join(one, name), os.path.join(other, name)) for name in names)
