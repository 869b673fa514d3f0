from random import Random

import pytest

from loadgen.driver import workload_of
from loadgen.recorder import Orders
from loadgen.share import WorkloadShare
from reports.rundir.records import Promises


@pytest.mark.parametrize("workload", ["register", "set", "queue"])
def test_zones_write_different_values_to_the_same_keys_although_one_skips_most_arrivals(workload):
    rng, calls = Random(1), {}
    for zone, skipped in {"a": 0, "b": 0, "c": 9}.items():
        orders = Orders(run="", nodes=[], zones=("a", "b", "c"), zone=zone, promises=Promises(workload=workload))
        share, calls[zone] = WorkloadShare(workload_of(orders), orders), []
        for _ in range(450 // (1 + skipped)):
            calls[zone] += [share.next(0, read_only=True) for _ in range(rng.randrange(2))]
            calls[zone].append(share.next(skipped, read_only=False))
    values = [it.value for own in calls.values() for it in own if it.value]
    assert len(set(values)) == len(values) > 200
    assert calls["a"][0].key != calls["a"][-1].key == calls["c"][-1].key
