"""The run directory: the contract between those who write evidence and those who judge and read it.

A leaf package. It needs only ``msgspec``, ``google-crc32c`` and the standard library, and imports quickly, because the
load driver in a client container imports it. ``README.md`` beside this file lists the files of a run.

Times are seconds since the run began, or boot-clock (``CLOCK_BOOTTIME``) seconds or nanoseconds where a name says so.
"""

from __future__ import annotations

from reports.rundir.clock import boot_ns
from reports.rundir.events import UNSEEN, Event, EventLog, read_events
from reports.rundir.history import (
    ANY_ITEM,
    CONDITION_FAILED,
    NO_ITEM,
    READS,
    WRITES,
    HistoryWriter,
    Operation,
    Problem,
    read_history,
)
from reports.rundir.indexrows import IndexDump, IndexRows, TableDump
from reports.rundir.layout import RunDir, RunDirError
from reports.rundir.ledger import DamageEntry, append_damage, read_ledger
from reports.rundir.nodes import read_node_events
from reports.rundir.playing import is_played, played
from reports.rundir.probes import Probe, ProbeLog, read_probes
from reports.rundir.records import (
    Leftovers,
    LoadPlan,
    NodeInfo,
    Plan,
    PlannedFault,
    Scrub,
    ScrubDisk,
    ScrubGroup,
    ScrubReference,
    ScrubReplica,
)
from reports.rundir.verdict import (
    AlarmRecord,
    Availability,
    CanaryLatency,
    CanarySummary,
    Chain,
    CheckResult,
    Election,
    Expectation,
    FaultRecord,
    Finding,
    LoadSummary,
    Recovery,
    Replacement,
    Step,
    Verdict,
)

__all__ = [
    "ANY_ITEM",
    "CONDITION_FAILED",
    "NO_ITEM",
    "READS",
    "UNSEEN",
    "WRITES",
    "AlarmRecord",
    "Availability",
    "CanaryLatency",
    "CanarySummary",
    "Chain",
    "CheckResult",
    "DamageEntry",
    "Election",
    "Event",
    "EventLog",
    "Expectation",
    "FaultRecord",
    "Finding",
    "HistoryWriter",
    "IndexDump",
    "IndexRows",
    "Leftovers",
    "LoadPlan",
    "LoadSummary",
    "NodeInfo",
    "Operation",
    "Plan",
    "PlannedFault",
    "Probe",
    "ProbeLog",
    "Problem",
    "Recovery",
    "Replacement",
    "RunDir",
    "RunDirError",
    "Scrub",
    "ScrubDisk",
    "ScrubGroup",
    "ScrubReference",
    "ScrubReplica",
    "Step",
    "TableDump",
    "Verdict",
    "append_damage",
    "boot_ns",
    "is_played",
    "played",
    "read_events",
    "read_history",
    "read_ledger",
    "read_node_events",
    "read_probes",
]
