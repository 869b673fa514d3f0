"""The ways in which customers' requests can go worse than usual: when one is bad, and how many may be. Pure."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Final

from blackstart._shared.phrases import latency, percent
from canaries.alarms.evidence import WORST_SHARE, Sample
from canaries.alarms.usual import SLOW_S, Usual
from canaries.model.counts import Requests, together
from reports.judges.harm.chance import tolerated
from reports.rundir.vocabulary.alarms import Severity


class Concern(ABC):
    prefix: str
    """Of its alarms' names, before that of the source."""
    severity: Severity = "critical"
    tolerated_min: float
    step: float
    """Trouble is if this share of the requests goes bad, beyond those that are tolerated."""
    assumed_share: float = WORST_SHARE
    is_of_errors = True
    all_clear = "no more requests fail than usual"

    @abstractmethod
    def sample(self, usual: Usual, part: str, requests: Requests, *, is_firing: bool) -> Sample | None:
        """None if these requests say nothing."""

    @abstractmethod
    def words(self, usual: Usual, seen: Mapping[str, Requests]) -> str:
        """The figure of these requests, by part, beside the usual one."""

    def _weighed(self, requests: float, bad: float, tolerated_share: float) -> Sample:
        share = min(max(self.tolerated_min, tolerated_share), WORST_SHARE)
        return Sample.of(requests, bad, share, share + self.step * (1 - share))


class Errors(Concern):
    """Pages for more than 2.7 % of errors where there were none, and for more than 5 % whatever was learnt."""

    prefix = "cfa-source-"
    tolerated_min = 0.01
    step = 0.047
    TOLERATED_MAX: Final = 0.03
    KNOWN_MIN: Final = 10
    """With fewer requests, it is not known how often a route's clients leave."""
    ACCEPTED_MAX: Final = 0.25
    """Of more, nobody can mean that it is usual."""

    def sample(self, usual: Usual, part: str, requests: Requests, *, is_firing: bool) -> Sample | None:
        if not (requests.ok or requests.server_error or is_firing):  # a scanner's 404s must not outweigh customers
            return None
        share = self._tolerated(usual, part)
        if share is None:
            return None
        failures, before = self._weighed(requests.total, requests.failed, share), usual.of(part)
        is_new = before.total < self.KNOWN_MIN and (before.ok or requests.ok)
        if not requests.given_up or is_new:
            return failures
        # However many clients usually leave a route, it must not hide the errors of those who stay.
        leaving = tolerated(before.given_up / max(1.0, before.total))
        with_leavers = self._weighed(requests.total, requests.server_error, share + leaving)
        return max(failures, with_leavers, key=lambda sample: sample.weight)

    def _tolerated(self, usual: Usual, part: str) -> float | None:
        most = max(self.TOLERATED_MAX, tolerated(min(usual.today.accepted.get(part, 0.0), self.ACCEPTED_MAX)))
        return min(tolerated(usual.error_share(part, unseen_successes=300)), most)

    def words(self, usual: Usual, seen: Mapping[str, Requests]) -> str:
        now, before = together(seen.values()), together(map(usual.of, seen))
        status = f", with HTTP {now.error_status}" if now.error_status else ""
        count = f"{now.server_error:,.0f} of the first {now.total:,.0f}{status}"
        fail = "fail or find nothing" if now.doubtful else "fail"
        figure = f"{percent(now.server_error / now.total)} of the requests {fail} ({count})"
        if not before.total:
            return figure
        share = percent(before.server_error / before.total) if before.server_error else "none"
        return f"{figure}, where usually {share} do"


class FewErrors(Errors):
    """Warns of more than 0.4 % of errors where there were none."""

    prefix = "errors-source-"
    severity = "warning"
    tolerated_min = 0.001
    step = assumed_share = 0.009

    def _tolerated(self, usual: Usual, part: str) -> float | None:
        return tolerated(usual.error_share(part, unseen_errors=3)) if usual.is_settled else None


class Slowness(Concern):
    """Pages if more than 27 % of the answers are slow, where none were."""

    prefix = "slow-source-"
    tolerated_min = 0.1
    step = 0.45
    is_of_errors = False
    all_clear = "the answers are as fast as usual again"

    def sample(self, usual: Usual, part: str, requests: Requests, *, is_firing: bool) -> Sample | None:
        # An alarm may outlast the days from which its limit was learnt.
        limit_s = usual.slow_from_s(part) or (SLOW_S if is_firing else None)
        if limit_s is None or not requests.times:
            return None
        before = usual.of(part).times
        usual_share = sum(_from(limit_s, before).values()) / max(1.0, sum(before.values()))
        slow = _from(limit_s, requests.times)
        return self._weighed(sum(requests.times.values()), sum(slow.values()), tolerated(usual_share))

    def words(self, usual: Usual, seen: Mapping[str, Requests]) -> str:
        slow = {part: _from(usual.slow_from_s(part) or SLOW_S, one.times) for part, one in seen.items()}
        share = sum(sum(times.values()) for times in slow.values()) / sum(together(seen.values()).times.values())
        worst = max(slow, key=lambda part: sum(slow[part].values()))
        now, before = (latency(one.percentile_ms(0.5) or 0.0) for one in (Requests(times=slow[worst]), usual.of(worst)))
        return f"{percent(share)} of the answers are slow: most take {now} or more, where {before} is usual"


def _from(limit_s: float, times: Mapping[float, float]) -> dict[float, float]:
    return {seconds: count for seconds, count in times.items() if seconds >= limit_s}


ERRORS: Final = Errors()
FEW_ERRORS: Final = FewErrors()
SLOWNESS: Final = Slowness()
