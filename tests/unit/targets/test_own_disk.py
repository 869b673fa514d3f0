"""A power-off never takes the host along. No test here can shut anything down: the ioctl is replaced."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from chaos.machines.agent import hostops
from chaos.machines.docker.own_disk import Volume, mounts_in, objection

POINT = "/var/lib/docker/volumes/v/_data"
VOLUME = Volume(POINT, mounted_by_engine=True)


def line(number: str, root: str, point: str, kind: str = "ext4") -> str:
    return f"50 32 {number} {root} {point} rw shared:1 - {kind} /dev/d{number} rw\n"


HOST = line("254:0", "/", "/") + line("7:1", "/", POINT)
OWN = line("7:1", "/", "/data")


def why(inside: str, host: str = HOST, volume: Volume | None = VOLUME, data: str = "/data") -> str:
    return objection(data, mounts_in(line("0:60", "/", "/", "overlay") + inside), mounts_in(host), volume)


def test_a_device_that_the_engine_mounts_for_one_container_may_be_broken() -> None:
    assert why(OWN) == ""
    assert why(line("7:1", "/", r"/my\040data"), data="/my data") == ""


@pytest.mark.parametrize(
    ("said", "expected"),
    [
        (why(line("254:0", POINT, "/data")), "the host has mounted at /"),  # an ordinary volume
        (why(line("254:0", "/", "/data")), "the host has mounted at /"),  # the host's device as a volume
        (why(line("254:0", "/", "/data"), volume=None), "the host has mounted at /"),  # -v /:/data
        (why(OWN, HOST + line("7:1", "/", "/srv")), "mounted at /srv"),
        (why(""), "not where one volume"),  # the container's own layer, or a symbolic link
        (why(OWN, data="/data/link"), "not where one volume"),
        (why(OWN + line("254:0", "/", "/data")), "not where one volume"),
        (why(OWN + line("254:0", "/home", "/data/wal")), "mounted below it"),
        (why(line("8:1", "/some", "/data")), "only a directory"),
        (why(OWN + line("7:1", "/c/hosts", "/etc/hosts")), "also holds /etc/hosts"),
        (why(line("0:9", "/", "/data", "tmpfs")), "not ext4"),
        (why(OWN, host=""), "cannot be read"),
        (why(OWN, volume=Volume(POINT, mounted_by_engine=False)), "would not come back"),
        (why(OWN, volume=Volume(POINT, True, ("backup",))), "also used by backup"),
    ],
)
def test_everything_else_is_refused(said: str, expected: str) -> None:
    assert expected in said


@pytest.mark.parametrize(
    ("inode", "host", "allowed"),
    [
        (2, HOST, True),
        (1234, HOST, False),
        (2, line("7:1", "/", "/"), False),
        (2, HOST + line("7:1", "/", "/home"), False),
        (2, HOST + line("7:1", "/", "/var/lib/docker"), False),
    ],
)
def test_the_privileged_operation_looks_for_itself(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, inode: int, host: str, allowed: bool
) -> None:
    shut: list[object] = []
    found = SimpleNamespace(st_ino=inode, st_dev=os.makedev(7, 1))
    no_files = {"open": lambda *_: -1, "close": lambda _: None, "fstat": lambda _: found}
    monkeypatch.setattr(hostops, "os", SimpleNamespace(**vars(os) | no_files))
    monkeypatch.setattr(hostops, "fcntl", SimpleNamespace(ioctl=lambda *call: shut.append(call)))
    monkeypatch.setattr(hostops, "Path", lambda _: SimpleNamespace(read_bytes=host.encode))
    if allowed:
        hostops.shutdown_fs([str(tmp_path / "absent")])
    else:
        with pytest.raises(hostops.OpFailed, match="not a node's own"):
            hostops.shutdown_fs([str(tmp_path / "absent")])
    assert len(shut) == allowed
