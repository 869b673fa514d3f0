"""Entries that have left memory: they are read as they were decided, across restarts, or their damage is told."""

from math import inf
from random import Random

import pytest

from cluster.store.batch import HARD_STATE
from cluster.store.history import History, read_manifest, retired_in
from cluster.store.history_index import MANIFEST
from cluster.store.memory import MemoryDisk
from cluster.store.recovery import STATE_NAME, DamageKind
from cluster.store.wal import Wal, _inline
from cluster.world import DiskFailed
from tests.helpers.stores import STORE, run

GROUPS = ("g", "h")


def body_of(group, slot, life=0):
    return f"{group} {life} {slot} ".encode() * 20


async def no_rest(size):
    pass


class Store:
    """Two groups whose entries leave memory at once."""

    def __init__(self):
        self.disk, self.lives, self.damage = MemoryDisk(), 0, []
        self.last = dict.fromkeys(GROUPS, 0)
        self.open()

    def open(self):
        self.lives += 1
        manifest = read_manifest(self.disk.log, STORE)
        settings = {"store_id": STORE, "incarnation": self.lives, "fresh": self.lives == 1, "segment_bytes": 5 * 4096}
        self.wal, self.recovery = Wal.open(self.disk.log, retired=retired_in(manifest), **settings)
        self.history = History(self.wal, self.disk.log, STORE, _inline, lambda *damage: self.damage.append(damage))
        self.history.recover(manifest, self.recovery)

    async def restart(self, rng=None):
        self.disk.crash(rng)
        self.open()
        await self.retire()

    async def write(self, group, count, life=0):
        first = self.last[group] + 1
        for slot in range(first, first + count):
            self.wal.append(group, slot, b"proposed, and replaced")
            if slot % 5 == 0:
                await self.wal.sync()
            self.wal.append(group, slot, body_of(group, slot, life))
        await self.wal.sync()
        self.history.keep(group, first, first + count - 1, count * len(body_of(group, first)))
        await self.wal.sync()
        self.last[group] += count

    async def retire(self):
        for group in GROUPS:
            self.wal.restate(group, [(HARD_STATE, b"state")])
        await self.history.retire(lambda: GROUPS)

    async def read(self, group, first):
        bodies = []
        while more := await self.history.read(group, first + len(bodies), 1000):
            bodies += more
        return bodies

    def expected(self, group, first, life=0):
        return [body_of(group, slot, life) for slot in range(first, self.last[group] + 1)]

    def files(self, suffix):
        return [name for name in self.disk.log.list() if name.endswith(suffix)]


async def filled():
    store = Store()
    for _ in range(6):
        for group in GROUPS:
            await store.write(group, 12)
    await store.retire()
    return store


def test_retired_segments_are_read_after_a_restart_but_not_during_it():
    async def main():
        store = await filled()
        assert len(store.history.segments()) > 5
        await store.wal.mark()
        store.disk.crash()
        store.open()
        assert (store.recovery.damage, len(store.recovery.segments) <= 3) == ([], True)
        assert await store.read("g", 1) == store.expected("g", 1)
        assert store.history.runs_before("g", 73)[0].first == 1

    run(main())


def test_a_damaged_state_file_costs_no_vote_if_the_list_of_retired_segments_is_old():
    async def case():
        store = Store()
        await store.write("g", 40)
        await store.retire()
        for _ in range(2):
            await store.write("g", 40)
            store.history.release("g", inf)
            await store.retire()
        await store.wal.mark()
        state = bytearray(store.disk.log.read_small(STATE_NAME))
        state[10] ^= 1
        store.disk.log.write_small(STATE_NAME, bytes(state))
        store.disk.crash()
        store.open()
        assert [damage.kind for damage in store.recovery.damage] == [DamageKind.STATE]
        assert not any(map(store.recovery.quarantined, GROUPS))

    run(case())


def test_a_segment_goes_with_its_last_run():
    async def main():
        store = await filled()
        store.history.release("g", inf)
        await store.history.delete_dead()
        assert await store.read("h", 1) == store.expected("h", 1)
        store.history.release("h", inf)
        await store.history.delete_dead()
        assert (len(store.files(".log")), store.files(".index")) == (1, [])

    run(main())


def test_what_is_rewritten_frees_its_segments():
    async def main():
        store = await filled()
        store.history.release("g", inf)
        old = set(store.files(".log")) - {store.wal.segments()[-1].name}
        for segment in store.history.segments():
            await store.history.rewrite(segment.number, no_rest)
        assert old.isdisjoint(store.files(".log"))
        await store.restart()
        assert await store.read("h", 1) == store.expected("h", 1)

    run(main())


@pytest.mark.parametrize("retired", [False, True])
def test_the_entries_of_an_earlier_replica_do_not_return(retired):
    async def main():
        store = await filled()
        store.history.void("g")
        store.wal.begin("g")
        store.last["g"] = 0
        await store.write("g", 3, life=1)
        if retired:
            await store.wal.roll()
            await store.retire()
        for _ in range(2):
            await store.restart()
            assert await store.read("g", 1) == store.expected("g", 1, life=1)

    run(main())


@pytest.mark.parametrize("seed", range(40))
def test_a_damaged_byte_is_never_served_and_costs_no_vote(seed):
    async def main():
        store, rng = await filled(), Random(seed)
        retired = [segment.name for segment in store.history.segments()]
        name = rng.choice(rng.choice([retired, store.files(".index"), [MANIFEST]]))
        data = bytearray(store.disk.log.contents[name].data)
        data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        store.disk.log.contents[name].replace(bytes(data))
        examined = [await store.wal.examine(segment) for segment in store.history.segments()]
        if seed % 2:
            await store.history.damaged_indexes()
            assert store.damage or any(examined)
        await store.restart()
        assert not any(map(store.recovery.quarantined, GROUPS))
        for group in GROUPS:
            for first in range(1, 73):
                bodies = await store.read(group, first)
                assert bodies == store.expected(group, first)[: len(bodies)]

    run(main())


@pytest.mark.parametrize("seed", range(60))
def test_a_power_cut_at_any_step_loses_nothing_that_is_held(seed):
    async def main():
        store, rng = Store(), Random(seed)
        released = dict.fromkeys(GROUPS, 0)

        async def step():
            group, choice = rng.choice(GROUPS), rng.random()
            if choice < 0.5:
                await store.write(group, rng.randint(1, 12))
            elif choice < 0.65:
                released[group] = rng.randint(released[group], store.last[group])
                store.history.release(group, released[group])
            elif choice < 0.85 or not store.history.segments():
                await store.retire()
            else:
                await store.history.rewrite(rng.choice(store.history.segments()).number, no_rest)

        for _ in range(5):
            writes, check = iter(range(rng.randrange(150))), store.disk.check

            def failing(life, *, writing, growing=False, writes=writes, check=check):
                if writing and next(writes, None) is None:
                    raise DiskFailed("the power is gone")
                check(life, writing=writing, growing=growing)

            store.disk.check = failing
            with pytest.raises(DiskFailed):
                await forever(step)
            store.disk.check = check
            await store.restart(rng)
            assert (store.recovery.lost_votes, store.damage) == (False, [])
            for group in GROUPS:
                expected = store.expected(group, released[group] + 1)
                assert (await store.read(group, released[group] + 1))[: len(expected)] == expected

    run(main())


async def forever(step):
    while True:
        await step()
