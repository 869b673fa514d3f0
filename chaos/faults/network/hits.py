"""Judges and words what a network fault has hit of the application's own traffic, without our probes. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from blackstart._shared.phrases import shortened
from blackstart.change import Effect

CHANCE = 1e-6
"""A hit is due if it is less likely than this that all which crossed a fault escaped it."""
UNCOUNTED = Effect("confirmed", "what it hit of the application's own traffic is not counted here")


class Hits(NamedTuple):
    """The application's packets or requests that a fault has hit on one target, and those that have crossed it."""

    hit: int | None
    """None if they cannot be counted."""
    crossed: int = 0
    share: float = 0.0
    """Of what crosses it, the share that it is to hit. 0 if it picks by other traits, such as the port."""
    bypass: str = ""
    """An address by which the application's traffic may have gone past it."""

    @property
    def has_missed(self) -> bool:
        return self.hit == 0 and (1 - self.share) ** self.crossed < CHANCE


def judge_hits(by_target: Mapping[str, Hits], did: str, things: str = "packets") -> Effect:
    """The effect of a fault that ``did`` something to the application's ``things``, such as "dropped"."""
    if missed := {target: it for target, it in by_target.items() if it.has_missed}:
        crossed = sum(it.crossed for it in missed.values())
        told = (
            f"on {shortened(list(missed))} it {did} none of the application's {things}, though {crossed:,} crossed it"
        )
        return Effect("not-confirmed", told, 0)
    for target, it in by_target.items():
        if it.bypass and it.hit == 0:
            why = f"they may go through {it.bypass}, which also leads to others; name all of these in 'peers'"
            return Effect("not-confirmed", f"on {target} it {did} none of the application's {things}: {why}", 0)
    hit = sum(it.hit or 0 for it in by_target.values())
    crossed = sum(it.crossed for it in by_target.values() if it.share)
    if any(it.hit is None for it in by_target.values()):
        told = f"{crossed:,} of the application's {things} crossed it, but those that it {did} cannot be counted"
        return Effect("confirmed", told) if crossed else UNCOUNTED
    told = f"it {did} {f'{hit:,}' if hit else 'none'} of the application's {things}"
    if any(0 < it.share < 1 for it in by_target.values()) and crossed > hit:
        told += f", of {crossed:,} that crossed it"
    if hit and (idle := [target for target, it in by_target.items() if not it.hit]):
        told += f", but none on {shortened(idle)}"
    return Effect("confirmed", told, hit)
