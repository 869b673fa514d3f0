"""Decides from several plays of one experiment whether a suspect is a finding, cleared, or still open. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

from blackstart._shared.phrases import counted
from blackstart.excuses import Excused
from chaos.audit.judging import excuses
from chaos.audit.judging.analysis import Analysis
from chaos.audit.judging.observation import Exposure
from chaos.audit.judging.suspects import FACTS, Suspect
from chaos.audit.planning.series import LOST_PERCENT, Experiment
from reports.judges.audit import Untested
from reports.judges.checkers.application_writes import UNLISTED

REPLAYS_MAX = 2
EXPOSED_WRITES_MIN = 40
"""With two replicas, each write is hit with a probability of 0.15, so all are missed with one of 0.85 ** 40: 0.15 %."""
LONGER_FAULT_S = (20.0, 180.0)
"""How much longer responses are lost in a second play, at least and at most."""


class Sighting(NamedTuple):
    """A suspected weakness, paired with one play of an experiment that has shown it."""

    suspect: Suspect
    play: Analysis


class Record:
    """Weighs the ``plays`` of an experiment, in their order, to decide whether one suspected weakness is a finding."""

    def __init__(self, suspect_id: str, plays: Sequence[Analysis]) -> None:
        self.plays = [play for play in plays if not play.trouble]
        self.sightings: list[Sighting] = []
        for play in self.plays:
            for suspect in play.suspects:
                if suspect.id == suspect_id:
                    self.sightings.append(Sighting(suspect, play))
        self._conclusive = [sighting for sighting in self.sightings if sighting.suspect.conclusive]
        self.best = (self._conclusive or self.sightings)[-1]
        """The sighting to show."""
        # Plays that proved nothing count here, or the audit might never end.
        first_seen = plays.index(self.sightings[0].play)
        self._replays = plays[first_seen + 1 :]

    @property
    def frequency(self) -> str:
        return f"{len(self.sightings)} of {len(self.plays)} runs"

    def is_finding(self) -> bool:
        if self.best.suspect.kind in FACTS:
            return bool(self._conclusive)
        return bool(self._conclusive) and len(self.sightings) >= 2

    def needs_replay(self) -> bool:
        if self.is_finding() or self.clearance():
            return False
        return len(self._replays) < REPLAYS_MAX

    def clearance(self) -> Excused | None:
        """Why the suspect is none: it was seen only in plays that were too short, and a longer one explains it."""
        if self._conclusive:
            return None
        suspect, play = self.sightings[-1]
        for later in self.plays[self.plays.index(play) + 1 :]:
            times_out, recovery_s = later.shows_timeouts(suspect.affected), later.recovery_s()
            if excused := excuses.clearance(suspect, play.seen.waited_s, times_out=times_out, recovery_s=recovery_s):
                return excused
        return None


def records_of(plays: Sequence[Analysis]) -> list[Record]:
    """The record of each suspect that the plays have raised."""
    ids = []
    for play in plays:
        if not play.trouble:
            ids += [suspect.id for suspect in play.suspects]
    return [Record(suspect_id, plays) for suspect_id in dict.fromkeys(ids)]


def open_doubt(plays: Sequence[Analysis]) -> Untested | None:
    """Why it is still not known whether the project recovers. A later play settles a doubt that was raised once."""
    usable = [play for play in plays if not play.trouble]
    doubts = [play.doubt for play in usable if play.doubt is not None]
    if doubts and (len(doubts) > 1 or usable[-1].doubt is not None):
        return doubts[-1]
    return None


def needs_replay_for_doubt(plays: Sequence[Analysis]) -> bool:
    doubting = [play for play in plays if not play.trouble and play.doubt is not None]
    return doubting == [plays[-1]]


def unchecked_writes(plays: Sequence[Analysis]) -> str:
    """Why none of the plays that have shown something else could judge the load's writes; empty if one could."""
    reasons = [play.unchecked_writes for play in plays if not play.trouble]
    return reasons[-1] if reasons and all(reasons) else ""


def without_a_list(plays: Sequence[Analysis]) -> str:
    """Why lost responses could not have shown a duplicate, however many writes there were; empty if they could."""
    if plays[0].experiment.fault != "response-lost":
        return ""
    checks = [play.seen.journey for play in plays if play.seen.journey and not play.trouble]
    judged = [check for check in checks if check.looked_at and check.result != "unknown"]
    if judged and all(check.counts.get(UNLISTED) == check.looked_at for check in judged):
        return "no write was tested for duplicates; give the journey a 'list' that shows its writes"
    if any(2 * check.counts.get(UNLISTED, 0) > check.looked_at for check in judged) and too_few_writes(plays):
        return "most writes were not tested for duplicates; give each journey a 'list' with all its pages"
    return ""


def too_few_writes(plays: Sequence[Analysis]) -> str:
    """Why lost responses may have hit only reads, or only writes that had not committed yet. Either is enough to
    confirm the fault. Empty if that is unlikely."""
    if plays[0].experiment.fault != "response-lost":
        return ""
    exposed: Counter[str] = Counter()
    for play in plays:
        if not (play.trouble or play.unchecked_writes):
            for journey, exposure in play.exposures.items():
                exposed[journey] += _exposed_writes(play.experiment, exposure)
    for journey, writes in exposed.items():
        if writes < EXPOSED_WRITES_MIN:
            shown = f"the fault is known to have met {counted(writes, 'write')} in the list of {journey}"
            if plays[-1].experiment.lost_percent < LOST_PERCENT:
                return f"too few writes of {journey} got as far as their commit, even when fewer responses were lost"
            return f"{shown}, and a duplicate may take {EXPOSED_WRITES_MIN} to show"
    return ""


def _exposed_writes(experiment: Experiment, exposure: Exposure) -> int:
    """Their number at the usual share of lost responses."""
    hits = exposure.stored * experiment.lost_percent
    if experiment.at_commits:  # a commit within a query's function is not seen, while others confirm the fault
        hits = min(hits, 100 * exposure.struck)
    return hits // LOST_PERCENT


def with_enough_writes(play: Analysis, round_trips: float) -> Experiment | None:
    """The second play of ``response-lost``, after one with too few writes; None if it could not have enough either.

    If a share p of the responses is lost, a write of n round trips reaches its commit with a probability of
    (1 - p) ** (n - 1). So the first play shows n, which is ``round_trips`` at least, and most commits lose their
    response with p = 1 / n. If only commits lose their responses, n is the number of a write's transactions.
    """
    seen, experiment, (least_s, most_s) = play.seen, play.experiment, LONGER_FAULT_S
    exposures = play.exposures.values()
    if experiment.at_commits and any(exposure.stored and not exposure.struck for exposure in exposures):
        return experiment.on_all_responses()
    attempted, stored, *_ = min(exposures, key=attrgetter("stored"), default=Exposure(0, 0))
    if not attempted:
        return experiment._replace(longer_s=least_s)
    percent, stored_share = experiment.lost_percent, max(stored, 0.5) / attempted
    if stored or experiment.at_commits:
        round_trips = 0
    round_trips = max(1 + math.log(min(1.0, stored_share), 1 - percent / 100), round_trips)
    percent = max(1, min(percent, round(100 / round_trips)))
    stored_share = (1 - percent / 100) ** (round_trips - 1)
    stored_a_second = stored_share * attempted / (seen.healing_s - seen.injected_s)
    needed_s = EXPOSED_WRITES_MIN * LOST_PERCENT / percent / stored_a_second
    if needed_s > most_s:
        return None
    # Half as long again, since all this is estimated from few writes.
    return experiment._replace(longer_s=min(max(least_s, round(1.5 * needed_s)), most_s), lost_percent=percent)
