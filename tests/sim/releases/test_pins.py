"""No message or record changes without an entry in the table of formats."""

from __future__ import annotations

import re

import msgspec
import pytest

from cluster.core.formats import FIRST, NEWEST, OLDEST
from cluster.node.replicas import payload
from cluster.sim.releases.describe import as_text, describe, fingerprint, path_of
from cluster.sim.releases.pins import RELEASES, pin_of
from tests.helpers.places import DOCS

RELEASED = {8: "3aa4e0b9"}
RETIRED = (
    '"autoadmin hb"',
    '"storage hb"',
    '"memds install"',
    '{"tuple": ["int", {"either": ["null", {"list": {"is": "routing.Table"}}]}]}',
)
"""In the pin of format 8, although only nodes of older formats sent them."""


@pytest.mark.long
def test_the_code_decodes_what_the_newest_pin_says() -> None:
    todo = "raise formats.NEWEST, then " if NEWEST in RELEASES.values() else ""
    pinned = [line for line in path_of(NEWEST).read_text().splitlines() if not line.lstrip().startswith(RETIRED)]
    assert as_text(describe()).splitlines() == pinned, todo + "make pin-format"


@pytest.mark.long
def test_one_more_record_or_field_would_be_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    before = describe()
    longer = tuple[int, int, bytes, float]
    monkeypatch.setattr(payload, "decode_more", msgspec.msgpack.Decoder(longer).decode, raising=False)
    assert describe() != before
    assert pin_of(OLDEST).fits(["group", 1], pin_of(OLDEST).calls["storage archive-lacks"])
    assert not pin_of(OLDEST).fits(["group", 1, 0], pin_of(OLDEST).calls["storage archive-lacks"])


def test_the_table_has_every_format_and_the_pins_of_those_at_which_clusters_run() -> None:
    page = (DOCS / "reference/stored-formats.md").read_text()
    rows = re.findall(r"^\| (\d+) \|.+\| (?:`(\w+)` )?\|$", page, re.MULTILINE)
    assert rows == [(str(n), fingerprint(n) if n >= OLDEST else "") for n in range(FIRST, NEWEST + 1)]


def test_the_pin_of_the_release_before_never_changes() -> None:
    assert list(RELEASES.values()) == [OLDEST]
    assert {format: fingerprint(format) for format in RELEASES.values()} == RELEASED
