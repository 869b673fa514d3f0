"""Builds the nftables transactions that cut links on the host's bridge. Pure.

Every fault has a table of its own in the bridge family, named after the cluster and the fault, so that undoing it
cannot touch any other rule. One transaction is atomic: a whole zone is cut between one packet and the next.
Elements carry a ``timeout``: the kernel reverts the fault unless it is renewed. For another ``family``, see
:mod:`chaos.machines.link_family`.

Sets are declared with ``typeof``. A set that nft 1.1.2 or newer has declared with ``type`` crashes every older nft on
the machine, and the helper container's version need not be the host's.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from chaos.machines.agent.targetops.probing import PROBE_PORTS
from chaos.machines.mechanism import Mechanism

_NAME = re.compile(r"^bs[0-9a-f]{6}_[a-z0-9]{1,16}$")
PRIORITY = -150
"""Before anything that accepts; bridge filters of other programs commonly sit at -200 (marking) or 0."""

AddressPair = tuple[str, str]


def table_name(cluster: str, fault: str) -> str:
    """The name of one fault's table. Raises ValueError if nft could misparse it."""
    name = f"{cluster}_{fault}"
    if not _NAME.match(name):
        raise ValueError(f"'{name}' cannot name an nft table")
    return name


NEW_ONLY = "tcp flags & (syn | ack) == syn "
"""Matches the first packet of a connection. Dropping it blocks new connections but not established ones."""
OWN = f"meta l4proto {{ tcp, udp }} th sport < {PROBE_PORTS.start} th dport < {PROBE_PORTS.start}"
"""Matches the application's own packets: neither our probes, nor what kernels tell each other."""
NEIGHBOURS = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
"""A cut lets these pass, as it does ARP. Otherwise senders would get errors, and in both directions."""
HIT = "counter name hit"
VERSIONS = ("ip", "ip6")


def version_of(address: str) -> str:
    """The name that nftables has for the protocol of an address or a network."""
    return "ip6" if ":" in address else "ip"


def of_version(version: str, addresses: Iterable[str]) -> list[str]:
    return [address for address in addresses if version_of(address) == version]


def matches(end: str, addresses: Collection[str], versions: Iterable[str] = VERSIONS) -> list[str]:
    """For each version of IP among the addresses, a match of the packets whose ``saddr`` or ``daddr`` is one."""
    by_version = {version: of_version(version, addresses) for version in versions}
    return [f"{version} {end} {{ {', '.join(own)} }} " for version, own in by_version.items() if own]


class Chain(NamedTuple):
    """The rules of a chain. Packets come to it at a ``hook``, or else from other chains."""

    rules: Sequence[str]
    hook: str = ""
    priority: int = PRIORITY


def _table(table: str, objects: Sequence[str], chains: Mapping[str, Chain]) -> str:
    """Statements that make a table (``FAMILY NAME``) with sets and counters, or replace its rules and count on.

    They flush chain by chain, because ``flush table`` crashes nft 0.9.8.
    """
    declared, filled = [], []
    for name, chain in chains.items():
        head = f"type filter hook {chain.hook} priority {chain.priority}; policy accept;" if chain.hook else ""
        declared.append(f"chain {name} {{ {head} }}")
        filled += [f"chain {name} {{", *chain.rules, "}"]
    flushes = [f"flush chain {table} {name}" for name in chains]
    return "\n".join([f"table {table} {{", *objects, *declared, "}", *flushes, f"table {table} {{", *filled, "}", ""])


def _counters(*names: str) -> list[str]:
    return [f"counter {name} {{ }}" for name in names]


def cut_pairs(
    table: str, pairs: Iterable[AddressPair], timeout_s: float, family: str = "bridge", *, new_only: bool = False
) -> str:
    """An nft script that drops packets from each pair's first address to its second; with ``new_only``, only SYNs."""
    objects = [*_counters("hit", "own_hit"), *_pair_sets("cut")]
    chains = {"stop": _stop("drop"), "forward": Chain(_stop_pairs("cut", NEW_ONLY if new_only else ""), "forward")}
    return _table(f"{family} {table}", objects, chains) + renew_pairs(table, pairs, timeout_s, family)


def reset_inside(table: str, arriving: Iterable[AddressPair], leaving: Iterable[AddressPair], timeout_s: float) -> str:
    """Rules for a node's network namespace that answer incoming and outgoing packets with a TCP reset.

    The bridge family cannot reject. Loopback is exempt, because the reset for an outgoing packet returns through it.
    Resets are accepted, or the peer's rule would discard them. Non-TCP packets are dropped.
    """
    objects, elements = _counters("hit", "own_hit"), ""
    chains = {"stop": _stop("meta l4proto tcp reject with tcp reset", "drop")}
    for hook, interface, pairs in (("input", "iifname", arriving), ("output", "oifname", leaving)):
        objects += _pair_sets(hook)
        exempt = [f'{interface} "lo" accept', "tcp flags & rst == rst accept"]
        chains[f"{hook}_chain"] = Chain([*exempt, *_stop_pairs(hook)], hook)
        elements += _fill(f"inet {table} {hook}", pairs, timeout_s)
    return _table(f"inet {table}", objects, chains) + elements


def _pair_sets(name: str) -> list[str]:
    return [f"set {name}_{it} {{ typeof {it} saddr . {it} daddr; flags timeout; }}" for it in VERSIONS]


def _stop_pairs(name: str, which: str = "") -> list[str]:
    return [NEIGHBOURS, *(f"{it} saddr . {it} daddr @{name}_{it} {which}goto stop" for it in VERSIONS)]


def _stop(*rules: str) -> Chain:
    """Counts the packets that it is given, and ends them by ``rules``."""
    return Chain([HIT, f"{OWN} counter name own_hit", *rules])


def silence(table: str, addresses: Iterable[str], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that drops all traffic from and to the addresses, ARP included, as if they had lost power.

    The input and output hooks are for the host itself, whose published ports and controller would else see a reset.
    """
    rules = [f"{it} {end} @dark_{it} counter drop" for it in VERSIONS for end in ("saddr", "daddr")]
    if family == "bridge":  # the others do not see ARP
        rules += [f"arp {end} ip @dark_ip counter drop" for end in ("saddr", "daddr")]
    sets = [f"set dark_{it} {{ typeof {it} saddr; flags timeout; }}" for it in VERSIONS]
    chains = {hook: Chain(rules, hook) for hook in ("forward", "input", "output")}
    return _table(f"{family} {table}", sets, chains) + renew_silence(table, addresses, timeout_s, family)


def renew_pairs(table: str, pairs: Iterable[AddressPair], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that restarts the timeout of cut links atomically, and restores those that have expired."""
    return _fill(f"{family} {table} cut", pairs, timeout_s)


def renew_silence(table: str, addresses: Iterable[str], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that restarts the timeout of blocked addresses atomically."""
    return _fill(f"{family} {table} dark", [(address,) for address in addresses], timeout_s)


def _fill(sets: str, keys: Iterable[tuple[str, ...]], timeout_s: float) -> str:
    """Statements that replace the elements of two sets, one for each version of IP. A key is made of addresses."""
    script, ordered = "", sorted(keys)
    for version in VERSIONS:
        own = [key for key in ordered if all(version_of(address) == version for address in key)]
        elements = ", ".join(f"{' . '.join(key)} timeout {math.ceil(timeout_s)}s" for key in own)
        script += f"flush set {sets}_{version}\n"
        if own:
            script += f"add element {sets}_{version} {{ {elements} }}\n"
    return script


def replace_table(table: str, family: str = "bridge") -> str:
    """Statements that delete a table. Adding it first avoids an error if it does not exist."""
    return f"add table {family} {table}\ndelete table {family} {table}\n"


def delete_table(table: str, family: str = "bridge") -> str:
    """An idempotent nft script that deletes a table."""
    return replace_table(table, family)


def counted(listing: str, counter: str) -> int:
    """The packets that a named counter has seen, in the JSON listing of a table (``nft -j list table``)."""
    counters = (item["counter"] for item in json.loads(listing)["nftables"] if "counter" in item)
    return sum(it["packets"] for it in counters if it["name"] == counter)


HOOKS = {"input": 150, "output": -150, "postrouting": 150}
"""Hook priorities at which rules see the program's own addresses and ports, unchanged by NAT."""


def node_filter(
    table: str,
    rules: Mapping[str, Sequence[str]],
    addresses: Sequence[str] | None,
    spared: tuple[str, int] | None,
    also_spared: Sequence[str] = (),
    *,
    loopback: bool = False,
) -> str:
    """A table (``FAMILY NAME``) for a node's own network, whose ``rules`` apply only while its lease is renewed.

    They see the traffic with ``addresses``, or all traffic if that is None, but never the SSH connection ``spared``
    or the networks and ports ``also_spared``. They may use the counters ``seen`` and ``hit``. Of the application's own
    packets, ``crossed`` counts all that come to them, and ``own_hit`` those that they count as ``hit``.
    """
    family = table.partition(" ")[0]
    versions = VERSIONS if family == "inet" else (family,)
    chains = {}
    for hook, own in rules.items():
        interface, far, near = ("iif", "saddr", "dport") if hook == "input" else ("oif", "daddr", "sport")
        gate = [] if loopback else [f'{interface} "lo" accept']
        if spared is not None:
            gate += [f"{match}tcp {near} {spared[1]} accept" for match in matches(far, spared[:1], versions)]
        for it in also_spared:
            if it.isdecimal():
                gate += [f"meta l4proto {{ tcp, udp }} th {end} {it} accept" for end in ("sport", "dport")]
            else:
                gate += [f"{match}accept" for match in matches(far, [it], versions)]
        whom = [""] if addresses is None else matches(far, addresses, versions)
        leased = f"meta l4proto @lease goto {hook}"
        chains[f"{hook}_others"] = Chain(own)
        chains[f"{hook}_own"] = Chain([rule.replace(HIT, f"{HIT} counter name own_hit") for rule in own])
        chains[f"{hook}_fault"] = Chain([f"{OWN} counter name crossed {leased}_own", f"{leased}_others"])
        chains[f"{hook}_gate"] = Chain([*gate, *(f"{match}goto {hook}_fault" for match in whom)], hook, HOOKS[hook])
    lease = "set lease { typeof meta l4proto; flags timeout; }"
    return _table(table, [lease, *_counters("crossed", "own_hit", "seen", "hit")], chains)


def nftables(rule: str, what: str) -> Mechanism:
    text = f"table ip trial {{\nchain trial {{\ntype filter hook output priority 0\n{rule}\n}}\n}}\n"
    return Mechanism(f"nftables {what} (package nftables)", ("nft", "-f", "-"), text)


REJECT = nftables("meta l4proto tcp reject with tcp reset", "that can reject")
