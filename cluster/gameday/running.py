"""An already running cluster as the system under test. It stays up; the game day's tables are deleted."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

from blackstart.errors import InputError, PlatformError
from chaos.alerts.watches import watches_of
from chaos.engine.stop import StopRequest
from chaos.engine.system import Parts, RunOptions
from chaos.machines import claims, state_dir
from chaos.nemesis.journal import Journal
from chaos.nemesis.leftovers import OwnerMarks, Snapshot, collect
from chaos.planning.prepare import Prepared
from cluster.gameday.damage import announce_ledger
from cluster.gameday.deployed import ClusterSystem, Progress
from cluster.gameday.machines.cluster import machine_of
from cluster.runtime.base import Cluster
from loadgen.dynamodb.table import Admin, TableFailed

DELETION_S = 60.0
LOOK_S = 0.2
OF_FAULTS = ("nft", "mounts")
"""Resources checked for leftovers. Not processes and interfaces: rebooted nodes have new ones."""


def refuse_in_use(cluster: Cluster) -> None:
    """Raise :class:`InputError` unless a game day can have the cluster, and its blast radius, to itself."""
    if cluster.kind == "embedded":
        raise InputError(f"cluster {cluster.id} is {cluster.kind}", hint="--cluster takes one on docker or local.")
    if cluster.topology.regions:
        raise InputError(f"cluster {cluster.id} has several regions", hint="--cluster takes one with a single region.")
    if others := [use for use in claims.uses(cluster.state_dir) if use.what == claims.GAME_DAY]:
        raise InputError(f"{others[0]} is being played on cluster {cluster.id}", hint="Wait until it has ended.")
    if Journal(cluster.state_dir).entries():
        raise InputError(
            f"a fault is active in cluster {cluster.id}", hint=f"blackstart fault heal --cluster {cluster.id}"
        )


class RunningCluster(ClusterSystem):
    """A system under test that uses an already running cluster instead of deploying one (``run --cluster``)."""

    def __init__(
        self, prepared: Prepared, options: RunOptions, stop: StopRequest, progress: Progress, running: Cluster
    ) -> None:
        refuse_in_use(running)
        super().__init__(
            prepared, replace(options, runtime=running.kind, flags=running.state.remote.get("flags")), stop, progress
        )
        # Faults in a remote cluster leave nothing on this host, so looking here would prove nothing.
        unseen = self.about.unseen | {"leftovers"} if running.state.remote else self.about.unseen
        self.about = replace(self.about, cluster=running.id, unseen=unseen)
        self._running, self._prepared = running, prepared
        self._admin = Admin(list(running.endpoints.values()), running.access_key, running.secret_key, running.region)
        for table in self.playbook.load.tables:
            if not self._is_absent(table):
                raise InputError(
                    f"cluster {running.id} has a table '{table}', or the check for it failed",
                    hint=f"The load needs a new one. If it can go: aws dynamodb delete-table --table-name {table}",
                )

    def set_up(self) -> None:
        records, cluster = self.records, self._running
        with state_dir.lock():
            refuse_in_use(cluster)
            self._use = self._open(claims.Use(cluster.state_dir, claims.GAME_DAY, records.run.path.name))
        self.foreign_tables = set(self._tables())
        announce_ledger(cluster.state_dir, records.run.ledger)
        self._events_from = cluster.events_mark(list(cluster.nodes))
        self.cluster, self.machine = cluster, machine_of(cluster)
        self._closing.callback(self._delete_tables)
        records.emit("note", text=f"cluster {cluster.id} runs on {cluster.kind}, and stays up")

    def warm_up(self) -> Parts:
        parts = super().warm_up()
        alerts, practice = watches_of(self._prepared, self, self.stop, self._closing)
        return parts._replace(alerts=alerts, practice=practice)

    def _remove(self, cluster: Cluster) -> None:
        return

    def _tables(self) -> Iterator[str]:
        asked: dict[str, str] = {}
        while True:
            status, answer = self._admin.call("ListTables", asked)
            if status != 200:
                raise PlatformError(f"the cluster's tables cannot be listed: {answer}")
            yield from answer["TableNames"]
            if "LastEvaluatedTableName" not in answer:
                return
            asked = {"ExclusiveStartTableName": answer["LastEvaluatedTableName"]}

    def _delete_tables(self) -> None:
        deadline = time.monotonic() + DELETION_S
        for table in () if self._use.told() else self.playbook.load.tables:
            while not self._is_absent(table, "DeleteTable"):
                if time.monotonic() > deadline:
                    raise PlatformError(f"the table '{table}' was not deleted within {DELETION_S:g} s")
                time.sleep(LOOK_S)

    def _is_absent(self, table: str, operation: str = "DescribeTable") -> bool:
        try:
            _, answer = self._admin.call(operation, {"TableName": table})
        except TableFailed:
            return False
        return str(answer.get("__type")).endswith("ResourceNotFoundException")

    def look_before(self) -> None:
        if "leftovers" not in self.about.unseen:
            super().look_before()

    def _look_at_host(self) -> tuple[Snapshot, list[str]]:
        def on_bridges(argv: Sequence[str]) -> str:
            return "".join(self._running.on_bridges("run", argv=argv))

        snapshot, errors = collect(OwnerMarks(self.about.cluster), run=on_bridges if self.topology.engines else None)
        return {kind: things for kind, things in snapshot.items() if kind in OF_FAULTS}, errors
