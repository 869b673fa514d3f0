"""Recognises from a history's calls which workload, such as a register or a queue, has produced it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from blackstart._shared.phrases import listed
from blackstart.errors import InputError
from blackstart.history import Call, Model
from blackstart.workload import Workload
from reports.judges.checkers.workloads.registry import BUILT_IN, workload_named
from reports.judges.histories.calls import OBSERVING, Unreadable


class _Misfit(NamedTuple):
    """The first call of a history that does not belong to a workload."""

    workload: type[Workload]
    call: Call
    why: str

    @property
    def closeness(self) -> tuple[int, bool]:
        """How much of the history fitted, and whether the workload at least has the call's function."""
        return self.call.invoked_ns, self.call.f in self.workload.value_types


def built_in_models() -> list[str]:
    return list(dict.fromkeys(model for workload in BUILT_IN.values() for model in workload.models))


def recognise(calls: Sequence[Call], model: Model, named: str | None = None) -> type[Workload]:
    """The workload to which all calls belong, and which has the model. Raises :class:`InputError`."""
    candidates = [workload_named(named)] if named else list(BUILT_IN.values())
    fitting, misfits = [], []
    for workload in candidates:
        misfit = _first_misfit(workload, calls)
        if misfit is None:
            fitting.append(workload)
        else:
            misfits.append(misfit)
    if not fitting:
        closest = max(misfits, key=lambda misfit: misfit.closeness)
        name = closest.workload.name
        which = f"not the {name} workload" if named else f"not a known workload; the closest is {name}"
        raise Unreadable(closest.call.line, f"{which}: {closest.why}")
    usable = [workload for workload in fitting if model.name in workload.models]
    if not usable:
        hint = f"Its models are {listed(list(fitting[0].models))}."
        raise InputError(f"{model.name} is not a model of the {fitting[0].name} workload", hint=hint)
    if len(usable) > 1 and _has_only_reads_of_values(calls):
        names = [workload.name for workload in usable]
        raise InputError(f"reads alone fit the workloads {listed(names)}", hint="Choose one with --workload.")
    return usable[0]


def _has_only_reads_of_values(calls: Sequence[Call]) -> bool:
    return all(call.f == "read" for call in calls) and any(call.value is not None for call in calls)


def _first_misfit(workload: type[Workload], calls: Sequence[Call]) -> _Misfit | None:
    value_types = workload.value_types or dict.fromkeys([*workload.functions, *workload.optional_functions], Any)
    for call in calls:
        if call.f not in value_types:
            return _Misfit(workload, call, f"it has {listed(list(value_types))}, but no {call.f}")
        if call.outcome != "ok" and call.f in OBSERVING and call.f != "txn":
            continue  # a read without an answer has no value
        try:
            msgspec.convert(call.value, value_types[call.f])
        except msgspec.ValidationError as error:
            return _Misfit(workload, call, f"the value of this {call.f} does not fit: {error}")
    return None
