"""A project that behaves worse never gets a better verdict from an audit."""

import random
from collections import Counter
from dataclasses import dataclass, replace
from functools import cache

import pytest

from chaos.audit.judging.analysis import ending_of
from chaos.audit.judging.observation import Observation
from reports.judges.audit import Writes
from reports.judges.harm.baseline import Request
from tests.helpers.in_process.audits import BUSY, CRASH, CUT_POWER, DEAD, LAYOUT, PAUSE, QUIET, audit_of, baseline_of
from tests.helpers.in_process.verdicts import RANK

TWO_ROUTES = replace(LAYOUT, baseline=baseline_of("GET /") | {"POST /rare": [Request(0, 0.01, None)]})
EVERY_S = {"GET /": 1, "POST /rare": 13}
NEVER = 1000


@dataclass(frozen=True)
class Project:
    """How a project takes a fault. Each flaw shows in the plays whose numbers it lists."""

    waits_from_s: int = NEVER
    """From when on calls reach the silent store."""
    timeout_s: float = 2
    recovers_s: int = 0
    slow_afterwards: bool = False
    broken_route: str = ""
    broken_in: frozenset = frozenset()
    dead_in: frozenset = frozenset()
    loses_in: frozenset = frozenset()
    busy_host: bool = False


def request(project, route, sent_s, healing_s, number):
    if sent_s < healing_s:
        if sent_s < project.waits_from_s:
            return Request(sent_s, 0.01, None)
        limit_s = min(project.timeout_s, 10)
        wait_s = healing_s + 0.02 - sent_s
        return Request(sent_s, min(wait_s, limit_s), "timed out" if wait_s > limit_s else None)
    broken = route == project.broken_route and number in project.broken_in
    if broken or number in project.dead_in or sent_s < healing_s + project.recovers_s:
        return Request(sent_s, 0.01, "HTTP 500")
    return Request(sent_s, 1.0 if project.slow_afterwards else 0.01, None)


@cache  # projects with few flaws are drawn again and again
def verdict_on(experiment, project):
    plays = []

    def play(experiment, recovery_s):
        number, healing_s = len(plays), 12 + int(experiment.longer_s)
        # As in a game day, the wait ends when every route has recovered.
        for waited_s in [*range(10, int(recovery_s), 10), recovery_s]:
            seen = Observation("run", healing_s=healing_s, ended_s=healing_s + waited_s)
            for route, every_s in EVERY_S.items():
                times = range(0, int(seen.ended_s), every_s)
                seen.requests[route] = [request(project, route, sent_s, healing_s, number) for sent_s in times]
            if number in project.dead_in:
                seen.services.down["db"] = DEAD
            if not ending_of(experiment, TWO_ROUTES, seen).symptoms():
                break
        seen.host = BUSY if project.busy_host else QUIET
        if experiment.writes and number not in project.dead_in:
            seen.writes = Writes(100, int(number in project.loses_in), None)
        plays.append(seen)
        return seen

    return audit_of(experiment, play, layout=TWO_ROUTES).verdict


ALWAYS = frozenset(range(100))


def worse(project, rng):
    """The project with one more flaw, or a flaw that is worse."""
    plays = rng.choice([frozenset({0}), frozenset({0, 1}), frozenset({1}), ALWAYS])
    changes = [
        {"waits_from_s": min(project.waits_from_s, rng.randrange(11))},
        {"timeout_s": max(project.timeout_s, rng.choice([5, 9, 11, NEVER]))},
        {"recovers_s": max(project.recovers_s, rng.choice([5, 30, NEVER]))},
        {"slow_afterwards": True},
        {"broken_route": project.broken_route or rng.choice(list(EVERY_S)), "broken_in": project.broken_in | plays},
        {"dead_in": project.dead_in | plays},
        {"loses_in": project.loses_in | plays},
    ]
    return replace(project, **rng.choice(changes))


@pytest.mark.long
def test_one_more_flaw_never_improves_the_verdict():
    rng, verdicts = random.Random(1), Counter()
    for _ in range(150):
        experiment, project = rng.choice([PAUSE, CRASH, CUT_POWER]), Project(busy_host=rng.random() < 0.2)
        before = verdict_on(experiment, project)
        assert before == "passed"
        for _ in range(4):
            project = worse(project, rng)
            after = verdict_on(experiment, project)
            assert RANK[after] <= RANK[before], (experiment, project)
            before = after
            verdicts[after] += 1
    assert min(verdicts[word] for word in ("passed", "invalid", "failed")) > 5, verdicts


def test_a_hang_that_starts_later_is_found_all_the_same():
    for start_s in range(11):
        assert verdict_on(PAUSE, Project(waits_from_s=start_s, timeout_s=NEVER)) == "failed", start_s
