"""Reports selectors that match no node of the topology, each with its line, together with all other errors.

They are read from the raw document, because other fields may be invalid. A set that matches any node is accepted even
if it has unknown names, because one playbook may serve several topologies.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from blackstart._shared.documents.problems import Path as FieldPath
from blackstart._shared.documents.problems import nearest
from blackstart._shared.documents.tree import Document
from blackstart._shared.documents.variables import Variables
from chaos.faults.fields import SELECT_PATTERN, as_selectors
from chaos.playbook.model import Playbook
from cluster import topology as topologies

Node = dict[str, str]
"""A node's value for each selector key."""


def misplaced(beside: Path, variables: Variables | None, document: Document) -> list[str]:
    """Selector errors of a playbook in the directory ``beside``. Empty if its topology cannot be read, which is
    reported later."""
    raw = document.value if isinstance(document.value, dict) else {}
    try:
        name = raw.get("topology") or Playbook.model_fields["topology"].default
        topology = topologies.load(str(name), beside=beside, variables=variables)
    except topologies.TopologyError:
        return []
    nodes = [{"az": it.az, "rack": it.rack, "role": it.role, "node": it.name} for it in topology.nodes()]
    nodes = [{**node, "region": node["az"] and topology.region_of(node["az"])} for node in nodes]
    # The zones' load drivers, which a partition can select.
    nodes += [{"region": "", "az": az, "rack": "", "role": "client", "node": f"client-{az}"} for az in topology.azs]
    return [problem for place, value in _selections(raw) for problem in _check(document, place, value, nodes)]


def _selections(raw: dict[str, Any]) -> Iterator[tuple[FieldPath, Any]]:
    """Yield the path and value of each node selector in a raw playbook that must match at least one node."""
    targets, method = raw.get("targets"), raw.get("method")
    for name, spec in targets.items() if isinstance(targets, dict) else ():
        if isinstance(spec, dict) and spec.get("on-empty") != "skip":
            yield ("targets", name, "select"), spec.get("select")
    for index, action in enumerate(method if isinstance(method, list) else ()):
        options = action.get("with") if isinstance(action, dict) else None
        if isinstance(options, dict) and "from" in options:
            yield ("method", index, "with", "from"), options["from"]


def _check(document: Document, place: FieldPath, value: Any, nodes: Sequence[Node]) -> list[str]:
    selectors = as_selectors(value)
    if not isinstance(selectors, list) or not all(
        isinstance(one, str) and re.fullmatch(SELECT_PATTERN, one) for one in selectors
    ):
        return []  # reported by field validation
    wanted = [[] if one == "all" else [term.split("=") for term in one.split(",")] for one in selectors]
    if any(_means(terms, node) for terms in wanted for node in nodes):
        return []
    where = document.where(place)
    problems = []
    for key, name in (term for terms in wanted for term in terms):
        known = sorted({node[key] for node in nodes if node[key]})
        if name not in known:
            near = nearest(name, known)
            meant = f"; did you mean '{near}'?" if near is not None else ""
            there = f"there are {', '.join(known)}"
            problems.append(
                f"{where}: there is no {'zone' if key == 'az' else key} '{name}' in this topology; {there}{meant}"
            )
    return problems or [f"{where}: {', '.join(selectors)} matches no node in this topology, though each name exists"]


def _means(terms: Sequence[Sequence[str]], node: Node) -> bool:
    """Whether a node matches a selector: for each key, any of the listed values."""
    wanted: dict[str, set[str]] = {}
    for key, name in terms:
        wanted.setdefault(key, set()).add(name)
    return all(node[key] in names for key, names in wanted.items())
