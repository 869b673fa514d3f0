"""Memory is released near the budget, and not again and again for what the process really needs."""

import gc

import pytest

from cluster.real.memory import MemoryWatch, watches


def test_memory_is_released_near_the_budget_and_again_only_after_growth():
    size, releases = [0], []

    def release():
        releases.append(size[0])
        size[0] = min(size[0], 170)

    watch = MemoryWatch(256, lambda: size[0], 5 / 8, release)
    for size[0] in (100, 160, 200, 170, 186, 187, 100, 161):
        watch.look()
    assert releases == [200, 187, 161]


@pytest.mark.parametrize(("resident", "collections"), [(200, 0), (230, 1)])
def test_the_collector_stalls_a_node_only_close_to_its_budget(monkeypatch, resident, collections):
    calls = []
    monkeypatch.setattr(gc, "collect", lambda: calls.append(resident))
    for watch in watches(256, lambda: resident):
        watch.look()
    assert len(calls) == collections
