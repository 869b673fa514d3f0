"""No data is never good news: what each part of a verdict says when its input is empty, late, truncated or never
answered, when its search hits a limit, and when it crashes.

Each module in ``tests/helpers/no_data`` has ``registered()``, the names that the product's own registries hold, and
``CASES``: for each name and situation a function that runs the product and returns its result.
"""

from importlib import import_module
from pathlib import Path

import pytest

NOT_GOOD = {"unknown", "invalid", "alarm", "not-confirmed", "mismatch", "refused", "aborted", "failed", "reported"}
AREAS = {
    path.stem: import_module(f"tests.helpers.no_data.{path.stem}")
    for path in sorted(Path(__file__).parents[1].glob("helpers/no_data/*.py"))
}


@pytest.mark.parametrize("area", AREAS)
def test_nothing_that_is_registered_lacks_a_case(area):
    assert {name for name, cases in AREAS[area].CASES.items() if cases} == AREAS[area].registered()


@pytest.mark.parametrize(
    "case",
    [
        pytest.param(case, id=f"{area}: {name}: {situation}")
        for area, module in AREAS.items()
        for name, cases in module.CASES.items()
        for situation, case in cases.items()
    ],
)
def test_no_data_is_never_good_news(case, tmp_path):
    assert case(tmp_path) in NOT_GOOD
