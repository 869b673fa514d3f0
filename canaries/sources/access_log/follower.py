"""Follows a log through rotations, truncations and restarts, and yields each line once.

Every look does the same, whatever has happened. An open file that no longer holds what was read from it is *lost*, as
are all files after a restart, and its content is sought among the files beside the log. A rotated file there that has
changed since the last look, and whose first line is new to us, came and went unseen, and is read from its start.

Lines that were not seen to be appended are of unknown age, and may be gigabytes. The follower skips them, so that the
present comes first, and remembers them as a *gap*, which is read when there is time.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

from canaries.model.counts import UnreadableSource
from canaries.sources.access_log.files import TOO_LONG, LogFile, Mark, MissingLog, identify, open_log, refusal

LINGER_S: Final = 300.0
"""How long a rotated file stays open without a new line, since a server writes to it until it is told to reopen."""
LINGERING_MAX: Final = 3
FINISHED_MAX: Final = 8
"""Files that are remembered when they are closed, since packing one may make it look new."""
NEIGHBOURS_MAX: Final = 100
AWAY_S: Final = 60.0
BEHIND_BYTES: Final = 64 << 20
"""After so long without a look, or with so much unread, the next lines are no longer those of the present."""
GAPS_MAX: Final = 100


class Gap(NamedTuple):
    """Lines that were skipped: from a mark to an offset, or to the end of a packed file."""

    mark: Mark
    until: int | None


class Bookmark(NamedTuple):
    """Where a follower is. ``since_ns`` is a time before which no file that is yet to be found was last changed."""

    since_ns: int
    reading: list[Mark]
    finished: list[Mark]
    gaps: Sequence[Gap] = ()


class Follower:
    """Reads the log at ``path`` from a :class:`Bookmark`, or from its present end."""

    def __init__(self, path: Path, place: Bookmark | None = None) -> None:
        self._path = path
        self._rotated_name = _rotated_names_of(path)
        self._live: LogFile | None = None
        self._files: list[LogFile] = []
        """All open files, the oldest first."""
        self._since_ns = place.since_ns if place else 0
        self._lost = list(place.reading) if place else []
        self._finished = list(place.finished) if place else []
        self._gaps = list(place.gaps) if place else []
        self._in_gap: LogFile | None = None
        """The file of the first gap."""
        self._looked_s = time.monotonic()
        self._has_started = place is not None
        self.problem = ""
        """Why the log's present file could not be read at the last look."""
        if place is None:
            self._look()

    @property
    def place(self) -> Bookmark:
        """The place after the lines that were yielded so far."""
        # A file of which nothing was read has no content to be recognized by, so it must be found anew.
        unread_ns = [file.opened_as.st_mtime_ns for file in self._rotated() if not file.mark.offset]
        marks = [file.mark for file in self._files if file.mark.offset]
        return Bookmark(min([self._since_ns, *unread_ns]), self._lost + marks, list(self._finished), list(self._gaps))

    @property
    def has_backlog(self) -> bool:
        return bool(self._gaps)

    def chunks(self) -> Iterator[bytes]:
        """Yield the new lines in chunks, each of which took a short time and may be empty. The caller may stop."""
        followed = list(self._files) if time.monotonic() - self._looked_s < AWAY_S else []
        self._look()
        self._looked_s = time.monotonic()
        for file in list(self._files):
            with suppress(OSError):  # reading will say what is wrong
                if file not in followed or file.unread_bytes > BEHIND_BYTES:
                    self._skip(file)
        for file in self._files:
            file.is_drained = False
            try:
                while not file.is_drained:
                    yield file.read()
            except OSError as error:
                self.problem = str(refusal(self._path, error))
                file.is_drained = True
        self._close_finished()

    def backlog(self) -> Iterator[bytes]:
        """Yield the lines of the gaps in the same way."""
        while self._gaps:
            gap, chunk = self._gaps[0], b""
            file = self._in_gap = self._in_gap or self._holder_of(gap.mark)
            is_over = file is None
            try:
                if file is not None and not _has(file, gap.mark):  # truncated: there may be a copy
                    self._leave_gap()
                elif file is not None:
                    chunk = file.read(gap.until)
                    self._gaps[0] = gap._replace(mark=file.mark)
                    is_over = file.is_drained or file.mark.offset == gap.until
            except OSError:
                is_over = True
            if is_over:
                self._leave_gap()
                del self._gaps[0]
            yield chunk

    def last_lines(self) -> bytes:
        """The whole lines at the end of the log. Raises :class:`UnreadableSource`."""
        try:
            with closing(open_log(self._path)) as file:
                start, data = file.end()
        except OSError as error:
            raise refusal(self._path, error) from None
        if start and b"\n" not in data:
            return TOO_LONG
        first = data.find(b"\n") + 1 if start and data[0] else 0
        return data[first : data.rfind(b"\n") + 1]

    def close(self) -> None:
        self._leave_gap()
        for file in self._files:
            file.close()
        self._files, self._live = [], None

    def _skip(self, file: LogFile) -> None:
        if len(self._gaps) >= GAPS_MAX:
            return
        mark = file.mark._replace(head=file.head())
        if file.is_packed:
            self._gaps.append(Gap(mark, None))
            self._finish(mark)
            self._files.remove(file)
            file.close()
        elif file.skip_lines():
            self._gaps.append(Gap(mark, file.mark.offset))

    def _holder_of(self, mark: Mark) -> LogFile | None:
        """The file in which a mark was made, opened at that mark, under whichever name it has by now."""
        paths = [path for path, _ in self._beside({mark.inode})]
        holders = []
        for path in (self._path, *paths[-NEIGHBOURS_MAX:]):
            with suppress(OSError), closing(LogFile(path)) as file:
                if _has(file, mark):
                    holders.append((file.is_packed, file.mark.inode != mark.inode, path))
        for *_, path in sorted(holders):
            with suppress(OSError):
                file = LogFile(path)
                file.go_to(mark)
                return file
        return None

    def _leave_gap(self) -> None:
        if self._in_gap is not None:
            self._in_gap.close()
        self._in_gap = None

    def _rotated(self) -> list[LogFile]:
        return [file for file in self._files if file is not self._live]

    def _look(self) -> None:
        self.problem = ""
        try:
            if not self._has_started:
                self._start()
            self._notice_truncations()
            changed_ns = self._open_live()
            self._search()
        except UnreadableSource as error:
            self.problem = str(error)
        except OSError as error:
            self.problem = str(refusal(self._path, error))
        else:
            self._since_ns = min(max(self._since_ns, changed_ns), time.time_ns())

    def _start(self) -> None:
        """Pass over all that is there now. A log that may not be read yet starts when it may."""
        with suppress(MissingLog):
            self._live = open_log(self._path)
            self._files = [self._live]
            self._live.go_to_end()
        self._since_ns = time.time_ns() - 10**9  # the times of files lag behind the clock
        for path, _ in self._neighbours()[-FINISHED_MAX:]:
            with suppress(OSError):
                file = LogFile(path)
                self._finished.append(Mark(0, file.head(), 0, ""))
                file.close()
        self._has_started = True

    def _notice_truncations(self) -> None:
        for file in list(self._files):
            if not file.is_packed and not file.holds(file.mark):
                self._lost.append(file.mark)
                self._files.remove(file)
                file.close()

    def _open_live(self) -> int:
        """Have the file open that the path now leads to. Returns when it was last changed, or 0 if there is none."""
        self._live = None
        try:
            status = identify(self._path)
            self._live = self._open_file(status) or self._open_anew()
        except UnreadableSource as error:
            self.problem = str(error)
            return 0
        return status.st_mtime_ns

    def _open_file(self, status: os.stat_result) -> LogFile | None:
        return next((file for file in self._files if os.path.samestat(file.opened_as, status)), None)

    def _open_anew(self) -> LogFile:
        file = open_log(self._path)
        self._files.append(file)
        # A link may lead back to a file that we have read before.
        for mark in self._finished:
            if mark.inode == file.mark.inode and mark.offset > file.mark.offset and file.holds(mark):
                file.go_to(mark)
        return file

    def _search(self) -> None:
        """Find the lost files, and the rotated ones that we have never seen."""
        candidates: dict[LogFile, bool] = {}
        try:
            for path, status in self._neighbours():
                may_be_unseen = status.st_mtime_ns >= self._since_ns and bool(self._rotated_name.fullmatch(path.name))
                if may_be_unseen or self._lost:
                    with suppress(OSError):  # it is being rotated, or is not for us to read
                        candidates[LogFile(path)] = may_be_unseen
            self._find_lost(list(candidates))
            self._add_unseen([file for file, may_be_unseen in candidates.items() if may_be_unseen])
        finally:
            for file in candidates.keys() - self._files:
                file.close()
        self._files.sort(key=lambda file: (file is self._live, file.opened_as.st_mtime_ns))

    def _find_lost(self, candidates: list[LogFile]) -> None:
        if self._live:
            candidates = [self._live, *candidates]
        for mark in list(self._lost):
            holders = [file for file in candidates if not file.mark.offset and file.holds(mark)]
            if holders:
                best = min(holders, key=lambda file: (file.is_packed, file.mark.inode != mark.inode))
                best.go_to(mark)
                if best is not self._live:
                    self._files.append(best)
                self._lost.remove(mark)
            elif self._live:  # without it, the whole directory may be away for now
                self._finish(mark)
                self._lost.remove(mark)

    def _add_unseen(self, candidates: list[LogFile]) -> None:
        if not candidates:
            return
        known = {"", *(mark.head for mark in self._lost + self._finished), *(file.head() for file in self._files)}
        # While a file is being packed it is there twice, and only the plain one is whole.
        for file in sorted(candidates, key=lambda file: file.is_packed):
            head = file.head()
            if head not in known and file not in self._files:
                known.add(head)
                self._files.append(file)

    def _neighbours(self) -> list[tuple[Path, os.stat_result]]:
        """The files beside the log that may once have been it and are not open, the oldest first."""
        beside = self._beside({mark.inode for mark in self._lost})
        return [(path, status) for path, status in beside if not self._open_file(status)][-NEIGHBOURS_MAX:]

    def _beside(self, inodes: Collection[int]) -> list[tuple[Path, os.stat_result]]:
        target = Path(os.path.realpath(self._path))
        stems = (self._path.stem, target.stem)
        neighbours = []
        for directory in {Path(os.path.realpath(self._path.parent)), target.parent}:
            with suppress(OSError), os.scandir(directory) as entries:
                for entry in entries:
                    is_related = entry.name.startswith(stems) or entry.inode() in inodes
                    with suppress(OSError):
                        if is_related and entry.is_file(follow_symlinks=False):
                            neighbours.append((Path(entry.path), entry.stat()))
        neighbours.sort(key=lambda neighbour: neighbour[1].st_mtime_ns)
        return neighbours

    def _close_finished(self) -> None:
        """Close the rotated files that no longer grow. All have just been read to their end."""
        has_moved_on = self._live is not None and self._live.mark.offset > 0
        rotated = sorted(self._rotated(), key=lambda file: file.read_s)
        for file in rotated:
            is_quiet = has_moved_on and time.monotonic() - file.read_s >= LINGER_S
            if file.is_packed or is_quiet or file in rotated[:-LINGERING_MAX]:
                self._finish(file.mark)
                self._files.remove(file)
                file.close()

    def _finish(self, mark: Mark) -> None:
        if mark.head:
            self._finished = [*self._finished, mark][-FINISHED_MAX:]


def _has(file: LogFile, mark: Mark) -> bool:
    """A mark at the start of a file has only the first line to go by."""
    return file.holds(mark) and bool(mark.offset or file.first_line() == mark.head)


def _rotated_names_of(path: Path) -> re.Pattern[str]:
    """The names that rotation gives: access.log.1, access.log-20270104.gz, access.1.log, access-2027-01-04T10.log.

    It must not match the log of another site, such as access-shop.log or access-8080.log.
    """
    patterns = []
    for name in (path, Path(os.path.realpath(path))):
        patterns.append(rf"{re.escape(name.name)}[.-]\d[\d._T-]*")
        patterns.append(rf"{re.escape(name.stem)}(\.\d\d?|[.-]\d{{4}}-?\d\d-?\d\d.*){re.escape(name.suffix)}")
    return re.compile(rf"({'|'.join(patterns)})(\.gz)?")
