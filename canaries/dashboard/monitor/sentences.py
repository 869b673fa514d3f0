"""Says of a problem what is broken, for whom and since when, with the figures of the present. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from blackstart._shared.phrases import ago, counted, latency, named, shortened
from canaries.dashboard.monitor.customers import latest_steps, served_in, sources_of, steps_since
from canaries.dashboard.monitor.tiles import CUSTOMERS, NO_CUSTOMERS, TOPICS, EndpointsView, RatedAlarm, Tile
from canaries.dashboard.state import PageState
from canaries.dashboard.words import each_of, since
from canaries.history.requests import STEPS_S
from canaries.model.catalog import SourceEntry
from canaries.model.timing import COARSE_S
from reports.render.picture.state import ShownAlarm

NAMED_MAX: Final = 6
WITNESSES_MAX: Final = 2
VICTIMS: Final = {
    "availability": "It hits the callers of {subjects}{service}.",
    "latency": "It hits the callers of {subjects}{service}.",
    "data": "Customers with data in {subjects}{service} are at risk: the canaries can check only their own writes.",
    "job": "It hits the work of {subjects}{service}, not customers' requests.",
}


def title_of(alarms: Sequence[ShownAlarm], state: PageState, view: EndpointsView) -> str:
    """The subjects of some alarms of one kind."""
    titles = {source.name: source.called for source in sources_of(state)}
    if whole := [titles.get(alarm.source, alarm.source) for alarm in alarms if alarm.source and not alarm.part]:
        return f"all of {shortened(list(dict.fromkeys(whole)))}"
    names = list(dict.fromkeys(_name_of(alarm, view) for alarm in alarms))
    if len(names) > NAMED_MAX and all(alarm.az for alarm in alarms):
        return f"{len(names):,} of {len(view.tiles):,} endpoints"
    return shortened(names, NAMED_MAX)


def _name_of(alarm: ShownAlarm, view: EndpointsView) -> str:
    if alarm.az in view.tiles:
        return view.tiles[alarm.az].title
    if alarm.part and alarm.topic == "monitor":
        return f"place {alarm.part}"
    return alarm.part or alarm.name


def sentence_of(
    worst: RatedAlarm, alarms: Sequence[ShownAlarm], began: float, state: PageState, view: EndpointsView
) -> str:
    """``alarms`` are of the same kind as the ``worst``."""
    source, why, lead = worst.alarm.source, worst.why.rstrip("."), f"Since {since(began, view.now)}"
    if worst.what == TOPICS["availability"]:
        return f"{lead}, the canaries' probes fail: {why}."
    names = {alarm.part for alarm in alarms if alarm.source == source}
    names = {""} if "" in names else names
    of_whom = f"customers of {title_of(alarms, state, view).removeprefix('all of ')}"
    latest = served_in(latest_steps(state, source, view.now), names)
    if worst.what == NO_CUSTOMERS:
        left = "next to none of their requests succeeds" if latest.requests else "none of their requests arrives"
        return f"{lead}, {of_whom} no longer get through: {left}."
    if worst.what == TOPICS["latency"] and source:
        slowest = f" The slowest take {latency(latest.p99_ms)} now." if latest.p99_ms else ""
        return f"{lead}, {of_whom} wait. {why}.{slowest}"
    # An incident is dated by the end of its first failing reading.
    served = served_in(steps_since(state, source, began - 1), names)
    if worst.what != CUSTOMERS or not served.failed:
        return f"{lead}: {why}."
    counts = f"{served.failed:,.0f} of {served.requests:,.0f} requests"
    when = " in the last hour" if view.now - began > STEPS_S else ""
    status = f", with HTTP {served.status}" if served.status else ""
    is_over = " The latest succeed." if latest.requests and not latest.failed else ""
    return f"{lead}, {of_whom} get errors: {counts}{when} have failed{status}.{is_over}"


def victims_of(alarms: Sequence[ShownAlarm], state: PageState, view: EndpointsView) -> str:
    """Who is hit; empty if the sentence says it."""
    if all(alarm.source and alarm.part for alarm in alarms):
        own = {alarm.source for alarm in alarms}
        titles = [source.called for source in sources_of(state) if source.name in own]
        return f"They are customers of {shortened(titles or sorted(own))}."
    if alarms[0].topic == "monitor":
        return "It hits only the monitoring."
    tiles = [view.tiles[alarm.az] for alarm in alarms if alarm.az in view.tiles]
    if not tiles or alarms[0].topic not in VICTIMS:
        return ""
    subjects = shortened(list(dict.fromkeys(tile.title for tile in tiles)))
    services = sorted({tile.service for tile in tiles} - {""})
    service = f" ({named('service', services)})" if services else ""
    return VICTIMS[alarms[0].topic].format(subjects=subjects, service=service)


def witness_of(alarm: ShownAlarm, state: PageState, view: EndpointsView) -> str:
    """What the other observers of an alarm's service see; empty if there are none."""
    sources = sources_of(state)
    if alarm.source:
        service = next((source.service for source in sources if source.name == alarm.source), "")
        own_tiles = [tile for tile in view.tiles.values() if is_about(tile.service, service)]
        return _of_canaries(own_tiles, "The canaries do not notice it: their requests succeed.")
    is_aside = alarm.topic in ("job", "cluster", "monitor")
    # Requests may succeed while data is lost, and another incident's figures would be taken for this one's.
    if alarm.topic == "data" or (is_aside and view.alarms[0].is_harm):
        return ""
    service = view.tiles[alarm.az].service if alarm.az in view.tiles else ""
    own = [source for source in sources if is_about(source.service, service)] or sources
    said = [_of_customers(source, state, view.now) for source in own[:WITNESSES_MAX]]
    if is_aside:
        said.append(_of_canaries(list(view.tiles.values()), "The endpoints are up."))
    return " ".join(filter(None, said))


def is_about(own: str, service: str) -> bool:
    return not own or not service or own == service


def _of_canaries(tiles: Sequence[Tile], if_well: str) -> str:
    probed = [tile for tile in tiles if not tile.is_job and tile.share is not None]
    if failing := [tile.title for tile in probed if tile.is_failing and tile.share != 1]:
        return f"The canaries fail at {shortened(failing)}."
    return if_well if probed else ""


def _of_customers(entry: SourceEntry, state: PageState, now: float) -> str:
    source, steps = entry.called, latest_steps(state, entry.name, now)
    if not steps or steps[0].problem:
        return f"Nothing is known of the customers of {source}."
    served, when = served_in(steps), f"in {ago(sum(step.length_s for step in steps))}"
    if not served.requests:
        return f"No customer has come to {source} {when}."
    requests = counted(round(served.requests), "request")
    if not served.failed:
        return f"Customers of {source} are served: {requests} {when}, and no error."
    return f"Customers of {source}: {served.failed:,.0f} of {requests} {when} have failed."


def calm_of(state: PageState, tiles: Sequence[Tile], now: float) -> str:
    """For how long there has been no incident, and what is being watched."""
    counts = Counter("job" if tile.is_job else each_of(state) for tile in tiles if not tile.part)
    watched = [counted(count, noun) for noun, count in sorted(counts.items())]
    if sources := [source.called for source in sources_of(state)]:
        watched.append(f"the customers of {shortened(sources)}")
    places = f", from {counted(len(state.places.places), 'place')}" if state.places else ""
    ends = [alarm.ended or now for alarms in state.past_incidents for alarm in alarms]
    # A budget knows its beginning only to five minutes.
    began = min([state.zero_wall or now, *(budget.since + COARSE_S for budget in state.budgets if budget.watched_s)])
    calm = f"No incident for {ago(now - max(ends))}" if ends else f"No incident in the {ago(now - began)} on record"
    awaited = [tile.title for tile in tiles if tile.is_job and tile.tone == "none"]
    unknown = f" A report of {shortened(awaited)} is awaited." if awaited else ""
    return f"{calm}. Watched: {shortened(watched)}{places}.{unknown}"
