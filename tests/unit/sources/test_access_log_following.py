"""Each line of a log is read once, whatever happens to its files and to the monitor."""

from __future__ import annotations

import gzip
import os
import random
import shutil
from collections import Counter
from contextlib import closing
from itertools import chain, islice
from pathlib import Path

import pytest

from canaries.sources.access_log import files, follower
from canaries.sources.access_log.containers import Stamps
from canaries.sources.access_log.follower import Follower


def read(log: Follower, chunks: int | None = None) -> list[bytes]:
    return b"".join(islice(chain(log.chunks(), log.backlog()), chunks)).replace(b"\0", b"").split()


def append(path: Path, data: bytes) -> None:
    with path.open("ab") as file:
        file.write(data)


def pack(path: Path) -> None:
    Path(f"{path}.gz").write_bytes(gzip.compress(path.read_bytes(), 1))
    path.unlink()


class Server:
    """Writes numbered lines to a log, and rotates it as logrotate would."""

    def __init__(self, path: Path, rng: random.Random) -> None:
        self.path, self.rng = path, rng
        self.flags = os.O_WRONLY | os.O_CREAT | rng.choice((os.O_APPEND, os.O_APPEND, 0))
        self.fd = os.open(path, self.flags)
        self.lines: list[bytes] = []
        self.rest = b""

    def write(self) -> None:
        lines = [
            b"%d%s" % (len(self.lines) + n, b"x" * self.rng.randrange(200)) for n in range(self.rng.randint(1, 30))
        ]
        self.lines += lines
        data = self.rest + b"\n".join(lines) + b"\n"
        cut = self.rng.choice((len(data), self.rng.randrange(len(data))))
        os.write(self.fd, data[:cut])
        self.rest = data[cut:]

    def flush(self) -> None:
        os.write(self.fd, self.rest)
        self.rest = b""

    def reopen(self) -> None:
        if not self.path.exists() or not os.path.samestat(os.fstat(self.fd), self.path.stat()):
            self.flush()
            os.close(self.fd)
            self.fd = os.open(self.path, self.flags)

    def rotate(self, *, by_copy: bool) -> None:
        self.reopen()
        self.flush()
        for number in range(20, 0, -1):
            for suffix in ("", ".gz"):
                if (old := Path(f"{self.path}.{number}{suffix}")).exists():
                    old.rename(f"{self.path}.{number + 1}{suffix}")
        if Path(f"{self.path}.2").exists() and self.rng.random() < 0.7:
            pack(Path(f"{self.path}.2"))
        if not by_copy:
            self.path.rename(f"{self.path}.1")
            if self.rng.random() < 0.7:
                self.path.touch()
            return
        shutil.copyfile(self.path, f"{self.path}.1")
        os.truncate(self.path, 0)
        if self.rng.random() < 0.3:
            pack(Path(f"{self.path}.1"))


@pytest.mark.parametrize("seed", range(100))
def test_each_line_is_read_exactly_once(seed: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "CHUNK_BYTES", 1500)
    monkeypatch.setattr(follower, "BEHIND_BYTES", 6000)
    rng, path = random.Random(seed), tmp_path / "access.log"
    server = Server(path, rng)
    log = Follower(path)
    place, stored, unstored, rotations = log.place, [], [], 0
    for step in rng.choices(("write", "read", "store", "restart", "rotate", "reopen"), (8, 3, 3, 2, 2, 2), k=60):
        if step == "write":
            server.write()
        elif step == "read":
            unstored += read(log, rng.choice((None, 1, 3, 5)))
        elif step == "store":
            place, stored, unstored = log.place, stored + unstored, []
        elif step == "restart":
            log.close()
            log, unstored = Follower(path, place), []
        elif step == "reopen":
            server.reopen()
        elif rotations < 8:
            rotations += 1
            server.rotate(by_copy=rng.random() < 0.5)
    server.flush()
    server.reopen()
    os.close(server.fd)
    with closing(log):
        assert Counter(stored + unstored + read(log)) == Counter(server.lines)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "access.log").write_bytes(b"before\n")
    return tmp_path / "access.log"


def test_it_starts_with_the_line_that_is_being_written_and_reads_no_other_log(path: Path) -> None:
    append(path.with_name("access.log.1"), b"rotated\n")
    append(path, b"ha")
    with closing(Follower(path)) as log:
        for name in ("access-shop.log", "access-8080.log", "access.log.json"):
            append(path.with_name(name), name.encode() + b"\n")
        assert read(log) == []
        append(path, b"lf\n")
        assert read(log) == [b"half"]


def test_a_deleted_file_is_read_beside_the_new_one(path: Path) -> None:
    with closing(Follower(path)) as log, path.open("ab", buffering=0) as old:
        path.unlink()
        append(path, b"before\n")
        assert read(log) == [b"before"]
        old.write(b"late\n")
        assert read(log) == [b"late"]


def test_a_link_is_followed_to_another_file_and_back(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follower, "LINGER_S", 0)
    link, other = path.with_name("current"), path.with_name("green")
    link.symlink_to(path)
    with closing(Follower(link)) as log:
        for target, line in ((other, b"one"), (path, b"two")):
            link.unlink()
            link.symlink_to(target)
            append(target, line + b"\n")
            assert read(log) == [line]
            assert len(log.place.reading) == 1


@pytest.mark.parametrize(
    "remains", [b"", gzip.compress(b"before\n" + random.Random(1).randbytes(5000))[:60]], ids=["empty", "cut short"]
)
def test_without_the_old_file_it_goes_on_from_the_start_of_the_present_one(path: Path, remains: bytes) -> None:
    with closing(Follower(path)) as log:
        place = log.place
    path.with_name("access.log.1.gz").write_bytes(remains)
    path.write_bytes(b"in-the-same-inode\n")
    with closing(Follower(path, place)) as log:
        assert read(log) == [b"in-the-same-inode"]


def test_a_hole_of_gigabytes_is_skipped(path: Path) -> None:
    with closing(Follower(path)) as log:
        os.truncate(path, 0)
        os.truncate(path, 20 << 30)
        append(path, b"after\n")
        assert read(log, 5) == [b"after"]


def test_an_endless_line_is_read_in_bounded_pieces(path: Path) -> None:
    with closing(Follower(path)) as log:
        append(path, b"x" * 5 * files.CHUNK_BYTES + b"\nafter\n")
        chunks = list(log.chunks())
    assert max(map(len, chunks)) <= files.CHUNK_BYTES
    assert b"".join(chunks).endswith(b"\nafter\n")


def test_lines_that_docker_sends_again_are_read_once() -> None:
    stamps, seconds = Stamps(0), (b"01.0", b"05.0", b"04.9", b"01.0", b"05.0", b"04.9", b"06.0", b"01.0", b"05.0")
    lines = b"".join(b"1970-01-01T00:00:%s00000000Z at %s\n" % (second, second) for second in seconds)
    assert stamps.taken_off(lines + b"Error: no such container") == b"at 01.0\nat 05.0\nat 04.9\nat 06.0\n"
    assert (stamps.read_ns, stamps.complaint) == (6 * 10**9, "Error: no such container")
