"""Converts a Chaos Mesh manifest to a playbook and its target file. Pure.

Each field is taken out of the manifest as it is converted. Whatever is left has no equivalent, and is refused.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import msgspec

from blackstart._shared.documents.units import parse_duration
from chaos.kubernetes.api import Json

MODES = {"one": "one", "all": "all", "fixed": "count({})", "fixed-percent": "percent({})"}
DIRECTIONS = {"to": "outbound", "from": "inbound", "both": "both"}
NETEM = {"delay": "latency", "loss": "packet-loss", "duplicate": "packet-duplication", "bandwidth": "bandwidth"}
REPLACEMENT_S = 10.0
Labels = dict[str, str]
Number = str | int | float


class Unconvertible(ValueError):
    """The message begins with the field."""


class Fields:
    """A mapping that knows which of its fields have not been read."""

    def __init__(self, values: Json, path: str = "") -> None:
        self.values, self._path, self._parts = dict(values), path, list[Fields]()

    def take(self, name: str, kind: Any, default: Any = None) -> Any:
        """Without a default, the field is required."""
        if (value := self.values.pop(name, None)) is None:
            if default is None:
                raise self.refusal(name, "it is missing")
            return default
        try:
            return msgspec.convert(value, kind, strict=False)
        except msgspec.ValidationError as error:
            raise self.refusal(name, str(error)) from None

    def seconds(self, name: str, default: float | None = None) -> float:
        value = self.take(name, Number, default)
        try:
            return parse_duration(value)
        except ValueError as error:
            raise self.refusal(name, str(error)) from None

    def choice(self, name: str, known: Any, default: str | None = None) -> str:
        if (value := self.take(name, str, default)) not in known:
            raise self.refusal(name, f"'{value}' has no equivalent; {', '.join(known)} can be converted")
        return str(value)

    def part(self, name: str) -> Fields:
        self._parts.append(Fields(self.take(name, Json), f"{self._path}{name}."))
        return self._parts[-1]

    def refusal(self, name: str, why: str) -> Unconvertible:
        return Unconvertible(f"{self._path}{name}: {why}")

    def unread(self) -> Iterator[str]:
        yield from (f"{self._path}{name}" for name, value in self.values.items() if value and value != "0")
        yield from (name for part in self._parts for name in part.unread())


class Conversion:
    """Raises :class:`Unconvertible`. ``notes`` say where the result only resembles the original."""

    def __init__(self, manifest: Json) -> None:
        kinds = {
            "PodChaos": self._pod,
            "NetworkChaos": self._network,
            "StressChaos": self._stress,
            "DNSChaos": self._dns,
        }
        top = Fields(manifest)
        kind, meta, spec = top.choice("kind", kinds), top.part("metadata"), top.part("spec")
        self.name, self._home = meta.take("name", str), meta.take("namespace", str, "")
        if not re.fullmatch(r"[a-z0-9][a-z0-9.-]{0,99}", self.name):
            raise meta.refusal("name", "it cannot name a file")
        self.namespace, self.nodes, self.notes, self._targets = "", Json(), list[str](), Json()
        self._select(spec, "selected")
        if containers := spec.take("containerNames", list[str], []):
            if containers[1:]:
                raise spec.refusal("containerNames", "a fault hits one container of a pod")
            self.nodes["selected"]["container"] = containers[0]
        method = list(kinds[kind](spec))
        length_s = spec.seconds("duration", method[0].get("for") if method else 0.0)
        if unread := ", ".join(spec.unread()):
            raise Unconvertible(f"{unread}: no equivalent")
        healthy = {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}
        self.playbook: Json = {
            "title": f"{kind} {self.name}",
            "steady-state-hypothesis": {"within": 120, "probes": [healthy]},
            "targets": {name: self._targets[name] for name in (it.get("targets", "selected") for it in method)},
            "safety": {"max-duration": length_s + 600},
            "method": [{"action": it["action"], "targets": "selected", "for": length_s} | it for it in method],
        }

    def _select(self, fields: Fields, name: str) -> None:
        selector = fields.part("selector")
        namespaces = selector.take("namespaces", list[str], [self._home] if self._home else None)
        if not namespaces or len({*namespaces, self.namespace} - {""}) != 1:
            raise selector.refusal("namespaces", "all targets must be in one namespace")
        self.namespace, hosts = namespaces[0], selector.take("nodes", list[str], [])
        if selector.values.get("podPhaseSelectors") == ["Running"]:
            del selector.values["podPhaseSelectors"]
        if not (labels := selector.take("labelSelectors", Labels, {})):
            raise selector.refusal(
                next(iter(selector.values), "labelSelectors"), "pods must be selected by labelSelectors"
            )
        role = next((role for role, it in self.nodes.items() if it["labels"] == labels), name)
        self.nodes.setdefault(role, {"labels": labels})
        mode = MODES[fields.choice("mode", MODES if name == "selected" else ["all"])]
        select = ",".join([f"role={role}", *(f"rack={it}" for it in hosts)])
        self._targets[name] = {
            "select": select,
            "mode": mode.format(fields.take("value", int)) if "{" in mode else mode,
        }

    def _pod(self, spec: Fields) -> Iterator[Json]:
        action = spec.choice("action", ("pod-kill", "pod-failure", "container-kill"))
        if action == "pod-kill":
            grace_s = max(1, spec.take("gracePeriod", int, 0))
            yield {"action": "pod-delete", "for": grace_s + REPLACEMENT_S, "with": {"grace": f"{grace_s}s"}}
        else:
            self.notes.append("a crash ends one container, and its pod is usually replaced afterwards")
            yield {"action": "crash", **({"for": 1.0} if action == "container-kill" else {})}

    def _network(self, spec: Fields) -> Iterator[Json]:
        action, direction = (
            spec.choice("action", ("partition", "netem", *NETEM)),
            spec.choice("direction", DIRECTIONS, "to"),
        )
        hosts = spec.take("externalTargets", list[str], []) if action == "partition" else []
        if "target" in spec.values or direction != "to" or (action == "partition" and not hosts):
            self._select(spec.part("target"), "peers")
        yield from ({"action": "dependency-cut", "with": {"host": host}} for host in hosts)
        if action == "partition" and "peers" in self._targets:
            yield {
                "action": "partition",
                "with": {"from": self._targets["peers"]["select"], "direction": DIRECTIONS[direction]},
            }
        for name in (it for it in NETEM if it == action or (action == "netem" and it in spec.values)):
            yield from self._on_links(spec, name, direction, self._options(name, spec.part(name)))

    def _on_links(self, spec: Fields, name: str, direction: str, options: Json) -> Iterator[Json]:
        """Packets are lost at their receiver. All else happens at their sender."""
        if "peers" not in self._targets:
            self.notes += ["the packets that the pods receive are lost, not those that they send"] * (name == "loss")
            yield {"action": NETEM[name], "with": options}
            return
        for way in ("to", "from") if direction == "both" else (direction,):
            here, there = ("selected", "peers") if (way == "to") != (name == "loss") else ("peers", "selected")
            if self._targets[there]["mode"] != "all":
                raise spec.refusal("mode", f"with the direction '{direction}', {name} can be converted only for 'all'")
            yield {"action": NETEM[name], "targets": here, "with": options | {"peers": self._targets[there]["select"]}}

    def _options(self, name: str, fields: Fields) -> Json:
        if name == "delay":
            latency_s, jitter_s = fields.seconds("latency"), fields.seconds("jitter", 0.0)
            if not jitter_s:
                fields.take("correlation", Number, 0)  # it has no effect
            else:
                self.notes.append("jitter only adds, so delay is the low end of the same range")
            least_s = max(0.001, latency_s - jitter_s)
            return {"delay": f"{least_s * 1000:g}ms", "jitter": f"{max(0, latency_s + jitter_s - least_s) * 1000:g}ms"}
        if name != "bandwidth":
            return {"percent": fields.take(name, float)}
        if not (rate := re.fullmatch(r"(\d+) ?([kmg]?)(bps|bit)", fields.take("rate", str).lower())):
            raise fields.refusal("rate", "write it like 1mbps or 500kbit")
        limit, buffer = fields.take("limit", int, 0), fields.take("buffer", int, 0)
        self.notes.append(f"the queue has its own size, not limit {limit} and buffer {buffer}")
        return {"mbit": int(rate[1]) * 1000 ** " kmg".index(rate[2] or " ") * (8 if rate[3] == "bps" else 1) / 1e6}

    def _stress(self, spec: Fields) -> Iterator[Json]:
        """A stressor would also take from the other pods of its node, so these faults set limits instead."""
        stressors = spec.part("stressors")
        if "cpu" in stressors.values:
            cpu = stressors.part("cpu")
            left = round(100 / (1 + abs(cpu.take("workers", int) * cpu.take("load", int, 100)) / 100))
            self.notes.append("no workers run: left-percent is the share of one core that they would leave")
            yield {"action": "cpu-pressure", "with": {"left-percent": min(max(left, 2), 80)}}
        if "memory" in stressors.values:
            memory = stressors.part("memory")
            size, _ = memory.take("size", Number, "memory"), memory.take("workers", int)
            self.notes.append(f"no workers take {size}: set left-mib to what they would leave of the pod's limit")
            yield {"action": "memory-pressure", "with": {"left-mib": 16}}

    def _dns(self, spec: Fields) -> Iterator[Json]:
        spec.choice("action", ["error"])
        if spec.take("patterns", list[str], []) not in ([], ["*"]):
            raise spec.refusal("patterns", "dns-failure affects all names; dependency-cut cuts one host")
        yield {"action": "dns-failure", "with": {"how": "refuse"}}
