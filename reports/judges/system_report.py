"""The plug-in interface by which a system adds its own data, such as leader changes, to a run's verdict and report.

It is for systems that know their own partitions and leaders.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from blackstart._shared.by_name import ByName
from blackstart.plugins import shipped
from blackstart.system import Summary
from reports.judges import metrics
from reports.rundir import Event, Expectation, FaultRecord, Operation, Plan, Recovery, RunDir, Verdict
from reports.rundir.logs import LogLine, read_log_lines
from reports.rundir.summary import recorded_summary

if TYPE_CHECKING:
    from reports.render.charts import Axis
    from reports.render.layout import Section, Tile


class Sections(NamedTuple):
    """A system's own sections of the report, and the style sheet that goes with them."""

    sections: Sequence[Section] = ()
    style: str = ""
    of_recovery: Sequence[Section] = ()
    """These follow the faults. The others stand after all that the platform has measured."""


class SystemReport:
    """The base class of plug-ins that add a system's own data to a run's verdict and report.

    Their entry point group is ``blackstart.reports``. By itself it adds nothing.
    """

    def __init__(self, run: RunDir, events: Sequence[Event], load: Sequence[Operation], start_ns: int) -> None:
        self.run = run
        self.events = events
        self.load = load
        self.start_ns = start_ns

    def recoveries(
        self, overall: list[Recovery], faults: Sequence[FaultRecord], steady: Sequence[Operation]
    ) -> list[Recovery]:
        """Add the recovery of each partition to that of the whole system. ``steady`` is the load without surges."""
        return overall

    def write_outages(self, steady: Sequence[Operation], slices: int) -> dict[str, list[tuple[float, float]]]:
        """The begin and end of every time in which a part of the key space acknowledged no write, by the name of its
        table. That is empty where it goes without saying."""
        return {"": metrics.write_gaps(steady, self.start_ns, slices)}

    def expectations(self, plan: Plan, ended: str) -> list[Expectation]:
        """Grade the expectations that only this system can meet."""
        return []

    def with_details(self, draft: Verdict) -> Verdict:
        """Add what only this system records, such as its elections."""
        return draft

    @staticmethod
    def with_named_results(verdict: Verdict, plan: Plan) -> Verdict:
        """Add the results that sum up groups of checks, also to a verdict that an earlier release has stored."""
        return verdict

    def partition_of(self, table: str, key: str, at_s: float) -> str | None:
        """The name of the partition that held a key at a time of the run, if that was recorded."""
        return None

    def key_ranges(self) -> Mapping[str, str]:
        """The keys of each partition, in words."""
        return {}

    def group_name(self, group: str) -> str:
        """What a reader calls the group of a ``leader`` event."""
        return group

    def log_lines(self) -> list[LogLine]:
        """What the nodes logged, by time."""
        start_wall_s = next((event["wall"] - event["t"] for event in self.events if "wall" in event), 0.0)
        return read_log_lines(self.run.nodes, start_wall_s)

    def summary(self, verdict: Verdict) -> Summary:
        """The system's own headline and first chart, whose times are seconds of the run."""
        return recorded_summary(self.events)

    def tiles(self, verdict: Verdict) -> Iterable[Tile]:
        """The system's own key figures, which follow the longest time without writes."""
        return ()

    def sections(self, verdict: Verdict, axis: Axis) -> Sections:
        """The system's own parts of the report. Their charts share ``axis`` with the timeline."""
        return Sections()


def system_report_type(plan: Plan) -> type[SystemReport]:
    """The extension for the system that a run tested. A run on a target file loads none."""
    if plan.foreign:
        return SystemReport
    extensions: ByName[type[SystemReport]] = ByName(shipped("report"))
    return next(iter(extensions.values()), SystemReport)
