"""Updates an audit's gaps, the things that it cannot test, by which planted losses its journeys have noticed. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from blackstart._shared.phrases import listed
from blackstart.excuses import Excuse
from chaos.audit.controls.scope import is_counted_queue
from chaos.audit.model.layout import Layout, VolumeRef
from chaos.audit.planning.gaps import Gap, on_volume
from reports.judges.audit import Control, volumes_in_words


def replace_gaps(known: Sequence[Gap], controls: Sequence[Control], layout: Layout) -> tuple[list[Gap], list[Gap]]:
    """Of the ``known`` gaps, those on which the controls say nothing; and the gaps of the controls."""
    by_label = {gap.what: gap for gap in known}
    settled = set()
    gaps = {}
    for control in controls:
        for place in control.volumes:
            label = _label_of(place, layout)
            settled.add(label)
            if not control.noticed_by:
                is_optional = label in by_label and by_label[label].is_optional
                gaps[label] = _of_volume(place, control, controls, layout)._replace(is_optional=is_optional)
    return [gap for gap in known if gap.what not in settled], [*gaps.values(), *_of_journeys(controls, layout)]


def _label_of(place: VolumeRef, layout: Layout) -> str:
    name, path = place
    if layout.store_of(name) is None:
        return f"volume:{name}:{path}"
    if layout.has_client(name):
        return f"control:{name}"
    return f"writes:{name}"


def _of_volume(place: VolumeRef, control: Control, controls: Sequence[Control], layout: Layout) -> Gap:
    name, _ = place
    why = f"no journey noticed a planted loss of {volumes_in_words([place])}: {_cause(control, controls, layout)}"
    if is_counted_queue([place], layout):
        return _of_queue(place, layout)
    return Gap(_label_of(place, layout), why, on_volume(name))


def of_queues(unplayed: Sequence[Sequence[VolumeRef]], layout: Layout) -> list[Gap]:
    """The excused gaps of the queues among some groups of volumes that have had no control."""
    return [_of_queue(group[0], layout) for group in unplayed if is_counted_queue(group, layout)]


def _of_queue(place: VolumeRef, layout: Layout) -> Gap:
    name, _ = place
    why = f"{name} is a queue, so its losses are counted with the audit's own writes"
    return Gap(_label_of(place, layout), why, on_volume(name), Excuse.DRAINED_QUEUE.of(why))


def _cause(control: Control, controls: Sequence[Control], layout: Layout) -> str:
    """What probably hides the loss, and what to do."""
    if control.trouble:
        return control.trouble
    if not blind_journeys(controls, layout):
        sources = [place for other in controls if other.noticed_by for place in other.volumes]
        return f"their reads come from {volumes_in_words(sources)}; give a --journey whose data is kept here"
    if not layout.callers_and_caches:
        return "a cache probably hides it, since the callers cannot be restarted; read by a route without a cache"
    others = sorted({name for other in controls if other is not control for name, _ in other.volumes})
    if others:
        advice = "label a cache blackstart.cache=true, or read by a route without one"
        return f"{listed(others)} probably has a second copy that outlasts a restart; {advice}"
    return "the reads probably come from files in a container, such as a cache on disk; read by a route without one"


def blind_journeys(controls: Sequence[Control], layout: Layout) -> list[str]:
    noticing = {source for control in controls for source in control.noticed_by}
    return [source for source in layout.traffic.journeys if source not in noticing]


def _of_journeys(controls: Sequence[Control], layout: Layout) -> Iterator[Gap]:
    """Whatever the fault, it proves little that such a journey finds its writes."""
    troubles = [control.trouble for control in controls if control.trouble]
    cause = next(iter(troubles), "read by a route without a cache")
    for source in blind_journeys(controls, layout):
        why = f"{source} has noticed no planted loss, so it may not notice a real one; {cause}"
        if not controls:
            why = f"no loss could be planted for {source}, since no volume has data; keep its data on one"
        yield Gap(f"control:{source}", why, is_optional=source in layout.traffic.generated)
