"""The ``packet-duplication`` fault: sends a share of a target's packets twice.

Verification counts the copies as they leave, not the decisions to make them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pydantic import Field

from blackstart.change import Effect, Step
from blackstart.fault import Harm
from chaos.faults.network.hits import Hits
from chaos.faults.network.links import UNWITNESSED, Between, ip_versions, plausible, sample_size
from chaos.faults.network.netem import Netem
from chaos.faults.network.rules import Filter, by_chance
from chaos.machines.linux import Victim
from chaos.machines.nft import nftables

COPY = 0x0800_0000
"""The bit of a packet's mark that only copies carry."""


class PacketDuplicationOptions(Between):
    """Options of the ``packet-duplication`` fault: the percentage of packets sent twice."""

    percent: float = Field(default=10, ge=0.5, le=100, description="of the packets that a target sends")


class PacketDuplication(Netem[PacketDuplicationOptions], Filter[PacketDuplicationOptions]):
    """Some packets from the targets arrive twice."""

    name = "packet-duplication"
    takes = PacketDuplicationOptions
    verb = "sent packets twice"
    did = "duplicated"
    mechanism = "nftables"
    needs = (nftables(f"{by_chance(1)} dup to ip daddr", "that can duplicate"),)
    _versions: Sequence[str] = ("ip",)

    def harm(self) -> Harm:
        return "none"

    def share(self) -> float:
        return self.options.percent / 100

    def families(self) -> Sequence[str]:
        """The family ``inet`` cannot duplicate."""
        return self._versions

    def undo(self, victim: Victim) -> list[Step]:
        self._versions = ip_versions(victim)
        return super().undo(victim)

    def text(self, victim: Victim, table: str) -> str:
        return super().text(victim, table).replace("dup to ip ", f"dup to {table.split()[0]} ")

    def count_hits(self, victim: Victim) -> Hits:
        hit, crossed, *_ = super().count_hits(victim)
        if self.mechanism == "netem":  # which does not count its copies
            return Hits(None if crossed else 0, crossed, self.share())
        return Hits(hit, crossed - (hit or 0), self.share())  # the copies cross the rules too

    def rules(self) -> Mapping[str, Sequence[str]]:
        flip = f"meta mark set meta mark ^ {COPY}"
        return {
            "postrouting": [
                f"meta mark & {COPY} != 0 counter name hit accept",
                f"counter name seen {by_chance(self.options.percent)} {flip} dup to ip daddr {flip}",
            ]
        }

    def netem(self) -> str:
        return f"duplicate {self.options.percent}%"

    def verify(self, victim: Victim) -> Effect:
        percent, what = self.options.percent, f"sent twice by {self.mechanism}"
        if self.mechanism != "netem":
            return self.sampled(victim, percent, what)
        if not victim.others:
            return UNWITNESSED
        address, times = (self.witness or victim.others[0])[0], sample_size(percent)
        copies, packets = victim.host.call("count_copies", network=victim.network, address=address, times=times)
        return plausible(copies, packets, percent, what)
