"""What the history checkers must say, straight from the definitions: every order is tried.

Exponential, and written for clarity. Nothing here comes from the checkers; an operation is read only by its fields.
"""

import json

UNTOLD = "\x00untold"
WRITES = ("put", "cput", "update", "delete")


def some_order(required, optional, state, apply):
    """Whether all ``required`` and any of the ``optional`` operations can take effect one by one, each before every
    operation that began after it ended. ``apply`` returns a list with the next state, or an empty one."""
    if not required:
        return True
    for candidate in required + optional:
        if any(other.ended_ns < candidate.invoked_ns for other in required):
            continue
        rest = [[other for other in group if other is not candidate] for group in (required, optional)]
        if any(some_order(*rest, after, apply) for after in apply(state, candidate)):
            return True
    return False


def observes(operation):
    """Whether a strong operation says what the item held."""
    answered = operation.outcome == "ok" or operation.error == "ConditionalCheckFailedException"
    return answered and operation.op != "eget" and operation.observed != UNTOLD


def condition_holds(expect, state):
    return {None: True, "-": state is None, "*": state is not None}.get(expect, state == expect)


def register(state, operation):
    if observes(operation) and operation.observed != state:
        return []
    if operation.op not in WRITES:
        return [state]
    if operation.outcome == "fail":
        return [] if condition_holds(operation.expect, state) else [state]
    return [operation.value] if condition_holds(operation.expect, state) else []


def linearizable(history):
    """A refusal that does not say what it found is an operation that did not happen."""
    required = [o for o in history if observes(o) or (o.op in WRITES and o.outcome == "ok")]
    optional = [o for o in history if o.op in WRITES and o.outcome == "unknown"]
    return some_order(required, optional, None, register)


def durable(history):
    """The history ends with its closing read."""
    acknowledged = [o for o in history if o.op in WRITES and o.outcome == "ok"]
    unanswered = [o for o in history if o.op in WRITES and o.outcome == "unknown"]
    observations = [o for o in history if observes(o)]

    def ignoring_reported_conditions(state, operation):
        if operation.op in WRITES and observes(operation):
            return [operation.value] if operation.observed == state else []
        return register(state, operation)

    def took_effect_before(one, other):
        """It had ended, or had begun and was seen, before the other began."""
        identified = one.value is not None and [o.value for o in acknowledged + unanswered].count(one.value) == 1
        seen = identified and any(o.observed == one.value and o.ended_ns < other.invoked_ns for o in observations)
        return one.ended_ns < other.invoked_ns or (seen and one.invoked_ns < other.invoked_ns)

    def rolled_back(write, witness):
        still_seen = [o.observed for o in observations if o.ended_ns >= witness.invoked_ns]
        survivors = [o for o in acknowledged + unanswered if o.invoked_ns <= witness.ended_ns and o.value in still_seen]
        return write.ended_ns < witness.invoked_ns and all(took_effect_before(o, write) for o in survivors)

    if any(rolled_back(write, witness) for write in acknowledged for witness in observations):
        return False
    return some_order([*acknowledged, history[-1]], unanswered, None, ignoring_reported_conditions)


def lists(state, transaction):
    state = dict(state)
    for kind, key, value in json.loads(transaction.observed or transaction.value):
        if kind == "append":
            state[key] = [*state.get(key, []), value]
        elif state.get(key, []) != (value or []):
            return []
    return [state]


def strictly_serializable(history):
    required = [o for o in history if o.outcome == "ok"]
    optional = [o for o in history if o.op == "twrite" and o.outcome == "unknown"]
    return some_order(required, optional, {}, lists)
