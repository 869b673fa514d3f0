"""Locations of import and export files: a user's directory or bucket, and a staging bucket in the archive."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any

from blackstart.errors import InputError, PlatformError
from cluster.api.tables import ACCOUNT
from cluster.commands.backups.client import ApiClient
from cluster.runtime.bucket import region_of_bucket, settings
from cluster.runtime.control import Control, ControlError, RemoteError
from cluster.store.objects import COPYING, Objects
from cluster.topology import ArchiveSpec
from cluster.world import ObjectFailed

BUCKET = "blackstart-commands"
OBJECT_S = 20.0


class LocalFiles:
    """A local directory or file as the source of an import or the destination of an export."""

    def __init__(self, path: str) -> None:
        self._path = Path(path).expanduser()
        self.prefix = ""

    def names(self) -> list[str]:
        if not self._path.is_dir():
            return [str(self._path)]
        return sorted(str(path) for path in self._path.rglob("*") if path.is_file())

    def open(self, name: str) -> IO[bytes]:
        return Path(name).open("rb")

    def prepare(self) -> None:
        self._path.mkdir(parents=True, exist_ok=True)

    def write(self, key: str, data: bytes) -> None:
        if Path(key).is_absolute() or ".." in Path(key).parts:  # keys come from a manifest in the archive
            raise PlatformError(f"the export names the file {key!r}, outside {self._path}", hint="Export again.")
        (self._path / key).parent.mkdir(parents=True, exist_ok=True)
        (self._path / key).write_bytes(data)


class BucketFiles:
    """Import or export files under ``s3://bucket/prefix``, accessed with the keys and endpoint of AWS's tools."""

    def __init__(self, url: str) -> None:
        bucket, _, prefix = url.removeprefix("s3://").partition("/")
        if not bucket:
            raise InputError(f"{url} names no bucket")
        self.prefix = prefix.strip("/")
        try:
            region = region_of_bucket(settings(ArchiveSpec(url=f"s3://{bucket}"))["url"])
            self._store = Objects(**settings(ArchiveSpec(url=f"s3://{bucket}", region=region)), limits=COPYING)
        except ValueError as error:
            raise InputError(str(error).replace("the archive ", "")) from error

    def names(self) -> list[str]:
        return self._store.list_now(self.prefix) or ([self.prefix] if self.prefix else [])

    def open(self, name: str) -> IO[bytes]:
        data = self._store.get_now(name)
        if data is None:
            raise ObjectFailed(f"there is no object {name}")
        return io.BytesIO(data)

    def prepare(self) -> None:
        self.names()

    def write(self, key: str, data: bytes) -> None:
        self._store.put_now(key, data)


UserFiles = LocalFiles | BucketFiles


@contextmanager
def user_files(place: str) -> Iterator[UserFiles]:
    """Open a path or S3 URL; I/O errors become input errors."""
    if "://" in place and not place.startswith("s3://"):
        raise InputError(f"{place} is neither a path nor s3://bucket/prefix")
    try:
        yield BucketFiles(place) if place.startswith("s3://") else LocalFiles(place)
    except BrokenPipeError:
        raise
    except OSError as error:
        raise InputError(f"{error.filename or place}: {error.strerror or error}") from error
    except ObjectFailed as error:
        raise InputError(f"{place}: {error}") from error


class ClusterBucket:
    """A bucket in the archive, reached through any storage node."""

    def __init__(self, nodes: list[str], control: Control, name: str, account: str) -> None:
        self._control = control
        self._nodes = list(nodes)
        self._address = f"arn:aws:dynamodb::{account}:", name
        self.keys: list[str] = []
        """Keys that :func:`staging` removes on exit."""

    def get(self, key: str) -> bytes:
        data: bytes | None = self._ask("bucket-object", "get", *self._address, key, b"")
        if data is None:
            raise PlatformError(f"{key} is gone from the archive")
        return data

    def put(self, key: str, data: bytes) -> None:
        self.keys.append(key)
        self._ask("bucket-object", "put", *self._address, key, data)

    def remove(self, key: str) -> None:
        self._ask("bucket-object", "remove", *self._address, key, b"")

    def listed(self) -> list[str]:
        return list(self._ask("bucket-keys", *self._address))

    def _ask(self, method: str, *params: Any) -> Any:
        why = ""
        for _ in range(len(self._nodes)):
            try:
                return self._control.call(self._nodes[0], method, params, OBJECT_S)
            except ControlError as error:
                if isinstance(error, RemoteError) and error.code == "no-archive":
                    raise InputError(error.detail, hint="Start one with the topology small.") from error
                why = str(error)
                self._nodes.append(self._nodes.pop(0))
        raise PlatformError(f"the cluster's archive cannot be reached: {why}")


@contextmanager
def cluster_bucket(api: ApiClient, name: str, account: str) -> Iterator[ClusterBucket]:
    with Control(api.cluster.peers, api.cluster.key, api.cluster.id) as control:
        yield ClusterBucket(api.storage, control, name, account)


@contextmanager
def staging(api: ApiClient) -> Iterator[ClusterBucket]:
    """Open the cluster's staging bucket for imports and exports; delete the objects in its ``keys`` on exit."""
    with cluster_bucket(api, BUCKET, ACCOUNT) as made:
        try:
            yield made
        finally:
            with suppress(InputError, PlatformError):
                for key in made.keys:
                    made.remove(key)
