"""Reads go on during a checkpoint, and a writer excludes both."""

import asyncio

import pytest

from cluster.node.replicas.tree_lock import TreeLock


async def write(lock):
    async with lock:
        return lock.maintenance.locked() and lock.reads.locked()


def test_a_writer_that_waits_for_a_checkpoint_does_not_block_reads():
    async def scenario(lock):
        async with lock.maintenance:
            writer = asyncio.create_task(write(lock))
            await asyncio.sleep(0)
            assert not writer.done()
            assert not lock.reads.locked()
        assert await writer

    asyncio.run(scenario(TreeLock()))


def test_a_cancelled_writer_releases_its_part():
    async def scenario(lock):
        async with lock.reads:
            writer = asyncio.create_task(write(lock))
            await asyncio.sleep(0)
            assert lock.maintenance.locked()
            writer.cancel()
            with pytest.raises(asyncio.CancelledError):
                await writer
            assert not lock.maintenance.locked()

    asyncio.run(scenario(TreeLock()))
