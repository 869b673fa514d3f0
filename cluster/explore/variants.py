"""The options that faults have in a scenario, besides those of playbooks: what only the simulator can do."""

from __future__ import annotations

from typing import Final, Literal

from pydantic import Field

from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.faults.network.latency import LatencyOptions
from chaos.faults.network.partition import PartitionOptions
from chaos.faults.node.bit_rot import BitRotOptions
from chaos.faults.node.clock_drift import ClockDriftOptions
from chaos.faults.node.clock_skew import ClockSkewOptions
from chaos.faults.node.power_off import PowerOffOptions
from chaos.faults.node.slow_disk import SlowDiskOptions
from chaos.faults.registry import faults

VARIANTS: Final = {
    "power-off": ("wipe", "after-messages", "others-cut-for"),
    "partition": ("flap",),
    "latency": ("both-ways",),
    "clock-drift": ("monotonic",),
    "clock-skew": ("stays",),
    "slow-disk": ("up-to",),
    "disk-error": ("once",),
}
"""By fault, the options that each make a variant of it. An action has one of them at most."""
INSTANT: Final = ("clock-skew:stays", "disk-error:once")
"""The variants that nothing reverts."""


class Wipe(Strict):
    """The first target returns with an empty disk."""

    wipe: Literal[True]


class AfterMessages(Strict):
    """Each target loses power once so many of its messages have reached storage nodes."""

    after_messages: int = Field(ge=1)


class OthersCutFor(PowerOffOptions):
    """The other storage nodes lose power instead, and are cut off from the targets for so long."""

    others_cut_for: Duration


class Flap(PartitionOptions):
    """The cut comes and goes with this period."""

    flap: Duration = Field(gt=0)


class BothWays(Strict):
    """The links to and from the targets are slow, and may lose, duplicate and reorder a share of the messages."""

    both_ways: Literal[True]
    delay: Duration = LatencyOptions().delay
    jitter: Duration = 0.0
    loss: float = Field(default=0.0, ge=0, le=1)
    duplicate: float = Field(default=0.0, ge=0, le=1)
    reorder: float = Field(default=0.0, ge=0, le=1)
    reorder_by: Duration = 0.02
    per_byte: Duration = 0.0


class Monotonic(ClockDriftOptions):
    """The monotonic clock drifts, on which leases rest."""

    monotonic: Literal[True]
    percent: float = Field(ge=0, lt=100)


class Stays(ClockSkewOptions):
    """The clock is never set back."""

    stays: Literal[True]


class UpTo(SlowDiskOptions):
    """Each sync takes between ``lag`` and so long."""

    lag: Duration
    up_to: Duration


class Once(Strict):
    """One sync fails and loses its data, although the next succeeds."""

    fails: Literal["syncs"] = "syncs"
    once: Literal[True]


class Rot(BitRotOptions):
    """``then`` is what makes the node read its files."""

    then: Literal["", "scrub", "restart"] = ""
    seed: int = 0


OPTIONS: Final[dict[str, type[Strict]]] = {
    "power-off:wipe": Wipe,
    "power-off:after-messages": AfterMessages,
    "power-off:others-cut-for": OthersCutFor,
    "partition:flap": Flap,
    "latency:both-ways": BothWays,
    "clock-drift:monotonic": Monotonic,
    "clock-skew:stays": Stays,
    "slow-disk:up-to": UpTo,
    "disk-error:once": Once,
    "bit-rot": Rot,
}


def options_of(kind: str) -> type[Strict]:
    """The model of the ``with`` of a fault or a variant."""
    return OPTIONS[kind] if kind in OPTIONS else faults()[kind].takes
