"""Each anomaly has its name, and is forbidden by the right models."""

from random import Random

import pytest

from blackstart.history import Level, Model
from reports.judges.checkers.isolation import versions
from reports.judges.checkers.isolation.graph import PROCESS, RT, Graph, cycles
from reports.judges.checkers.workloads.transactional import MODELS, Isolation
from reports.judges.checkers.workloads.verdict import recognise_and_judge
from reports.judges.histories import edn
from reports.judges.histories.calls import pair_events


def judged(model, *operations):
    """Operations such as ``0 ok read 1``, with process, outcome, function and value, one after the other."""
    events = []
    for operation in operations:
        process, outcome, f, value = (item for _, item in edn.elements(f"[{operation}]"))
        asked = None if f in ("read", "drain") else value
        events += [{"process": process, "type": "invoke", "f": f, "value": asked}]
        events += [{"process": process, "type": outcome, "f": f, "value": value}]
    return recognise_and_judge(pair_events(enumerate(events)), Model(model) if isinstance(model, str) else model)[1]


def txns(*steps):
    return [f"{process} ok txn [{each}]" for process, each in enumerate(steps)]


def names(result):
    return [finding["anomaly"] for finding in result.findings]


STALE_REGISTER = txns("[w x 1]", "[w x 2]", "[r x 1]")
EXAMPLES = [
    ("G0", "read-committed", txns("[append x 1] [append y 1]", "[append x 2] [append y 2]", "[r x [1 2]] [r y [2 1]]")),
    ("G1a", "read-committed", ["0 fail txn [[w x 1]]", "1 ok txn [[r x 1]]"]),
    ("G1b", "read-committed", txns("[w x 1] [w x 2]", "[r x 1]")),
    ("G1c", "read-committed", txns("[w x 1] [r y 1]", "[w y 1] [r x 1]")),
    ("internal", "read-committed", txns("[w x 1] [r x nil]")),
    ("internal", "snapshot-isolation", txns("[append x 1]", "[r x []] [r x [1]]")),
    ("lost-update", "snapshot-isolation", txns("[r x nil] [w x 1]", "[r x nil] [w x 2]")),
    ("lost-update", "snapshot-isolation", txns("[r x []] [append x 1]", "[r x []] [append x 2]")),
    ("G-single", "snapshot-isolation", txns("[w x 1] [w y 1]", "[r x 1] [r y nil]")),
    # Write skew, except that both write z, in an order that nobody reads.
    (
        "G-single",
        "snapshot-isolation",
        txns("[r x []] [append y 1] [append z 1]", "[r y []] [append x 1] [append z 2]"),
    ),
    ("G-nonadjacent", "snapshot-isolation", txns("[w x 1]", "[w y 1]", "[r x 1] [r y nil]", "[r x nil] [r y 1]")),
    ("G2-item", "serializable", txns("[r x nil] [w y 1]", "[r y nil] [w x 1]")),
    # The same after a write of both keys, so that no read says which versions are the later ones.
    ("G2-item", "serializable", txns("[w x 1] [w y 1]", "[r x 1] [w y 2]", "[r y 1] [w x 2]")),
    ("G-single", "snapshot-isolation", txns("[w x 1] [w y 1]", "[w x 2] [w y 2]", "[r x 1] [r y 2]")),
    ("G-single-process", "strong-session-snapshot-isolation", ["0 ok txn [[w x 1]]", "0 ok txn [[r x nil]]"]),
    ("G-single-realtime", "strong-snapshot-isolation", STALE_REGISTER),
    ("G0-realtime", "strong-snapshot-isolation", txns("[append x 1]", "[append x 2]", "[r x [2 1]]")),
]


@pytest.mark.parametrize(("anomaly", "weakest", "history"), EXAMPLES)
def test_an_anomaly_refutes_its_model_and_the_stronger_ones_but_no_weaker_one(anomaly, weakest, history):
    assert anomaly in names(judged(weakest, *history))
    for name, model in MODELS.items():
        if model.implies(MODELS[weakest]):
            assert judged(name, *history).result == "failed", name
        elif MODELS[weakest].implies(model):
            assert judged(name, *history).result == "ok", name


def weakest_to_forbid(anomaly):
    """The level and the orders that the manual's table gives for a name."""
    name, orders = anomaly, frozenset()
    if anomaly.endswith("-process"):
        name, orders = anomaly.removesuffix("-process"), frozenset({PROCESS})
    if anomaly.endswith("-realtime"):
        name, orders = anomaly.removesuffix("-realtime"), frozenset({PROCESS, RT})
    if name == "G2-item":
        return Isolation(Level.SERIALIZABLE, orders)
    if name in ("G-single", "G-nonadjacent", "lost-update", "internal"):
        return Isolation(Level.SNAPSHOT_ISOLATION, orders)
    return Isolation(Level.READ_COMMITTED, orders)


def from_old_snapshots(rng, write):
    """Transactions that read from any earlier state and write other keys, which leaves the order of versions open."""
    states, operations = [dict.fromkeys("wxyz", "")], []
    for value in range(rng.randint(3, 8)):
        keys, snapshot = rng.sample("wxyz", 4), rng.choice(states[-3:])
        read, written = keys[: rng.randint(0, 2)], keys[2 : rng.randint(3, 4)]
        state = dict(states[-1])
        steps = [f"[{write} {key} {value}]" for key in written]
        if write == "append":
            steps += [f"[r {key} [{snapshot[key]}]]" for key in read]
            state |= {key: f"{state[key]} {value}" for key in written}
        else:
            steps += [f"[r {key} {snapshot[key] or 'nil'}]" for key in read]
            state |= dict.fromkeys(written, str(value))
        states.append(state)
        operations.append(f"{rng.randrange(4)} ok txn [{' '.join(steps)}]")
    return operations


@pytest.mark.long
@pytest.mark.parametrize("write", ["w", "append"])
def test_an_anomaly_that_one_model_names_refutes_every_model_that_forbids_it(write):
    seen = set()
    for seed in range(300):
        history = from_old_snapshots(Random(seed), write)
        results = {name: judged(name, *history) for name in MODELS}
        for anomaly in {anomaly for result in results.values() for anomaly in names(result)}:
            seen.add(anomaly)
            for name, model in MODELS.items():
                if model.implies(weakest_to_forbid(anomaly)):
                    assert results[name].result == "failed", (seed, anomaly, name)
    assert seen >= {"G-single", "G2-item", "G-single-process", "G-single-realtime"}


def test_every_cycle_that_is_shown_is_a_simple_cycle_of_the_graph_that_the_level_forbids():
    seen = set()
    for rng in map(Random, range(1_000)):
        graph, level = Graph(9), rng.choice(list(Level))
        for _ in range(16):
            graph.add(*rng.sample(range(9), 2), rng.choice(["ww", "wr", "rw", "rw"]))
        for cycle in cycles(graph, level, every_kind=True):
            sources = [step.source for step in cycle.steps]
            assert [step.target for step in cycle.steps] == sources[1:] + sources[:1]
            assert len(set(sources)) == len(sources)
            assert all(step[1:] in graph.edges(step.source) for step in cycle.steps)
            assert cycle.level <= level
            seen.add(cycle.anomaly)
    assert seen == {"G0", "G1c", "G-single", "G-nonadjacent", "G2-item"}


@pytest.mark.parametrize(
    ("model", "history", "expected"),
    [
        ("at-least-once", "enqueue 1, enqueue 2, drain [2]", "lost"),
        ("at-least-once", "enqueue 1, enqueue 2, dequeue 2", "unknown"),
        ("at-least-once", "enqueue 1, drain [1 1]", "ok"),
        ("at-most-once", "enqueue 1, drain [1 1]", "duplicated"),
        ("at-most-once", "enqueue 1, drain [2]", "unexpected"),
        ("linearizable", "enqueue 1, enqueue 2, dequeue 2, dequeue 1", "reordered"),
        ("linearizable", "add 1, read [], read [1]", "stale-read"),
        ("linearizable", "write 1, write 2", "unknown"),
        ("eventual", "add 1, read [], read [1]", "ok"),
        ("eventual", "add 1, add 2, read [1]", "lost"),
        ("eventual", "add 1, add 2, read 1", "out-of-bounds"),
        ("eventual", "write 1, read nil, write 2", "unknown"),
        ("eventual", "write 1, read nil, read 1", "ok"),
        ("eventual", "write 1, read nil", "unknown"),
        ("eventual", "write 1, final-read nil", "no-order"),
        ("bounded-staleness", "write 1, read 1", "unknown"),
    ],
)
def test_what_is_found_in_the_history_of_one_process(model, history, expected):
    result = judged(model, *(f"0 ok {operation}" for operation in history.split(", ")))
    assert (names(result) or [result.result]) == [expected]


@pytest.mark.parametrize("model", ["serializable", "snapshot-isolation"])
def test_the_order_of_blind_writes_is_found_when_real_time_misleads(model):
    for rng in map(Random, range(30)):
        state, serial = dict.fromkeys("uvwxyz", "nil"), []
        for value in range(30):
            read, written = rng.sample(list(state), 2)
            serial.append(f"[r {read} {state[read]}] [w {written} {value}]")
            state[written] = value
        assert judged(model, *txns(*rng.sample(serial, len(serial)))).result == "ok"


def test_a_transaction_is_recognised_by_its_steps():
    assert judged("serializable", "0 ok write [[w x 1]]", "0 ok look [[r x 1]]").result == "ok"


def test_two_sessions_that_begin_with_the_same_read_are_both_followed():
    history = ["0 ok write 1", "0 ok write 1", "1 ok read 1", "2 ok read 1", "2 ok read nil"]
    assert judged("monotonic-reads", *history).result == "failed"


def test_a_search_that_gives_up_decides_nothing(monkeypatch):
    monkeypatch.setattr(versions, "VISITS_MAX", 0)
    assert judged("strict-serializable", *STALE_REGISTER).result == "unknown"
    assert judged("serializable", *txns("[w x 1]", "[w x 2]", "[w y 1]", "[r x 1] [r y 1]")).result == "unknown"
    assert judged(Model("linearizable", budget=-1), "0 ok acquire nil", "0 ok release nil").result == "unknown"


def test_a_stale_read_is_found_among_many_unanswered_writes():
    rng = Random(0)
    history = ["0 ok write 9", *(f"1 info cas [{a} {b}]" for a in range(5) for b in range(5) for _ in range(3))]
    history += ["0 ok write 0", *(f"0 ok read {rng.randrange(5)}" for _ in range(20))]
    model = Model("linearizable", budget=20_000)
    assert judged(model, *history, "0 ok read 9").result == "failed"
    assert judged(model, *history).result == "ok"


def test_a_registers_findings_use_the_words_of_its_history():
    (finding,) = judged("linearizable", "0 ok write 1", "0 ok cas [1 2]", "1 ok read 1").findings
    assert finding["what"].startswith("read #4 found '1' although cas #2")
