"""The archived log of a group: segments cut at fixed positions, the manifest of each, and their chain. Pure.

[P22 §5]: the log is archived from all three replicas; each archived file has a manifest with table, partition, start
and end markers; before it is uploaded it is made sure that it belongs there, that its checksums hold and that no
position is missing; an agent that finds the file there already compares it with its own log.

*Positions.* Where a segment ends follows from its first position and its contents alone (:class:`Cutter`): so every
replica cuts the same segments, byte for byte, whoever uploads, and an upload that is repeated changes nothing. A scrub
barrier always ends one, so that a reference can be rebuilt to exactly that position.

*Chain.* A manifest's ``chain`` sums up the contents of its segment and the chain before it. Ballots are recorded but
not summed: they say who led, not what was decided. So where two replicas upload one segment at once, and their logs
name other ballots, either's bytes are sound beside either's manifest (:func:`read_segment`).

*Images.* Where the log that would come next is held by no replica any more (the archive was away for longer than the
stated limit), the chain starts anew with an image of the group's rows at one position. Its manifest names the hole and
follows what is archived before that. A replica that has the log after all may upload some of it while the image is
being made: such segments lie in the hole, beside the chain, and the image stands.

A segment's file is :data:`MAGIC` and a frame for each entry: its length and CRC-32, slot, ballot, kind, payload.
"""

from __future__ import annotations

import hashlib
import json
import re
import zlib
from collections.abc import Iterable, Sequence
from struct import Struct
from struct import error as StructError
from typing import Any, NamedTuple

from cluster.core.paxos.ballot import Ballot
from cluster.core.paxos.messages import CONFIG, DATA, NOOP, Entry

SEGMENT_BYTES = 1024 * 1024
SEGMENT_SLOTS = 8192
"""A segment ends with the entry that brings it to this many bytes or entries."""

IMAGE_PART_BYTES = 4 * 1024 * 1024
SLOT_DIGITS = 20
MAGIC = b"BSA1\n"
FRAME = Struct("<II")
ENTRY = Struct("<QQQB")
ROW = Struct("<II")
CONTENT = Struct("<QBI")
LOG, IMAGE = "log", "image"
SNAPSHOT = "snapshot"
"""The suffix of a snapshot's manifest, which lies beside the chain: an image without a hole, made from the log."""


class Damaged(Exception):
    """Raised when data read from the archive is corrupt or incomplete."""


class ChainOwner(NamedTuple):
    """The group that an archived log belongs to. ``start`` and ``end`` bound its keys; an empty ``end`` is open."""

    cluster: str
    table: str
    group: str
    start: bytes
    end: bytes

    @property
    def prefix(self) -> str:
        """The path prefix of all archive objects of this replication group."""
        return f"{safe(self.cluster)}/{safe(self.table)}/{safe(self.group)}"

    def holds(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)


class ManifestPart(NamedTuple):
    """An archive object listed in a manifest: its name suffix, size and SHA-256."""

    suffix: str
    bytes: int
    sha256: str


class Manifest(NamedTuple):
    """Metadata of an archived log segment or image. ``first`` and ``last`` are inclusive, and equal for an image."""

    kind: str
    table: str
    group: str
    start: str
    end: str
    first: int
    last: int
    entries: int
    """Entries of a segment, rows of an image."""
    content: str
    """SHA-256 over the contents, in hex: what replicas must agree on."""
    chain: str
    """SHA-256 over ``chain`` of the manifest before, ``first``, ``last`` and ``content``."""
    begun_ms: int
    ended_ms: int
    """The first and last wall-clock milliseconds that entries carry; 0 where none does."""
    parts: tuple[ManifestPart, ...]
    hole: tuple[int, int] | None = None
    """Of an image: the positions whose log was never archived, both included."""

    @property
    def is_snapshot(self) -> bool:
        """Whether this is a snapshot: it replaces the archived log up to its slot and has the same chain hash."""
        return self.kind == IMAGE and self.hole is None

    @property
    def identity(self) -> tuple[Any, ...]:
        """What two uploads of the same segment agree on, whatever ballots they recorded."""
        return self[:12]


class Tip(NamedTuple):
    """The end of an archived log and its chain hash: the next segment begins after slot ``last``."""

    last: int
    chain: str


ORIGIN = Tip(0, "")
"""Slot 0 is the group's first configuration, the same for all by construction; the log begins at 1."""


def safe(name: str) -> str:
    """Escape a name for use as one component of an archive object's path."""
    return name.replace("/", "~") or "-"


def of_generation(name: str, generation: int) -> str:
    """A group's name in a generation of the cluster, given that in an earlier one: no two of them share a chain.
    A group that is restored inherits nothing, so it loses the underscore that marks the child of a split."""
    stem = re.sub(r"^g\d+-", "", name).replace("_", "-")
    return stem if generation == 1 else f"g{generation}-{stem}"


def generation_of(name: str) -> int:
    """The generation of the cluster that a group's name marks: the inverse of :func:`of_generation`."""
    marked = re.match(r"g(\d+)-", name)
    return int(marked[1]) if marked else 1


def object_name(place: ChainOwner, first: int, suffix: str) -> str:
    """The path of an archive object, such as ``cluster/table/group/00000000000000000042.log``."""
    return f"{place.prefix}/{first:0{SLOT_DIGITS}}.{suffix}"


def manifest_name(place: ChainOwner, first: int) -> str:
    return object_name(place, first, "manifest")


def from_snapshot(names: Sequence[str], slot: int) -> list[str]:
    """Select the manifests for a rebuild at ``slot``: the last snapshot's up to that slot, and all after it."""
    snapshot = sorted(name for name in names if name.endswith(f".{SNAPSHOT}") and first_of(name) <= slot)[-1:]
    covered = first_of(snapshot[0]) if snapshot else -1
    return snapshot + [name for name in names if name.endswith(".manifest") and first_of(name) > covered]


def first_of(name: str) -> int:
    """Parse the first log slot from an archive object's name. Raises ValueError for a name of another form."""
    return int(name.rsplit("/", 1)[-1].partition(".")[0])


# --- cutting ----------------------------------------------------------------------------------------------------------


class Cutter:
    """Finds where the segment that begins at ``first`` ends. Feed it the entries from there on, in order.

    It also ends with an entry that was written ``span_ms`` later than its first, by the leaders' wall clocks, which the
    entries carry."""

    __slots__ = ("begun_ms", "bytes", "first", "next", "span_ms")

    def __init__(self, first: int, span_ms: int) -> None:
        self.first = self.next = first
        self.span_ms = span_ms
        self.bytes = 0
        self.begun_ms = 0

    def ends(self, entry: Entry, wall_ms: int, barrier: bool) -> bool:
        """Whether the segment ends with this entry. ``wall_ms`` is 0 for an entry that carries no time."""
        if entry.slot != self.next:
            raise ValueError(f"slot {entry.slot} where {self.next} was to come")
        self.next += 1
        self.bytes += len(entry.payload) + ENTRY.size + FRAME.size
        self.begun_ms = self.begun_ms or wall_ms
        return (
            barrier
            or self.bytes >= SEGMENT_BYTES
            or self.next - self.first >= SEGMENT_SLOTS
            or bool(wall_ms and wall_ms - self.begun_ms >= self.span_ms)
        )


# --- segments ---------------------------------------------------------------------------------------------------------


def encode(entries: Iterable[Entry]) -> bytes:
    """Serialize log entries as an archive segment."""
    parts = [MAGIC]
    for slot, ballot, kind, payload in entries:
        body = ENTRY.pack(slot, ballot.round, ballot.replica, kind) + payload
        parts += (FRAME.pack(len(body), zlib.crc32(body)), body)
    return b"".join(parts)


def decode(data: bytes) -> list[Entry]:
    """Parse an archive segment into log entries. Raises :class:`Damaged` with the location of the damage."""
    if not data.startswith(MAGIC):
        raise Damaged("it does not begin as an archived segment does")
    entries: list[Entry] = []
    at = len(MAGIC)
    while at < len(data):
        try:
            size, check = FRAME.unpack_from(data, at)
            body = data[at + FRAME.size : at + FRAME.size + size]
            slot, number, replica, kind = ENTRY.unpack_from(body)
        except StructError:
            raise Damaged(f"it ends in the middle of an entry at byte {at}") from None
        if len(body) != size or zlib.crc32(body) != check or kind not in (NOOP, DATA, CONFIG):
            raise Damaged(f"the entry at byte {at} (after slot {entries[-1].slot if entries else '-'}) is damaged")
        entries.append(Entry(slot, Ballot(number, replica), kind, body[ENTRY.size :]))
        at += FRAME.size + size
    return entries


def sha256_of(data: bytes) -> str:
    """The checksum of an object, in hex."""
    return hashlib.sha256(data).hexdigest()


def content_of(entries: Iterable[Entry]) -> str:
    """The SHA-256 of a sequence of log entries, excluding their ballots."""
    state = hashlib.sha256()
    for slot, _, kind, payload in entries:
        state.update(CONTENT.pack(slot, kind, len(payload)))
        state.update(payload)
    return state.hexdigest()


def link(before: str, first: int, last: int, content: str) -> str:
    """Compute the archive's next chain hash from the previous one and a segment's slots and content hash."""
    return sha256_of(f"{before}\n{first}\n{last}\n{content}".encode())


def log_manifest(
    place: ChainOwner, tip: Tip, first: int, last: int, content: str, begun_ms: int, ended_ms: int
) -> Manifest:
    """Build a log segment's manifest without its object list: enough to compare :attr:`Manifest.identity`."""
    return Manifest(
        LOG, place.table, place.group, place.start.hex(), place.end.hex(), first, last, last - first + 1,
        content, link(tip.chain, first, last, content), begun_ms, ended_ms, (),
    )  # fmt: skip


def seal(place: ChainOwner, tip: Tip, entries: Sequence[Entry], begun_ms: int, ended_ms: int) -> tuple[Manifest, bytes]:
    """The manifest and the bytes of the segment that follows ``tip``."""
    data = encode(entries)
    manifest = log_manifest(place, tip, entries[0].slot, entries[-1].slot, content_of(entries), begun_ms, ended_ms)
    return manifest._replace(entries=len(entries), parts=(ManifestPart("log", len(data), sha256_of(data)),)), data


def read_segment(manifest: Manifest, data: bytes) -> list[Entry]:
    """Decode an archived segment's log entries. Raises :class:`Damaged` unless they match the manifest's checksum."""
    if len(manifest.parts) != 1:
        raise Damaged("its manifest is none of a segment")
    entries = decode(data)
    # Other bytes with the same contents: another replica's upload, whose log names other ballots.
    if sha256_of(data) != manifest.parts[0].sha256 and content_of(entries) != manifest.content:
        raise Damaged(f"its {len(data)} bytes are not those that its manifest sums up")
    return entries


def check_segment(place: ChainOwner, tip: Tip, manifest: Manifest, data: bytes) -> list[str]:
    """Verify an archived segment's owner, checksums and continuity; return the problems found, if any.

    Whose keys its entries write is for who can read payloads; see :meth:`ChainOwner.holds`.
    """
    wrong = check_manifest(place, tip, manifest)
    try:
        entries = read_segment(manifest, data)
    except Damaged as error:
        return [*wrong, str(error)]
    wrong += check_positions(manifest, entries)
    if content_of(entries) != manifest.content:
        wrong.append("its contents are not those that its manifest sums up")
    return wrong


def check_positions(manifest: Manifest, entries: Sequence[Entry]) -> list[str]:
    """Verify that log entries cover the manifest's slots, each once and in order; return the problems found."""
    slots = [entry.slot for entry in entries]
    if slots == list(range(manifest.first, manifest.last + 1)) and manifest.entries == len(slots):
        return []
    return [f"its entries are not those of slots {manifest.first} to {manifest.last}, each once"]


def check_manifest(place: ChainOwner, tip: Tip, manifest: Manifest) -> list[str]:
    """Verify that a manifest belongs to this group's archive and follows ``tip``; return the problems found."""
    wrong = []
    if (manifest.table, manifest.group) != (place.table, place.group):
        wrong.append(f"it is of {manifest.table}/{manifest.group}, not of {place.table}/{place.group}")
    if (manifest.start, manifest.end) != (place.start.hex(), place.end.hex()):
        wrong.append("it is of another range of keys")
    if manifest.kind == LOG and manifest.first != tip.last + 1:
        wrong.append(f"it begins at slot {manifest.first}, but the archive ends at {tip.last}: a hole")
    if manifest.last < manifest.first:
        wrong.append(f"it ends at slot {manifest.last}, before it begins at {manifest.first}")
    if not manifest.is_snapshot and manifest.chain != link(tip.chain, manifest.first, manifest.last, manifest.content):
        wrong.append("it does not follow the segment before it: another history")
    return wrong


# --- images -----------------------------------------------------------------------------------------------------------


def encode_rows(rows: Iterable[tuple[bytes, bytes]]) -> bytes:
    """Serialize key-value rows as one part of an archived image (a full copy of a group's rows)."""
    return b"".join([piece for key, value in rows for piece in (ROW.pack(len(key), len(value)), key, value)])


def decode_rows(data: bytes) -> list[tuple[bytes, bytes]]:
    """Inverse of :func:`encode_rows`. Raises :class:`Damaged`."""
    rows = []
    at = 0
    while at < len(data):
        try:
            key_bytes, value_bytes = ROW.unpack_from(data, at)
        except StructError:
            raise Damaged(f"the image ends in the middle of a row at byte {at}") from None
        at += ROW.size
        end = at + key_bytes + value_bytes
        if end > len(data):
            raise Damaged(f"the image ends in the middle of a row at byte {at}")
        rows.append((data[at : at + key_bytes], data[at + key_bytes : end]))
        at = end
    return rows


def image_manifest(
    place: ChainOwner, tip: Tip, slot: int, rows: int, parts: Sequence[ManifestPart], wall_ms: int = 0
) -> Manifest:
    """Build the manifest of an image (a copy of all rows) at ``slot``, which resumes an archived log after a gap that
    follows ``tip``. ``wall_ms`` is its creation time, which the first release did not record."""
    content = sha256_of("\n".join(part.sha256 for part in parts).encode())
    return Manifest(
        IMAGE, place.table, place.group, place.start.hex(), place.end.hex(), slot, slot, rows,
        content, link(tip.chain, slot, slot, content), wall_ms, wall_ms, tuple(parts), (tip.last + 1, slot),
    )  # fmt: skip


def image_part(number: int, data: bytes) -> ManifestPart:
    return ManifestPart(f"image-{number}", len(data), sha256_of(data))


# --- manifests --------------------------------------------------------------------------------------------------------


def encode_manifest(manifest: Manifest) -> bytes:
    """Serialize a manifest as deterministic, human-readable JSON that includes its own checksum."""
    fields: dict[str, Any] = manifest._asdict() | {"schema": 1, "parts": [part._asdict() for part in manifest.parts]}
    fields["check"] = _check_of(fields)
    return json.dumps(fields, indent=1, sort_keys=True).encode() + b"\n"


def decode_manifest(data: bytes) -> Manifest:
    """Parse an archive manifest. Raises :class:`Damaged` for anything that :func:`encode_manifest` did not write."""
    try:
        fields = json.loads(data)
        if fields.pop("check") != _check_of(fields) or fields.pop("schema") != 1:
            raise Damaged("the manifest's checksum does not hold")
        parts = tuple(ManifestPart(**part) for part in fields.pop("parts"))
        hole = fields.pop("hole")
        return Manifest(**fields, parts=parts, hole=tuple(hole) if hole else None)
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise Damaged(f"the manifest cannot be read: {error!r}") from None


def is_other(held: bytes, manifest: Manifest) -> bool:
    """Whether stored bytes are a valid manifest that conflicts with ``manifest``."""
    try:
        return decode_manifest(held).identity != manifest.identity
    except Damaged:
        return False


def _check_of(fields: dict[str, Any]) -> str:
    text = json.dumps({name: value for name, value in fields.items() if name != "check"}, sort_keys=True)
    return sha256_of(text.encode())


def tip_after(manifest: Manifest) -> Tip:
    return Tip(manifest.last, manifest.chain)


class ManifestChain(NamedTuple):
    """A plan for rebuilding a group from the archive: the base image, the segments to apply, and any problems."""

    base: Manifest | None
    """The newest image at or before the position asked for; None: from the beginning."""
    segments: tuple[Manifest, ...]
    """What follows it, up to the position."""
    tip: Tip
    problems: tuple[str, ...]
    """Each a sentence with its positions. Holes before ``base`` that an image bridges are in ``bridged``."""
    bridged: tuple[tuple[int, int], ...]


def plan_rebuild(place: ChainOwner, manifests: Sequence[Manifest], slot: int) -> ManifestChain:
    """Plan the rebuild of a group's rows at ``slot`` from all of its archive manifests, given in any order.

    Overlaps, holes, wrong successors and a chain that ends before ``slot`` are problems; so is a ``slot`` that is no
    end of a segment, since the rows at it could not be told.
    """
    ordered = sorted(manifests, key=lambda manifest: (manifest.first, manifest.last))
    tip, problems = ORIGIN, []
    tips = {ORIGIN.last: ORIGIN}
    base: Manifest | None = None
    segments: list[Manifest] = []
    bridged: list[tuple[int, int]] = []
    for manifest in ordered:
        if manifest.first > slot:
            break
        before = tips.get(manifest.hole[0] - 1, tip) if manifest.hole is not None else tip
        wrong = [f"segment {manifest.first}: {what}" for what in check_manifest(place, before, manifest)]
        if manifest.kind == IMAGE:
            # What is wrong before it is lost to history, not to the rows: the image stands for all of it.
            bridged += [manifest.hole] if manifest.hole is not None else []
            base, segments, problems = manifest, [], wrong
        else:
            segments.append(manifest)
            problems += wrong
        tip = tips[manifest.last] = tip_after(manifest)
    if tip.last != slot:
        problems.append(f"the archive's segments end at slot {tip.last}, not at {slot}")
    return ManifestChain(base, tuple(segments), tip, tuple(problems), tuple(bridged))


def differing(ours: Sequence[Entry], theirs: Sequence[Entry]) -> int | None:
    """The first slot at which two copies of a segment say different things, ballots apart; None where none does."""
    for mine, other in zip(ours, theirs, strict=False):
        if (mine.slot, mine.kind, mine.payload) != (other.slot, other.kind, other.payload):
            return min(mine.slot, other.slot)
    if len(ours) != len(theirs):
        longer = ours if len(ours) > len(theirs) else theirs
        return longer[min(len(ours), len(theirs))].slot
    return None
