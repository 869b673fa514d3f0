"""Wraps an ad hoc fault in a playbook, to reuse its validation and error messages."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from pydantic import ValidationError

from blackstart._shared.documents.problems import DocumentError, suggest
from blackstart._shared.documents.schema import Schema
from blackstart._shared.documents.tree import Document, read_tree
from blackstart.errors import InputError
from blackstart.nodes import CLIENT, NodeRef, select
from chaos.faults.registry import faults
from chaos.playbook import Playbook
from chaos.playbook.actions import SERIES
from chaos.playbook.load import KIND

API_FAULT = "api-fault"
WHO = "who"
"""The only target set."""


def one_action_playbook(
    kind: str, select: list[str], mode: str, lasting: str, options: str, *, unsafe: bool
) -> Playbook:
    """Build and validate a playbook for one fault. Raises :class:`InputError`. ``select`` is optional only for an API
    fault, which defaults to all routers."""

    single = list(faults())
    if kind in SERIES:
        raise InputError(f"'{kind}' is a series of faults, for playbooks", hint=f"Single faults: {', '.join(single)}.")
    if kind not in single:
        raise InputError(f"there is no fault '{kind}'{suggest(kind, single)}")
    if not select and kind != API_FAULT:
        raise InputError("--select is missing: name the targets", hint="Such as az=b.")
    action: dict[str, Any] = {"action": kind, "targets": WHO}
    if faults()[kind].has_duration():
        action["for"] = lasting
    if (given := options_in(options, kind)) or kind == API_FAULT:  # an API fault has required options
        action["with"] = given
    value = {
        "title": "by hand",
        "targets": {WHO: {"select": select or ["role=router"], "mode": mode}},
        "safety": {"lease": lasting, "max-duration": "7h", "unsafe": unsafe},
        "method": [action],
    }
    try:
        return Playbook.model_validate(value)
    except ValidationError as error:
        document = Document("", value, dict.fromkeys(places(value), 1))
        problems = [KIND.describe(document, problem) for problem in error.errors(include_url=False)]
        raise InputError("\n".join(dict.fromkeys(map(in_flags, problems)))) from None


def options_in(text: str, kind: str) -> dict[str, Any]:
    """Parse the YAML of ``--with`` into a fault's options. Raises :class:`InputError`."""

    if text.strip() in ("", "{}"):
        return {}
    if not faults()[kind].takes.model_fields:
        raise InputError(f"--with: a {kind} has no options")
    schema = Schema(faults()[kind].takes.model_json_schema(by_alias=True))
    try:
        document = read_tree(text, "--with", schema)
    except DocumentError as error:
        raise InputError("\n".join(map(in_flags, error.problems))) from None
    if document.problems:
        raise InputError("\n".join(map(in_flags, document.problems)))
    if not isinstance(document.value, dict):
        raise InputError(f"--with: '{text}' is not written as options are", hint=as_options(text, schema.fields(())))
    return document.value


def as_options(text: str, known: Sequence[str]) -> str:
    """A syntax hint for ``--with``: ``NAME=VALUE`` as YAML, or else the option names."""
    name, equals, value = text.partition("=")
    if equals and name in known:
        return f"Write --with '{{{name}: {value}}}'."
    return f"Write --with '{{NAME: VALUE}}'; the names are {', '.join(known)}."


def places(value: Any, at: tuple[str | int, ...] = ()) -> Iterator[tuple[str | int, ...]]:
    """Yield the path, as keys and indexes, of every element of nested dicts and lists."""
    yield at
    inside = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for key, part in inside:
        yield from places(part, (*at, key))


FLAGS = {
    "targets.who.select": "--select",
    "targets.who.mode": "--mode",
    "safety.lease": "--for",
    "method[0].for": "--for",
    "method[0].with": "--with",
}
"""The flag that sets each field in the playbook of :func:`one_action_playbook`."""


def in_flags(problem: str) -> str:
    """Reword an error in the generated playbook in terms of command-line flags."""
    text = re.sub(r"^line \d+: ", "", problem)
    for place, flag in FLAGS.items():
        if text.startswith(place):
            # ".cut: unknown field" is about the option of that name, "[0]: ..." about one of the flag's values.
            rest = re.sub(r"^\[\d+\]", "", text.removeprefix(place))
            return f"{flag} {rest[1:]}" if rest.startswith(".") else f"{flag}{rest}"
    return f"--with: {text}"  # the only flag that takes YAML


def by_hand(text: str) -> str:
    """Reword a blast-radius error for an ad hoc fault, which has no playbook."""
    text = text.replace("beyond the playbook's budget", "more than an ad hoc fault may break")
    return re.sub(r"safety\.budget\.\S+ is (\w+)", r"the limit is \1", text)


def without_budget(text: str) -> str:
    """Only what would break, of a blast-radius error. For a command that has no budget to speak of."""
    reasons = re.sub(r"^refused: '[^']*' is [^:]*: ", "", text)
    return re.sub(r"; (safety\.budget\.\S+ is \w+|the limit is \w+|there is no budget for that)", "", reasons)


@contextmanager
def errors_as_flags(playbook: Playbook, nodes: Sequence[NodeRef]) -> Iterator[None]:
    """Reword errors about an empty target set in terms of flags, listing the valid values."""
    try:
        yield
    except InputError as error:
        spec, among = playbook.targets[WHO], f"among '{WHO}'"
        if error.message.startswith(f"target set '{WHO}'"):
            raise InputError(nobody(spec.select, spec.mode, nodes)) from None
        if among in error.message:
            said = error.message.replace(among, f"among --select {' '.join(spec.select)}")
            raise InputError(said, hint=error.hint) from None
        raise


def nobody(selectors: Sequence[str], mode: str, nodes: Sequence[NodeRef]) -> str:
    """Explain an empty selection: the first unknown name, with a suggested correction."""

    there = [node for node in nodes if node.role != CLIENT]
    if found := select(selectors, there):
        return f"--mode {mode} selects none of {', '.join(node.name for node in found)}"
    fields = {"az": ("zone", "az"), "node": ("node", "name")}
    for selector in selectors:
        for key, _, value in (term.partition("=") for term in selector.split(",") if "=" in term):
            what, attribute = fields.get(key, (key, key))
            known = sorted({getattr(node, attribute) for node in there} - {""})
            if value not in known:
                return f"{selector}: there is no {what} '{value}'{suggest(value, known)}"
    return f"{' '.join(selectors)}: no node matches all terms; there are {', '.join(n.name for n in there)}"
