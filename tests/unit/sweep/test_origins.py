"""To which lines a call is attributed."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart.sweep.origins import Origins
from blackstart.sweep.runs import Origin

TEST, SHOP = "/project/tests/test_shop.py", "/project/shop.py"
STORE, BACKEND = "/venv/site-packages/store/api.py", "/venv/site-packages/store/backend.py"


def origin_of_a_call_through(*files):
    origins = Origins(Path("/project"))
    origins.begin(Path(TEST))
    request = SimpleNamespace(headers={"amz-sdk-invocation-id": "call"})
    call = origins
    for file in reversed(files):
        call = eval(compile("lambda request: inner(request)", file, "eval"), {"inner": call})
    call(request)
    return origins.by_id["call"]


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ([TEST], Origin(("tests/test_shop.py:1",), "test")),
        ([TEST, SHOP], Origin(("shop.py:1",), "application")),
        ([TEST, SHOP, STORE, BACKEND], Origin(("shop.py:1", "store/api.py:1", "store/backend.py:1"), "application")),
        ([TEST, STORE, BACKEND], Origin(("store/backend.py:1",), "application")),
    ],
    ids=["test", "application", "application-through-library", "installed-project"],
)
def test_a_call_is_attributed_to_the_code_under_test(files, expected):
    assert origin_of_a_call_through(*files) == expected
