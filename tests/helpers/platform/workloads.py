"""The contract that every workload's generator must keep."""

import json
from random import Random

from blackstart import Call, WorkloadSettings

OPERATIONS = 1000
PREFIX = "run7-"


def keeps_the_contract(workload):
    settings = WorkloadSettings(prefix=PREFIX, keys=4, supported=workload.optional_functions)
    sequence = _sequence(workload(settings))
    assert sequence == _sequence(workload(settings)), "the seed decides the sequence"
    assert sequence == _sequence(workload(settings), Random(2)), "reads for read-only nodes leave the sequence alone"
    json.dumps(sequence)
    assert {each.function for each in sequence} <= {*workload.functions, *workload.optional_functions}
    assert all(key.startswith(PREFIX) for each in sequence for key in _keys(each))

    generator = workload(settings)
    assert all(_is_read(workload, generator.next(Random(seed), read_only=True)) for seed in range(50))
    writes = [each for each in sequence if not _is_read(workload, each)]
    assert 0 < len(writes) < OPERATIONS
    for write in writes:
        final_reads = list(generator.final_reads(write))
        assert final_reads
        assert all(_is_read(workload, read) for read in final_reads)
    for number, (function, key, value, _) in enumerate(sequence):
        unanswered = Call(number, number, number, function, value, invoked_ns=number, key=key)
        assert not workload.can_refute(unanswered), "a history without answers would pass"


def _sequence(generator, read_only_random=None):
    random, sequence = Random(1), []
    for _ in range(OPERATIONS):
        if read_only_random:
            generator.next(read_only_random, read_only=True)
        sequence.append(generator.next(random))
    return sequence


def _keys(invocation):
    if invocation.function == "txn":
        return [key for _, key, _ in invocation.value]
    return [invocation.key]


def _is_read(workload, invocation):
    if invocation.function == "txn":
        return all(kind == "r" for kind, _, _ in invocation.value)
    return invocation.function in workload.reads
