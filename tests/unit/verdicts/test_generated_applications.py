"""From its recording to the verdict, a sound application never fails, and a flaw never passes unmentioned."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from tests.helpers.applications import application
from tests.helpers.applications.canary import under_a_canary
from tests.helpers.applications.deployment import DRILL, FLAWS, QUEUE, Deployment, draw, sound_twin, with_flaw
from tests.helpers.applications.programs import Shop, Web, Worker
from tests.helpers.applications.whole import audit, drill, in_place
from tests.helpers.applications.world import World
from tests.helpers.in_process.verdicts import RANK

pytestmark = [pytest.mark.long, pytest.mark.deterministic]
RESERVATIONS = {"loses": "cache", "drops": "cache", "doubles": "duplicates"}
"""By flaw, what a pass must say that it could not see."""
TRUE_GAPS = ["untested:writes:queue", "untested:crash:mailer", "untested:jobs:worker"]
"""No client counts what the queue loses, and no journey awaits the mailer, or a worker that only polls."""
BATCH = 25
FURTHER = [pytest.param(first, marks=[pytest.mark.slow, pytest.mark.repeat]) for first in range(100, 2000, BATCH)]
FIRST_SEEDS = [0, *(pytest.param(first, marks=pytest.mark.slow) for first in range(BATCH, 100, BATCH)), *FURTHER]
AUDITED = [name for name, flaw in FLAWS.items() if flaw.only != DRILL]
DRILLED = [
    pytest.param(name, marks=[pytest.mark.slow] * (flaw.needs == QUEUE))
    for name, flaw in FLAWS.items()
    if flaw.only == DRILL
]


def labels_of(result):
    return [*(finding.id for finding in result.findings), *(gap.id for gap in result.gaps())]


def verdict_on(seed):
    deployment = draw(seed)
    if deployment.only == DRILL:
        played = drill(deployment, seed)
        verdict, why = played.verdict, played.why
    else:
        result = audit(deployment, seed, TRUE_GAPS)
        verdict, why = result.verdict, result.headline
    assert verdict != ("passed" if deployment.flaw else "failed"), f"seed {seed}, {deployment}: {why}"
    return "flawed" if deployment.flaw else "sound", verdict


@pytest.mark.parametrize("first", FIRST_SEEDS)
def test_no_audit_or_drill_has_a_wrong_verdict_and_few_sound_applications_have_a_gap(first):
    verdicts = Counter(map(verdict_on, range(first, first + BATCH)))
    print(dict(verdicts))
    assert verdicts["sound", "invalid"] + verdicts["sound", "aborted"] <= 2, verdicts


@pytest.mark.parametrize("flaw", [name for name in AUDITED if not name.startswith("job-")])
def test_each_flaw_gets_its_own_label(flaw):
    """Those of a queue's worker get theirs in ``test_queues.py``."""
    assert FLAWS[flaw].label in labels_of(audit(with_flaw(Deployment(), flaw)))


@pytest.mark.parametrize("flaw", ["", *DRILLED])
def test_a_drill_is_mitigated_only_when_every_route_that_worked_works_again(flaw):
    played = drill(with_flaw(Deployment(broken_pages=2), flaw))
    failed = [expectation.name for expectation in played.expect if expectation.result == "failed"]
    assert (played.verdict, failed) == (("failed", [FLAWS[flaw].label]) if flaw else ("passed", []))


@pytest.mark.parametrize("seed", range(12))
def test_no_accepted_label_but_its_own_lets_a_flaw_pass_however_short_the_budget(seed):
    random = Random(seed)
    flawed = draw(seed, flaw=random.choice(AUDITED))
    budget_s = random.choice([10, 1000, 1000])
    better = audit(sound_twin(flawed), seed, budget_s=budget_s)
    own = {FLAWS[flawed.flaw].label, *labels_of(audit(flawed, seed))}
    accepted = sorted({flaw.label for flaw in FLAWS.values()} - own)
    worse = audit(flawed, seed, accepted, budget_s=budget_s)
    assert worse.verdict != "passed", (flawed, accepted, worse.headline)
    assert RANK[worse.verdict] <= RANK[better.verdict], (flawed, better.headline, worse.headline)


@pytest.mark.parametrize("flaw", ["", "hangs"])
def test_a_write_that_waits_for_its_job_hangs_only_if_one_of_its_requests_does(flaw):
    deployment = Deployment(application.Traits(shape="job", background=True), only="pause:db")
    assert labels_of(audit(with_flaw(deployment, flaw))) == (["hang:db"] if flaw else [])


class LosesAPage(Web):
    def _page(self, path):
        return (500, {}, "") if path == "/page/0" and self.has_lost_its_store else super()._page(path)


class ExitsWithoutItsStore(Worker):
    def run(self):
        super().run()
        return 1


@pytest.mark.parametrize(
    ("flaw", "worker"),
    [("worker-dies", Worker), ("worker-dies", ExitsWithoutItsStore), ("one-route-stays-slow", Worker)],
)
def test_of_two_flaws_after_one_fault_neither_hides_the_other(flaw, worker):
    deployment = with_flaw(Deployment(start_s=4.0), flaw)
    alone = audit(deployment, shop=Shop.where(worker=worker))
    both = audit(deployment, shop=Shop.where(web=LosesAPage, worker=worker))
    assert labels_of(alone) == [FLAWS[flaw].label]
    assert set(labels_of(both)) == {FLAWS[flaw].label, "recovery:db"}


@pytest.mark.parametrize("flaw", ["", "loses", "drops"])
def test_an_audit_of_updates_has_no_wrong_verdict_and_without_a_cache_a_definite_one(flaw):
    for seed in range(4):
        traits = replace(application.draw(seed), style="api", shape="update", background=False, reuses_ids=False)
        deployment = with_flaw(Deployment(replace(traits, flaw=""), only="power-off:db"), flaw)
        result = audit(deployment, seed)
        right = "failed" if flaw else "passed"
        assert result.verdict in ((right, "invalid") if traits.cache else (right,)), f"{traits}: {result.headline}"


@pytest.mark.parametrize("seed", [*range(12), *(pytest.param(seed, marks=FURTHER[0].marks) for seed in range(12, 200))])
def test_a_game_day_without_controls_says_what_it_could_not_see(seed):
    traits = application.draw(seed)
    flaw = "drops" if traits.flaw == "loses" else traits.flaw  # only a power cut loses what was not synced
    played = in_place(with_flaw(Deployment(replace(traits, flaw="")), flaw), seed)
    sentence = " ".join([*played.why, *(check.why for check in played.checks)])
    if not flaw:
        assert played.verdict != "failed", f"{traits}: {sentence}"
    elif played.verdict == "passed":
        assert RESERVATIONS[flaw] in sentence, f"{traits}: {sentence}"


def canary_verdict_on(seed):
    world = World(application.draw(seed), seed)
    verdict, sentence = under_a_canary(world)
    case = f"seed {seed}, {world.traits}: {sentence}"
    if not world.traits.flaw:
        assert verdict != "failed", case
    elif verdict == "passed":
        assert not world.shows_damage(), case
        assert RESERVATIONS[world.traits.flaw] in sentence, case
    return verdict


@pytest.mark.parametrize("first", FIRST_SEEDS)
def test_a_canary_raises_no_false_alarm_and_misses_no_damage_that_could_be_seen(first):
    assert set(map(canary_verdict_on, range(first, first + BATCH))) == {"passed", "failed"}


def test_a_canary_sees_duplicates_of_writes_that_were_not_acknowledged():
    assert canary_verdict_on(1008) == "failed"
