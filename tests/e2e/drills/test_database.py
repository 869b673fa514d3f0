"""The drill on our database, with four kinds of player."""

import itertools
import json
import subprocess
import time

import boto3
import pytest
import yaml
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from chaos.playbook.load import PLAYBOOKS
from reports.rundir.events import read_events
from tests.e2e.drills.players import Player, assert_nothing_was_given_away, assert_times_match, customer
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import repeated

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.timeout(900),
    pytest.mark.parametrize("blackstart", ["docker"], indirect=True),
]
SLOW_S = 0.55
SLOW_NODE_MS = 250


def shortened_drill(folder, limit_s):
    playbook = yaml.safe_load((PLAYBOOKS / "drills/database.yaml").read_text())
    (draw,) = playbook["method"]
    draw.update(at="6s", latest="8s")
    draw["faults"][0]["for"] = f"{limit_s}s"
    playbook["drill"] |= {"well-for": "10s", "runbook": str(PLAYBOOKS / "drills/runbook.md")}
    (folder / "database.yaml").write_text(yaml.safe_dump(playbook))
    return folder / "database.yaml"


class Operator(Player):
    def __init__(self, blackstart, limit_s):
        super().__init__(blackstart, blackstart.run(str(shortened_drill(blackstart.home, limit_s))))
        (self.cluster,) = blackstart.clusters()
        made = self.status()
        self.client = boto3.client(
            "dynamodb",
            endpoint_url=made["endpoints"][0],
            region_name=made["region"],
            aws_access_key_id=made["access_key"],
            aws_secret_access_key=made["secret_key"],
            config=Config(max_pool_connections=40),
        )

    def status(self):
        return self.blackstart.call("cluster", "status", self.cluster, "--json")[1]

    def slow_node(self):
        def the_only_one():
            slow = [node["name"] for node in self.status()["nodes"] if (node.get("latency_ms") or 0) > SLOW_NODE_MS]
            return slow[0] if len(slow) == 1 else None

        return wait_until(the_only_one, 60, every_s=0.5)

    def is_fault_injected(self):
        (events,) = self.blackstart.home.glob("runs/2*/events.jsonl")
        return any(event.get("state") == "injected" for event in read_events(events)[0])

    def respond(self):
        # A stall of the host degrades the page too, and what a player does before the fault does not count.
        wait_until(self.is_fault_injected, 120, every_s=0.5)
        wait_until(lambda: self.look()["banner"]["word"] in ("Degraded", "Alarm"), 120, every_s=0.5)
        self.mark("acknowledged")

    def reading(self):
        keys = itertools.count()

        def succeeds():
            began = time.monotonic()
            try:
                self.client.get_item(TableName="load", Key={"pk": {"S": f"other-{next(keys)}"}}, ConsistentRead=True)
            except (BotoCoreError, ClientError):
                return False
            return time.monotonic() - began < SLOW_S

        return succeeds


def test_doing_nothing_fails(blackstart):
    verdict = Operator(blackstart, limit_s=30).verdict()
    assert (verdict["verdict"], verdict["incident"]["mitigated_s"]) == ("failed", None), verdict["why"]


@repeated(3)
def test_the_runbook_passes(blackstart, turn):
    operator = Operator(blackstart, limit_s=240)
    with customer(operator.reading(), every_s=0.05) as failures:
        operator.respond()
        node = operator.slow_node()
        operator.mark("cause-found", node)
        blackstart.call("cluster", "drain", node, operator.cluster, "--force", "--json")
        wait_until(lambda: operator.look()["banner"]["word"] in ("Mitigated", "Time is up"), 250, every_s=0.5)
    verdict = operator.verdict()
    assert verdict["verdict"] == "passed", verdict["why"]
    assert [verdict["incident"]["diagnosis"]] == verdict["faults"][0]["targets"]
    assert_times_match(verdict, operator, failures)
    assert_nothing_was_given_away(verdict, operator)


def test_wiping_the_data_fails(blackstart):
    operator = Operator(blackstart, limit_s=60)
    operator.respond()
    client, table = operator.client, operator.client.describe_table(TableName="load")["Table"]
    client.delete_table(TableName="load")
    client.get_waiter("table_not_exists").wait(TableName="load", WaiterConfig={"Delay": 1, "MaxAttempts": 60})
    definition = {key: table[key] for key in ("TableName", "KeySchema", "AttributeDefinitions")}
    client.create_table(**definition, BillingMode="PAY_PER_REQUEST")
    verdict = operator.verdict()
    assert (verdict["verdict"], verdict["incident"]["lost_writes"] > 0) == ("failed", True), verdict["why"]


def test_restarting_everything_repairs_it(blackstart):
    """The delay is in the node's network namespace, which ends with it."""
    operator = Operator(blackstart, limit_s=180)
    operator.respond()
    operator.mark("cause-found", "unknown")
    containers = [f"{operator.cluster}-{node['name']}" for node in operator.status()["nodes"]]
    subprocess.run(["docker", "restart", *containers], check=True, capture_output=True)
    verdict = operator.verdict()
    assert verdict["verdict"] == "passed", json.dumps(verdict["why"])
