"""``GET /metrics``: what nodes say of themselves, for Prometheus."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, cast

from blackstart._shared.prometheus import CONTENT_TYPE, MetricFamily, MetricSample, exposition

if TYPE_CHECKING:
    from cluster.node.edge import Edge, EdgeConnection
    from cluster.node.process import Node
    from cluster.node.router.node import Router
    from cluster.node.storage.node import StorageNode
    from cluster.wire.http import Request

METRICS_PORT: Final = 9100


FIGURES: Final[dict[str, tuple[str, str, Callable[[Any], float] | None]]] = {
    "process_cpu_seconds_total": ("cpu_s", "Processor time of the node's process.", None),
    "process_resident_memory_bytes": ("rss_bytes", "Memory of the node's process.", None),
    "blackstart_node_uptime_seconds": ("uptime_s", "Since the node's start.", None),
    "blackstart_connections": ("connections", "Open connections of clients.", None),
    "blackstart_replicas": ("replicas", "Replicas with a log and a B-tree.", len),
    "blackstart_leaders": ("replicas", "Replicas that lead.", lambda found: sum(it["leader"] for it in found)),
    "blackstart_log_replicas": ("log_replicas", "Log replicas that stand in for others.", len),
    "blackstart_commands_total": ("commands", "Reads and writes that routers sent.", None),
    "blackstart_disk_free_bytes": ("disk_free_bytes", "Room on the node's disk.", None),
    "blackstart_disk_size_bytes": ("disk_bytes", "Size of the node's disk.", None),
    "blackstart_disk_in_trouble": ("disk_trouble", "1 while the disk fails or is full.", bool),
    "blackstart_refusing_writes": ("refusing_writes", "1 while a partition led here lacks disk space.", bool),
    "blackstart_archive_in_trouble": ("archive_trouble", "1 while the node cannot archive its log.", bool),
    "blackstart_scrub_findings_total": ("scrub", "Damage that the scrub found.", lambda scrub: scrub["found"]),
    "blackstart_scrub_incomplete_total": ("scrub_incomplete", "Comparisons that not every replica answered.", None),
    "blackstart_scrub_overdue": ("scrub_overdue", "Checks of partitions led here that are overdue.", None),
    "blackstart_control_plane_acting": ("acting", "1 on the node that is the control plane now.", bool),
    "blackstart_memds_lookups_total": ("lookups", "Look-ups in the partition map.", None),
}
"""Each metric's field in a node's status, its help, and what makes a number of the field."""


class NodeMetrics:
    """Prometheus metrics of one node incarnation. Turns on a router's request counting, which simulations skip."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._edge: Edge | None = None
        self._meter = cast("Router", node.role).metered() if node.config.role == "router" else None

    def families(self) -> Iterator[MetricFamily]:
        """Yield the node's Prometheus metric families with their current values."""
        config, status = self._node.config, self._node.status()
        labels = {"node": config.name, "role": config.role, "az": config.az}
        if config.role == "storage":
            storage = cast("StorageNode", self._node.role)
            overdue = sum(it["overdue"] for checks in status.get("verified", {}).values() for it in checks.values())
            status["scrub_incomplete"] = storage.scrubber.incomplete
            if config.scrub.bytes_per_s:
                status["scrub_overdue"] = overdue
            ages = [MetricSample(labels | {"check": name}, age) for name, age in storage.verification.ages_s().items()]
            yield MetricFamily("blackstart_scrub_age_seconds", "gauge", "Of the oldest check of a partition.", ages)
        for name, (field, about, figure) in FIGURES.items():
            if field in status:
                samples = [MetricSample(labels, (figure or float)(status[field]))]
                yield MetricFamily(name, "counter" if name.endswith("_total") else "gauge", about, samples)
        if self._meter is not None:
            yield from self._meter.families(labels)

    async def serve(self) -> None:
        """Answer scrapes at the node's own address."""
        await self._node.world.listen(METRICS_PORT, self._connected)

    def _connected(self) -> EdgeConnection:
        """Accept a scrape connection. HTTP is imported lazily: most nodes are never scraped, and many boot at once."""
        from cluster.node.edge import Edge, EdgeConnection

        if self._edge is None:
            self._edge = Edge(self._node.world, lambda request, answer: answer(self._respond(request)), self._respond)
            self._edge.keep_deadlines()
        return EdgeConnection(self._edge)

    def _respond(self, request: Request) -> bytes:
        from cluster.wire.http import response

        if (request.method, request.target.partition("?")[0]) != ("GET", "/metrics"):
            return response(404, {}, b"", keep_alive=request.keep_alive)
        return response(200, {"Content-Type": CONTENT_TYPE}, scraped([self]), keep_alive=request.keep_alive)


def scraped(nodes: Iterable[NodeMetrics]) -> bytes:
    """The answer to a scrape of a process that holds these nodes."""
    merged: dict[str, MetricFamily] = {}
    for node in nodes:
        for family in node.families():
            before = merged[family.name].samples if family.name in merged else ()
            merged[family.name] = family._replace(samples=[*before, *family.samples])
    return exposition(merged.values())
