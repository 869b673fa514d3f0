"""The database's part of a run's verdict and report: partitions, elections, replacements, deployments and the scrub."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

import msgspec

from blackstart.system import Summary
from cluster.gameday.reports import (
    elections,
    failover,
    lessons,
    named_results,
    partitions,
    replacements,
    splits,
    throttling,
)
from cluster.gameday.reports.traits import RUNTIMES, TRAITS
from reports.judges.system_report import Sections, SystemReport
from reports.rundir import Event, Expectation, FaultRecord, Operation, Plan, Recovery, RunDir, Verdict, read_node_events
from reports.rundir.logs import LogLine

if TYPE_CHECKING:
    from reports.render.charts import Axis
    from reports.render.layout import Tile

NODE_EVENTS = (*failover.TOLD, *elections.TOLD, *replacements.TOLD, *splits.TOLD)
ROUTINE_EVENTS = ("lookups", "archived")
"""They come too seldom to show before the first fault of a short run, and would then pass for unusual."""
COMMON_FIELDS = ("t", "boot", "wall", "node", "event")


class DatabaseReport(SystemReport):
    """Reads the partitions from the run's timeline, and what happened to them from the nodes' own events."""

    traits = TRAITS

    def __init__(self, run: RunDir, events: Sequence[Event], load: Sequence[Operation], start_ns: int) -> None:
        super().__init__(run, events, load, start_ns)
        self.node_events = read_node_events(run.nodes, NODE_EVENTS, run.start_boot_s)
        self._places = partitions.places(events)
        self._place_of = partitions.place_finder(self._places)

    def unseen_writes(self, history: Sequence[Operation]) -> list[Operation]:
        return []  # even a locustfile's requests name their operation

    def recoveries(
        self, overall: list[Recovery], faults: Sequence[FaultRecord], steady: Sequence[Operation]
    ) -> list[Recovery]:
        return partitions.with_chains(overall, faults, self.events, steady, self.start_ns)

    def write_outages(self, steady: Sequence[Operation], slices: int) -> dict[str, list[tuple[float, float]]]:
        return partitions.write_outages(self.events, steady, self.start_ns, slices)

    def expectations(self, plan: Plan, ended: str) -> list[Expectation]:
        return throttling.grade(plan.expect, self.load, self.events, self.start_ns, ended)

    def with_details(self, draft: Verdict) -> Verdict:
        return msgspec.structs.replace(
            draft,
            elections=elections.elections(self.node_events, self._places, draft.faults, draft.recovery),
            replacements=replacements.replacements(self.node_events, self._places),
        )

    @staticmethod
    def with_named_results(verdict: Verdict, plan: Plan) -> Verdict:
        return named_results.with_named_results(verdict, plan)

    def partition_of(self, table: str, key: str, at_s: float) -> str | None:
        place = self._place_of(table, key, at_s)
        return None if place is None else place.name

    def key_ranges(self) -> Mapping[str, str]:
        return {place.name: place.keys for place in self._places.values()}

    def group_name(self, group: str) -> str:
        return partitions.name_of(group, self._places)

    def ran_on(self, plan: Plan, nodes: str) -> str:
        return RUNTIMES.get(plan.runtime, "Our database: {}").format(nodes)

    def origin(self, plan: Plan) -> str:
        topology = f"Topology “{plan.topology}”"
        return f"{topology}, cluster {plan.cluster}" if plan.cluster else topology

    def log_lines(self) -> list[LogLine]:
        lines = []
        for event in read_node_events(self.run.nodes, None, self.run.start_boot_s):
            name = str(event.get("event"))
            if name in ROUTINE_EVENTS:
                continue
            fields = {key: value for key, value in event.items() if key not in COMMON_FIELDS}
            if "group" in fields:
                fields["group"] = self.group_name(str(fields["group"]))
            text = " ".join([name, *(f"{key}={value}" for key, value in fields.items())])
            lines.append(LogLine(event["t"], str(event.get("node", "")), text, name))
        return lines

    def summary(self, verdict: Verdict) -> Summary:
        return lessons.summary(self, verdict)

    def tiles(self, verdict: Verdict) -> Iterable[Tile]:
        from cluster.gameday.reports.tiles import recovery_tiles  # a verdict alone needs no templates

        return recovery_tiles(verdict)

    def sections(self, verdict: Verdict, axis: Axis) -> Sections:
        from cluster.gameday.reports.sections import render_sections  # a verdict alone needs no templates

        return render_sections(self, self.node_events, verdict, axis)
