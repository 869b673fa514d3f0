"""Decides whether an application uses a data store as a cache, a queue, a message bus or a store proper. Pure."""

from __future__ import annotations

from typing import NamedTuple

from blackstart._shared.phrases import counted, shortened
from chaos.systems.caches import CACHE_LABEL
from loadgen.clients.base import Persistence, StoreClient, Usage


class Purpose(NamedTuple):
    """The use that an application makes of a data store: a cache, a queue, a message bus or a store proper."""

    is_cache: bool
    text: str = ""
    """Such as ``a queue, because it receives BRPOP``; empty for a server that is only ever one thing."""
    is_in_doubt: bool = False
    """Whether it may be either, so that what it loses is neither a finding nor excused."""
    is_message_bus: bool = False
    """Whether it only passes messages on. It then has nothing to lose, but unlike a cache it is needed."""


def purpose_of(name: str, label: str, client: type[StoreClient], persistence: Persistence, usage: Usage) -> Purpose:
    """``label`` is the service's :data:`CACHE_LABEL`. In doubt a store is no cache, since a cache may lose data."""
    if label.lower() == "true":
        return _cache("its label says so")
    if label:
        return _store("its label says so")
    if not client.is_often_a_cache:
        return Purpose(client.is_in_memory)
    # Jobs go first: a server that is set up as a cache loses them all the same.
    if usage.queue_commands:
        return Purpose(False, f"a queue, because it receives {shortened(usage.queue_commands)}")
    if client.is_set_up_to_last(persistence) and not persistence.evicts:
        return _store("it is set up to keep its data")
    if usage.only_passes_messages and not (usage.lasting_keys or usage.expiring_keys):
        why = "it has no keys, and is only used to publish and subscribe"
        advice = f"If other requests make it keep data, label it {CACHE_LABEL}=false"
        return Purpose(False, f"a message bus, because {why}. {advice}", is_message_bus=True)
    if persistence.evicts:
        return _cache("it evicts any key at its memory limit")
    if "cache" in name.lower() and not usage.structure_commands:
        return _cache("it is called so, and gets only whole values")
    if usage.has_sessions:
        return _store("it holds sessions")
    if usage.lasting_keys:
        return _store(f"it has {counted(usage.lasting_keys, 'key')} without expiry")
    if usage.expiring_keys:
        # So do a rate limiter's, beside orders that this load has not made; and so do carts, after a month.
        return Purpose(False, "a cache or a store, because all its keys expire so far", is_in_doubt=True)
    return _store("nothing shows that it is a cache")


def _cache(why: str) -> Purpose:
    return Purpose(True, f"a cache, because {why}")


def _store(why: str) -> Purpose:
    return Purpose(False, f"a store, because {why}")
