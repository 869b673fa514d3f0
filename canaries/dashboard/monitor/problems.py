"""The dashboard's list of problems: an entry for each open incident, and for the alarms that are in none. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from blackstart._shared.phrases import ago, shortened
from canaries.alarms.evaluation import REGIONAL, ZONE
from canaries.dashboard.monitor import sentences
from canaries.dashboard.monitor.tiles import TOPICS, EndpointsView, RatedAlarm
from canaries.dashboard.state import OpenIncident, PageState
from canaries.dashboard.words import each_of, local_time, since
from canaries.history.served import Part
from canaries.incidents.grouping import TOGETHER_S
from canaries.incidents.incident import CALM_S
from reports.render.picture.state import ShownAlarm

RECOVERED: Final = "Recovered"


@dataclass(slots=True)
class Problem:
    """An entry of the list. Its ``tone``, ``what`` and ``why`` are those of its worst alarm."""

    tone: str
    what: str
    why: str
    since: str
    endpoints: dict[str, str]
    """Their titles by name."""
    others: list[str]
    """The routes, tables, sources and places that it is about."""
    causes: list[str]
    began: float
    title: str
    """What it is about, in a few words."""
    sentence: str
    """What has happened since when."""
    victims: str = ""
    """Who is hit, unless the sentence says it."""
    witness: str = ""
    """What the canaries see, if it is about customers; otherwise what customers meet."""
    parts: list[Part] = field(default_factory=list)
    """Whose requests have its alarms, the worst first."""
    public: list[str] = field(default_factory=list)
    """Its subjects on the status page."""
    scope: str = ""
    """The one name whose silence would cover it, if there is one."""
    can_be_silenced: bool = False
    incident: str = ""
    acknowledged: str = ""
    """By whom."""
    is_practice: bool = False
    acceptable: list[str] = field(default_factory=list)
    """Those of its alarms whose level can be accepted as usual."""
    unacknowledged: list[str] = field(default_factory=list)
    """What an acknowledgement is to name: the incident, or else each alarm. Empty if it would change nothing."""


def problems_of(state: PageState, view: EndpointsView) -> list[Problem]:
    """The worst for customers first; none unless the monitor runs."""
    if not view.is_watched:
        return []
    members: dict[str, list[RatedAlarm]] = {name: [] for name in state.open_incidents}
    loose: list[RatedAlarm] = []
    for rated in view.alarms:
        members.get(rated.alarm.incident, loose).append(rated)
    troubled = [(alarms[0], _of_incident(name, alarms, state, view)) for name, alarms in members.items() if alarms]
    troubled += [(alarms[0], _of_loose_alarms(alarms, state, view)) for alarms in _alike(loose)]
    troubled.sort(key=lambda one: one[0].rank)
    recovered = [_of_incident(name, [], state, view) for name, alarms in members.items() if not alarms]
    return [*(problem for _, problem in troubled), *sorted(recovered, key=lambda problem: problem.tone == "good")]


def _of_incident(name: str, alarms: Sequence[RatedAlarm], state: PageState, view: EndpointsView) -> Problem:
    incident = state.open_incidents[name]
    problem = _of_alarms(alarms, incident.began, state, view) if alarms else _of_recovery(incident, state, view)
    problem.incident, problem.acknowledged = name, incident.acknowledged_by
    problem.is_practice = incident.is_practice
    if not incident.acknowledged_by or any(rated.alarm.is_unverified for rated in alarms):
        problem.unacknowledged = [name]
    return problem


def _of_recovery(incident: OpenIncident, state: PageState, view: EndpointsView) -> Problem:
    tiles = [view.tiles[subject] for subject in incident.recovered if subject in view.tiles]
    ended = local_time(max(incident.recovered.values(), default=incident.began), view.now)
    wait = "" if each_of(state) == ZONE else f"; it is over after {ago(CALM_S)} of calm"
    tone, what, why = "good", RECOVERED, f"well since {ended}{wait}"
    if any(tile.is_failing and not tile.quiet for tile in tiles):
        tone, what, why = "warn", TOPICS["availability"], "probes fail again, without an alarm so far"
    others = [] if tiles else list(filter(None, incident.recovered))
    titles = {tile.name: tile.title for tile in tiles}
    when, title = since(incident.began, view.now), shortened([*titles.values(), *others])
    said = f"It began at {local_time(incident.began, view.now)}; {why}."
    return Problem(tone, what, why, when, titles, others, [], incident.began, title, said)


def _alike(alarms: Sequence[RatedAlarm]) -> list[list[RatedAlarm]]:
    """Sum up alarms, so that 500 endpoints that fail for one reason make one problem."""
    failing = next((one for one in alarms if one.alarm.az and one.alarm.topic == "availability"), None)
    alike = defaultdict(list)
    for rated in alarms:
        like = failing if failing and rated.alarm.name == REGIONAL else rated
        alike[like.tone, like.what, like.why].append(rated)
    return list(alike.values())


def _of_loose_alarms(alarms: Sequence[RatedAlarm], state: PageState, view: EndpointsView) -> Problem:
    """They are held back, have outlasted their incident without data, or were logged without one."""
    problem = _of_alarms(alarms, min(rated.alarm.began_wall for rated in alarms), state, view)
    actions = {action.subject: action for action in state.actions if action.kind == "acknowledge"}
    for alarm, *_ in alarms:
        action = actions.get(alarm.name)
        if action is not None and action.at >= alarm.since_wall and not alarm.is_unverified:
            problem.acknowledged = action.who
        else:
            problem.unacknowledged.append(alarm.name)
    return problem


def _of_alarms(alarms: Sequence[RatedAlarm], began: float, state: PageState, view: EndpointsView) -> Problem:
    # The alarm on all endpoints together adds nothing to the alarms of those that fail.
    alarms = [rated for rated in alarms if rated.alarm.name != REGIONAL] or alarms
    titles: dict[str, str] = {}
    others: dict[str, None] = {}
    subjects: dict[str, dict[str, None]] = defaultdict(dict)
    for alarm, _, _, why in alarms:
        subject = alarm.part or alarm.source
        if alarm.az in view.tiles:
            subject = titles[alarm.az] = view.tiles[alarm.az].title
        elif subject:
            others[subject] = None
        subjects[why][subject or alarm.name] = None
    causes = [why if len(subjects) == 1 else f"{shortened(list(its))}: {why}" for why, its in subjects.items()]
    _, tone, what, why = alarms[0]
    parts = list(dict.fromkeys(Part(alarm.source, alarm.part) for alarm, *_ in alarms if alarm.source))
    own = [rated.alarm for rated in alarms if rated.what == what]
    title, said = sentences.title_of(own, state, view), _sentence(alarms[0], own, began, state, view)
    problem = Problem(tone, what, why, since(began, view.now), titles, list(others), causes, began, title, said)
    problem.parts, problem.witness = parts, sentences.witness_of(alarms[0].alarm, state, view)
    problem.victims = sentences.victims_of(own, state, view)
    problem.public = [name for name in (*(part.source for part in parts), *titles) if name in view.public]
    problem.can_be_silenced = tone in ("bad", "warn") and bool(titles or others)
    problem.acceptable = [alarm.name for alarm, *_ in alarms if alarm.learns and not alarm.is_unverified]
    problem.scope = _scope_of(problem, view)
    return problem


def _sentence(
    worst: RatedAlarm, alarms: Sequence[ShownAlarm], began: float, state: PageState, view: EndpointsView
) -> str:
    """Trouble that has come later, as errors after slowness, is dated and counted from its own beginning."""
    own_began = min(alarm.began_wall for alarm in alarms)
    if own_began - began <= TOGETHER_S:
        return sentences.sentence_of(worst, alarms, began, state, view)
    said = sentences.sentence_of(worst, alarms, own_began, state, view)
    return f"{said} The incident began at {local_time(began, view.now)}."


def _scope_of(problem: Problem, view: EndpointsView) -> str:
    names = [*problem.endpoints, *problem.others]
    if len(names) == 1:
        return names[0]
    groups = {view.tiles[name].group for name in problem.endpoints}
    return groups.pop() if len(groups) == 1 else ""
