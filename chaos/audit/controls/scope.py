"""Chooses the volumes in which an audit plants a loss, and the services that it restarts to get past caches. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from chaos.audit.model.layout import Layout, Link, VolumeRef, reachable
from chaos.audit.planning.series import RESTORE_EXPERIMENT, SURGE_EXPERIMENT, Experiment


def volume_groups(layout: Layout, left_out: Collection[str] = ()) -> list[list[VolumeRef]]:
    """The volumes with data, in groups that must go back together; those of stores first."""
    groups: list[list[VolumeRef]] = []
    for name, service in layout.services.items():
        if name in left_out or (service.store is not None and not service.store.keeps_data):
            continue
        for disk in service.disks():
            if disk.has_data:
                groups = _with_place(groups, (name, disk.path), layout)
    return sorted(groups, key=lambda group: layout.store_of(group[0][0]) is None)


def needs_journeys(layout: Layout, experiments: Sequence[Experiment] | None) -> bool:
    """Whether a journey judges one of the experiments. None stands for any fault."""
    if not layout.traffic.journeys:
        return False
    if experiments is None:
        return True
    return any(not (one.uses_client(layout) or one == SURGE_EXPERIMENT) for one in experiments)


def needed_groups(
    groups: Sequence[list[VolumeRef]], layout: Layout, experiments: Sequence[Experiment] | None
) -> list[list[VolumeRef]]:
    """The groups of volumes whose data a journey must judge in one of the experiments. None stands for any fault."""
    judged = [group for group in groups if not is_counted_queue(group, layout)]
    if experiments is None or RESTORE_EXPERIMENT in experiments:
        return judged
    struck = set()
    for experiment in experiments:
        if (disk := experiment.disk(layout)) is not None and not experiment.uses_client(layout):
            struck.add((experiment.service, disk.path))
    return [group for group in judged if not struck.isdisjoint(group)]


def is_counted_queue(group: Sequence[VolumeRef], layout: Layout) -> bool:
    """Whether the volumes are a queue's, whose losses the audit counts with writes of its own."""
    for name, _ in group:
        store = layout.store_of(name)
        if store is None or not (store.is_queue and layout.has_client(name)):
            return False
    return True


def _with_place(groups: list[list[VolumeRef]], place: VolumeRef, layout: Layout) -> list[list[VolumeRef]]:
    others, joined = [], [place]
    for group in groups:
        if any(_belong_together(place, member, layout) for member in group):
            joined += group
        else:
            others.append(group)
    return [*others, sorted(joined)]


def _belong_together(first: VolumeRef, second: VolumeRef, layout: Layout) -> bool:
    """A store would not start with its log ahead of its tables, and a replica would bring back what another lost."""
    (name, path), (other, other_path) = first, second
    store, other_store = layout.store_of(name), layout.store_of(other)
    links = {(name, other), (other, name)} & layout.links.keys()
    if store is None or other_store is None:
        return len(links) == 2 and path == other_path  # the nodes of a store that the audit does not know
    return name == other or (bool(links) and store.kind == other_store.kind)


def callers_and_caches(layout: Layout, declared: Collection[Link], left_out: Collection[str] = ()) -> list[list[str]]:
    """The services that may show a write from memory, and those that call them, in waves: the called ones first."""
    services = layout.services.keys() - set(left_out)
    links = {link for link in (*layout.links, *declared) if set(link) <= services}
    reached = reachable(layout.traffic.services() & services, links)
    stores = {name for name in services if (store := layout.store_of(name)) and not store.cache}
    # A caller might not get over the restart of what it calls, which is the question of another experiment.
    backwards = {(name, caller) for caller, name in links if caller not in stores}
    waiting = reachable(reached - stores, backwards)
    waves = []
    while waiting:
        blocked = {caller for caller, name in links if name in waiting}
        wave = waiting - blocked or waiting  # those that call each other start together
        waves.append(sorted(wave))
        waiting = waiting - wave
    return waves
