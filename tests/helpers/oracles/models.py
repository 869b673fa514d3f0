"""The consistency models by their definitions, for histories in Jepsen's form: every order is tried.

Nothing here comes from the checkers. Each oracle returns None where the history cannot settle the question.
"""

from collections import Counter
from itertools import combinations

STALENESS_NS = 3_000


def possible_subsets(calls):
    """Every choice of the calls that took effect."""
    certain = [c for c in calls if c.outcome == "ok" or c.mismatch]
    maybe = [c for c in calls if c.outcome == "unknown" and c.f not in ("read", "get")]
    return ([*certain, *some] for count in range(len(maybe) + 1) for some in combinations(maybe, count))


def ordered(calls, state, apply, before):
    """Whether the calls can take effect one by one, none until all that come ``before`` it have."""

    def extend(left, state):
        return not left or any(
            extend([other for other in left if other is not call], after)
            for call in left
            if not any(before(other, call) for other in left)
            for after in apply(state, call)
        )

    return any(extend(subset, state) for subset in possible_subsets(calls))


def real_time(one, other):
    return one.ended_ns < other.invoked_ns


def session(one, other):
    return one.process == other.process and real_time(one, other)


def never(one, other):
    return False


def register(calls, model):
    def apply(state, call):
        if call.f == "cas":
            matches = state == call.value[0]
            return [state] * (not matches) if call.mismatch else [call.value[1]] * matches
        return [call.value] * (call.f == "write" or call.value == state)

    before_read = {
        "linearizable": real_time,
        "bounded-staleness": lambda one, read: one.ended_ns < read.invoked_ns - STALENESS_NS,
        "read-your-writes": lambda one, read: session(one, read) and one.f != "read" and one.outcome == "ok",
        "monotonic-reads": lambda one, read: session(one, read) and one.f == "read",
        "eventual": lambda one, read: read.final and real_time(one, read),
    }[model]
    return ordered(calls, None, apply, lambda one, other: (before_read if other.f == "read" else real_time)(one, other))


def kv(calls, model):
    def apply(state, call):
        return [state + call.value] if call.f == "append" else [call.value] * (call.f == "put" or call.value == state)

    return ordered(calls, "", apply, real_time)


def mutex(calls, model):
    return ordered(calls, "release", lambda last, call: [call.f] * (call.f != last), real_time)


def accumulator(calls, model, shows, may_show):
    """A set or a counter. An eventually consistent read may show any of the additions that have begun."""

    def apply(added, call):
        return [[*added, call.value]] if call.f == "add" else [added] * shows(call.value, added)

    stale = [c for c in calls if model == "eventual" and c.f == "read" and c.outcome == "ok" and not c.final]
    adds = [c for c in calls if c.f == "add" and c.outcome != "fail"]
    plausible = all(may_show(read.value, [add.value for add in adds if not real_time(read, add)]) for read in stale)
    return plausible and ordered([c for c in calls if c not in stale], [], apply, real_time)


def grow_only_set(calls, model):
    return accumulator(calls, model, lambda read, added: {*read} == {*added}, lambda read, added: {*read} <= {*added})


def counter(calls, model):
    def within(read, added):
        return sum(n for n in added if n < 0) <= read <= sum(n for n in added if n > 0)

    return accumulator(calls, model, lambda read, added: read == sum(added), within)


def sequence(calls, model):
    numbers = {call.value for call in calls if call.outcome == "ok" and call.value is not None}

    def apply(state, call):
        if call.f == "read":
            return [state] if call.value == state else []
        issued = [call.value] if call.outcome == "ok" else numbers
        return [number for number in issued if state is None or number > state]

    return ordered(calls, None, apply, real_time)


def queue(calls, model):
    def fifo(state, call):
        if call.f == "enqueue":
            return [[*state, call.value]]
        return [state[1:]] * (call.outcome == "unknown" or call.value == [*state, None][0])

    def bag(state, call):
        if call.f == "enqueue":
            return [state + Counter([call.value])]
        if call.value is None:
            return [state]
        return [state if model == "at-least-once" else state - Counter([call.value])] * (call.value in state)

    if model == "linearizable":
        return ordered(calls, [], fifo, real_time)
    if not (sound := ordered(calls, Counter(), bag, real_time)) or model == "at-most-once":
        return sound
    sent, got = (Counter(c.value for c in calls if c.f == f and c.outcome == "ok") for f in ("enqueue", "dequeue"))
    missing, unanswered = (sent - got).total(), sum(c.f == "dequeue" and c.outcome == "unknown" for c in calls)
    return None if 0 < missing <= unanswered else not missing


def bank(calls, model):
    def apply(state, call):
        """The state is the initial balances, once a read has implied them, and the changes since."""
        initial, changes = state[0], Counter(state[1])
        if call.f == "transfer":
            changes.update({call.value["from"]: -call.value["amount"], call.value["to"]: call.value["amount"]})
            return [(initial, changes)]
        implied = {account: balance - changes[account] for account, balance in call.value.items()}
        return [(implied, changes)] * (initial in (None, implied) and min(call.value.values()) >= 0)

    if model == "invariants":
        reads = [call.value.values() for call in calls if call.f == "read" and call.outcome == "ok"]
        return len(set(map(sum, reads))) == 1 and min(map(min, reads)) >= 0
    return ordered(calls, (None, {}), apply, real_time if model == "strict-serializable" else never)


def transactions(calls, model):
    """By the states from which a transaction may read (Crooks, Pu, Alvisi and Clement, 2017)."""
    before = session if "session" in model else real_time if model.startswith(("strict", "strong", "lin")) else never
    nil_is_read = any(value is None for call in calls if call.outcome == "ok" for _, _, value in call.value)

    def written(call):
        return {key for kind, key, _ in call.value if kind[0] != "r"}

    def apply(log, call):
        own, reads = {}, []
        for kind, key, value in call.value:
            if kind == "append":
                own[key] = (*own.get(key, log[-1][1].get(key, ())), value)
            elif kind[0] == "w":
                own[key] = value
            elif call.outcome == "ok":
                initial = () if isinstance(value, tuple) else 0 if kind == "read" and not nil_is_read else None
                reads.append({at for at, (_, state) in enumerate(log) if (state | own).get(key, initial) == value})
        snapshots = set(range(len(log))).intersection(*reads)
        if model == "read-committed":
            possible = all(reads)
        elif "snapshot" in model:
            missed = ([other for other, _ in log[at + 1 :]] for at in snapshots)
            possible = any(not any(before(it, call) or written(it) & written(call) for it in each) for each in missed)
        else:
            possible = len(log) - 1 in snapshots
        return [[*log, (call, log[-1][1] | own)]] * possible

    return ordered(calls, [(None, {})], apply, before)


ORACLES = {
    "register": register,
    "kv": kv,
    "mutex": mutex,
    "set": grow_only_set,
    "counter": counter,
    "sequence": sequence,
    "queue": queue,
    "bank": bank,
    "list-append": transactions,
    "rw-register": transactions,
    "multi-register": transactions,
}
