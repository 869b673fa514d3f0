"""The plug-in interface by which a system adds its own data, such as leader changes, to a run's verdict and report.

It is for systems that know their own partitions and leaders. The base class describes the system of a target file.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, NamedTuple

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


class Traits(NamedTuple):
    """What words need to know of a system, and no run's evidence says."""

    subject: str = "The system"
    """With which the verdict's first sentence begins."""
    gateway: str = ""
    """What the node is called that takes the requests to a zone. Without one, requests go straight to their nodes."""
    roles: Mapping[str, str] = {}
    """What the nodes of each role do."""
    has_own_clients: bool = False
    """Whether each zone always has clients and a canary, so that figures are told by where requests came from."""
    has_whole_zones: bool = False
    """Whether the plan has every zone with all its nodes. A target file may name only some of them, or no zones."""
    has_partitions: bool = False
    """Whether its keys are in tables, and these in replicated partitions."""
    has_all_checks: bool = False
    """Whether every built-in check is about it."""
    sums_writes: bool = False
    """Whether the writes of the built-in load and those that a locustfile declares are told as one total."""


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

    traits: ClassVar[Traits] = Traits()

    def __init__(self, run: RunDir, events: Sequence[Event], load: Sequence[Operation], start_ns: int) -> None:
        self.run = run
        self.events = events
        self.load = load
        self.start_ns = start_ns

    def unseen_writes(self, history: Sequence[Operation]) -> list[Operation]:
        """The writes that ``load`` does not show, because its requests do not say which of them write."""
        return metrics.declared_writes(history)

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

    def ran_on(self, plan: Plan, nodes: str) -> str:
        """What the run was played on, given its ``nodes`` in words."""
        return f"Your system: {nodes}"

    def origin(self, plan: Plan) -> str:
        """Where the plan's nodes come from."""
        return f"Targets “{plan.topology}”"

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


def traits_of(plan: Plan) -> Traits:
    return system_report_type(plan).traits
