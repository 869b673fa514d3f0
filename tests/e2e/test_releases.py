"""Upgrade and downgrade under load, with the code that was really released, from this repository's history."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import threading
import zipfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.config import Config

from benchmarks.targets import unpack
from cluster.core.formats import NEWEST
from cluster.sim.releases.pins import RELEASES
from tests.helpers.blackstart import Blackstart, once_on, wait_until
from tests.helpers.places import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
FIRST, *_, LATEST = RELEASES


def round_trips() -> Iterator[Any]:
    """Every release once: the oldest and the latest node by node, the others by zone, which is quicker.

    The runtime decides only how code gets to a node. Containers get it in the upgrade by hand.
    """
    for release in RELEASES:
        if release in (FIRST, LATEST):
            yield pytest.param("local", release, "node", marks=pytest.mark.root)
            yield pytest.param("docker", release, "node", marks=[pytest.mark.docker, pytest.mark.repeat])
        else:
            yield pytest.param("local", release, "zone", marks=pytest.mark.root)
            yield pytest.param("local", release, "node", marks=[pytest.mark.root, pytest.mark.repeat])


@pytest.mark.parametrize(("blackstart", "release", "batch"), list(round_trips()), indirect=["blackstart"])
def test_there_and_back_again(blackstart: Blackstart, release: str, batch: str) -> None:
    # Leaders of the first release step down without waiting for the writes under way.
    errors = 20 if release == FIRST else 0
    values = ("--set", f"RELEASE={release}", "--set", f"ERRORS={errors}", "--set", f"BATCH={batch}")
    process = blackstart.run("tests/e2e/there-and-back.yaml", *values)
    verdict = json.loads(process.communicate(timeout=850)[0])
    assert verdict["verdict"] == "passed", (verdict["why"], blackstart.said()[-3000:])


def checkout_of(release: str, parent: Path) -> Path:
    checkout = parent / release
    checkout.mkdir()
    unpack(release, checkout)
    return checkout


def made_by(blackstart: Blackstart, release: str) -> dict[str, Any]:
    """A cluster that the release's own command has started."""
    checkout = checkout_of(release, blackstart.home)
    up = [sys.executable, "-m", "chaos.cli", "cluster", "up", "--runtime", blackstart.runtime, "--json"]
    return dict(
        json.loads(subprocess.check_output(up, cwd=checkout, env=blackstart.env | {"PYTHONPATH": str(checkout)}))
    )


def client_of(made: dict[str, Any]) -> Any:
    return boto3.client(
        "dynamodb", endpoint_url=made["endpoints"][0], region_name=made["region"],
        aws_access_key_id=made["access_key"], aws_secret_access_key=made["secret_key"],
        # The first release's listeners drop connections while a router restarts. That outlasts the attempts of the mode
        # 'standard', which newer releases of botocore default to.
        config=Config(retries={"mode": "legacy"}),
    )  # fmt: skip


def ids_in(made: dict[str, Any], table: str) -> list[int]:
    pages = client_of(made).get_paginator("scan").paginate(TableName=table, ConsistentRead=True)
    return sorted(int(item["id"]["N"]) for page in pages for item in page["Items"])


@contextmanager
def an_application(made: dict[str, Any], table: str = "orders", padding: int = 0) -> Iterator[None]:
    """Writes all the time through an unmodified SDK. It meets no exception, and finds all its items at the end."""
    client = client_of(made)
    client.create_table(
        TableName=table, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "N"}],
    )  # fmt: skip
    client.get_waiter("table_exists").wait(TableName=table, WaiterConfig={"Delay": 1})
    over = threading.Event()

    def write() -> int:
        count = 0
        while not over.wait(0.02):
            client.put_item(TableName=table, Item={"id": {"N": str(count)}, "pad": {"S": "x" * padding}})
            count += 1
        return count

    with ThreadPoolExecutor(1) as pool:
        written = pool.submit(write)
        try:
            yield
        finally:
            over.set()
    assert ids_in(made, table) == list(range(written.result()))


def test_a_data_directory_of_serve_opens_in_this_release_and_in_its_own_again(tmp_path: Path) -> None:
    serve = [sys.executable, "-m", "chaos.cli", "serve", "--port=0", "--json", "--with-parent", f"--data={tmp_path}/d"]
    written: dict[str, list[int]] = {}

    def serve_and_kill(code: Path, table: str) -> None:
        env = os.environ | {"PYTHONPATH": str(code), "XDG_STATE_HOME": str(tmp_path / "state")}
        with subprocess.Popen(serve, cwd=code, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            made = json.loads(server.stdout.readline())
            assert {name: ids_in(made, name) for name in written} == written
            with an_application(made, table, padding=200_000):  # enough for checkpoints
                wait_until(lambda: len(ids_in(made, table)) > 150, 120, every_s=2)
            written[table] = ids_in(made, table)
            server.kill()

    for turn, code in enumerate([checkout_of("48a514d", tmp_path), ROOT] * 2):
        serve_and_kill(code, f"orders-{turn}")


@once_on("docker")
def test_a_cluster_of_the_first_release_is_upgraded_by_hand(blackstart: Blackstart) -> None:
    made = made_by(blackstart, FIRST)
    named = ("--cluster", made["cluster"], "--json")
    deploy = ("cluster", "deploy", *named)
    upgrade = (*deploy, "installed", "--label", "new", "--batch", "zone")

    def status() -> dict[str, Any]:
        return dict(blackstart.call("cluster", "status", *named)[1]["deployment"])

    broken = blackstart.home / "broken.whl"
    with zipfile.ZipFile(broken, "w") as wheel:
        wheel.writestr("cluster/__init__.py", "raise SystemExit('this release does not start')")
        wheel.writestr("cluster/node/process.py", "")

    with an_application(made):
        code, told = blackstart.call(*deploy, str(broken))
        assert (code, told["state"]) == (1, "rolled-back"), blackstart.said()
        assert "this release does not start" in told["cause"]["text"]

        driver = blackstart.start(*upgrade, "--bake", "10m")
        wait_until(lambda: "baking" in blackstart.said(), 60, blackstart.said)
        assert blackstart.call(*deploy, "--pause")[0] == 0
        wait_until(lambda: "paused" in blackstart.said(), 30, blackstart.said)
        assert sorted(status()["runs"].values())[:2] == ["new", "original"]
        assert blackstart.call(*deploy, "--abort")[0] == 0
        assert (json.loads(driver.communicate(timeout=120)[0])["state"], driver.returncode) == ("rolled-back", 1)
        assert set(status()["runs"].values()) == {"original"}

        driver = blackstart.start(*upgrade, "--bake", "1s")
        wait_until(lambda: "identity-b" in blackstart.said(), 120, blackstart.said)
        driver.kill()
        driver.communicate()
        assert not status()["driven"]
        assert blackstart.call("cluster", "activate", *named)[0] == 2
        assert blackstart.call(*deploy, "--resume")[1]["state"] == "done", blackstart.said()
        assert set(status()["runs"].values()) == {"new"}

        assert blackstart.call("cluster", "activate", *named)[1]["format"] == NEWEST
        assert blackstart.call(*deploy, FIRST)[0] == 2
        assert "reads formats up to 1" in blackstart.said()


@pytest.mark.parametrize("release", ["cac151b", "48a514d", "ea3fb3e", "1d0a1e8", "6aeebdd7"])
def test_a_failed_run_of_a_release_gets_the_report_of_today(tmp_path: Path, release: str) -> None:
    code = checkout_of(release, tmp_path)
    play = ["run", "region-power-off", "--runtime=simulated", "--plant=no-fsync", "--seed=1", f"--out={tmp_path}/runs"]
    env = os.environ | {"PYTHONPATH": str(code), "XDG_STATE_HOME": str(tmp_path / "state")}
    played = subprocess.run([sys.executable, "-m", "chaos.cli", *play], cwd=code, env=env, capture_output=True)
    assert played.returncode == 1, played.stderr.decode()[-3000:]
    (run,) = (tmp_path / "runs").glob("2*")
    subprocess.run([sys.executable, "-m", "chaos.cli", "report", run], cwd=ROOT, check=True)
    first_screen = (run / "report.html").read_text().partition("<nav")[0]
    assert re.search(r"acknowledged writes were lost when", first_screen)
    assert re.search(r"was acknowledged at [\d.]+ s", first_screen)
