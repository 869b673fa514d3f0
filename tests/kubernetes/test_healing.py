"""Game days that judge what Kubernetes itself does: probes, rollouts and crash loops."""

import json
from pathlib import Path

import pytest
import yaml

from tests.kubernetes.test_pods import EXAMPLE, REDIS, TARGETS, name_targets, playbook

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
WEB = (EXAMPLE / "web.yaml").read_text()
URLS = "nodes: {web: {}}\nload: {urls: ['http://web/'], timeout: 3s}"
JOURNEY = """
write: {post: /notes, json: {text: "{value}"}, status: 201, capture: {name: {json: name}}}
read: {get: "/notes/{name}"}
"""
STARTS_ONCE = """import os, sys, time
if os.path.exists("/data/ran"):
    sys.exit("the log is corrupt")
os.mkdir("/data/ran"), os.sync(), time.sleep(3600)"""


def container_of(workload):
    return workload["spec"]["template"]["spec"]["containers"][0]


def deploy_notes(namespace, **variables):
    deployment, service = yaml.safe_load_all(WEB)
    container = container_of(deployment)
    container["command"] = ["python", "-c", Path(__file__).with_name("notes.py").read_text()]
    container["env"] = [{"name": name, "value": value} for name, value in variables.items()]
    del container["livenessProbe"]
    deployment["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 15
    namespace.deploy(yaml.safe_dump_all([deployment, service]), "deployment/web")


def states(verdict):
    return [event["state"] for event in verdict["healing"]["events"]]


def hang(namespace, for_s, **limits):
    one = {"targets": {"some": {"select": "role=web", "mode": "one"}}, "expect": {"healing": limits} if limits else {}}
    results = namespace.play(playbook(namespace, {"action": "pause", "for": for_s}, **one), TARGETS)
    return results[0], {it["name"]: it["result"] for it in namespace.verdict["expect"] if "healing" in it["name"]}


def test_a_hung_pod_is_judged_by_its_limits(namespace):
    namespace.deploy(WEB, "deployment/web")
    name_targets(namespace, "nodes: {web: {}}")
    both = ("healing.out-of-service", "healing.replaced")
    assert hang(namespace, 120, **{"out-of-service": 30, "replaced": 120}) == (0, dict.fromkeys(both, "ok"))
    (fault,) = namespace.verdict["faults"]
    assert ("liveness probe" in fault["detail"], fault["lasted_s"] < 100) == (True, True)
    # The kubelet may call the pod ready for a moment before it reports the container's end.
    first, *between, last = states(namespace.verdict)
    assert (first, last, {"died", "restarted"} <= set(between)) == ("unready", "ready", True)
    assert hang(namespace, 120, **{"out-of-service": 1, "replaced": 5}) == (1, dict.fromkeys(both, "failed"))


def test_without_the_right_to_list_events_a_restart_is_unexplained(namespace):
    namespace.deploy(WEB, "deployment/web")
    name_targets(namespace, "nodes: {web: {}}")
    role = json.loads(namespace.kubectl("get", "role", f"blackstart-{namespace.name}", "-o", "json"))
    role["rules"] = [rule for rule in role["rules"] if rule["resources"] != ["events"]]
    namespace.kubectl("replace", "-f", "-", stdin=json.dumps(role))
    assert hang(namespace, 35)[0] == 3
    assert "may not list events" in " ".join(namespace.verdict["why"])


@pytest.mark.parametrize(("drain_s", "costs"), [("0", True), ("6", False)])
def test_a_rollout_costs_requests_unless_the_application_drains(namespace, drain_s, costs):
    deploy_notes(namespace, DRAIN_S=drain_s)
    name_targets(namespace, URLS, "agents: false, allow-rollout: true")
    old = namespace.pods("--selector=app=web").keys()
    day = playbook(namespace, {"action": "rolling-restart", "with": {"by": "rollout"}}, load={"rate": 30, "users": 20})
    assert namespace.play(day, TARGETS) == (0, set())
    (cost,) = namespace.verdict["healing"]["rollouts"]
    assert (cost["sent"] > 30, cost["failed"] > 0) == (True, costs)
    assert old.isdisjoint(namespace.pods())


def test_a_loss_behind_a_cache_is_found_once_that_may_be_restarted(namespace):
    redis = REDIS.replace("--requirepass sesame", "--protected-mode no")
    cache, _ = yaml.safe_load_all(WEB.replace("web", "cache"))
    cache["spec"]["replicas"] = 1
    container_of(cache).clear()
    container_of(cache).update(
        name="cache", image="IMAGE", command=["redis-server", "--save", "", "--protected-mode", "no"]
    )
    services = [
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}}
        | {"spec": {"selector": {"app": name}, "ports": [{"port": 6379}]}}
        for name in ("cache", "redis")
    ]
    namespace.deploy(f"{redis}---\n{yaml.safe_dump_all([cache, *services])}", "statefulset/redis", "deployment/cache")
    deploy_notes(namespace, STORES="cache redis")
    namespace.write("notes.yaml", JOURNEY)
    nodes = "nodes: {redis: {health: {tcp: 6379}}, cache: {}, web: {}}"
    load = "load: {journey: notes.yaml, host: 'http://web', settle: 1s}"
    name_targets(namespace, f"{nodes}\n{load}", "restart-before-reading: [cache]")
    web = namespace.pods("--selector=app=web").keys()
    day = playbook(namespace, {"action": "power-off", "for": 3}, select="role=redis", load={"rate": 10})
    assert namespace.play(day, TARGETS) == (1, {"journey"})
    assert "were lost" in namespace.verdict["why"][0]
    assert namespace.pods("--selector=app=web").keys() == web


def test_a_crash_loop_is_no_long_power_cut(namespace):
    claim, store = yaml.safe_load_all(REDIS)
    container_of(store)["command"] = ["python", "-c", STARTS_ONCE]
    namespace.deploy(yaml.safe_dump_all([claim, store]), "statefulset/redis")
    name_targets(namespace, "nodes: {redis: {}}")
    healthy = {"within": 20, "probes": [{"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}]}
    day = playbook(namespace, {"action": "power-off", "for": 3}, **{"steady-state-hypothesis": healthy})
    assert namespace.play(day, TARGETS) == (1, {"recovered"})
    headline, (fault,) = namespace.verdict["why"][0], namespace.verdict["faults"]
    assert ("did not come back" in headline, fault["lasted_s"] < 8, fault["effect"]) == (True, True, "confirmed")
    assert "crash-loop" in states(namespace.verdict)
    (report,) = namespace.folder.glob("runs/2*/report.html")
    assert "the log is corrupt" in report.read_text().partition("</header>")[0]
