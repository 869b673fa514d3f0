"""From its recording to the verdict, a sound application never fails, and a flaw never passes unmentioned."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from tests.helpers.applications.application import draw
from tests.helpers.applications.judging import audit, in_place, on_a_copy, under_a_canary
from tests.helpers.applications.world import World
from tests.helpers.in_process.verdicts import RANK

pytestmark = [pytest.mark.long, pytest.mark.deterministic]
RESERVATIONS = {"loses": "cache", "drops": "cache", "doubles": "duplicates"}


def verdict_on(seed, judge):
    world = World(draw(seed), seed)
    verdict, sentence = judge(world)
    case = f"seed {seed}, {world.traits}: {sentence}"
    if not world.traits.flaw:
        assert verdict != "failed", case
    elif verdict == "passed":
        assert judge is not on_a_copy, case
        assert not world.shows_damage(), case
        assert RESERVATIONS[world.traits.flaw] in sentence, case
    return verdict


FURTHER = [pytest.param(first, marks=[pytest.mark.slow, pytest.mark.repeat]) for first in range(100, 2000, 50)]


@pytest.mark.parametrize("judge", [on_a_copy, in_place, under_a_canary])
@pytest.mark.parametrize("first", [0, 50, *FURTHER])
def test_no_verdict_is_wrong_and_most_are_definite(first, judge):
    verdicts = Counter(verdict_on(seed, judge) for seed in range(first, first + 50))
    print(judge.__name__, dict(verdicts))
    assert verdicts["passed"] + verdicts["failed"] >= 35, verdicts


@pytest.mark.parametrize("flaw", ["", "loses", "drops"])
def test_an_audit_of_updates_has_no_wrong_verdict_and_without_a_cache_a_definite_one(flaw):
    for seed in range(20):
        traits = replace(draw(seed), style="api", shape="update", background=False, reuses_ids=False, flaw=flaw)
        verdict, sentence = on_a_copy(World(traits, seed))
        right = "failed" if flaw else "passed"
        assert verdict in ((right, "invalid") if traits.cache else (right,)), f"seed {seed}, {traits}: {sentence}"


def test_a_canary_sees_duplicates_of_writes_that_were_not_acknowledged():
    assert verdict_on(1008, under_a_canary) == "failed"


@pytest.mark.parametrize("seed", range(12))
def test_a_flaw_never_improves_an_audit_whatever_is_accepted_and_however_short_its_budget(seed):
    random = Random(seed)
    sound = replace(draw(seed), flaw="", listing=random.choice(["all", "latest", ""]))
    flawed = replace(sound, flaw=random.choice(list(RESERVATIONS)))
    budget_s = random.choice([10, 70, 1000])
    found = audit(World(flawed, seed), budget_s=budget_s)
    suggested = [label for finding in found.findings for label in finding.labels]
    accepted = random.choice([suggested, ["loss:db", "duplicate:db"]])
    accepted += [gap.id for gap in found.gaps() if random.random() < 0.3]
    better, worse = (audit(World(traits, seed), accepted, budget_s) for traits in (sound, flawed))
    assert RANK[worse.verdict] <= RANK[better.verdict], (flawed, accepted, better.headline, worse.headline)
