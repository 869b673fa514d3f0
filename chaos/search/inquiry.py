"""The steps from a violation to a playbook that repeats it: replay, shrink, choose, and control. Pure."""

from __future__ import annotations

from blackstart.errors import Deviation
from chaos.search.control import play_control
from chaos.search.playbook_shrinker import PlaybookShrinker
from chaos.search.reliability import choose
from chaos.search.strengthening import Limits
from chaos.search.trials import Failure, Trials


def inquire(first: Failure, saved: Failure, trials: Trials, limits: Limits, pairs: int) -> None:
    """Go on from the ``saved`` failure until the violation is finished. ``pairs`` is the size of its control."""
    violation = trials.violation
    violation.reopen(pairs)
    if not violation.is_chosen:
        saved = _best_from(saved, trials, limits)
        violation.is_chosen = True
    if violation.recurs is not False:
        play_control(saved.schedule, trials)
        if violation.played:
            violation.recurs = bool(violation.failed) or _recurs_without_faults(trials)
    violation.is_finished = True
    if violation.recurs is False:
        trials.say(f"not shrunk: {violation.why_it_stays()}")
        trials.replayer.adopt(first)
    trials.replayer.checkpoint()


def _best_from(saved: Failure, trials: Trials, limits: Limits) -> Failure:
    violation, shrinker = trials.violation, PlaybookShrinker(saved, trials, limits)
    recurs = violation.recurs or shrinker.recurs()
    if recurs:
        violation.recurs = True
        shrinker.shrink()
        return choose(shrinker.smallest, shrinker.failures, trials, limits)
    if _recurs_without_faults(trials):
        violation.recurs = True
    elif recurs is False and not trials.has_passed(shrinker.best):
        raise Deviation("no replay of the violation proved anything, so it is not known whether it recurs")
    else:
        violation.recurs = recurs
    return saved


def _recurs_without_faults(trials: Trials) -> bool:
    return trials.violation.run_without_faults not in ("", trials.violation.first_run)
