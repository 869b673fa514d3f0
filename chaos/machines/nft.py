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
from collections.abc import Iterable, Mapping, Sequence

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


def cut_pairs(
    table: str, pairs: Iterable[AddressPair], timeout_s: float, family: str = "bridge", *, new_only: bool = False
) -> str:
    """An nft script that drops packets from each pair's first address to its second; with ``new_only``, only SYNs."""
    return (
        replace_table(table, family)
        + f"""table {family} {table} {{
    set cut {{ typeof ip saddr . ip daddr; flags timeout; elements = {{ {pair_elements(pairs, timeout_s)} }} }}
    chain forward {{
        type filter hook forward priority {PRIORITY}; policy accept;
        ip saddr . ip daddr @cut {NEW_ONLY if new_only else ""}counter drop
    }}
}}
"""
    )


def reset_inside(table: str, arriving: Iterable[AddressPair], leaving: Iterable[AddressPair], timeout_s: float) -> str:
    """Rules for a node's network namespace that answer incoming and outgoing packets with a TCP reset.

    The bridge family cannot reject. Loopback is exempt, because the reset for an outgoing packet returns through it.
    Resets are accepted, or the peer's rule would discard them. Non-TCP packets are dropped.
    """
    chains, sets = [], []
    for hook, interface, pairs in (("input", "iifname", list(arriving)), ("output", "oifname", list(leaving))):
        if not pairs:
            continue
        sets.append(
            f"    set {hook} {{ typeof ip saddr . ip daddr; flags timeout; "
            f"elements = {{ {pair_elements(pairs, timeout_s)} }} }}\n"
        )
        chains.append(
            f"""    chain {hook}_chain {{
        type filter hook {hook} priority {PRIORITY}; policy accept;
        {interface} "lo" accept
        tcp flags & rst == rst accept
        ip saddr . ip daddr @{hook} meta l4proto tcp counter reject with tcp reset
        ip saddr . ip daddr @{hook} counter drop
    }}
"""
        )
    return replace_table(table, "ip") + f"table ip {table} {{\n{''.join(sets)}{''.join(chains)}}}\n"


def silence(table: str, addresses: Iterable[str], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that drops all traffic from and to the addresses, ARP included, as if they had lost power.

    The input and output hooks are for the host itself, whose published ports and controller would else see a reset.
    """
    arp = ("arp saddr ip", "arp daddr ip") if family == "bridge" else ()  # the ip family does not see it
    rules = "\n".join(f"        {match} @dark counter drop" for match in ("ip saddr", "ip daddr", *arp))
    chains = "\n".join(
        f"    chain {hook} {{\n        type filter hook {hook} priority {PRIORITY}; policy accept;\n{rules}\n    }}"
        for hook in ("forward", "input", "output")
    )
    return (
        replace_table(table, family)
        + f"""table {family} {table} {{
    set dark {{ typeof ip saddr; flags timeout; elements = {{ {address_elements(addresses, timeout_s)} }} }}
{chains}
}}
"""
    )


def renew_pairs(table: str, pairs: Iterable[AddressPair], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that restarts the timeout of cut links atomically, and restores those that have expired."""
    elements = pair_elements(pairs, timeout_s)
    return f"flush set {family} {table} cut\nadd element {family} {table} cut {{ {elements} }}\n"


def renew_silence(table: str, addresses: Iterable[str], timeout_s: float, family: str = "bridge") -> str:
    """An nft script that restarts the timeout of blocked addresses atomically."""
    elements = address_elements(addresses, timeout_s)
    return f"flush set {family} {table} dark\nadd element {family} {table} dark {{ {elements} }}\n"


def replace_table(table: str, family: str = "bridge") -> str:
    """Statements that delete a table. Adding it first avoids an error if it does not exist."""
    return f"add table {family} {table}\ndelete table {family} {table}\n"


def delete_table(table: str, family: str = "bridge") -> str:
    """An idempotent nft script that deletes a table."""
    return replace_table(table, family)


def pair_elements(pairs: Iterable[AddressPair], timeout_s: float) -> str:
    left = f"timeout {math.ceil(timeout_s)}s"
    return ", ".join(f"{source} . {target} {left}" for source, target in sorted(pairs))


def address_elements(addresses: Iterable[str], timeout_s: float) -> str:
    left = f"timeout {math.ceil(timeout_s)}s"
    return ", ".join(f"{address} {left}" for address in sorted(addresses))


def packets_dropped(listing: str) -> int:
    """The sum of the counters in the JSON listing of a table (``nft -j list table``)."""
    total = 0
    for item in json.loads(listing).get("nftables", []):
        for statement in item.get("rule", {}).get("expr", []):
            if isinstance(statement, dict) and isinstance(statement.get("counter"), dict):
                total += int(statement["counter"]["packets"])
    return total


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
    or the networks and ports ``also_spared``.
    """
    lines = [f"table {table} {{", "set lease { typeof meta l4proto; flags timeout; }"]
    lines += ["counter seen { }", "counter hit { }"]
    for hook, chain in rules.items():
        interface, far, near = ("iif", "saddr", "dport") if hook == "input" else ("oif", "daddr", "sport")
        lines += [f"chain {hook}_fault {{", *chain, "}"]
        lines += [f"chain {hook}_gate {{", f"type filter hook {hook} priority {HOOKS[hook]}; policy accept;"]
        if not loopback:
            lines.append(f'{interface} "lo" accept')
        if spared is not None and (table.startswith("inet ") or ":" not in spared[0]):
            address, port = spared
            lines.append(f"{'ip6' if ':' in address else 'ip'} {far} {address} tcp {near} {port} accept")
        for it in also_spared:
            if it.isdecimal():
                lines += [f"meta l4proto {{ tcp, udp }} th {end} {it} accept" for end in ("sport", "dport")]
            elif table.startswith("inet ") or ":" not in it:
                lines.append(f"{'ip6' if ':' in it else 'ip'} {far} {it} accept")
        whom = "" if addresses is None else f"ip {far} {{ {', '.join(addresses)} }} "
        lines += [f"{whom}meta l4proto @lease jump {hook}_fault", "}"]
    return "\n".join([*lines, "}", ""])


def nftables(rule: str, what: str) -> Mechanism:
    text = f"table ip trial {{\nchain trial {{\ntype filter hook output priority 0\n{rule}\n}}\n}}\n"
    return Mechanism(f"nftables {what} (package nftables)", ("nft", "-f", "-"), text)


REJECT = nftables("meta l4proto tcp reject with tcp reset", "that can reject")
