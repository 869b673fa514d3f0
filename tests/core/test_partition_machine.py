"""Fuzzes the partition machine against a dictionary, which takes each operation at the moment of its answer."""

from collections import Counter, deque
from functools import partial
from itertools import count
from random import Random
from types import SimpleNamespace

import pytest

from cluster.core.commands import Command
from cluster.core.items import image_body
from cluster.core.partition import participant
from cluster.core.partition.machine import OVERLOADED, UNKNOWN, Proposer
from cluster.core.partition.memtable import BacklogBudget, Rows
from cluster.core.paxos.ballot import Ballot
from cluster.core.transactions import Finish, PrepareItems
from cluster.node.replicas import payload
from tests.helpers.leader import Leader, put

KEYS = [b"a", b"b", b"c", b"d"]
BALLOT = Ballot(1, 1)


class Fuzzer:
    """Interleaves requests with commits, flushes, slow reads of the B-tree, and changes of leader."""

    def __init__(self, seed):
        self.rng = Random(seed)
        self.rows, self.tree = Rows(self.rng.choice([0, 400, 1 << 20]), backlogs=BacklogBudget(1000)), {}
        self.machine = Proposer(self.rows, payload.ENCODING, lambda: True, self.want, lambda: self.rng.random() / 1e4)
        self.wanted, self.reading, self.in_flight, self.slots, self.ids = {}, {}, deque(), count(1), count()
        self.items, self.intents, self.transactions = {}, {}, []
        self.survives, self.unanswered, self.seen = False, set(), Counter()

    def run(self):
        steps = [self.get, self.write, self.prepare, self.finish, self.propose, self.commit, self.read_tree]
        steps += [self.rows.seal, self.flush] if self.rng.random() < 0.8 else []
        for _ in range(400):
            self.rng.choice([self.depose, self.machine.refused] if self.rng.random() < 0.03 else steps)()
        while self.wanted or not self.machine.idle:
            self.read_tree()
            self.propose()
            self.commit()
        self.rows.seal()
        while self.rows.oldest_sealed():
            self.flush()
        assert not self.unanswered
        assert self.machine.intents.keys() == self.intents.keys()
        assert [body(self.tree.get(key)) for key in KEYS] == [self.items.get(key) for key in KEYS]
        return self.seen

    def answer(self, judge):
        """``judge`` gets the result, or None for a request of unknown outcome that took effect."""
        self.unanswered.add(number := next(self.ids))

        def done(code, result):
            self.unanswered.remove(number)
            self.seen[code] += 1
            if not code or (code == UNKNOWN and self.survives):
                judge(result)

        return done

    def change(self, key):
        return put(key, str(next(self.ids))) if self.rng.random() < 0.7 else Command("delete", "t", key)

    def get(self):
        def judge(outcome):
            assert outcome.attributes == self.items.get(key)

        key = self.rng.choice(KEYS)
        self.machine.execute(Command("get", "t", key, consistent=True), self.answer(judge))

    def write(self):
        def judge(outcome):
            if outcome and outcome.error:
                self.seen[outcome.error] += 1
                return
            assert outcome is None or outcome.attributes == self.items.get(command.key)
            assert command.key not in self.intents or not (command.image or self.items.get(command.key))
            self.items[command.key] = body(command.image)

        command = self.change(self.rng.choice(KEYS))._replace(returns="ALL_OLD")
        self.machine.execute(command, self.answer(judge))

    def prepare(self):
        def judge(votes):
            if not any(vote.code for vote in votes or ()):
                assert self.intents.keys().isdisjoint(keys)
                self.intents |= {command.key: (request.id, body(command.image)) for command in request.commands}
                self.transactions.append(Finish(request.id, request.stamp, keys))

        keys = tuple(self.rng.sample(KEYS, 2))
        stamp = self.machine.clock + self.rng.randrange(1, 4)
        request = PrepareItems(str(next(self.ids)), stamp, tuple(map(self.change, keys)))
        participant.prepare(self.machine, request, keys, self.answer(judge))

    def finish(self):
        def judge(request, step, _):
            for key in [key for key, (owner, _) in self.intents.items() if owner == request.id]:
                _, value = self.intents.pop(key)
                self.seen[step.__name__] += 1
                if step is participant.commit:
                    self.items[key] = value

        if self.transactions:
            request = self.rng.choice(self.transactions[-3:])  # also those that have ended
            step = participant.commit if int(request.id) % 3 else participant.cancel
            step(self.machine, request, self.answer(partial(judge, request, step)))

    def propose(self):
        if self.machine.batch_due:
            self.in_flight.append((slot := next(self.slots), payload.decode(self.machine.take_batch(0))))
            self.machine.proposed(slot, BALLOT)

    def commit(self):
        if self.in_flight:
            slot, entry = self.in_flight.popleft()
            self.machine.apply(slot, entry.kind, entry.writes)
            self.machine.committed(slot, BALLOT)

    def depose(self):
        self.survives = self.rng.random() < 0.5
        self.machine.deposed()
        while self.survives and self.in_flight:
            self.commit()
        self.in_flight.clear()

    def flush(self):
        if memtable := self.rows.oldest_sealed():
            self.tree |= memtable.rows
            self.rows.written(memtable)

    def want(self, key, then):
        self.wanted.setdefault(key, []).append(then)

    def read_tree(self):
        for key, image in self.reading.items():
            self.rows.load(key, image)
        for then in [then for key in self.reading for then in self.wanted.pop(key)]:
            then()
        self.rows.evict()
        self.reading = {key: self.tree.get(key) for key in self.wanted if self.rows.will_load(key)}


def body(image):
    return image_body(image) if image else None


def fuzz():
    return sum((Fuzzer(seed).run() for seed in range(100)), Counter())


def test_every_answer_and_the_final_rows_agree_with_a_dictionary():
    outcomes = {"", "unknown", "not-leader", "overloaded", "commit", "cancel", "TransactionConflictException"}
    assert fuzz().keys() == outcomes


@pytest.mark.parametrize(
    ("owner", "method", "defect"),
    [
        (Proposer, "_refresh_intent", lambda machine, key: None),
        (Proposer, "_forget", lambda machine, batch: None),
        (Rows, "load", lambda rows, key, image: (rows._loading.pop(key), rows._remember(key, image))),
    ],
)
def test_the_fuzzer_finds_defects(monkeypatch, owner, method, defect):
    monkeypatch.setattr(owner, method, defect)
    with pytest.raises(AssertionError):
        fuzz()


def test_a_refused_batch_leaves_the_write_in_flight_visible():
    leader = Leader()
    leader.do(put(b"a", "first"))
    writes = leader.propose()
    leader.do(put(b"a", "refused"))
    leader.proposer.refused()
    leader.do(Command("get", "t", b"a", consistent=True))
    leader.commit(writes)
    assert leader.answers[-1][1].attributes == b'{"v":{"S":"first"}}'


def test_congestion_refuses_new_writes_but_neither_reads_nor_commits():
    fuzzer = Fuzzer(1)
    machine, codes, keys = fuzzer.machine, [], (b"a",)
    machine.cipher = SimpleNamespace(refusal=None, encrypt=lambda it: it, decrypt=lambda it: it)

    def ask(step, *request):
        step(*request, lambda code, _: codes.append(code))
        for _ in range(3):
            fuzzer.read_tree()
            fuzzer.propose()
            fuzzer.commit()
        return codes.pop()

    assert ask(participant.prepare, machine, PrepareItems("1", 10, (put(b"a", "1"),)), keys) == ""
    fuzzer.rows.is_over_budget = True
    assert ask(machine.execute, put(b"b", "2")) == OVERLOADED
    assert ask(participant.prepare, machine, PrepareItems("2", 20, (put(b"b", "2"),)), (b"b",)) == OVERLOADED
    assert ask(machine.execute, Command("get", "t", b"b", consistent=True)) == ""
    assert ask(participant.read, machine, (b"b",)) == ""
    assert ask(participant.commit, machine, Finish("1", 10, keys)) == ""
    assert not machine.intents
