"""Converts a Chaos Mesh manifest to a playbook and its target file. Pure.

Each field is taken out of the manifest as it is converted. Whatever is left has no equivalent, and is refused. A
field that changes only a fault's statistics is left out with a note.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import msgspec

from blackstart._shared.documents.units import parse_duration
from chaos.kubernetes.api import Json

MODES = {"one": "one", "all": "all", "fixed": "count({})", "fixed-percent": "percent({})"}
DIRECTIONS = {"to": "outbound", "from": "inbound", "both": "both"}
NETEM = {
    "delay": "latency",
    "loss": "packet-loss",
    "corrupt": "packet-loss",
    "duplicate": "packet-duplication",
    "bandwidth": "bandwidth",
}
REPLACEMENT_S = 10.0
BITS = {"bit": 1, "bps": 8}
"""As in ``tc``, bps means bytes a second."""
MULTIPLIERS = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}
Labels = dict[str, str]
Number = str | int | float


class Unconvertible(ValueError):
    """Raised if a Chaos Mesh manifest cannot be converted. Each argument is a problem, and begins with its field."""


class Fields:
    """A mapping in a Chaos Mesh manifest that tracks its unread fields, so that the conversion can refuse them."""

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

    def leave_out(self, *names: str) -> str:
        """Take fields that are not converted. Returns those that are in use with their values, for a note."""
        taken = {name: self.values.pop(name, None) for name in names}
        return " and ".join(f"{name} {value}" for name, value in taken.items() if _is_in_use(value))

    @contextmanager
    def attempt(self, problems: list[str]) -> Iterator[None]:
        """Add a block's refusal to ``problems``. What it has not got to is then no problem of its own."""
        parts = len(self._parts)
        try:
            yield
        except Unconvertible as error:
            problems += error.args
            del self._parts[parts:]

    def refusal(self, name: str, why: str) -> Unconvertible:
        return Unconvertible(f"{self._path}{name}: {why}")

    def unread(self) -> Iterator[str]:
        for name, value in self.values.items():
            if _is_in_use(value):
                yield f"{self._path}{name}"
        for part in self._parts:
            yield from part.unread()


def _is_in_use(value: object) -> bool:
    """Chaos Mesh's dashboard writes out the fields that are not."""
    return bool(value) and value != "0"


class Conversion:
    """Converts one Chaos Mesh manifest to a playbook and its target file.

    Raises :class:`Unconvertible`. ``notes`` say where the result only resembles the original.

    ``namespace`` is for a manifest that names none.
    """

    def __init__(self, manifest: Json, namespace: str = "") -> None:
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
        self._home: str = metadata.take("namespace", str, namespace)
        if not re.fullmatch(r"[a-z0-9][a-z0-9.-]{0,99}", self.name):
            raise metadata.refusal("name", "it cannot name a file")
        self.namespace = ""
        self.nodes: Json = {}
        self.notes: list[str] = []
        self._targets: Json = {}
        self._problems: list[str] = []

        with spec.attempt(self._problems):
            self._select(spec, "selected")
        with spec.attempt(self._problems):
            self._select_container(spec)
        if remote := spec.leave_out("remoteCluster"):
            self.notes.append(f"it plays in the context of the target file, not in the {remote}")
        with spec.attempt(self._problems):
            actions = list(converters[kind](spec))
            # A kill has no duration in Chaos Mesh, so its action brings its own.
            length_s = spec.seconds("duration", actions[0].get("for") if actions else 0.0)
            self._problems += [f"{field}: no equivalent" for field in spec.unread()]
        if self._problems:
            raise Unconvertible(*self._problems)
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
        # The rest of the manifest is read even if this is refused.
        self._targets[name] = {"select": f"role={name}", "mode": "all"}
        with fields.attempt(self._problems):
            mode = MODES[fields.choice("mode", MODES)]
            self._targets[name]["mode"] = mode.format(fields.take("value", int)) if "{}" in mode else mode
        selector = fields.part("selector")
        with selector.attempt(self._problems):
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
        self._targets[name]["select"] = ",".join(terms)

    def _far_end(self, name: str) -> str:
        """The selector of a set at the other end of a fault's links. A selector alone has no mode."""
        select, mode = self._targets[name]["select"], self._targets[name]["mode"]
        if mode != "all":
            self.notes.append(f"the links with all pods of {select} are hit, not only with {mode} of them")
        return str(select)

    def _select_namespace(self, selector: Fields) -> None:
        namespaces = selector.take("namespaces", list[str], [self._home] if self._home else [])
        if not namespaces:
            raise selector.refusal("namespaces", "the manifest names no namespace; give --namespace")
        with_earlier = {*namespaces, self.namespace} - {""}
        if len(with_earlier) != 1:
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
        if containers and "selected" in self.nodes:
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
            self._select_peers(spec)
        for name in NETEM:
            # The action netem combines whichever of the others have options.
            if name == action or (action == "netem" and name in spec.values):
                with spec.attempt(self._problems):
                    yield from self._on_links(name, direction, self._options(name, spec.part(name)))

    def _select_peers(self, spec: Fields) -> None:
        self._targets["peers"] = {"select": "role=peers", "mode": "all"}
        with spec.attempt(self._problems):
            self._select(spec.part("target"), "peers")

    def _partition(self, spec: Fields, direction: str) -> Iterator[Json]:
        hosts = spec.take("externalTargets", list[str], [])
        for host in hosts:
            yield {"action": "dependency-cut", "with": _dependency(host)}
        if "target" in spec.values or direction != "to" or not hosts:
            self._select_peers(spec)
            options = {"from": self._far_end("peers"), "direction": DIRECTIONS[direction]}
            yield {"action": "partition", "with": options}

    def _on_links(self, name: str, direction: str, options: Json) -> Iterator[Json]:
        """Packets are lost at their receiver. All else happens at their sender."""
        is_loss = NETEM[name] == "packet-loss"
        if "peers" not in self._targets:
            if is_loss:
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
            if is_loss:
                here, there = receiver, sender
            yield {"action": NETEM[name], "targets": here, "with": options | {"peers": self._far_end(there)}}

    def _options(self, name: str, fields: Fields) -> Json:
        if correlation := fields.leave_out("correlation"):
            self.notes.append(f"each packet's fate is drawn by itself, without {correlation}")
        if name == "delay":
            return self._delay(fields)
        if name == "corrupt":
            self.notes.append("packets are lost, as corrupted ones are when their checksum fails")
        if name == "bandwidth":
            return self._bandwidth(fields)
        return {"percent": fields.take(name, float)}

    def _delay(self, fields: Fields) -> Json:
        latency_s = fields.seconds("latency")
        jitter_s = fields.seconds("jitter", 0.0)
        if jitter_s:
            self.notes.append("jitter only adds, so delay is the low end of the same range")
        least_s = max(0.001, latency_s - jitter_s)
        range_s = max(0, latency_s + jitter_s - least_s)
        return {"delay": f"{least_s * 1000:g}ms", "jitter": f"{range_s * 1000:g}ms"}

    def _bandwidth(self, fields: Fields) -> Json:
        rate = re.fullmatch(r"(\d+) ?([kmg]?)(bps|bit)", fields.take("rate", str).lower())
        if not rate:
            raise fields.refusal("rate", "write it like 1mbps or 500kbit")
        if queue := fields.leave_out("limit", "buffer", "peakrate", "minburst"):
            self.notes.append(f"the queue and its bursts have their own sizes, not {queue}")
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
            self._leave_out_settings(cpu)
            yield {"action": "cpu-pressure", "with": {"left-percent": min(max(left_percent, 2), 80)}}
        if "memory" in stressors.values:
            memory = stressors.part("memory")
            size = memory.take("size", Number, "memory")
            memory.take("workers", int)  # they share that size, so their number does not matter
            self.notes.append(f"no workers take {size}: set left-mib to what they would leave of the pod's limit")
            self._leave_out_settings(memory)
            yield {"action": "memory-pressure", "with": {"left-mib": 16}}

    def _leave_out_settings(self, stressor: Fields) -> None:
        if settings := stressor.leave_out("options", "oomScoreAdj"):
            self.notes.append(f"without workers, {settings} can have no effect")

    def _dns(self, spec: Fields) -> Iterator[Json]:
        spec.choice("action", ["error"])
        if spec.take("patterns", list[str], []) not in ([], ["*"]):
            raise spec.refusal("patterns", "dns-failure affects all names; dependency-cut cuts one host")
        yield {"action": "dns-failure", "with": {"how": "refuse"}}


def _dependency(target: str) -> Json:
    """The options of ``dependency-cut`` for a host or a network, with or without a port."""
    host, _, port = target.partition(":")
    return {"host": host, "port": int(port)} if port.isdecimal() else {"host": target}
