"""Faults that delay the target's outgoing packets (:mod:`chaos.machines.agent.targetops.queue`). IPv4 only."""

from __future__ import annotations

import zlib
from abc import abstractmethod
from typing import ClassVar

from blackstart.change import Step, step
from blackstart.fault import OptionsT
from chaos.faults.network.links import LinkFault
from chaos.machines.linux import Victim
from chaos.machines.mechanism import Mechanism

NFQUEUE = Mechanism(
    "iptables with NFQUEUE (package iptables, module xt_NFQUEUE)",
    ("iptables", "-w", "-t", "mangle", "-A", "OUTPUT", "-j", "NFQUEUE", "--queue-bypass"),
)


class Queued(LinkFault[OptionsT]):
    """Base class of faults that delay packets in an NFQUEUE. Subclasses implement :meth:`link` and ``verify``."""

    undone = "remove its netem queue, or its firewall rules and its packet queue"
    needs = (NFQUEUE,)
    mechanism = "NFQUEUE"
    place: ClassVar[tuple[str, str]]
    """Table and chain of iptables. A packet that leaves a queue skips the rest of the table: each kind has its own."""

    @abstractmethod
    def link(self) -> dict[str, float]:
        """The delay or bandwidth to impose on the link, as arguments of the agent's ``hold_packets``."""

    def undo(self, victim: Victim) -> list[Step]:
        where = {"network": victim.network, "table": self.place[0], "hook": self.place[1]}
        absent = victim.host.call("absent_hook", **where)
        return [step("delete_chain", **where, tag=victim.tag, absent=absent), step("end_program", tag=victim.tag)]

    def renewal(self, victim: Victim) -> list[Step]:
        return [step("renew_program", tag=victim.tag)]

    def inject(self, victim: Victim) -> None:
        tag, number = victim.tag, 1024 + zlib.crc32(victim.tag.encode()) % 60_000
        queue = {"network": victim.network, "number": number, "lease_s": victim.lease_s}
        victim.host.call("apart", call="hold_packets", tag=tag, **queue, **self.link())
        rules = [f"-N {tag}"]
        if victim.spared is not None and ":" not in victim.spared[0]:
            rules.append(f"-A {tag} -d {victim.spared[0]} -p tcp --sport {victim.spared[1]} -j RETURN")
        for spared in victim.also_spared:
            if spared.isdecimal():
                ends = ("tcp --sport", "tcp --dport", "udp --sport", "udp --dport")
                rules += [f"-A {tag} -p {end} {spared} -j RETURN" for end in ends]
            elif ":" not in spared:
                rules.append(f"-A {tag} -d {spared} -j RETURN")
        whom = "" if victim.peers is None else f"-d {','.join(victim.peers)}"
        rules.append(f"-A {tag} ! -o lo {whom} -j NFQUEUE --queue-num {number} --queue-bypass")
        for rule in [*rules, f"-A {self.place[1]} -j {tag}"]:
            argv = ["iptables", "-w", "-t", self.place[0], *rule.split()]
            victim.host.call("run_in", network=victim.network, argv=argv)
