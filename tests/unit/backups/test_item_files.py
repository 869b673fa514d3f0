"""Files of items as people and programs write them."""

from __future__ import annotations

import gzip
import io
import json

import pytest

from cluster.commands.backups.import_table import define
from cluster.wire.item_files.found import UnreadableFile
from cluster.wire.item_files.reading import ANY_JSON, CSV, ION, JSON, FileFormat, read_items

PLAIN = 'id,name\n1,"Müller, A"\n2,\n'
ITEMS = [{"id": {"N": "1"}, "name": {"S": "Müller, A"}}, {"id": {"N": "2"}}]


def read(data: bytes, name: str = CSV, **more: object) -> list[object]:
    found = read_items(io.BytesIO(data), FileFormat(name, **more), define("table", ["id:N"]))
    return [one.item or f"{one.where}: {one.problem}" for one in found]


@pytest.mark.parametrize(
    "data",
    [
        PLAIN.encode("utf-8-sig"),
        PLAIN.replace("\n", "\r").encode(),
        gzip.compress(PLAIN.encode(), mtime=0),
        "id\tname\r\n1\tMüller, A\r\n2\t\r\n".encode("utf-16"),
        "sep=;\nCustomers, all;;\n;;\n ID ;name;\n1;Müller, A;\n;;\n2.0;;".encode(),
        'id, name\n1, "Müller, A"\n\nid, name\n2,\n'.encode(),
    ],
)
def test_csv_however_it_was_saved(data: bytes) -> None:
    assert read(data) == ITEMS


def test_what_cannot_be_told_is_said() -> None:
    assert read("1|Müller, A\n2|".encode("cp1252"), encoding="cp1252", delimiter="|", header=["id", "name"]) == ITEMS


@pytest.mark.parametrize(
    ("data", "why"),
    [
        (PLAIN.encode("cp1252"), "--encoding"),
        (b"1,a\n", "no header names the key"),
        (b"id,a,a\n", "two columns"),
        (b'id,a\n1,"open\n2,b\n', "line 2"),
        (gzip.compress(PLAIN.encode(), mtime=0)[:-9], "cut short"),
        (b"PK\x03\x04", "workbook"),
    ],
)
def test_a_file_that_cannot_be_read_says_why(data: bytes, why: str) -> None:
    with pytest.raises(UnreadableFile, match=why):
        read(data)


def test_a_wrong_item_is_named_and_the_next_is_read() -> None:
    assert [str(one)[:7] for one in read(b'id,a\n"1,5",x\n2,x,y\n,x\n')] == ["line 2:", "line 3:", "line 4:"]
    lines = b'[1]\n{"Item":{"id":1}}\n{"Item":{"id":null}}\n{\n{"Item":{"id":{"N":"2"}}}'
    assert [one for one in read(lines, JSON) if not isinstance(one, str)] == ITEMS[1:]


def test_zstd_in_several_frames_and_cut_short() -> None:
    compress = pytest.importorskip("zstandard").compress
    data = compress(PLAIN.encode()[:9]) + compress(PLAIN.encode()[9:])
    assert read(data) == ITEMS
    with pytest.raises(UnreadableFile, match="cut short"):
        read(data[:-3])


def test_ion_as_dynamodb_writes_it() -> None:
    pytest.importorskip("amazon.ion")
    good, bad = read(b'$ion_1_0 {Item:{id:6d2,s:$dynamodb_SS::["a"]}}\n$ion_1_0 {Item:{id:1.,t:2020T}}', ION)
    assert good == {"id": {"N": "600"}, "s": {"SS": ["a"]}}
    assert bad == "value 2: DynamoDB has no type for Ion's timestamp"
    with pytest.raises(UnreadableFile, match="not Ion"):
        read(b"{Item:{id:", ION)


@pytest.mark.parametrize("indent", [None, 2])
@pytest.mark.parametrize(
    "values",
    [
        [{"Items": ITEMS, "Count": 2}],
        [{"Item": item} for item in ITEMS],
        [{"other": [], "table": [{"PutRequest": {"Item": item}} for item in ITEMS]}],
        [ITEMS],
        ITEMS,
        [[{"id": 1, "name": "Müller, A"}, {"id": 2.0}]],
    ],
)
def test_json_whatever_wrote_it(values: list[object], indent: int | None) -> None:
    assert read("\n".join(json.dumps(value, indent=indent) for value in values).encode(), ANY_JSON) == ITEMS


def test_a_key_that_could_head_a_row_of_totals_is_read_if_text_follows_it() -> None:
    (found,) = read_items(io.BytesIO(b"id,name\nsum,Sumner"), FileFormat(CSV), define("table", ["id"]))
    assert (found.problem, found.item["id"]) == ("", {"S": "sum"})


def test_a_bad_value_names_its_attribute() -> None:
    found = read(b'{"id": {"N": "1"}, "age": {"N": 5}}\n{"id": 1, "age": NaN}', ANY_JSON)
    assert [str(one)[:23] for one in found] == ["line 1: attribute 'age'", "line 2: attribute 'age'"]


@pytest.mark.parametrize(
    ("key", "row", "problem"),
    [
        ("id", "Total;9", "row of totals: delete it, or give the item as JSON"),
        ("id", "```", "Markdown"),
        ("id", "2", "1 of 2 cells: if the last ones are empty, end it with ';'"),
        ("id:N", "1.234;x", "write 1234, or 1.2340 if"),
        ("id:N", "1.23457E+15;x", "If it is exact, write 1.23457e15"),
        ("id:N", "1,23457E+015;x", "If it is exact, write 1.23457e015"),
        ("id", "1.23457E+15;x", "If it is exact, give the item as JSON"),
    ],
)
def test_a_row_that_may_be_misread_is_invalid(key: str, row: str, problem: str) -> None:
    good, odd = read_items(io.BytesIO(f"id;a\n1;x\n{row}".encode()), FileFormat(CSV), define("table", [key]))
    assert not good.problem
    assert problem in odd.problem
    assert not odd.item


def test_the_spellings_that_are_offered_are_read() -> None:
    found = read(b"id;a\n1.23457e015;\n1.2340;\n1;1.23457E+15")
    assert found == [
        {"id": {"N": "1234570000000000"}},
        {"id": {"N": "1.234"}},
        {"id": {"N": "1"}, "a": {"S": "1.23457E+15"}},
    ]


def test_cells_are_trimmed_on_both_sides_or_neither() -> None:
    assert read(b"id, a\n1, 2 ") + read(b"id,a\n1, 2 ") == [{"id": {"N": "1"}, "a": {"S": a}} for a in ("2", " 2 ")]
