"""Every call between nodes, with the types of its parameters and its result, and the format that introduced it.

At run time each is only its name, so a node loads no types of other roles. The type checker holds callers and handlers
to the declarations. A result is ``Any`` where it needs a decoder of the caller's, or differs between releases.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import msgspec

    from cluster.core.access.directory import Envelope
    from cluster.core.archive import ChainOwner
    from cluster.core.capacity.balance import Usage
    from cluster.core.capacity.heat import Heat
    from cluster.core.capacity.room import DiskReport
    from cluster.core.commands import Command, Outcome
    from cluster.core.partition.index_outbox import SentChange
    from cluster.core.paxos.configuration import Member
    from cluster.core.paxos.messages import Heartbeat, Snapshot
    from cluster.core.ranges import RangeRead
    from cluster.core.regions.roster import Roster
    from cluster.core.regions.versions import UpdateBatch
    from cluster.core.remains import RestoreSource
    from cluster.core.routing import ChangedTables, GroupStanding, Table
    from cluster.core.shape import Shape
    from cluster.core.slowness import Pace
    from cluster.core.splits.choice import Advice
    from cluster.core.splits.lineage import Split
    from cluster.core.streams.records import Read
    from cluster.core.transactions import Finish, PrepareItems
    from cluster.core.transactions import Report as PendingReport
    from cluster.node.config import Peer
    from cluster.node.reports import Report
    from cluster.node.rpc import Method

INTRODUCED: dict[str, int] = {}
"""By name. Nodes of earlier releases refuse the call as ``no-method``."""


def _since(format: int, name: str) -> Any:
    INTRODUCED[name] = format
    return name


# Served by storage nodes.
ALLOCATIONS: Method[tuple[int, dict[str, tuple[float, float]]], Any] = _since(4, "allocations")
BACKFILLED: Method[tuple[str, str], bool] = _since(1, "backfilled")
BACKUP_BARRIER: Method[tuple[str, int], int] = _since(4, "backup-barrier")
BACKUP_POSITION: Method[str, int] = _since(4, "backup-position")
BACKUP_TASK: Method[tuple[int, bool, str, Any], Any] = _since(4, "backup-task")
BUCKET_KEYS: Method[tuple[str, str], list[str]] = _since(5, "bucket-keys")
BUCKET_OBJECT: Method[tuple[str, str, str, str, bytes], bytes | None] = _since(4, "bucket-object")
COMMAND: Method[tuple[str, Command], Any] = _since(1, "command")
ENCRYPT_ROWS: Method[tuple[str, bytes], bytes] = _since(5, "encrypt-rows")
GROUP_ROWS: Method[tuple[str, bytes, bytes], Any] = _since(1, "group-rows")
INDEX_APPLY: Method[tuple[str, bytes, bytes, list[SentChange]], int] = _since(1, "index-apply")
RANGE: Method[tuple[str, RangeRead], Any] = _since(1, "range")
REBUILD_REPLICA: Method[dict[str, Any], bool] = _since(1, "rebuild-replica")
RESTORE: Method[tuple[str, RestoreSource], Any] = _since(3, "restore")
SCRUB_LEAVES: Method[dict[str, Any], Any] = _since(1, "scrub-leaves")
SCRUB_ROWS: Method[dict[str, Any], Any] = _since(1, "scrub-rows")
SCRUB_WATCH: Method[dict[str, Any], bool] = _since(1, "scrub-watch")
SET_SHAPE: Method[tuple[str, Shape], int] = _since(1, "set-shape")
SIZES: Method[Any, dict[str, int]] = _since(5, "sizes")
SNAPSHOT_WITHDRAW: Method[tuple[ChainOwner, int], None] = _since(4, "snapshot-withdraw")
SPLIT_DECIDED: Method[Split, bool] = _since(4, "split-decided")
SPLIT_GIVE_UP: Method[Split, Any] = _since(4, "split-give-up")
SPLIT_KEY: Method[str, bytes] = _since(4, "split-key")
SPLIT_NOW: Method[Split, Any] = _since(4, "split-now")
SPLIT_PREPARE: Method[Split, Any] = _since(4, "split-prepare")
SPLIT_SECURE: Method[Split, Any] = _since(4, "split-secure")
STREAM_ARCHIVED: Method[tuple[str, int], Any] = _since(4, "stream-archived")
STREAM_END: Method[tuple[str], int] = _since(4, "stream-end")
STREAM_READ: Method[Read, Any] = _since(4, "stream-read")
STREAM_READ_LED: Method[tuple[str, Read], Any] = _since(4, "stream-read-led")
TXN_CANCEL: Method[tuple[str, Finish], Any] = _since(1, "txn-cancel")
TXN_COMMIT: Method[tuple[str, Finish], Any] = _since(1, "txn-commit")
TXN_PREPARE: Method[tuple[str, PrepareItems], Any] = _since(1, "txn-prepare")
TXN_READ: Method[tuple[str, tuple[bytes, ...]], Any] = _since(1, "txn-read")
TXN_SETTLE: Method[tuple[str, Finish], Any] = _since(1, "txn-settle")
TXN_WHOLE: Method[tuple[str, PrepareItems], Any] = _since(1, "txn-whole")
WRITE_BUCKET: Method[dict[str, float], Any] = _since(4, "write-bucket")

# Served by all nodes with replicas.
ARCHIVED: Method[str, Any] = _since(1, "archived")
ARCHIVE_LACKS: Method[tuple[str, int], Any] = _since(5, "archive-lacks")
ARCHIVE_MEND: Method[tuple[str, int], str] = _since(1, "archive-mend")
BARRIER: Method[dict[str, Any], dict[str, int]] = _since(1, "barrier")
CAMPAIGN: Method[str, bool] = _since(1, "campaign")
CREATE_REPLICA: Method[tuple[int, str, str, str, bytes, bytes, int, Any], None] = _since(1, "create-replica")
DATED_HEARTBEAT: Method[tuple[Heartbeat, float], Any] = _since(4, "hb-at")
DESTROY_REPLICA: Method[tuple[int, str, int], None] = _since(1, "destroy-replica")
DIGEST: Method[dict[str, Any], dict[str, Any]] = _since(1, "digest")
DISK_REPORT: Method[DiskReport, Any] = _since(8, "disk-report")
DROP_LEARNER: Method[tuple[str, int], bool] = _since(1, "drop-learner")
ECHO: Method[Any, Any] = _since(3, "echo")
GROUP_MESSAGES: Method[list[tuple[str, int, int, int, msgspec.Raw]], Any] = _since(1, "g")
HEARTBEAT: Method[Heartbeat, Any] = _since(1, "hb")
RAISE_FORMAT: Method[int, str] = _since(2, "raise-format")
READY_TO_LEAD: Method[tuple[str, int, int], bool] = _since(2, "ready-to-lead")
SCRUB_DISK: Method[dict[str, Any], dict[str, Any]] = _since(1, "scrub-disk")
SNAPSHOT_OFFER: Method[tuple[str, int], Any] = _since(1, "snapshot-offer")
SNAPSHOT_OPEN: Method[str, Any] = _since(1, "snapshot-open")
SNAPSHOT_READ: Method[tuple[int, int], Any] = _since(1, "snapshot-read")
STAND_IN: Method[tuple[str, str, int, Snapshot], bool] = _since(2, "stand-in")
STAND_IN_BASE: Method[tuple[str, int, Snapshot], Any] = _since(2, "stand-in-base")
STAND_IN_LOG: Method[tuple[str, int], list[bytes]] = _since(8, "stand-in-log")
STAND_IN_NEEDED: Method[tuple[str, int], Any] = _since(2, "stand-in-needed")
SWAP: Method[tuple[str, Member, int], bool] = _since(1, "swap")
TRANSFER: Method[dict[str, Any], Any] = _since(1, "transfer")

# Served by the control plane.
ACCESS: Method[Any, Any] = _since(4, "access")
ACTIVATE: Method[Any, Any] = _since(2, "activate")
CONTROL: Method[tuple[str, Any], Any] = _since(1, "control")
DRAIN: Method[dict[str, Any], Any] = _since(2, "drain")
DROP_ACCOUNT: Method[dict[str, str], Any] = _since(3, "drop-account")
EXPORT: Method[Any, Any] = _since(1, "export")
FAILED_NODE: Method[float, Any] = _since(4, "failed-node")
HEAT: Method[dict[str, Heat], Any] = _since(4, "heat")
INTRODUCE: Method[list[Peer], Any] = _since(4, "introduce")
PACE: Method[Pace, Any] = _since(3, "pace")
RECOVER: Method[tuple[list[tuple[bytes, bytes]], dict[str, RestoreSource] | None], None] = _since(3, "recover")
RECOVERY: Method[Any, Any] = _since(3, "recovery")
REPORT: Method[Report, Any] = _since(1, "report")
SPLIT: Method[dict[str, Any], dict[str, Any]] = _since(4, "split")
SPLIT_ADVICE: Method[tuple[str, Advice], Any] = _since(4, "split-advice")
SYSTEM_CREATE: Method[Any, None] = _since(1, "system-create")
SYSTEM_STATE: Method[None, str] = _since(1, "system-state")
USAGE: Method[Usage, Any] = _since(4, "usage")

# Served only with several regions, or during an API fault.
API_FAULT_PAST: Method[tuple[str, bytes, Outcome], Any] = _since(3, "api-fault-past")
ITEM_SUMS: Method[tuple[str, bytes], Any] = _since(4, "item-sums")
REPLICATE: Method[UpdateBatch, list[bytes]] = _since(4, "replicate")
REPLICATED: Method[str, Any] = _since(4, "replicated")
REPLICATE_APPLY: Method[tuple[str, UpdateBatch], list[bytes]] = _since(4, "replicate-apply")
REPLICA_REQUEST: Method[tuple[str, dict[str, Any]], None] = _since(4, "replica-request")
ROSTER: Method[Roster, Any] = _since(4, "roster")
WRITE_PEAK: Method[tuple[str, str], Any] = _since(5, "write-peak")

# Served by other roles, or several.
ACCESS_CHANGED: Method[tuple[int, list[str]], Any] = _since(4, "access-changed")
ADD_PEERS: Method[list[Peer], Any] = _since(4, "add-peers")
COMPARE: Method[tuple[str, list[bytes]], Any] = _since(4, "compare")
DIRECTORY: Method[Any, Any] = _since(4, "directory")
MAP: Method[Any, Any] = _since(1, "map")
STATUS: Method[Any, Any] = _since(1, "status")
VEND: Method[list[tuple[str, float, float, float, float]], Any] = _since(1, "vend")

# Served by routers.
API_FAULT: Method[Any, Any] = _since(3, "api-fault")
API_FAULTS: Method[Any, Any] = _since(3, "api-faults")
API_FAULT_LIFT: Method[list[str], Any] = _since(3, "api-fault-lift")
AVOID: Method[tuple[list[str], float], Any] = _since(4, "avoid")
LATENCY: Method[Any, Any] = _since(4, "latency")
MAP_CHANGED: Method[int, Any] = _since(3, "map-changed")
TABLES_CHANGED: Method[ChangedTables, Any] = _since(6, "tables-changed")
TXN_PENDING: Method[PendingReport, Any] = _since(1, "txn-pending")

# Served by MemDS.
CHANGES: Method[Any, None] = _since(5, "changes")
INSTALL: Method[tuple[int, list[Table]], Any] = _since(1, "install")
LOOKUP: Method[list[tuple[str, bytes]], Any] = _since(1, "lookup")
STANDING: Method[list[tuple[str, GroupStanding]], Any] = _since(1, "standing")
START_OF: Method[tuple[str, str], Any] = _since(5, "start-of")
TABLE: Method[str, Any] = _since(1, "table")
TABLES: Method[Any, Any] = _since(1, "tables")

# Served by the identity service.
NEW_SECRET: Method[str, str] = _since(4, "new-secret")
PRINCIPAL: Method[tuple[int, str], Any] = _since(4, "principal")
SECRET: Method[str, Any] = _since(1, "secret")
UNWRAP: Method[tuple[int, Envelope], Any] = _since(4, "unwrap")
WRAP: Method[tuple[str, Envelope | None], Any] = _since(4, "wrap")
