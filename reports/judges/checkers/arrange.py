"""Searches for a linearizable order of the fragments (fixed sequences of operations) of one item's history.

A fragment X can come before Y only if no operation of X was invoked after one of Y had ended, that is if
``X.last_start <= Y.first_end``. (These are Gibbons and Korach's zones, "Testing shared memories", 1997, with whole
fragments in the place of clusters.) The usual violations are found by sorting; the rest is left to
:mod:`reports.judges.checkers.search`, which has choices only where an answer or a predecessor is not known.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from operator import attrgetter
from typing import NamedTuple

from blackstart.history import NEVER_NS
from reports.judges.checkers.access import Access
from reports.judges.checkers.chains import ANYTHING, Fragment
from reports.judges.checkers.search import Exhausted, Stuck, find_order
from reports.rundir.history import ANY_ITEM, NO_ITEM


class Clash(NamedTuple):
    """A linearizability violation: two fragments of an item's history, neither of which can precede the other."""

    fragment: Fragment
    against: Fragment


class NeverEnded(NamedTuple):
    """A violation: ``fragment`` needs the item to be absent, but no delete can have removed what ``against`` wrote."""

    fragment: Fragment
    against: Fragment


Impossible = Clash | NeverEnded | Stuck[str, Fragment]

THE_END = "\x00end"
"""The need of a step after all others, which is there so that the last value's deadline counts too."""

_first_end = attrgetter("first_end")
_last_start = attrgetter("last_start")


def arrange(
    fragments: Sequence[Fragment], deadlines: Mapping[str, Access], budget: int
) -> Impossible | Exhausted | None:
    """Search for a valid order of an item's fragments; return None if found, else the violation or ``Exhausted``."""
    if len(fragments) == 1 and not deadlines and _apply(NO_ITEM, fragments[0]) is not None:
        return None
    mandatory = [fragment for fragment in fragments if not fragment.optional]
    if violation := _clash(mandatory) or _never_removed(fragments, mandatory):
        return violation
    groups: dict[tuple[str, str | None], list[Fragment]] = {}
    for fragment in sorted((fragment for fragment in fragments if fragment.optional), key=_last_start):
        groups.setdefault((fragment.needs, fragment.leaves), []).append(fragment)
    apply = partial(_apply_in_time, deadlines) if deadlines else _apply
    if deadlines:
        mandatory.append(mandatory[0]._replace(needs=THE_END, leaves=THE_END, first_end=NEVER_NS, last_start=NEVER_NS))
    return find_order(mandatory, list(groups.values()), NO_ITEM, apply, budget, few_states=True)


def _apply_in_time(deadlines: Mapping[str, Access], state: str, fragment: Fragment) -> str | None:
    if fragment.needs == THE_END:
        return None if state in deadlines else state
    if state in deadlines and fragment.head.invoked_ns > deadlines[state].ended_ns:
        return None
    return _apply(state, fragment)


def _apply(state: str, fragment: Fragment) -> str | None:
    needs = fragment.needs
    if needs in (state, ANYTHING) or (needs == ANY_ITEM and state != NO_ITEM):
        return NO_ITEM if fragment.leaves is None else fragment.leaves
    return None


def _clash(mandatory: list[Fragment]) -> Clash | None:
    # A forward zone holds the item from its first end to its last start, so no other fragment fits in between.
    forward = [fragment for fragment in mandatory if fragment.first_end < fragment.last_start]
    if not forward:
        return None
    forward.sort(key=_first_end)
    for left, right in pairwise(forward):
        if right.first_end < left.last_start:
            return Clash(right, left)
    # Any other fragment may take effect at any moment of its zone, so it clashes only if a forward one covers that.
    for fragment in mandatory:
        if fragment.last_start <= fragment.first_end:
            place = bisect_left(forward, fragment.last_start, key=_first_end) - 1
            if place >= 0 and fragment.first_end < forward[place].last_start:
                return Clash(fragment, forward[place])
    return None


def _never_removed(fragments: Sequence[Fragment], mandatory: list[Fragment]) -> NeverEnded | None:
    """Find a fragment that needs the item to be absent after it was written and before any delete began."""
    writing = [fragment for fragment in mandatory if fragment.leaves is not None]
    if not writing:
        return None
    first = min(writing, key=_first_end)
    removing = [fragment for fragment in fragments if fragment.leaves is None and fragment.needs != NO_ITEM]
    first_removal = min(map(_last_start, removing), default=math.inf)
    for fragment in mandatory:
        if fragment.needs != NO_ITEM or fragment is first:
            continue
        if first.first_end < fragment.last_start and fragment.first_end < first_removal:
            return NeverEnded(fragment, first)
    return None
