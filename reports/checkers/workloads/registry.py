"""The workloads: their operations, models and checkers, and how each is recognised in a history."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Literal, NamedTuple, TypedDict

import msgspec

from blackstart.errors import InputError
from reports.checkers.anomaly import Anomaly
from reports.checkers.workloads import bank, counter, kv, mutex, queue, register, sets, transactional
from reports.checkers.workloads.model import EVENTUAL, LINEARIZABLE, Model
from reports.histories.calls import OBSERVING, Call, Unreadable
from reports.phrases import listed


class Workload(NamedTuple):
    check: Callable[[Sequence[Call], Model], list[Anomaly]]
    models: Collection[str]
    values: Mapping[str, Any]
    """The type of the value of each function."""
    witnesses: Collection[str]
    """The functions whose results can refute a model. A history in which none succeeded proves nothing."""

    def can_refute(self, call: Call) -> bool:
        answered = (call.outcome == "ok" or call.mismatch) and call.f in self.witnesses
        return answered and (call.f != "txn" or any(step[0] in ("r", "read") for step in call.value))

    def misfit(self, call: Call) -> str:
        """Why a call does not belong to this workload; empty if it does."""
        if call.f not in self.values:
            return f"it has {listed(list(self.values))}, but no {call.f}"
        if call.outcome != "ok" and call.f in OBSERVING and call.f != "txn":
            return ""
        try:
            msgspec.convert(call.value, self.values[call.f])
        except msgspec.ValidationError as error:
            return f"the value of this {call.f} does not fit: {error}"
        return ""


class _Append(msgspec.Struct, tag="append", array_like=True, forbid_unknown_fields=True):
    key: Any
    element: Any


class _ReadList(msgspec.Struct, tag="r", array_like=True, forbid_unknown_fields=True):
    key: Any
    elements: tuple[Any, ...] | None


_Transfer = TypedDict("_Transfer", {"from": Any, "to": Any, "amount": int})
_ISOLATION = (*transactional.MODELS, LINEARIZABLE)

WORKLOADS = {
    "register": Workload(
        register.check, register.MODELS, {"read": Any, "write": Any, "cas": tuple[Any, Any]}, ["read", "cas"]
    ),
    "kv": Workload(kv.check, [LINEARIZABLE], {"get": str | None, "put": str, "append": str}, ["get"]),
    "mutex": Workload(mutex.check, [LINEARIZABLE], {"acquire": Any, "release": Any}, ["acquire", "release"]),
    "set": Workload(sets.check, [LINEARIZABLE, EVENTUAL], {"add": Any, "read": tuple[Any, ...] | None}, ["read"]),
    "counter": Workload(counter.check, [LINEARIZABLE, EVENTUAL], {"add": int, "read": int | None}, ["read"]),
    "queue": Workload(
        queue.check, queue.MODELS, {"enqueue": Any, "dequeue": Any, "drain": tuple[Any, ...]}, ["dequeue", "drain"]
    ),
    "bank": Workload(bank.check, bank.MODELS, {"transfer": _Transfer, "read": dict[Any, int | None]}, ["read"]),
    "list-append": Workload(transactional.check_lists, _ISOLATION, {"txn": list[_Append | _ReadList]}, ["txn"]),
    "rw-register": Workload(
        transactional.check_registers, _ISOLATION, {"txn": list[tuple[Literal["r", "w"], Any, Any]]}, ["txn"]
    ),
    "multi-register": Workload(
        transactional.check_multi_register,
        _ISOLATION,
        {"txn": list[tuple[Literal["read", "write"], Any, Any]]},
        ["txn"],
    ),
}
MODELS = list(dict.fromkeys(model for workload in WORKLOADS.values() for model in workload.models))


def recognise(calls: Sequence[Call], model: Model, named: str | None = None) -> str:
    """The workload to which all calls belong, and which has the model. Raises :class:`InputError`."""
    misfits, fitting = [], []
    for name in [named] if named else WORKLOADS:
        workload = WORKLOADS[name]
        if misfit := next(filter(workload.misfit, calls), None):
            misfits.append((misfit, name))
        else:
            fitting.append(name)
    if not fitting:
        call, name = max(misfits, key=lambda it: (it[0].invoked_ns, it[0].f in WORKLOADS[it[1]].values))
        which = f"not the {name} workload" if named else f"not a known workload; the closest is {name}"
        raise Unreadable(call.line, f"{which}: {WORKLOADS[name].misfit(call)}")
    usable = [name for name in fitting if model.name in WORKLOADS[name].models]
    if not usable:
        hint = f"Its models are {listed(list(WORKLOADS[fitting[0]].models))}."
        raise InputError(f"{model.name} is not a model of the {fitting[0]} workload", hint=hint)
    if len(usable) > 1 and all(call.f == "read" for call in calls) and any(call.value is not None for call in calls):
        raise InputError(f"reads alone fit the workloads {listed(usable)}", hint="Choose one with --workload.")
    return usable[0]
