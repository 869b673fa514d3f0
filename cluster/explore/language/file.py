"""Saved scenarios. Their ``targets`` and ``method`` are written as in a playbook."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import Any, Final, Literal

import msgspec
import yaml
from msgspec.structs import replace
from pydantic import Field, TypeAdapter, ValidationError

from blackstart._shared.documents.problems import dotted, suggest
from blackstart.errors import InputError
from blackstart.nodes import CLIENT, NodeRef, select
from blackstart.options import Strict
from chaos.actions import BaseAction
from chaos.faults.fields import TABLE, Duration
from chaos.faults.registry import faults
from chaos.planning.targets import narrow
from chaos.playbook.model import TargetSpec, parse_mode
from chaos.playbook.moments import Event
from cluster.explore.language.aliases import upgraded
from cluster.explore.scenario import (
    ANY_STEP,
    FAULTS,
    HIT,
    LEADER,
    OPERATIONS,
    OPS,
    SCHEDULES,
    Action,
    Scenario,
    Trigger,
    extra_faults,
)
from cluster.explore.variants import INSTANT, options_of
from cluster.node.config import Limits

VERSION: Final = 2
PROBES: Final[dict[Event, str]] = {
    "acknowledgement": "reply:command",
    "election": "event:leader-elected",
    "recovery": "event:recovered",
}
"""The probe for each moment that a playbook's action can wait for."""
OMITTED_IF_EMPTY: Final = (
    "pairs", "core_wait_s", "knobs", "buggify", "scrub_bytes_per_s", "bootstrap", "unrelated", "outage",
    "retries", "overtime_s",
)  # fmt: skip

Document = dict[str, Any]


def _lasts(action: Action) -> bool:
    """Whether it is a fault that is reverted."""
    fault = faults().get(action.action)
    return fault is not None and not fault.permanent and action.kind not in INSTANT


# Writing.


def to_yaml(scenario: Scenario, head: str = "") -> str:
    """Serialize a scenario, omitting unused fields, with ``head`` as a leading comment."""
    value = msgspec.to_builtins(scenario)
    value = {key: item for key, item in value.items() if item not in ("", None) and item is not False}
    if not scenario.upgrade:
        del value["format"], value["older"]
    sets: dict[str, Document] = {}
    for schedule in SCHEDULES:
        value[schedule] = [_written(action, sets) for action in getattr(scenario, schedule)]
    for name in OMITTED_IF_EMPTY:
        if not value[name]:
            del value[name]
    value["targets"] = sets
    value["method"] = value.pop("method")  # last, so that actions can be appended
    comment = "".join(f"# {line}\n" for line in head.splitlines())
    return comment + str(yaml.safe_dump(value, sort_keys=False, allow_unicode=True, width=110, default_flow_style=None))


def _written(action: Action, sets: dict[str, Document]) -> Document:
    """An action of the file. Its target set is added to ``sets``."""
    written: Document = {"action": action.action, "at": action.at}
    if action.for_ or _lasts(action):
        written["for"] = action.for_
    if action.targets:
        written["targets"] = _name_of_set(action, sets)
    if action.with_:
        written["with"] = msgspec.to_builtins(action.with_)  # a copy, or YAML would refer to the first with an alias
    if action.when is not None:
        written["when"] = msgspec.to_builtins(action.when)
    return written


def _name_of_set(action: Action, sets: dict[str, Document]) -> str:
    if action.targets == [HIT]:
        return HIT
    if action.targets == [LEADER] and action.group is None:
        sets[LEADER] = {"select": "all", "mode": f"leader-of({TABLE})"}
        return LEADER
    if action.targets == [LEADER]:
        name = f"{LEADER}-{action.group}"
        sets[name] = {"select": "all", "mode": f"leader-of({TABLE}:{action.group})"}
        return name
    wanted = {"select": [f"node={node}" for node in action.targets]}
    name = action.targets[0] if len(action.targets) == 1 else f"nodes-{len(sets) + 1}"
    name = next((known for known, other in sets.items() if other == wanted), name)
    sets[name] = wanted
    return name


# Reading.


class _WrittenTrigger(Strict):
    probe: str = ANY_STEP
    hit: int = Field(default=1, ge=1)
    within: Duration | None = Field(default=None, gt=0)
    otherwise: Literal["skip", "inject"] = "skip"


class _WrittenAction(BaseAction):
    action: str
    for_: Duration | None = None
    targets: str | None = None
    with_: Document = Field(default={})
    when: Event | Document | None = None


_SETS: Final = TypeAdapter(dict[str, TargetSpec])
_SCHEDULES: Final = TypeAdapter(dict[str, list[_WrittenAction]])


def from_yaml(text: str, name: str) -> Scenario:
    """Parse a scenario of any version. Raises :class:`InputError`, naming the source ``name``, if it is invalid."""
    try:
        scenario = _parsed(yaml.safe_load(text))
        _check(scenario)
    except (yaml.YAMLError, msgspec.ValidationError, TypeError) as error:
        raise InputError(f"{name} is no scenario of blackstart explore: {error}") from error
    except ValidationError as error:
        raise InputError(f"{name}: {_first_problem(error)}") from None
    except ValueError as error:
        raise InputError(f"{name} is no scenario of blackstart explore: {error}") from error
    except InputError as error:
        raise InputError(f"{name}: {error.message}", hint=error.hint) from None
    return scenario


def _first_problem(error: ValidationError) -> str:
    problem = error.errors()[0]
    place, text = dotted(problem["loc"]), problem["msg"].removeprefix("Value error, ")
    return f"{place}: {text}" if place else text


def _parsed(document: Any) -> Scenario:
    version = document.get("explore", 1) if isinstance(document, dict) else 1
    if version == 1:
        scenario = msgspec.convert(document, Scenario)
        schedules = {name: list(map(upgraded, getattr(scenario, name))) for name in SCHEDULES}
        return replace(scenario, explore=VERSION, **schedules)
    if version != VERSION:
        raise InputError(f"it has version {version}; this release reads 1 and {VERSION}")
    sets = _SETS.validate_python(document.pop("targets", {}))
    written = _SCHEDULES.validate_python({name: document.pop(name, []) for name in SCHEDULES})
    scenario = msgspec.convert(document, Scenario)
    return replace(scenario, **{name: list(_read(written[name], sets, scenario)) for name in SCHEDULES})


def _read(schedule: Sequence[_WrittenAction], sets: Mapping[str, TargetSpec], scenario: Scenario) -> Iterator[Action]:
    for written in schedule:
        action = Action(written.action, written.at, with_=written.with_, when=_trigger(written.when))
        if written.for_ is not None:
            action = replace(action, for_=written.for_)
        elif _lasts(action):
            action = replace(action, for_=scenario.safety_s)
        if written.targets is not None and written.targets in sets:
            action = _aimed(action, written.targets, sets[written.targets], scenario)
        elif written.targets == HIT:
            action = replace(action, targets=[HIT])
        elif written.targets is not None:
            raise InputError(f"'targets' has no set '{written.targets}'{suggest(written.targets, sets)}")
        yield action


def _trigger(when: Event | Document | None) -> Trigger | None:
    if when is None:
        return None
    if isinstance(when, str):
        return Trigger(PROBES[when])
    return Trigger(**_WrittenTrigger.model_validate(when).model_dump())


def _aimed(action: Action, name: str, spec: TargetSpec, scenario: Scenario) -> Action:
    mode, argument = parse_mode(spec.mode)
    if mode in ("leader-of", "follower-of"):
        table, _, group = argument.partition(":")
        if mode != "leader-of" or table != TABLE or not (group or "0").isdecimal():
            raise InputError(f"a scenario has leader-of({TABLE}) and leader-of({TABLE}:NUMBER), but no {spec.mode}")
        return replace(action, targets=[LEADER], group=int(group) if group else None)
    nodes = [NodeRef(*node) for node in (*scenario.nodes(), *scenario.client_nodes())]
    nodes = [node for node in nodes if node.role != CLIENT]
    chosen: list[NodeRef] = []
    for selector in spec.select:
        # A node that is named may be added only during the run, or be of the second region.
        is_name = selector.startswith("node=") and "," not in selector
        chosen += [NodeRef(selector.removeprefix("node="), "", "", "")] if is_name else select([selector], nodes)
    chosen = narrow(list(dict.fromkeys(chosen)), mode, argument, Random(f"{scenario.seed}/{name}"), ())
    if not chosen:
        raise InputError(f"the set '{name}' has no node")
    return replace(action, targets=[node.name for node in chosen])


def _check(scenario: Scenario) -> None:
    msgspec.convert(scenario.knobs, Limits)
    if wrong := [knob for knob, value in scenario.knobs.items() if knob not in Limits.__struct_fields__ or value <= 0]:
        hint = f"Knobs take positive values. There are {', '.join(Limits.__struct_fields__)}."
        raise InputError(f"the knob '{wrong[0]}' is unknown or not positive", hint=hint)
    if wrong := sorted(scenario.ops.keys() - {*OPS, "twrite", "tread"}):
        raise InputError(f"there is no operation '{wrong[0]}'{suggest(wrong[0], list(OPS))}")
    known = {*extra_faults(), *FAULTS, *OPERATIONS}
    for schedule in SCHEDULES:
        for action in getattr(scenario, schedule):
            if action.kind not in known or ":" in action.action:
                raise InputError(f"there is no action '{action.action}'{suggest(action.action, sorted(known))}")
            if action.action not in OPERATIONS:
                _check_options(action)


def _check_options(action: Action) -> None:
    try:
        options_of(action.kind).model_validate(action.with_)
    except ValidationError as error:
        raise InputError(f"the action {action.action} at {action.at:g} s: {_first_problem(error)}") from None
