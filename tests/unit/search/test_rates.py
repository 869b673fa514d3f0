import pytest

from chaos.search.rates import Recurrence, fisher_p, is_significant, lower_bound, repeats_for


@pytest.mark.parametrize(
    ("with_faults", "without", "p"),
    [
        ((5, 5), (0, 5), 1 / 252),
        ((4, 4), (0, 4), 1 / 70),
        ((3, 4), (1, 4), 17 / 70),
        ((0, 5), (5, 5), 1),
        ((0, 0),) * 2 + (1,),
    ],
)
def test_fishers_exact_test(with_faults, without, p):
    assert fisher_p(Recurrence(*with_faults), Recurrence(*without)) == pytest.approx(p)
    assert is_significant(Recurrence(*with_faults), Recurrence(*without)) == (p <= 0.01)


@pytest.mark.parametrize(
    ("failed", "played", "bound", "repeats"),
    [(4, 4, 0.05**0.25, 5), (10, 10, 0.05**0.1, 3), (5, 10, 0.2224, 12), (1, 10, 1 - 0.95**0.1, 585)],
)
def test_the_repeats_follow_from_the_lower_confidence_bound(failed, played, bound, repeats):
    assert lower_bound(Recurrence(failed, played)) == pytest.approx(bound, abs=1e-4)
    assert repeats_for(Recurrence(failed, played)) == repeats


def test_no_number_of_repeats_is_promised_without_a_failure():
    assert repeats_for(Recurrence(0, 10)) is None
