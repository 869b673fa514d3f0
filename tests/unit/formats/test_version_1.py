"""What users stored with the first release opens: the files in ``version_1`` were written by commit cac151b."""

from __future__ import annotations

import json
import shutil
import tarfile
from pathlib import Path
from typing import Any

import pytest

from canaries.alarms.availability import Sample, Window
from canaries.history.series import Series, read_days
from chaos.cli import run as blackstart
from cluster.core import archive
from cluster.core.side import is_side
from cluster.node.archive.reader import read_manifests
from cluster.node.archive.reference import Reference
from cluster.node.process import Node
from cluster.sim.client import SimClient
from cluster.sim.deploy import deploy, peers
from cluster.sim.simulation import Simulation
from cluster.store.content import Content

STORED = Path(__file__).with_name("version_1")
CLUSTER = 0x670A9B
"""The seed that gives a simulated cluster the id of the one whose disks were kept."""
ORDERS = {
    f"order-{n}": {"who": {"S": f"c{n % 7}"}, "amount": {"N": str(n * 3)}, "note": {"S": "x" * (n % 50)}}
    for n in range(500)
    if n % 9
}
"""What the table had when its whole region lost power."""


def unpack(name: str, into: Path) -> Path:
    with tarfile.open(STORED / name) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # from Python 3.11.4 on
        archive.extractall(into)
    return into


def test_a_run_directory_is_judged_again_as_it_was(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (run,) = unpack("run.tar.xz", tmp_path).iterdir()
    stored = json.loads((run / "verdict.json").read_text())
    assert blackstart(["recheck", str(run), "--json"]) == 0
    judged = json.loads(capsys.readouterr().out)
    assert judged["verdict"] == stored["verdict"] == "passed"
    one, two = ({check["name"]: check["result"] for check in each["checks"]} for each in (stored, judged))
    assert two == dict.fromkeys(two, "skipped") | one, "checks that came later have nothing to judge"
    assert judged["load"]["operations"] == stored["load"]["operations"] > 3000


def test_the_report_of_a_run_is_drawn_again(tmp_path: Path) -> None:
    (run,) = unpack("run.tar.xz", tmp_path).iterdir()
    (run / "report.html").unlink()
    assert blackstart(["report", str(run)]) == 0
    page = (run / "report.html").read_text()
    assert "zone a goes dark" in page
    assert "zone b goes dark" in page


def test_a_run_is_compared_and_drawn_with_others(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (run,) = unpack("run.tar.xz", tmp_path).iterdir()
    assert blackstart(["compare", str(run), str(run), "--json"]) == 0
    texts = {row["name"]: row["a"]["text"] for row in json.loads(capsys.readouterr().out)["rows"]}
    assert (texts["writes"], texts["copies"]) == ("1.7 s", "4.6 s")
    assert texts["whole"] == texts["elections"] == "not recorded"
    assert blackstart(["trend", "zone-blink", "--out", str(tmp_path)]) == 0
    assert "cac151b passed" in capsys.readouterr().out


def test_a_cluster_starts_from_the_disks_of_one(tmp_path: Path) -> None:
    disks = unpack("disks.tar.xz", tmp_path)
    simulation = Simulation(CLUSTER)
    nodes = peers(clients=False)
    deploy(simulation, lambda world, config: Node(world, config).run(), nodes)
    for node in disks.iterdir():
        memory = simulation.nodes[node.name].disk.memory
        for directory in (memory.log, memory.pages):
            for file in (node / ("log" if directory is memory.log else "pages")).iterdir():
                directory.contents[file.name] = content = Content()
                content.replace(file.read_bytes())
    simulation.run_until(lambda: simulation.count("ready") == len(nodes), limit_s=30)
    client = SimClient(simulation, "client-a", "router-a")

    async def everything(request: dict[str, Any]) -> dict[str, Any]:
        found = {}
        while True:
            page = await client.call("Scan", {"TableName": "orders", **request}, timeout_s=30)
            found |= {item.pop("id")["S"]: item for item in page["Items"]}
            if "LastEvaluatedKey" not in page:
                return found
            request = request | {"ExclusiveStartKey": page["LastEvaluatedKey"]}

    simulation.run_for(10)  # a restarted node promises nothing for one lease, and every group elects a leader
    assert simulation.run(everything({"ConsistentRead": True})) == ORDERS
    assert simulation.run(everything({"IndexName": "by-who"})) == ORDERS


def test_a_copy_is_rebuilt_from_an_archive(tmp_path: Path) -> None:
    root = unpack("archive.tar.xz", tmp_path) / "objects" / "blackstart"
    stored = {file.relative_to(root).as_posix(): file.read_bytes() for file in root.rglob("*") if file.is_file()}
    items = 0
    for directory in sorted((root / "bs670a9b" / "orders").iterdir()):
        prefix = f"bs670a9b/orders/{directory.name}/"
        manifests, damaged = read_manifests(
            [(n, d) for n, d in stored.items() if n.startswith(prefix) and n.endswith(".manifest")]
        )
        assert not damaged
        start, end = (bytes.fromhex(bound) for bound in (manifests[0].start, manifests[0].end))
        place = archive.ChainOwner("bs670a9b", "orders", directory.name, start, end)
        copy = Reference(place)
        for wanted in copy.wanted(archive.plan_rebuild(place, manifests, max(m.last for m in manifests))):
            copy.take(wanted, stored.get(wanted.name))
        assert copy.problems == []
        items += sum(not is_side(key) for key, _ in copy.rows)
    assert items == len(ORDERS) + 20  # so many deletions were not archived yet when the power went


def test_a_series_of_canaries_goes_on(tmp_path: Path) -> None:
    """Thirty windows of ten seconds, in three of which zone b answered nobody."""
    path, now = tmp_path / "series.sqlite", 1_790_000_000.0
    shutil.copy(STORED / "series.sqlite", path)
    series = Series(path, wall=lambda: now)
    windows = series.since(now - 3600, 10.0)
    assert len(windows) == 30
    assert [window.of_zone("b") for window in windows].count(0.0) == 3
    assert {window.of_zone("a") for window in windows} == {1.0}
    next_window = Window(now - 10, now)
    next_window.add(Sample(now - 5, "a", "a", "put", True, 2.0))
    series.add(next_window, now)
    series.close()
    assert sum(stretch.sent for stretch in read_days(path, now - 3600)) == 30 * 18 + 1
