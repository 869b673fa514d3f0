"""What docs/applications/dynamodb.md promises: its example catches the fault in the shop, and passes once that is
mended; the description of the control API is that of the code."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest
import yaml

from cluster.core.api_faults import KINDS
from cluster.serve.ad_hoc import FaultRequest, InForce
from cluster.serve.answers import COUNTS, ActiveAnswers, WantedAnswer
from cluster.serve.witness import WitnessVerdict

DOCS = Path(__file__).resolve().parents[3] / "docs"
BLOCKS = re.findall(r"```python\n# (\S+)[^\n]*\n(.*?)```", (DOCS / "applications/dynamodb.md").read_text(), re.S)


def played(path: Path, shop: str, *flags: str) -> str:
    """What pytest says of the page's tests with this shop, in a project that knows nothing of ours."""
    tests = "\n\n".join(text for name, text in BLOCKS if name.startswith("test_shop.py"))
    (path / "shop.py").write_text(shop)
    (path / "test_shop.py").write_text(tests)
    program = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--rootdir", str(path), str(path)]
    return subprocess.run([*program, *flags], cwd=path, capture_output=True, text=True).stdout


@pytest.mark.slow
def test_the_example_shows_the_double_charge_and_passes_once_it_is_mended(tmp_path):
    faulty, mended = [text for name, text in BLOCKS if name.startswith("shop.py")]
    said = played(tmp_path, faulty)
    assert "assert Decimal('1000') == 500" in said, said
    assert "UpdateItem did its work twice on an item of customers" in said, said
    assert "2 failed, 2 passed" in said, said
    said = played(tmp_path, mended)
    assert "4 passed" in said, said


@pytest.mark.slow
def test_a_sweep_of_the_happy_path_finds_the_double_charge_and_nothing_once_it_is_mended(tmp_path):
    shops = [text for name, text in BLOCKS if name.startswith("shop.py")]
    for shop, findings in zip(shops, (1, 0), strict=True):
        said = played(tmp_path, shop, "--blackstart-sweep", "-k", "is_charged")
        assert f"Faults tried: 6. Findings: {findings}.\n" in said, said


def fields(struct: type[msgspec.Struct]) -> set[str]:
    return {field.encode_name for field in msgspec.structs.fields(struct)}


def test_the_control_api_is_described_as_it_is():
    document = yaml.safe_load((DOCS / "control-api.yaml").read_text())
    schemas = document["components"]["schemas"]
    for name, struct in (
        ("WantedFault", FaultRequest),
        ("BadAnswer", WantedAnswer),
        ("Fault", InForce),
        ("BadAnswerInForce", ActiveAnswers),
    ):
        assert set(schemas[name]["properties"]) == fields(struct), name
    assert set(schemas["Verdict"]["properties"]) == set(WitnessVerdict._fields)
    assert set(schemas["BadAnswer"]["properties"]["what"]["enum"]) == set(KINDS)
    assert set(schemas["Counts"]["properties"]) == {"id", *COUNTS}


def test_who_asks_for_what_is_not_there_is_told_what_is(cluster):
    paths = yaml.safe_load((DOCS / "control-api.yaml").read_text())["paths"]
    described = {f"{method.upper()} {path}" for path, methods in paths.items() for method in methods}
    assert set(asked(cluster, "PUT", "/nonsense").partition("; there are ")[2].split(", ")) == described


def test_everything_described_is_served(cluster):
    paths = yaml.safe_load((DOCS / "control-api.yaml").read_text())["paths"]
    for path, methods in paths.items():
        for method in methods:
            told = asked(cluster, method.upper(), path.replace("{", "").replace("}", ""))
            assert "there is no" not in told or re.search("there is no (API )?fault", told), f"{method} {path}: {told}"


def asked(cluster, method: str, path: str) -> str:
    from cluster.runtime.embedded import ServerRefused

    try:
        return str(cluster.ask(method, path, {} if method == "POST" else None))
    except ServerRefused as error:
        return str(error)
