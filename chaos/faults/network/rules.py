"""Faults that are nftables rules: a table of their own, which the kernel disarms when its lease is not renewed."""

from __future__ import annotations

import time
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from typing import ClassVar

from chaos.faults.kind import Effect, Harm, Mechanism, Options, Step, Victim, step
from chaos.faults.network.links import CLOSED_PORT, LinkFault, plausible, sample_size

HOOKS = {"input": 150, "output": -150, "postrouting": 150}
"""With priorities at which addresses and ports are the program's own, not what NAT makes of them."""
TRAFFIC_WAIT_S = 2.0


def nftables(rule: str, what: str) -> Mechanism:
    text = f"table ip trial {{\nchain trial {{\ntype filter hook output priority 0\n{rule}\n}}\n}}\n"
    return Mechanism(f"nftables {what} (package nftables)", ("nft", "-f", "-"), text)


REJECT = nftables("meta l4proto tcp reject with tcp reset", "that can reject")


def by_chance(percent: float) -> str:
    return f"numgen random mod 10000 <= {round(percent * 100) - 1}"


class Filter(LinkFault[Options]):
    """Write :meth:`rules` and ``verify``. Rules see only what is exchanged with the victim's peers, never the
    controller's SSH connection. They may use the counters ``seen`` and ``hit``."""

    undone = "delete its nft table in the targets' networks (the rules lapse by themselves, too)"
    needs: ClassVar[tuple[Mechanism, ...]] = (REJECT,)
    family = "inet"
    loopback = False
    """Whether the rules also see what the victim sends to itself."""

    @abstractmethod
    def rules(self) -> Mapping[str, Sequence[str]]:
        """Rules by hook: input, output or postrouting."""

    def harm(self) -> Harm:
        return "cut"

    def addresses(self, victim: Victim) -> Sequence[str] | None:
        return victim.peers

    def table(self, victim: Victim) -> str:
        return f"{self.family} {victim.tag}"

    def undo(self, victim: Victim) -> list[Step]:
        return [step("delete_table", network=victim.network, table=self.table(victim))]

    def renewal(self, victim: Victim) -> list[Step]:
        return [step("renew_table", network=victim.network, table=self.table(victim))]

    def inject(self, victim: Victim) -> None:
        victim.host.call("run_in", network=victim.network, argv=["nft", "-f", "-"], stdin=self.text(victim))
        victim.host.call("renew_table", network=victim.network, table=self.table(victim), lease_s=victim.lease_s)

    def text(self, victim: Victim) -> str:
        # Not 'type': see chaos.machines.nft.
        lines = [f"table {self.table(victim)} {{", "set lease { typeof meta l4proto; flags timeout; }"]
        lines += ["counter seen { }", "counter hit { }"]
        addresses = self.addresses(victim)
        for hook, rules in self.rules().items():
            interface, far, near = ("iif", "saddr", "dport") if hook == "input" else ("oif", "daddr", "sport")
            lines += [f"chain {hook}_fault {{", *rules, "}"]
            lines += [f"chain {hook}_gate {{", f"type filter hook {hook} priority {HOOKS[hook]}; policy accept;"]
            if not self.loopback:
                lines.append(f'{interface} "lo" accept')
            if victim.spared is not None and (self.family == "inet" or ":" not in victim.spared[0]):
                address, port = victim.spared
                lines.append(f"{'ip6' if ':' in address else 'ip'} {far} {address} tcp {near} {port} accept")
            whom = "" if addresses is None else f"ip {far} {{ {', '.join(addresses)} }} "
            lines += [f"{whom}meta l4proto @lease jump {hook}_fault", "}"]
        return "\n".join([*lines, "}", ""])

    def counters(self, victim: Victim) -> Mapping[str, int]:
        """The counters, once something was hit or a moment has passed."""
        deadline = time.monotonic() + TRAFFIC_WAIT_S
        while True:
            found: Mapping[str, int] = victim.host.call("counters", network=victim.network, table=self.table(victim))
            if found["hit"] or time.monotonic() > deadline:
                return found
            time.sleep(0.1)

    def stopped(self, victim: Victim, expected: str, *, talk: bool = False) -> Effect:
        """A connection to the witness must end as expected, and our rules must be why."""
        told = ""
        if self.witness is not None and not (talk and self.witness[1] == CLOSED_PORT):
            result = self.reach(victim, timeout_s=0.6, talk=talk)["result"]
            told = f"a connection to {self.witness[0]} was {result}, "
            if result != expected:
                return Effect("mismatch", f"{told}not {expected}")
        hits = self.counters(victim)["hit"]
        return Effect("confirmed" if hits else "not-confirmed", f"{told}packets stopped so far: {hits}")

    def sampled(self, victim: Victim, percent: float, what: str) -> Effect:
        """Make traffic; of all that was ``seen``, about so many percent must be ``hit``."""
        if self.witness is not None:
            victim.host.call("knock", network=victim.network, address=self.witness[0], times=sample_size(percent))
        counted = self.counters(victim)
        return plausible(counted["hit"], counted["seen"], percent, what)
