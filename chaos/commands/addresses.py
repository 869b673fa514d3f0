"""Validates the IP address on which a command is to listen, and tells whether only this machine can reach it."""

from __future__ import annotations

from ipaddress import ip_address

from blackstart.errors import InputError

LOOPBACK = "127.0.0.1"
SOME_ADDRESSES = f"{LOOPBACK} is for this machine alone; 0.0.0.0 lets other machines in."


def only_here(address: str) -> bool:
    """Whether an address is a loopback address. Raises :class:`InputError` if it is invalid."""
    try:
        return ip_address(address).is_loopback
    except ValueError:
        raise InputError(f"--listen {address}: not an IP address", hint=SOME_ADDRESSES) from None
