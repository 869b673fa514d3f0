"""The list of excuses is complete in both directions: each is applied, and each has a test of its limit."""

import re

from blackstart.excuses import Excuse
from tests.helpers.places import ROOT


def found_in(pattern, *packages):
    found = set()
    for package in packages:
        for path in (ROOT / package).rglob("*.py"):
            found.update(re.findall(pattern, path.read_text()))
    return found


def test_each_excuse_has_a_test_of_the_nearest_case_that_it_must_not_cover():
    tested = found_in(r'@pytest\.mark\.excuse\("([a-z-]+)"\)', "tests")
    assert tested == {excuse.id for excuse in Excuse}


def test_each_excuse_records_what_it_lets_through():
    recorded = found_in(r"Excuse\.([A-Z_]+)\.of\(", "blackstart", "chaos", "cluster", "reports")
    # An audit's ruling records its excuse.
    recorded |= found_in(r"Ruling\(Effect\.[A-Z_]+, Excuse\.([A-Z_]+)", "chaos")
    assert recorded == {excuse.name for excuse in Excuse}
