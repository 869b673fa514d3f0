"""Finds the drills of a deck, keeps the results of their rehearsals, and draws one."""

from __future__ import annotations

import hashlib
import random
import secrets
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec
import yaml

from blackstart._shared.documents.source import read_text
from blackstart.errors import InputError
from reports.judges.comparing.figures import stored
from reports.judges.drill.marks import open_items
from reports.rundir import RunDir, RunDirError, Verdict
from reports.rundir.entries import read_entries

REHEARSALS = "rehearsals.json"
"""In a deck's directory."""


class Proof(msgspec.Struct, kw_only=True):
    """What a rehearsal has shown of one incident. None stands for what was not tried."""

    name: str
    hurts: bool | None = None
    undo_works: bool | None = None
    restart_cures: bool | None = None
    solution_works: bool | None = None
    problem: str = ""
    """Why it is unfit for a drill; empty if it is fit."""
    runs: list[str] = []


class Rehearsed(msgspec.Struct, frozen=True):
    """The proofs of a playbook's incidents, which hold as long as its file has this digest."""

    digest: str
    incidents: list[Proof]


class Rehearsals(msgspec.Struct):
    """The content of :data:`REHEARSALS`. The playbooks are given by their files' names."""

    schema: int = 1
    playbooks: dict[str, Rehearsed] = {}


def playbooks_in(directory: Path) -> list[Path]:
    """The YAML files that have a method, unlike target files and journeys. Raises :class:`InputError` if none has."""
    paths = sorted(path for path in directory.iterdir() if path.suffix.lower() in (".yaml", ".yml"))
    playbooks = [path for path in paths if _may_be_playbook(path)]
    if not playbooks:
        raise InputError(f"{directory} has no playbook", hint="'blackstart init' writes a deck of drills.")
    return playbooks


def _may_be_playbook(path: Path) -> bool:
    try:
        document = yaml.safe_load(read_text(path))
    except yaml.YAMLError:
        return "method:" in read_text(path)  # reading it as a playbook says what is wrong
    return isinstance(document, dict) and "method" in document


def _digest_of(playbook: Path) -> str:
    return hashlib.sha256(read_text(playbook).encode()).hexdigest()[:16]


def _read_rehearsals(directory: Path) -> Rehearsals:
    path = directory / REHEARSALS
    try:
        return msgspec.json.decode(path.read_bytes(), type=Rehearsals)
    except FileNotFoundError:
        return Rehearsals()
    except (OSError, msgspec.DecodeError) as error:
        raise InputError(f"{path} cannot be read: {error}", hint="Delete it, and rehearse the deck again.") from None


def keep_proofs(playbook: Path, proofs: list[Proof]) -> None:
    """Raises :class:`InputError`."""
    rehearsals, path = _read_rehearsals(playbook.parent), playbook.with_name(REHEARSALS)
    rehearsals.playbooks[playbook.name] = Rehearsed(_digest_of(playbook), proofs)
    try:
        path.write_bytes(msgspec.json.format(msgspec.json.encode(rehearsals)) + b"\n")
    except OSError as error:
        raise InputError(f"cannot write {path}: {error.strerror}") from None


class Deck(NamedTuple):
    """The playbooks of a directory, by the result of their rehearsals."""

    fit: list[Path]
    unrehearsed: list[Path]
    """With those that were edited since."""
    unfit: list[Path]

    @classmethod
    def of(cls, directory: Path) -> Deck:
        deck, rehearsals = cls([], [], []), _read_rehearsals(directory)
        for path in playbooks_in(directory):
            rehearsed = rehearsals.playbooks.get(path.name)
            if rehearsed is None or rehearsed.digest != _digest_of(path):
                deck.unrehearsed.append(path)
            elif any(proof.problem for proof in rehearsed.incidents):
                deck.unfit.append(path)
            else:
                deck.fit.append(path)
        return deck

    def draw(self, seed: int | None, played: Sequence[str]) -> tuple[Path, int]:
        """A playbook, and the seed that draws it. Without a ``seed``, it is among those that were ``played`` least."""
        playable = sorted([*self.fit, *self.unrehearsed])
        if not playable:
            raise InputError("every drill of the deck has failed its rehearsal", hint="Edit them, and rehearse again.")
        plays = Counter(played)
        fewest = min(plays[path.stem] for path in playable)
        while True:
            tried = secrets.randbits(31) if seed is None else seed
            path = random.Random(f"{tried}/deck").choice(playable)
            if seed is not None or plays[path.stem] == fewest:
                return path, tried


def earlier_drills(out: Path) -> Iterator[tuple[Path, Verdict]]:
    """The runs of the drills whose incidents have happened, the latest first."""
    for path, verdict in stored(out, newest_first=True):
        if isinstance(verdict, Verdict) and verdict.incident is not None and verdict.incident.harm_s is not None:
            yield path, verdict


def items_left_open(out: Path, targets: str) -> list[str]:
    """The open action items of the last drill with the same target file, which is empty for our database."""
    for path, _ in earlier_drills(out):
        try:
            extra = RunDir.open(path).read_plan().extra
        except RunDirError:
            continue
        if extra.get("targets", "") == targets:
            return open_items(extra["drill"].get("open_items", ()), read_entries(path))
    return []
