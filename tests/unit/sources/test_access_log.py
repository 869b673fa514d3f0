"""What an access log counts, and when it refuses to."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from itertools import product
from pathlib import Path

import pytest

from benchmarks.sources import access_log as benchmark
from blackstart._shared.web.client import _DEFAULT_HEADERS
from canaries.history.series import block_of
from canaries.sources.access_log import files, source
from canaries.sources.access_log.source import OTHER_METHODS, UNPARSED, AccessLog
from canaries.sources.counts import Counts, Labels, Requests, Span, UnreadableSource, together
from canaries.sources.routes import OTHER_ROUTES

NOW = 1799080376
CART = Labels(route="/cart", operation="GET")
PROBE = _DEFAULT_HEADERS["User-Agent"]


def line(status: int = 200, request: str = "GET /cart", *, at: int = NOW, agent: str = "curl", more: str = "") -> str:
    time = f"{datetime.fromtimestamp(at, UTC):%d/%b/%Y:%H:%M:%S %z}"
    return f'192.0.2.7 - ann [{time}] "{request} HTTP/1.1" {status} 5 "-" "{agent}"{more}\n'


class Site:
    """A log and the source that follows it."""

    def __init__(self, path: Path) -> None:
        path.touch()
        self.path, self.log = path, AccessLog(path)

    def write(self, *lines: str) -> None:
        with self.path.open("a") as file:
            file.writelines(lines)

    def count(self, *lines: str, at: int = NOW) -> Counts:
        self.write(*lines)
        return self.log.count(Span(0, 10, at))

    def restart(self, position: str) -> None:
        self.log.close()
        self.log = AccessLog(self.path, position=position)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    site = Site(tmp_path / "access.log")
    yield site
    site.log.close()


@pytest.mark.parametrize(
    ("status", "more", "expected", "unanswered"),
    [
        (302, "", Requests(ok=2), 0),
        (503, "", Requests(ok=1, server_error=1), 0),
        (429, "", Requests(ok=1, throttled=1), 0),
        (444, "", Requests(ok=1, client_error=1), 0),
        (499, "", Requests(ok=1, server_error=1), 1),
        (499, " 0.999", Requests(ok=1, server_error=1), 1),
        (499, " 0.940", Requests(ok=1, client_error=1), 0),
        (0, " 2.000", Requests(ok=1, server_error=1), 1),
    ],
)
def test_a_status_gives_the_result(site: Site, status: int, more: str, expected: Requests, unanswered: int) -> None:
    counts = site.count(line(), line(status, more=more))
    assert (counts, counts.unanswered) == ({CART: expected}, unanswered)


def test_scanners_make_no_routes_and_no_methods(site: Site) -> None:
    counts = site.count(line(404, "PROPFIND /.env"), line(400, r"\x16\x03"), line(301, "FOO /wp-admin"))
    assert counts == {Labels(route=OTHER_ROUTES, operation=OTHER_METHODS): Requests(ok=1, client_error=2)}


def test_nothing_names_a_customer(site: Site) -> None:
    names = ["ann" + "".join(letters) for letters in product("ghk", repeat=4)]
    counts = site.count(*(line(request=f"GET /users/{name}?ann") for name in names))
    assert counts == {Labels(route="/users/{id}", operation="GET"): Requests(ok=81)}
    assert "ann" not in counts.position
    assert "192.0" not in counts.position


def test_probes_are_left_out_and_are_expected_until_customers_have_come_alone_for_an_hour(site: Site) -> None:
    assert site.count(line()).probes is None
    counts = site.count(line(500, agent=PROBE))
    assert (counts, counts.probes) == ({}, 1)
    later = NOW + 7200
    assert site.count(at=later).probes == 0
    site.restart(site.count(line(at=later), at=later).position)
    assert site.count(line(at=later + 3599), at=later + 3599).probes == 0
    assert site.count(line(at=later + 3600), at=later + 3600).probes is None


def test_late_lines_are_kept_apart_by_their_own_time(site: Site) -> None:
    site.write(line(at=NOW - 300), line(499, at=NOW - 301), line(at=NOW - 9000))
    site.log.follow()
    counts = site.count(line(at=NOW - 9000))
    assert counts == {CART: Requests(ok=1)}
    assert counts.earlier == {
        block_of(NOW - 301): {CART: Requests(server_error=1)},
        block_of(NOW - 9000): {CART: Requests(ok=2)},
    }
    assert (counts.unanswered, counts.earlier[block_of(NOW - 301)].unanswered) == (0, 1)


def test_what_was_logged_while_nobody_watched_is_history(site: Site) -> None:
    site.restart(site.count(line(at=NOW - 90), at=NOW - 90).position)
    counts = site.count(line(500, at=NOW - 60), line(at=NOW - 5))
    assert counts == {CART: Requests(ok=1)}
    assert counts.earlier == {block_of(NOW - 60): {CART: Requests(server_error=1)}}
    assert site.count(line(500, at=NOW - 60)) == {CART: Requests(server_error=1)}  # from the server's buffer


def test_a_backlog_comes_in_portions_each_with_its_position(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(source, "COUNT_S", 0)
    monkeypatch.setattr(files, "CHUNK_BYTES", 10 * len(line()))
    site.write(line() * 25)
    portions = []
    for _ in range(4):
        counts = site.count()
        portions.append(together(counts.values()).total)
        site.log.follow()
        site.restart(counts.position)
    assert portions == [10, 10, 5, 0]


def test_a_position_that_is_not_ours_starts_at_the_end(site: Site) -> None:
    site.write(line(500))
    site.restart("[1]")
    assert site.count(line()) == {CART: Requests(ok=1)}


def test_a_log_of_junk_is_unreadable_until_a_line_can_be_parsed(site: Site) -> None:
    for lines in (["ann\n", "ann\n", line(500)], []):
        with pytest.raises(UnreadableSource) as raised:
            site.count(*lines)
        assert str(raised.value) == UNPARSED
    counts = site.count(line())
    assert counts == {CART: Requests(ok=1)}
    assert counts.earlier == {block_of(NOW): {CART: Requests(server_error=1)}}


def test_stray_junk_is_skipped_but_adds_up_in_a_quiet_log(site: Site) -> None:
    assert site.count(line(), "junk\n", line()) == {CART: Requests(ok=2)}
    assert site.count("junk\n") == site.count("junk\n") == {}
    with pytest.raises(UnreadableSource):
        site.count("junk\n")


def test_a_file_that_comes_later_is_read_from_its_start(site: Site) -> None:
    site.path.unlink()
    site.restart("")
    with pytest.raises(UnreadableSource):
        site.log.count(Span(0, 10, NOW))
    assert site.count(line()) == {CART: Requests(ok=1)}


@pytest.mark.parametrize("name", ["fifo", "directory", "stdout", "loop"])
def test_what_is_no_file_is_refused(tmp_path: Path, name: str) -> None:
    os.mkfifo(tmp_path / "fifo")
    (tmp_path / "directory").mkdir()
    (tmp_path / "stdout").symlink_to("/dev/stdout")
    (tmp_path / "loop").symlink_to("loop")
    with closing(AccessLog(tmp_path / name)) as log:
        log.follow()
        with pytest.raises(UnreadableSource):
            log.count(Span(0, 10, NOW))
        with pytest.raises(UnreadableSource):
            log.trial()


def test_a_forbidden_file_names_the_group_and_is_later_read_from_its_end(site: Site) -> None:
    def forbid(path: Path) -> None:
        raise OSError(errno.EACCES, "denied")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(files, "LogFile", forbid)  # permissions do not stop root
        site.restart("")
        with pytest.raises(UnreadableSource, match="adm"):
            site.count(line(500))
    site.log.follow()
    assert site.count(line()) == {CART: Requests(ok=1)}


def test_a_trial_describes_the_last_lines_and_changes_nothing(site: Site) -> None:
    assert site.log.trial() == "it is empty so far"
    site.write(line(request="GET /old"), line() * 199, line(request="GET /users/7"), "half")
    assert site.log.trial() == (
        "its last 200 lines are in the combined format, with 2 routes,"
        " and without request times, so a client that has given up (499) counts as an error"
    )
    assert together(site.count().values()).total == 201
    site.write("junk\n" * 101)
    with pytest.raises(UnreadableSource):
        site.log.trial()


@pytest.mark.parametrize("form", benchmark.FORMATS)
def test_the_benchmark_counts_every_line(form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(benchmark, "LINES_PER_S", 100)
    assert benchmark.of_format(form, 2)["counted"] == 200
