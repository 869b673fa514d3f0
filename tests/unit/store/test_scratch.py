from random import Random

import apsw

from cluster.store import scratch
from cluster.store.scratch import ScratchRows


def test_it_holds_what_a_dictionary_would_in_key_order():
    rng, rows, model = Random(1), ScratchRows(), {}
    keys = [b"", b"\0", b"\0\0", b"a", b"a\0", b"\xff", *(rng.randbytes(3) for _ in range(20))]
    for _ in range(100):
        writes = [(rng.choice(keys), rng.choice([None, b"", rng.randbytes(9)])) for _ in range(rng.randrange(12))]
        rows.apply(writes)
        model.update(writes)
        assert list(rows) == sorted((key, value) for key, value in model.items() if value is not None)


def test_what_exceeds_the_cache_goes_to_the_disk_a_little_at_a_time(monkeypatch):
    monkeypatch.setattr(scratch, "CACHE_KIB", 256)
    syncs = []
    monkeypatch.setattr(scratch._SyncedFile, "xSync", lambda file, flags: syncs.append(flags))
    before, rows = apsw.memory_used(), ScratchRows()
    rows.apply((Random(number).randbytes(8), bytes(4000)) for number in range(2000))
    assert len(syncs) >= 7
    used = [apsw.memory_used() - before for _ in rows]
    assert len(used) == 2000
    assert 0 < max(used) < 2_000_000
