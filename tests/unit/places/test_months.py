"""A monitor and its places need no more memory and disk after two months than after ten days."""

import gc
import sys
from contextlib import closing

import pytest

from tests.helpers.alarms.places import World

STEP_S = 300
"""The interval of probes and of reports. The stores have a row for each five minutes, whatever the interval is."""
DAY_S = 86400


def disk_of(host):
    """In bytes. Write-ahead logs and the logs of probes and events have limits of their own."""
    return sum(path.stat().st_size for path in host.records.glob("*.sqlite"))


def play_day(world):
    """With an outage, and an hour in which a place cannot report."""
    pages = world.play(3600, "e0")
    world["b"].is_cut_off = True
    pages += world.play(3600)
    world["b"].is_cut_off = False
    return pages + world.play(DAY_S - 7200)


@pytest.mark.slow
@pytest.mark.deterministic
@pytest.mark.timeout(1800)
def test_memory_and_disk_are_level_over_sixty_days(tmp_path, monkeypatch):
    for limit in ("inbox.LAPSE_S", "roll.LAPSE_S", "inbox.JUDGING_S", "collector.JUDGING_S"):
        monkeypatch.setattr(f"canaries.places.{limit}", 1.5 * STEP_S)
    # What every monitor has is tested elsewhere, and would take most of the time. The places' limits are the real ones.
    monkeypatch.setattr("canaries.monitor.loop.budgets", lambda *_, **__: [])
    monkeypatch.setattr("canaries.monitor.loop.CHANGES_MAX", 10)
    for store in ("history.series", "sources.store"):
        monkeypatch.setattr(f"canaries.{store}.BLOCKS_KEPT", DAY_S // STEP_S)
    with closing(World(tmp_path, monkeypatch, step_s=STEP_S)) as world:
        world.began -= 60 * DAY_S
        world.hosts = [*world.places.values(), world.monitor]  # it then reads their reports at once
        for host in world.hosts:
            host.booted -= 60 * DAY_S
        for place in world.places.values():
            place.write(*(f"e{number}" for number in range(30)), interval=STEP_S)
        world.start()
        memory, disk = {}, {}
        for day in range(1, 61):
            pages = play_day(world)
            assert (pages.count("cfa-endpoint-e0 fired"), pages.count("cfa-endpoint-e0 cleared")) == (1, 1)
            gc.collect()
            memory[day], disk[day] = sys.getallocatedblocks(), [disk_of(host) for host in world.hosts]
        # Caches of Python and SQLite still fill. One object kept of each five minutes would make 14,400.
        assert memory[60] <= memory[10] + 4000
        assert disk[60] == pytest.approx(disk[10], rel=0.05)
        assert world.uptime("e1") == pytest.approx((DAY_S, 0), rel=0.01)
