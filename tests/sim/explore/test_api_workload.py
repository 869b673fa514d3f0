"""The API workload sends every data operation, and finds bugs in them."""

from __future__ import annotations

from contextlib import closing

import pytest

from cluster.api import OPERATIONS, batch_write_item
from cluster.api.operation import ControlOperation
from cluster.api.selection import Pages
from cluster.core.capacity.limits import Capacity
from cluster.core.errors import ApiError, invalid
from cluster.explore.database import SimulatedDatabase
from cluster.explore.side_loads.api import STEPS, ApiWorkload
from cluster.node.process import Node
from cluster.node.router.dispatch import may_have_happened, unavailable
from cluster.node.router.transaction_coordinator import ItemAction, TransactionCoordinator
from cluster.sim.deploy import deploy, peers
from loadgen.profiles import Profile

ABOUT_TABLES = {
    "DescribeContributorInsights", "DescribeTableReplicaAutoScaling", "ExportTableToPointInTime",
    "UpdateContinuousBackups", "UpdateTableReplicaAutoScaling",
}  # fmt: skip


def played(*operations: str, seconds: float = 3.0, units: int = 0, rate: float = 1.0) -> tuple[str, dict[str, int]]:
    cluster = SimulatedDatabase(1, Profile("unused", "", {"get": 1.0}, "uniform", 100))
    nodes = [peer for peer in peers(storage_per_zone=1, clients=False) if peer.role == "storage" or peer.az == "a"]
    with closing(cluster.sim) as sim:
        cluster.configs = deploy(sim, lambda *given: Node(*given).run(), nodes, capacity=Capacity(burst_s=1.0))
        workload = ApiWorkload(cluster)
        workload.operations, workload.units = list(operations), units
        workload.start()
        cluster.rate = rate
        sim.run_for(seconds)
        return workload.wrong(), workload.answers


def test_every_data_operation_is_answered() -> None:
    data = {name for name, one in OPERATIONS.items() if not isinstance(one, ControlOperation)} - ABOUT_TABLES
    wrong, answers = played(*STEPS, seconds=20)
    assert wrong == ""
    assert {name for name in OPERATIONS if f"{name} ok" in answers} == data


def test_a_small_table_is_throttled_the_same_way_each_time() -> None:
    first, second = (played("BatchWriteItem", "BatchGetItem", units=4) for _ in range(2))
    assert first == second
    assert first[0] == ""
    assert first[1]["BatchWriteItem ProvisionedThroughputExceeded"]


def test_no_load_is_no_pass() -> None:
    assert played(*STEPS, rate=0) == ("no operation was answered", {})


@pytest.mark.parametrize("operation", ["Query", "Scan", "ExecuteStatement"])
def test_a_page_that_skips_an_item_is_found(monkeypatch: pytest.MonkeyPatch, operation: str) -> None:
    answer = Pages._answer

    def skipping(pages: Pages) -> bytes:
        del pages._items[-2:-1]
        return answer(pages)

    monkeypatch.setattr(Pages, "_answer", skipping)
    wrong, _ = played(operation, seconds=8)
    assert "is None, not one of" in wrong
    assert f"the answer to {operation}" in wrong


def test_the_final_read_finds_a_batch_that_drops_deletions(monkeypatch: pytest.MonkeyPatch) -> None:
    command = batch_write_item._command
    monkeypatch.setattr(
        batch_write_item,
        "_command",
        lambda write, *rest: command(write, *rest)._replace(kind="put" if write.put else "get"),
    )
    assert "not one of [None]" in played("BatchWriteItem")[0]


@pytest.mark.parametrize(
    ("error", "complaint"),
    [(may_have_happened(), ""), (unavailable(), "not one of"), (invalid("no"), "a valid request failed")],
)
def test_a_write_that_happened_may_not_be_refused(
    monkeypatch: pytest.MonkeyPatch, error: ApiError, complaint: str
) -> None:
    write = TransactionCoordinator.write

    async def failing(coordinator: TransactionCoordinator, actions: list[ItemAction], token: str, digest: str) -> None:
        await write(coordinator, actions, token, digest)
        raise error

    monkeypatch.setattr(TransactionCoordinator, "write", failing)
    wrong, _ = played("TransactWriteItems", "GetItem")
    assert complaint in wrong if complaint else not wrong
