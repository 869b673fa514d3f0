"""What the file for ``--accept`` covers, and what it does not."""

import re
from itertools import permutations

import pytest

from chaos.audit.planning.series import Experiment
from chaos.commands.compose.audit import LABEL
from tests.helpers.in_process.audits import CRASH, DEAD, HANG, PAUSE, audit_of_series, down, seen

CUT, POWER_OFF = Experiment("cut", "db", "client"), Experiment("power-off", "db")
RESTART_ALL = Experiment("restart-all")
DOWN = down(db=DEAD)


def audit(evidence, accepted=()):
    """``evidence`` has the arguments of ``seen`` for all plays of each experiment."""
    by_name = {experiment.name: arguments for experiment, arguments in evidence.items()}
    return audit_of_series(evidence, lambda experiment, *_: seen(**by_name[experiment.name]), accepted)


def labels_of(result):
    return [label for finding in result.findings for label in finding.labels]


@pytest.mark.parametrize(
    ("known", "new", "symptom"),
    [(CUT, PAUSE, {"during": HANG}), (CRASH, POWER_OFF, {"services": DOWN}), (CRASH, RESTART_ALL, {"services": DOWN})],
    ids=["another caller", "another fault", "all services"],
)
def test_the_suggested_labels_accept_what_was_seen_and_nothing_else(known, new, symptom):
    labels = labels_of(audit({known: symptom, new: {}}))
    assert all(re.fullmatch(LABEL, label) for label in labels)
    assert audit({known: symptom, new: {}}, labels).verdict == "passed"
    for order in permutations([known, new]):
        worse = dict.fromkeys(order, symptom)
        result = audit(worse, labels)
        assert result.verdict == "failed", order
        assert new.name in result.findings[0].experiments
        assert audit(worse, labels_of(audit(worse))).verdict == "passed", order


def test_an_id_alone_still_accepts_and_the_first_sentence_says_what_it_covered():
    result = audit({CUT: {"during": HANG}, PAUSE: {"during": HANG}}, ["hang:db"])
    assert result.verdict == "passed"
    assert result.headline.endswith("Accepting hang:db has covered cut:client:db and pause:db.")


def test_a_label_for_one_experiment_does_not_hide_what_another_has_seen_once():
    plays = {PAUSE.name: [seen(HANG), seen(), seen()], CUT.name: [seen(HANG), seen(HANG)]}
    result = audit_of_series([PAUSE, CUT], lambda one, *_: plays[one.name].pop(0), ["hang:db@cut:client:db"])
    assert (result.verdict, [gap.id for gap in result.gaps()]) == ("invalid", ["untested:hang:db"])
