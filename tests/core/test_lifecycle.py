"""No order of events lets a replica serve rows that it does not have, or keys that it no longer owns."""

from itertools import product

from cluster.core.partition.lifecycle import READABLE, Lifecycle, ReplicaState
from cluster.core.splits.lineage import Range, Split

SPLIT = Split(Range("g", b"", b""), b"k", "left", "right", 1)
EVENTS = {
    "filled": Lifecycle.filled,
    "initialised": lambda it: it.initialised(SPLIT),
    "ended": lambda it: it.ended(SPLIT),
    "pause": lambda it: it.state is ReplicaState.ACTIVE and it.pause(ReplicaState.SPLITTING),
    "resume": lambda it: it.resume(ReplicaState.SPLITTING),
    "damaged": lambda it: it.damaged(""),
    "repaired": Lifecycle.repaired,
    "close": Lifecycle.close,
}


def test_every_order_of_four_events():
    for child, events in product((False, True), product(EVENTS, repeat=4)):
        lifecycle = Lifecycle(child=child, empty=True)
        for event in events:
            EVENTS[event](lifecycle)
        damaged = [it for it in events if it in ("damaged", "repaired")][-1:] == ["damaged"]
        has_rows = "ended" in events or ("initialised" if child else "filled") in events
        readable = has_rows and not damaged and "close" not in events
        assert (lifecycle.state in READABLE) == readable, events
        if "ended" in events or "pause" not in events or events[-1] == "resume":
            assert (lifecycle.state is ReplicaState.ACTIVE) == (readable and "ended" not in events), events


def test_neither_a_rebuild_nor_the_end_of_a_transfer_resumes_an_undecided_split():
    lifecycle = Lifecycle(child=False, empty=False)
    lifecycle.pause(ReplicaState.SPLITTING)
    lifecycle.damaged("a bad page")
    lifecycle.repaired()
    lifecycle.resume(ReplicaState.TRANSFERRING)
    assert lifecycle.state is ReplicaState.SPLITTING
