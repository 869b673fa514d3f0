"""A leader's side of one replication group, whose entries commit when a test says so."""

from __future__ import annotations

from collections.abc import Callable

from cluster.core.commands import Command, Outcome
from cluster.core.items import pack_image
from cluster.core.partition import entry_kinds
from cluster.core.partition.machine import Proposer
from cluster.core.partition.memtable import Rows, Write
from cluster.core.paxos.ballot import Ballot
from cluster.node.replicas import payload

BALLOT = Ballot(1, 1)
START = 1_790_000_000.0


class Leader:
    """A machine with its rows, whose entries commit when told to."""

    def __init__(self, rows: Rows | None = None) -> None:
        self.rows = rows or Rows(1 << 20)
        self.wall = START
        self.slot = 0
        self.proposer = Proposer(self.rows, payload.ENCODING, lambda: True, self._load, lambda: self.wall)
        self.answers: list[tuple[str, Outcome | None]] = []

    def _load(self, key: bytes, then: Callable[[], None]) -> None:
        self.rows.will_load(key)
        self.rows.load(key, None)
        then()

    def do(self, *commands: Command) -> None:
        for command in commands:
            self.proposer.execute(command, lambda code, outcome: self.answers.append((code, outcome)))

    def propose(self) -> list[Write]:
        body = payload.decode(self.proposer.take_batch(0))
        self.slot += 1
        self.proposer.proposed(self.slot, BALLOT)
        return body.writes

    def commit(self, writes: list[Write]) -> None:
        self.proposer.apply(self.slot, entry_kinds.WRITES, writes)
        self.proposer.committed(self.slot, BALLOT)


def put(key: bytes, text: str = "x") -> Command:
    return Command("put", "t", key, image=pack_image(1, b'{"v":{"S":"%s"}}' % text.encode()))
