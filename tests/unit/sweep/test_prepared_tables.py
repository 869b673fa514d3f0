"""Suites that expect tables which they do not create."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

TABLE = {
    "TableName": "orders",
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
}
ASKS_FIRST = """
def test_it(blackstart):
    client = blackstart.client()
    try:
        client.describe_table(TableName="orders")
    except client.exceptions.ResourceNotFoundException:
        key = [{"AttributeName": "pk", "KeyType": "HASH"}]
        client.create_table(TableName="orders", KeySchema=key, AttributeDefinitions=[])
"""


@pytest.fixture
def suite(tmp_path):
    shutil.copy(Path(__file__).with_name("project") / "prepared.py", tmp_path)
    (tmp_path / "table.json").write_text(json.dumps({"Table": TABLE}))
    (tmp_path / "items.csv").write_text("pk\na\n")

    def run(*flags, code):
        command = [sys.executable, "-m", "pytest", "prepared.py", *flags]
        done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run


def test_a_sweep_that_misses_a_table_names_the_option(suite):
    assert "add --blackstart-seed=FILE" in suite("--blackstart-sweep", code=1)


def test_a_test_that_only_asks_for_a_table_gets_no_such_advice(suite, tmp_path):
    (tmp_path / "prepared.py").write_text(ASKS_FIRST)
    said = suite("--blackstart-sweep", code=1)
    assert "ValidationException" in said
    assert "--blackstart-seed" not in said


def test_tests_with_and_without_the_fixture_find_the_seed(suite):
    assert "3 passed" in suite("--blackstart-seed=table.json", "--blackstart-seed=orders=items.csv", code=0)


def test_a_seed_that_is_missing_is_refused_before_any_test(suite):
    assert "--blackstart-seed: none.json: No such file" in suite("--blackstart-seed=none.json", code=4)
