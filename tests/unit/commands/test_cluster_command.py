"""What `cluster status` tells of replication groups, and the snippet of `cluster up`."""

from __future__ import annotations

import code
import io
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from rich.console import Console

from chaos import cli
from cluster import runtime
from cluster.commands.cluster import up as cluster_up
from cluster.commands.cluster.reach import SNIPPET
from cluster.commands.cluster.status import (
    lack_of_sound_copies,
    partition_rows,
    range_of,
    show_status,
    who_leads,
)
from tests.helpers.in_process import endpoint as in_process


def node(name: str, *replicas: tuple[str, str, bool]) -> dict[str, Any]:
    told = [{"group": group, "table": table, "leader": leads} for group, table, leads in replicas]
    return {"name": name, "replicas": told}


def test_groups_are_told_with_their_table_and_their_leader() -> None:
    rows = [
        node("storage-a1", ("f0-000", "orders", True), ("0a-000", "users", False)),
        node("storage-b1", ("f0-000", "orders", False), ("0a-000", "users", False)),
        node("autoadmin-a", ("system", "system", True)),
    ]
    assert who_leads(rows).splitlines() == [
        "f0-000  of orders  led by storage-a1",
        "system  led by autoadmin-a",
        "0a-000  of users  [red]has no leader[/]",
    ]


def test_status_names_a_partition_without_a_sound_b_tree() -> None:
    first = {"replicas": [{"group": "lost", "damaged": "page 3"}, {"group": "mending", "damaged": "page 4"}]}
    second = {"replicas": [{"group": "lost", "damaged": "page 5"}, {"group": "mending", "damaged": ""}]}
    assert "a sound B-tree of lost. " in lack_of_sound_copies([first, second])
    assert lack_of_sound_copies([node("storage-a1", ("g", "orders", True))]) == ""


def test_no_name_of_a_table_is_taken_for_markup() -> None:
    assert "of \\[red]" in who_leads([node("storage-a1", ("g", "[red]", True))])


@pytest.mark.parametrize("width", [40, 60, 80, 120])
def test_names_of_nodes_are_never_cut(width: int) -> None:
    rows = [
        {"name": name, "role": "storage", "az": "a", "rack": "a1", "address": "198.18.200.111", "answers": True,
         "uptime_s": 123456.0, "rss_bytes": 1 << 30, "replicas": [{"group": "g"}], "leads": 1}
        for name in ("autoadmin-a", "storage-a1")
    ]  # fmt: skip
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={"a": "http://127.0.0.1:18000"})
    show_status(Console(file=out, width=width), made, rows)
    text = out.getvalue()
    assert "autoadmin-a" in text
    assert "storage-a1" in text
    assert "…" not in text
    assert ("198.18.200.111" in text) == (width > 60)


def test_the_snippet_can_be_pasted_again(capsys: pytest.CaptureFixture[str]) -> None:
    server = in_process.Server()
    keys = {"access_key": in_process.ACCESS_KEY, "secret_key": in_process.SECRET_KEY, "region": in_process.REGION}
    text = SNIPPET.format(url=server.url, **keys)
    try:
        for _ in range(2):
            prompt = code.InteractiveConsole()
            unfinished = [prompt.push(line) for line in text.splitlines()]
            assert not unfinished[-1]
            out, err = capsys.readouterr()
            assert "'pk': 'black'" in out, err
            assert "Error" not in err
    finally:
        server.stop()


def test_a_node_that_stands_aside_is_told_with_what_is_wrong_with_its_disk() -> None:
    row = {
        "name": "storage-a1", "role": "storage", "az": "a", "rack": "a1", "address": "198.18.0.9", "answers": True,
        "uptime_s": 1.0, "rss_bytes": 1, "replicas": [], "leads": 0, "disk_trouble": "read-only [file] system",
    }  # fmt: skip
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, [row])
    assert "storage-a1 is out of service until its disk works: read-only [file] system" in out.getvalue()
    assert "aside" in out.getvalue().splitlines()[1]


def test_status_names_a_failing_archive_and_a_table_that_is_being_restored() -> None:
    row = {
        "name": "storage-a1", "role": "storage", "az": "a", "rack": "a1", "address": "198.18.0.9", "answers": True,
        "uptime_s": 1.0, "rss_bytes": 1, "replicas": [{"group": "g"}], "leads": 0, "archive_trouble": "no [more] space",
        "archive_failing": ["g"],
    }  # fmt: skip
    table = {"name": "music", "status": "RESTORING", "partitions": [{"group": "g", "start": b"", "end": b""}]}
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, [row], partition_rows({"tables": [table]}))
    assert "storage-a1 cannot write to the archive: no [more] space\nIt fails for g." in out.getvalue()
    assert "its table is being restored" in out.getvalue()


@pytest.mark.parametrize(
    ("free_mib", "trouble", "words"),
    [
        (100, "", ""),
        (None, "put x: AccessDenied", ""),
        (40, "", "only 40 of 512 MiB free. 'blackstart cluster backup delete' makes room"),
        (
            32,
            "",
            "only 32 of 512 MiB free, and is full: backups, exports and imports fail. "
            "'blackstart cluster backup delete'",
        ),
        (None, "put x: InsufficientStorage: no", "the archive is full: backups, exports and imports fail. 'blackstart"),
    ],
)
def test_status_says_that_the_archive_is_full_and_what_to_do(free_mib: int | None, trouble: str, words: str) -> None:
    node = {"az": "a", "rack": "a1", "address": "", "answers": True, "uptime_s": 1.0, "rss_bytes": 1, "replicas": [],
            "leads": 0}  # fmt: skip
    archiving = {"archive_trouble": trouble, "archive_failing": ["g"] if trouble else []}
    rows: list[dict[str, Any]] = [{**node, "name": "storage-a1", "role": "storage", **archiving}]
    if free_mib is not None:
        disk = {"disk_free_bytes": free_mib << 20, "disk_bytes": 512 << 20}
        rows.append({**node, "name": "archive", "role": "archive", **disk})
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, rows)
    assert words in out.getvalue()
    assert ("makes room" in out.getvalue()) == bool(words)


class Interrupting:
    """A runtime whose user presses Ctrl-C while a cluster starts, or once it is up and does not serve yet."""

    kind = "local"
    id = "bs000001"

    def __init__(self, *, starting: bool) -> None:
        self.starting = starting
        self.up_now = 0

    def up(self, *_: object, progress: Callable[[str, int, int], None], **__: object) -> Interrupting:
        progress("starting nodes", 1, 22)
        if self.starting:
            raise KeyboardInterrupt  # whoever implements a runtime removes what it made then
        self.up_now += 1
        return self

    def down(self) -> None:
        self.up_now -= 1


@pytest.mark.parametrize("starting", [True, False])
def test_ctrl_c_while_a_cluster_starts_says_what_became_of_it(
    starting: bool, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    def never_serves(made: Interrupting) -> None:
        assert made.up_now == 1
        raise KeyboardInterrupt

    kind = Interrupting(starting=starting)
    monkeypatch.setattr(runtime, "choose", lambda *_: kind)
    monkeypatch.setattr(cluster_up, "wait_serving", never_serves)
    assert cli.run(["cluster", "up"]) == 3
    assert kind.up_now == 0
    said = capfd.readouterr().err.splitlines()
    assert said[:2] == ["starting small on local", "starting nodes 1/22"]
    assert said[-1] == "error: interrupted: no cluster was left behind"


@pytest.mark.parametrize(("usage", "last"), [(0.93, ("usage", "93 %")), (None, ("leads", "7"))])
def test_nodes_with_limits_show_how_much_of_them_is_used(usage: float | None, last: tuple[str, str]) -> None:
    row = node("storage-a1") | {"az": "a", "rack": "a1", "address": "", "answers": True, "uptime_s": 1, "rss_bytes": 0}
    out = io.StringIO()
    made: Any = SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, [row | {"leads": 7, "usage": usage}])
    assert all(map(str.endswith, out.getvalue().splitlines(), last))


def test_a_range_inside_an_item_collection_does_not_look_empty() -> None:
    hashed = "c1e3" * 8
    assert range_of(hashed + "01", hashed + "02") == "part of the item collection at c1e3"
    assert range_of(hashed + "02", "") == "hashes c1e3-ffff"
    assert range_of("", "") == "hashes 0000-ffff"


def test_nodes_in_one_process_show_no_address_or_memory_of_their_own() -> None:
    row = node("storage-a1") | {"az": "a", "rack": "a1", "address": "x", "answers": True, "uptime_s": 1, "rss_bytes": 0}
    out = io.StringIO()
    show_status(Console(file=out, width=120), SimpleNamespace(kind="embedded", endpoints={}), [row | {"leads": 7}])
    assert out.getvalue().splitlines()[0].split() == ["zone", "rack", "node", "state", "up", "groups", "leads"]


def test_the_status_warns_of_an_archive_that_does_not_answer() -> None:
    row = {"name": "archive", "role": "archive", "az": "", "rack": "", "address": "", "replicas": [], "leads": 0}
    out, made = io.StringIO(), SimpleNamespace(kind="local", endpoints={})
    show_status(Console(file=out, width=120), made, [row | {"answers": False, "problem": "off"}])
    assert "the archive does not answer (off)" in out.getvalue()
