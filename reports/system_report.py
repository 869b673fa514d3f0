"""What a system that knows its own partitions and leaders adds to the verdict and the report of a run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from blackstart._shared.by_name import ByName
from blackstart.plugins import shipped
from reports import metrics
from reports.rundir import Event, Expectation, FaultRecord, Operation, Plan, Recovery, RunDir, Verdict

if TYPE_CHECKING:
    from reports.render.charts import Axis


class Failover(NamedTuple):
    """The seconds from a fault until a leader was suspected and until its successor was elected. A leader that
    transferred leadership, or lost power with all other nodes, was never suspected."""

    suspected_s: float | None
    elected_s: float


class Sections(NamedTuple):
    """HTML for the report, by its place in the page, and the style sheet that goes with it."""

    after_timeline: str = ""
    after_faults: str = ""
    after_checks: str = ""
    style: str = ""


class SystemReport:
    """Base class of the entry point group ``blackstart.reports``. By itself it adds nothing."""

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

    def write_outages(self, steady: Sequence[Operation], slices: int) -> list[tuple[float, float]]:
        """The begin and end of every time in which a part of the key space acknowledged no write."""
        return metrics.write_gaps(steady, self.start_ns, slices)

    def expectations(self, plan: Plan, ended: str) -> list[Expectation]:
        """Grade the expectations that only this system can meet."""
        return []

    def with_details(self, draft: Verdict) -> Verdict:
        """Add what only this system records, such as its elections."""
        return draft

    def failovers(self, fault: FaultRecord, verdict: Verdict) -> Mapping[str, Failover]:
        """The first change of leader that a fault brought to each partition."""
        return {}

    def partition_of(self, table: str, key: str, at_s: float) -> str | None:
        """The name of the partition that held a key at a time of the run, if that was recorded."""
        return None

    def key_ranges(self) -> Mapping[str, str]:
        """The keys of each partition, in words."""
        return {}

    def sections(self, verdict: Verdict, axis: Axis) -> Sections:
        """The system's own parts of the report. Their charts share ``axis`` with the timeline."""
        return Sections()


def system_report_type(plan: Plan) -> type[SystemReport]:
    """The extension for the system that a run tested. A run on a target file loads none."""
    if plan.foreign:
        return SystemReport
    extensions: ByName[type[SystemReport]] = ByName(shipped("report"))
    return next(iter(extensions.values()), SystemReport)
