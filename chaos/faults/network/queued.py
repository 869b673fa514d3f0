"""The base class of network faults that hold packets in a kernel queue until the agent decides on them. IPv4 only."""

from __future__ import annotations

import zlib
from abc import abstractmethod
from typing import Any, ClassVar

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
    """Base class of faults that send packets to an NFQUEUE. Subclasses implement :meth:`program` and ``verify``."""

    undone = "remove its netem queue, or its firewall rules and its packet queue"
    needs = (NFQUEUE,)
    mechanism = "NFQUEUE"
    places: ClassVar[tuple[tuple[str, str], ...]]
    """Tables and chains of iptables. A packet that leaves a queue skips the rest of the chain: each kind has its
    own."""

    @abstractmethod
    def program(self, victim: Victim) -> Step:
        """The operation of the agent that serves the queue."""

    def match(self, *, incoming: bool) -> str:
        """Options of iptables that limit which packets are queued."""
        return ""

    def undo(self, victim: Victim) -> list[Step]:
        # The program goes first: it has to end what it began before packets can pass it by.
        steps = [step("end_program", tag=victim.tag)]
        for table, hook in self.places:
            where = {"network": victim.network, "table": table, "hook": hook}
            absent = victim.host.call("absent_hook", **where)
            steps.append(step("delete_chain", **where, tag=_chain(victim, hook), absent=absent))
        return steps

    def renewal(self, victim: Victim) -> list[Step]:
        return [step("renew_program", tag=victim.tag)]

    def inject(self, victim: Victim) -> None:
        number = 1024 + zlib.crc32(victim.tag.encode()) % 60_000
        queue: dict[str, Any] = {"network": victim.network, "number": number, "lease_s": victim.lease_s}
        call, arguments = self.program(victim)
        victim.host.call("apart", call=call, tag=victim.tag, **queue, **arguments)
        for table, hook in self.places:
            for rule in self._rules(victim, hook, number):
                victim.host.call("run_in", network=victim.network, argv=["iptables", "-w", "-t", table, *rule.split()])

    def _rules(self, victim: Victim, hook: str, number: int) -> list[str]:
        chain = _chain(victim, hook)
        incoming = hook == "INPUT"
        interface, far, near = ("-i", "-s", "--dport") if incoming else ("-o", "-d", "--sport")
        rules = [f"-N {chain}"]
        if victim.spared is not None and ":" not in victim.spared[0]:
            rules.append(f"-A {chain} {far} {victim.spared[0]} -p tcp {near} {victim.spared[1]} -j RETURN")
        for spared in victim.also_spared:
            if spared.isdecimal():
                ends = ("tcp --sport", "tcp --dport", "udp --sport", "udp --dport")
                rules += [f"-A {chain} -p {end} {spared} -j RETURN" for end in ends]
            elif ":" not in spared:
                rules.append(f"-A {chain} {far} {spared} -j RETURN")
        whom = "" if victim.peers is None else f"{far} {','.join(victim.peers)}"
        which = f"! {interface} lo {whom} {self.match(incoming=incoming)}"
        rules.append(f"-A {chain} {which} -j NFQUEUE --queue-num {number} --queue-bypass")
        return [*rules, f"-A {hook} -j {chain}"]


def _chain(victim: Victim, hook: str) -> str:
    return f"{victim.tag}i" if hook == "INPUT" else victim.tag
