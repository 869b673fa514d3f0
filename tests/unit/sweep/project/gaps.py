"""One test that can be swept, and those that cannot."""

import pytest
import shop

pytest_plugins = ["swept"]  # for its table


def test_swept(table):
    shop.log(table)


def test_skipped(table):
    shop.log(table)
    pytest.skip("not today")


def test_own_faults(table, blackstart):
    with blackstart.throttled(attempts=1):
        shop.log(table)


@pytest.mark.blackstart_sweep(accept="untested:own-faults")
def test_marked(table, blackstart):
    test_own_faults(table, blackstart)


def test_failing():
    raise ValueError


def test_exits():
    pytest.exit("enough", returncode=0)


@pytest.mark.xfail
def test_expected_to_fail(table):
    shop.charge(table)
