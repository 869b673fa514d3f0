"""No message or record changes without an entry in the table of formats."""

from __future__ import annotations

import re

import msgspec
import pytest

from cluster.core.formats import NEWEST, OLDEST
from cluster.node.calls import INTRODUCED
from cluster.node.replicas import payload
from cluster.sim.releases.describe import as_text, describe, fingerprint, path_of
from cluster.sim.releases.pins import RELEASES, pin_of
from tests.helpers.places import DOCS

RELEASED = {1: "564afdc8", 2: "6586e4eb", 3: "4ef4232a", 4: "0f725840", 5: "a7be1c50", 6: "cbd5f122", 7: "04a0105a"}


@pytest.mark.long
def test_the_code_decodes_what_the_newest_pin_says() -> None:
    todo = "raise formats.NEWEST, then " if NEWEST in RELEASES.values() else ""
    assert as_text(describe()).splitlines() == path_of(NEWEST).read_text().splitlines(), todo + "make pin-format"


@pytest.mark.long
def test_one_more_record_or_field_would_be_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    before = describe()
    longer = tuple[int, int, bytes, float]
    monkeypatch.setattr(payload, "decode_more", msgspec.msgpack.Decoder(longer).decode, raising=False)
    assert describe() != before
    assert pin_of(OLDEST).fits([0, 1, []], {"is": "payload.Payload"})
    assert not pin_of(OLDEST).fits([0, 1, [], 0], {"is": "payload.Payload"})


def test_the_table_has_every_format_with_its_release_and_its_pin() -> None:
    rows = re.findall(
        r"^\| (\d+) \| (.+?) \| .+ \| `(\w+)` \|$", (DOCS / "database/reference/releases.md").read_text(), re.MULTILINE
    )
    commits = {format: commit for commit, format in RELEASES.items()}
    assert rows == [(str(n), commits.get(n, "this one"), fingerprint(n)) for n in range(OLDEST, NEWEST + 1)]


def test_the_pins_of_releases_never_change() -> None:
    assert {format: fingerprint(format) for format in RELEASES.values()} == RELEASED


def test_each_call_is_declared_with_the_first_format_whose_pin_has_it():
    first = {call.split()[1]: format for format in range(NEWEST, 0, -1) for call in pin_of(format).calls}
    assert first.items() <= INTRODUCED.items()
