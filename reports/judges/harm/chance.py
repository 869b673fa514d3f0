"""Whether failures are more than chance would bring. Pure."""

from __future__ import annotations

import math
from typing import Final

TIMES_USUAL: Final = 2.0
"""How much slower than the usual 99th percentile is slow, and how much more frequent than usual errors must be."""


def tolerated(usual_share: float) -> float:
    """The share of failures that is no harm yet. It stays below one, so that what often fails can still be harmed."""
    return min(TIMES_USUAL * usual_share, (1 + usual_share) / 2)


def weight_of(failed: float, requests: float, higher: float, lower: float) -> float:
    """The logarithm of how much likelier so many failures are with the ``higher`` share than with the ``lower``."""
    weight = failed * math.log(higher / lower)
    if failed < requests:
        weight += (requests - failed) * math.log((1 - higher) / (1 - lower))
    return weight


def probability_of(failed: float, requests: float, share: float) -> float:
    """Chernoff's upper bound on the probability of so many failures, if each request fails with that of ``share``."""
    seen = failed / requests
    return 1.0 if seen <= share else math.exp(-weight_of(failed, requests, seen, share))
