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
BITS = {"bit": 1, "bps": 8}
"""As in ``tc``, bps means bytes a second."""
MULTIPLIERS = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}
Labels = dict[str, str]
Number = str | int | float


class Unconvertible(ValueError):
    """The message begins with the field."""


class Fields:
    """A mapping that knows which of its fields have not been read."""

    def __init__(self, values: Json, path: str = "") -> None:
        self.values = dict(values)
        self._path = path
        self._parts: list[Fields] = []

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
        for name, value in self.values.items():
            if value and value != "0":  # Chaos Mesh's dashboard writes out the fields that are not used
                yield f"{self._path}{name}"
        for part in self._parts:
            yield from part.unread()


class Conversion:
    """Raises :class:`Unconvertible`. ``notes`` say where the result only resembles the original."""

    def __init__(self, manifest: Json) -> None:
        converters = {
            "PodChaos": self._pod,
            "NetworkChaos": self._network,
            "StressChaos": self._stress,
            "DNSChaos": self._dns,
        }
        top = Fields(manifest)
        kind = top.choice("kind", converters)
        metadata = top.part("metadata")
        spec = top.part("spec")
        self.name: str = metadata.take("name", str)
        self._home: str = metadata.take("namespace", str, "")
        if not re.fullmatch(r"[a-z0-9][a-z0-9.-]{0,99}", self.name):
            raise metadata.refusal("name", "it cannot name a file")
        self.namespace = ""
        self.nodes: Json = {}
        self.notes: list[str] = []
        self._targets: Json = {}

        self._select(spec, "selected")
        self._select_container(spec)
        actions = list(converters[kind](spec))
        # A kill has no duration in Chaos Mesh, so its action brings its own.
        own_length_s = actions[0].get("for") if actions else 0.0
        length_s = spec.seconds("duration", own_length_s)
        if unread := ", ".join(spec.unread()):
            raise Unconvertible(f"{unread}: no equivalent")
        self.playbook = self._playbook(f"{kind} {self.name}", actions, length_s)

    def _playbook(self, title: str, actions: list[Json], length_s: float) -> Json:
        method = []
        targets = {}
        for action in actions:
            complete = {"action": action["action"], "targets": "selected", "for": length_s} | action
            method.append(complete)
            targets[complete["targets"]] = self._targets[complete["targets"]]
        healthy = {"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}
        return {
            "title": title,
            "steady-state-hypothesis": {"within": 120, "probes": [healthy]},
            "targets": targets,
            "safety": {"max-duration": length_s + 600},
            "method": method,
        }

    def _select(self, fields: Fields, name: str) -> None:
        """Convert a selector and its mode to the target set ``name``."""
        selector = fields.part("selector")
        self._select_namespace(selector)
        hosts = selector.take("nodes", list[str], [])
        if selector.values.get("podPhaseSelectors") == ["Running"]:  # only running pods are targets anyway
            del selector.values["podPhaseSelectors"]
        labels = selector.take("labelSelectors", Labels, {})
        if not labels:
            used_instead = next(iter(selector.values), "labelSelectors")
            raise selector.refusal(used_instead, "pods must be selected by labelSelectors")
        terms = [f"role={self._role_of(labels, name)}"]
        terms += [f"rack={host}" for host in hosts]

        # A fault's peers are named by a selector alone, which has no mode.
        known_modes = MODES if name == "selected" else ["all"]
        mode = MODES[fields.choice("mode", known_modes)]
        if "{}" in mode:
            mode = mode.format(fields.take("value", int))
        self._targets[name] = {"select": ",".join(terms), "mode": mode}

    def _select_namespace(self, selector: Fields) -> None:
        default = [self._home] if self._home else None
        namespaces = selector.take("namespaces", list[str], default)
        with_earlier = {*namespaces, self.namespace} - {""}
        if not namespaces or len(with_earlier) != 1:
            raise selector.refusal("namespaces", "all targets must be in one namespace")
        self.namespace = namespaces[0]

    def _role_of(self, labels: Labels, new_role: str) -> str:
        """The entry of the target file for these labels. A pod may match only one."""
        for role, node in self.nodes.items():
            if node["labels"] == labels:
                return role
        self.nodes[new_role] = {"labels": labels}
        return new_role

    def _select_container(self, spec: Fields) -> None:
        containers = spec.take("containerNames", list[str], [])
        if len(containers) > 1:
            raise spec.refusal("containerNames", "a fault hits one container of a pod")
        if containers:
            self.nodes["selected"]["container"] = containers[0]

    def _pod(self, spec: Fields) -> Iterator[Json]:
        action = spec.choice("action", ("pod-kill", "pod-failure", "container-kill"))
        if action == "pod-kill":
            grace_s = max(1, spec.take("gracePeriod", int, 0))
            yield {"action": "pod-delete", "for": grace_s + REPLACEMENT_S, "with": {"grace": f"{grace_s}s"}}
            return
        self.notes.append("a crash ends one container, and its pod is usually replaced afterwards")
        if action == "container-kill":
            yield {"action": "crash", "for": 1.0}
        else:
            yield {"action": "crash"}

    def _network(self, spec: Fields) -> Iterator[Json]:
        action = spec.choice("action", ("partition", "netem", *NETEM))
        direction = spec.choice("direction", DIRECTIONS, "to")
        if action == "partition":
            yield from self._partition(spec, direction)
            return
        if "target" in spec.values or direction != "to":
            self._select(spec.part("target"), "peers")
        for name in NETEM:
            # The action netem combines whichever of the others have options.
            if name == action or (action == "netem" and name in spec.values):
                options = self._options(name, spec.part(name))
                yield from self._on_links(spec, name, direction, options)

    def _partition(self, spec: Fields, direction: str) -> Iterator[Json]:
        hosts = spec.take("externalTargets", list[str], [])
        for host in hosts:
            yield {"action": "dependency-cut", "with": {"host": host}}
        if "target" in spec.values or direction != "to" or not hosts:
            self._select(spec.part("target"), "peers")
            options = {"from": self._targets["peers"]["select"], "direction": DIRECTIONS[direction]}
            yield {"action": "partition", "with": options}

    def _on_links(self, spec: Fields, name: str, direction: str, options: Json) -> Iterator[Json]:
        """Packets are lost at their receiver. All else happens at their sender."""
        if "peers" not in self._targets:
            if name == "loss":
                self.notes.append("the packets that the pods receive are lost, not those that they send")
            yield {"action": NETEM[name], "with": options}
            return
        links = []
        if direction in ("to", "both"):
            links.append(("selected", "peers"))
        if direction in ("from", "both"):
            links.append(("peers", "selected"))
        for sender, receiver in links:
            here, there = sender, receiver
            if name == "loss":
                here, there = receiver, sender
            if self._targets[there]["mode"] != "all":
                raise spec.refusal("mode", f"with the direction '{direction}', {name} can be converted only for 'all'")
            yield {"action": NETEM[name], "targets": here, "with": options | {"peers": self._targets[there]["select"]}}

    def _options(self, name: str, fields: Fields) -> Json:
        if name == "delay":
            return self._delay(fields)
        if name == "bandwidth":
            return self._bandwidth(fields)
        return {"percent": fields.take(name, float)}

    def _delay(self, fields: Fields) -> Json:
        latency_s = fields.seconds("latency")
        jitter_s = fields.seconds("jitter", 0.0)
        if jitter_s:
            self.notes.append("jitter only adds, so delay is the low end of the same range")
        else:
            fields.take("correlation", Number, 0)  # it has no effect
        least_s = max(0.001, latency_s - jitter_s)
        range_s = max(0, latency_s + jitter_s - least_s)
        return {"delay": f"{least_s * 1000:g}ms", "jitter": f"{range_s * 1000:g}ms"}

    def _bandwidth(self, fields: Fields) -> Json:
        rate = re.fullmatch(r"(\d+) ?([kmg]?)(bps|bit)", fields.take("rate", str).lower())
        if not rate:
            raise fields.refusal("rate", "write it like 1mbps or 500kbit")
        limit = fields.take("limit", int, 0)
        buffer = fields.take("buffer", int, 0)
        self.notes.append(f"the queue has its own size, not limit {limit} and buffer {buffer}")
        number, prefix, unit = rate.groups()
        return {"mbit": int(number) * MULTIPLIERS[prefix] * BITS[unit] / 1e6}

    def _stress(self, spec: Fields) -> Iterator[Json]:
        """A stressor would also take from the other pods of its node, so these faults set limits instead."""
        stressors = spec.part("stressors")
        if "cpu" in stressors.values:
            cpu = stressors.part("cpu")
            busy_cores = abs(cpu.take("workers", int) * cpu.take("load", int, 100)) / 100
            left_percent = round(100 / (1 + busy_cores))
            self.notes.append("no workers run: left-percent is the share of one core that they would leave")
            yield {"action": "cpu-pressure", "with": {"left-percent": min(max(left_percent, 2), 80)}}
        if "memory" in stressors.values:
            memory = stressors.part("memory")
            size = memory.take("size", Number, "memory")
            memory.take("workers", int)  # they share that size, so their number does not matter
            self.notes.append(f"no workers take {size}: set left-mib to what they would leave of the pod's limit")
            yield {"action": "memory-pressure", "with": {"left-mib": 16}}

    def _dns(self, spec: Fields) -> Iterator[Json]:
        spec.choice("action", ["error"])
        if spec.take("patterns", list[str], []) not in ([], ["*"]):
            raise spec.refusal("patterns", "dns-failure affects all names; dependency-cut cuts one host")
        yield {"action": "dns-failure", "with": {"how": "refuse"}}
