"""Builds the picture of one moment: a card for each zone, with its racks and the condition of their nodes. Pure.

The fields of its parts are also keys of the live page's ``state.json``.
"""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass, replace
from itertools import chain
from typing import Final, NamedTuple

from blackstart._shared.phrases import span
from reports.judges.metrics import percentile
from reports.judges.words.wording import declared_zones
from reports.render.picture.recent import RecentProbes
from reports.render.picture.shares import milliseconds, shown, tone_of
from reports.render.picture.state import DARK, ROT, ShownAlarm, SystemState
from reports.rundir import NodeInfo

FAULTS_SAID_MAX: Final = 2
NO_RACK: Final = "no rack"
UNANSWERED_S: Final = 5.0
"""A router is silent once it leaves a probe unanswered so long after its last answer, however long windows are."""
POWER_CUT_S: Final = 1.0
"""A node may still answer for so long after the injection of a power cut has begun."""
STRUCK: Final = {
    "power-off": "dark",
    "disk-lost": "dark",
    "pause": "frozen",
    "hang": "frozen",
    "partition": "cut off",
    "disk-full": "full",
    "bit-rot": "damaged",
    "drain": "drained",
}
"""Node label for each fault, most severe first; only the most severe is shown."""


class Condition(NamedTuple):
    """What is wrong with a node, if anything. ``mark`` is ``on`` if it answers, ``unasked``, ``cut`` or ``dark``."""

    word: str
    mark: str


@dataclass(frozen=True, slots=True)
class NodeChip:
    """A node in the picture. ``release`` is given while only some nodes run the new one."""

    name: str
    role: str
    word: str
    mark: str
    is_damaged: bool
    """Whether its disk has damage that has not been repaired."""
    release: str
    leads: int = 0
    replicas: int = 0
    log_replicas: int = 0


@dataclass(frozen=True, slots=True)
class Rack:
    """A rack in the picture."""

    name: str
    nodes: list[NodeChip]


@dataclass(frozen=True, slots=True)
class ZoneCard:
    """A zone in the picture."""

    az: str
    title: str
    endpoint: str
    """What the canaries probe in it."""
    share: str
    """Of right answers through its endpoint. A dash while nobody watches, and ``last`` is the last known one."""
    last: str
    tone: str
    alarm: bool
    says: list[str]
    canary: str
    """The share of right answers that its own canary got."""
    canary_tone: str
    is_median: bool
    """Whether several canaries probe its endpoint."""
    latency: list[str]
    """The median and the 99th percentile."""
    error: str
    racks: list[Rack]
    is_awaited: bool = False
    """It has lost power, and no probe has failed yet: all its right answers are from before."""


class Picture:
    """The zones and nodes at ``now_s``. Unless the run is ``watched``, nothing is claimed about the present."""

    def __init__(self, state: SystemState, recent: RecentProbes, now_s: float, *, watched: bool = True) -> None:
        self._state = state
        self._recent = recent
        self._now_s = now_s
        self._watched = watched
        self._judged = watched and not state.canaries_ended
        self._nodes = state.nodes
        self._faults = state.active_faults()
        self._leads = state.leads()
        self._replicas = Counter(chain.from_iterable(state.voters.values()))
        self._log_replicas = Counter(chain.from_iterable(state.log_replicas.values()))

    def zone(self, az: str) -> ZoneCard:
        nodes = [node for node in self._nodes if node.az == az]
        share, alarm = self._recent.of_zone(az), self._alarm(az)
        own_share = self._recent.of_canary(az)
        figure, tone, says = "–", "none", []
        if self._watched:
            figure, tone, says = shown(share), tone_of(share), self._troubles(nodes, alarm)
        if self._judged and az == self._state.left_zone:
            says.append("the region has left it")
        is_awaited = self._watched and tone == "good" and self._is_dark_since_last_answer(az, nodes)
        if is_awaited:
            figure, tone = "–", "none"
        if alarm is not None:
            tone = "bad"
        title, endpoint = self._names(az)
        return ZoneCard(
            az=az,
            title=title,
            endpoint=endpoint,
            share=figure,
            last=shown(share),
            tone=tone,
            alarm=alarm is not None,
            says=says,
            canary=shown(own_share),
            canary_tone=tone_of(own_share),
            is_median=self._recent.canaries_at(az) > 1,
            latency=self._latency(az),
            error=self._last_error(az),
            racks=self._racks(nodes),
            is_awaited=is_awaited,
        )

    def _is_dark_since_last_answer(self, az: str, nodes: list[NodeInfo]) -> bool:
        answered_s = self._state.answered_s.get(az, -math.inf)
        cuts = [fault for fault in self._faults if fault.kind == DARK]
        dark = {name for fault in cuts for name in fault.targets}
        names = {node.name for node in nodes}
        cuts_s = [fault.injected_s or 0.0 for fault in cuts if names.intersection(fault.targets)]
        return bool(names) and names <= dark and answered_s < max(cuts_s) + POWER_CUT_S

    def _names(self, az: str) -> tuple[str, str]:
        """The title of a card, and the name of its endpoint."""
        if not self._state.is_of_own_system:
            return f"Zone {az}", f"router {az}"
        if az in declared_zones(self._nodes):
            return f"Zone {az}", f"zone {az}"
        return az, az

    def _alarm(self, az: str) -> ShownAlarm | None:
        if not self._judged:
            return None
        return next((alarm for alarm in self._state.firing() if alarm.az == az), None)

    def _troubles(self, nodes: list[NodeInfo], alarm: ShownAlarm | None) -> list[str]:
        """The faults in a zone and how long they have lasted, or else its alarm."""
        names = {node.name for node in nodes}
        faults = [fault for fault in self._faults if names.intersection(fault.targets)]
        if faults:
            return [f"{fault.name}, for {self._since(fault.injected_s)} so far" for fault in faults[:FAULTS_SAID_MAX]]
        if alarm is not None:
            return [f"alarm for {self._since(alarm.since_s)}"]
        return []

    def _since(self, then_s: float | None) -> str:
        return span(self._now_s - (then_s or self._now_s))

    def _latency(self, az: str) -> list[str]:
        times_ms = self._recent.times_ms(az)
        if not times_ms:
            return []
        return [milliseconds(percentile(times_ms, share)) for share in (0.5, 0.99)]

    def _last_error(self, az: str) -> str:
        failed_s, error = self._state.errors.get(az, (-math.inf, ""))
        if failed_s < self._recent.begin_s:
            return ""
        return error

    def _racks(self, nodes: list[NodeInfo]) -> list[Rack]:
        chips: dict[str, list[NodeChip]] = {}
        for node in nodes:
            chips.setdefault(node.rack or NO_RACK, []).append(self.node(node))
        return [Rack(name, chips[name]) for name in sorted(chips)]

    def node(self, node: NodeInfo) -> NodeChip:
        word, mark = self.condition(node)
        is_damaged = word == STRUCK[ROT] or node.name in self._state.damage.values()
        if not word and node.name in self._state.full_disks:
            word, mark = STRUCK["disk-full"], "cut"
        if not word and is_damaged:
            word = STRUCK[ROT]
        if not word and node.name in self._state.drained:
            word = "drained"
        chip = NodeChip(node.name, node.role, word, mark, is_damaged, self._new_release(node))
        if self._judged:
            leads, replicas = self._leads.get(node.name, 0), self._replicas[node.name]
            return replace(chip, leads=leads, replicas=replicas, log_replicas=self._log_replicas[node.name])
        if mark == "on":
            return replace(chip, mark="unasked")
        return chip

    def _new_release(self, node: NodeInfo) -> str:
        deployed = self._state.deployed
        is_mixed = len(set(deployed.runs.values())) > 1
        if is_mixed and deployed.runs.get(node.name) == deployed.release:
            return deployed.release
        return ""

    def ailing(self) -> list[str]:
        """The nodes that are known not to work."""
        return [node.name for node in self._nodes if self.condition(node).word]

    def condition(self, node: NodeInfo) -> Condition:
        kinds = [fault.kind for fault in self._faults if node.name in fault.targets]
        if self._state.has_ledger:
            # One fault may damage several nodes, which go on answering, and are repaired one by one.
            kinds = [kind for kind in kinds if kind != ROT]
        if kinds:
            worst = next((kind for kind in STRUCK if kind in kinds), kinds[0])
            return Condition(STRUCK.get(worst, worst), "dark" if worst == DARK else "cut")
        if node.name in self._state.deployed.restarting:
            return Condition("restarting", "cut")
        if node.name in self._state.died:
            return Condition("ended", "dark")
        answers = self.answers(node)
        if answers is None:
            return Condition("", "unasked")
        if answers:
            return Condition("", "on")
        return Condition("silent", "cut")

    def answers(self, node: NodeInfo) -> bool | None:
        """Whether a node responds to status polls or canary probes; None if nothing monitors it."""
        state = self._state
        if node.name in state.up:
            return state.up[node.name]
        peers = [peer for peer in self._nodes if peer.role == node.role]
        # Only changes are told: of a node that was dead from the start, nothing but that its peers came up.
        if any(peer.name in state.first_up for peer in peers):
            return False
        is_only_router = node.role == "router" and [peer for peer in peers if peer.az == node.az] == [node]
        if not is_only_router or self._recent.of_zone(node.az) is None:
            return None
        failed_s, _ = state.errors.get(node.az, (-math.inf, ""))
        return failed_s < state.answered_s.get(node.az, -math.inf) + UNANSWERED_S
