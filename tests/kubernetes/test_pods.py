"""Game days on pods that others have deployed."""

import json
import os
import re
import signal
from pathlib import Path

import pytest
import yaml

from chaos.machines.agent.targetops.disks import try_abort
from reports.rundir.history import read_records
from tests.helpers.blackstart import wait_until
from tests.helpers.places import ROOT
from tests.helpers.programs import lacks
from tests.helpers.servers import shop

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
EXAMPLE = ROOT / "docs/examples/kubernetes"
REDIS = """
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: redis},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      securityContext: {runAsUser: 999, fsGroup: 999}
      volumes: [{name: data, persistentVolumeClaim: {claimName: redis}}]
      containers:
        - name: redis
          image: IMAGE
          command: [sh, -c, exec redis-server --dir /data --appendonly yes --appendfsync no --requirepass sesame]
          volumeMounts: [{name: data, mountPath: /data}]
"""
FAKETIME = """
          env:
            - {name: LD_PRELOAD, value: "/faketime/libfaketimeMT.so.1:libc.so.6"}
            - {name: FAKETIME_TIMESTAMP_FILE, value: /data/faketime}
            - {name: FAKETIME_NO_CACHE, value: "1"}
            - {name: FAKETIME_DONT_FAKE_MONOTONIC, value: "1"}
"""
WEB = """
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web},
 spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule,
           labelSelector: {matchLabels: {app: web}}}
      containers:
        - {name: web, image: IMAGE, command: [python, -m, http.server, "80", -d, /etc], ports: [{containerPort: 80}],
           readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}}
"""
FILLER = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: filler}
spec:
  selector: {matchLabels: {app: filler}}
  template:
    metadata: {labels: {app: filler}}
    spec:
      terminationGracePeriodSeconds: 0
      nodeSelector: {kubernetes.io/hostname: node-b}
      containers: [{name: filler, image: IMAGE, command: [sleep, infinity], resources: {requests: {cpu: CPU}}}]
"""
WHO_ANSWERS = """import concurrent.futures, contextlib, urllib.request
def ask(_):
    with contextlib.suppress(OSError):
        return urllib.request.urlopen("http://web/hostname", timeout=2).read().decode()
print(*filter(None, concurrent.futures.ThreadPoolExecutor(20).map(ask, range(60))))"""
OWN_CLIENT = """import os
from redis_client import Redis
class InPod(Redis):
    def open(self, node):
        assert "KUBERNETES_SERVICE_HOST" in os.environ
        super().open(node)
"""
WRITABLE = "nodes: {redis: {health: {command: \"sh -c 'date > /data/probe'\", timeout: 10s}}}"
TARGETS = "--targets=targets.yaml"


def name_targets(namespace, rest, more=""):
    where = 'context: test, namespace: "${NAMESPACE}", image: "${IMAGE}"'
    namespace.write("targets.yaml", f"kubernetes: {{{where}, {more}}}\n{rest}")
    namespace.grant(TARGETS)


def playbook(namespace, *method, select="all", **more):
    healthy = {"within": 90, "probes": [{"name": "healthy", "query": "redundancy", "tolerance": ">= 1"}]}
    fields = {"title": "test", "steady-state-hypothesis": healthy, "report": {"before": 3, "after": 3}}
    fields |= {"targets": {"some": {"select": select}}, "method": [{"targets": "some"} | it for it in method]}
    namespace.write("day.yaml", json.dumps(fields | more))
    return "day.yaml"


@pytest.fixture
def web(namespace):
    """Its pods, by zone."""
    namespace.deploy(WEB, "deployment/web")
    return {pod["spec"]["nodeName"][-1]: name for name, pod in namespace.pods().items()}


def answering(namespace, pod):
    return set(namespace.kubectl("exec", pod, "--", "python", "-c", WHO_ANSWERS).split())


def test_etcd_survives_the_partition_and_the_power_off_of_its_leader(namespace):
    namespace.deploy((EXAMPLE / "etcd.yaml").read_text(), "statefulset/etcd")
    namespace.grant(targets := f"--targets={EXAMPLE / 'targets.yaml'}")
    assert namespace.play(EXAMPLE / "leader.yaml", targets) == (0, set())
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"] * 2
    histories = namespace.folder.glob("runs/2*/history/load-?.log")
    assert [next(read_records(it.read_bytes(), it.name, [])).offset.error_ns > 0 for it in histories] == [True] * 3


@pytest.mark.parametrize("kind", [pytest.param("StatefulSet", marks=pytest.mark.repeat), "Deployment"])
def test_the_loss_of_redis_is_found(namespace, monkeypatch, kind):
    monkeypatch.setenv("BLACKSTART_CLIENT_PASSWORD", "sesame")
    namespace.deploy(REDIS.replace("StatefulSet", kind), f"{kind}/redis")
    name_targets(namespace, "nodes: {redis: {health: {tcp: 6379}}}\nload: {client: redis}")
    day = playbook(namespace, {"action": "power-off", "for": 3}, load={"rate": 50, "users": 4})
    code, failed = namespace.play(day, TARGETS)
    assert (code, "durability" in failed, "recovered" in failed) == (1, True, False)
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"]


@pytest.mark.parametrize("kind", ["StatefulSet", pytest.param("Deployment", marks=pytest.mark.repeat)])
def test_a_disk_that_turned_read_only_can_be_written_afterwards(namespace, kind):
    if try_abort() != "EROFS":
        pytest.skip("this kernel's ext4 does not turn read-only")
    namespace.deploy(REDIS.replace("StatefulSet", kind), f"{kind}/redis")
    name_targets(namespace, WRITABLE)
    assert namespace.play(playbook(namespace, {"action": "disk-read-only", "for": 3}), TARGETS) == (0, set())
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"]


def test_a_disk_whose_syncs_failed_can_be_written_afterwards(namespace):
    """Without load: Redis does not start if a failed sync has damaged the end of its log."""
    namespace.deploy(REDIS, "statefulset/redis")
    name_targets(namespace, WRITABLE)
    fault = {"action": "disk-error", "for": 3, "with": {"fails": "syncs"}}
    assert namespace.play(playbook(namespace, fault), TARGETS) == (0, set())
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"]


def test_a_client_of_your_own_runs_in_a_pod(namespace):
    namespace.deploy(REDIS.replace("no --requirepass sesame", "always --protected-mode no"), "statefulset/redis")
    namespace.write("redis_client.py", (ROOT / "tests/e2e/systems/redis/redis_client.py").read_text())
    namespace.write("mine.py", OWN_CLIENT)
    name_targets(namespace, "nodes: {redis: {health: {tcp: 6379}}}\nload: {client: 'mine.py:InPod'}")
    fault = {"action": "crash", "for": 3}
    assert namespace.play(playbook(namespace, fault, load={"rate": 50, "users": 4}), TARGETS) == (0, set())
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"]
    assert ("durability", "ok") in {(it["name"], it["result"]) for it in namespace.verdict["checks"]}


def test_the_clock_and_the_files_of_a_pod_go_wrong(namespace):
    """The self-test has neither libfaketime nor bit rot. Redis hides its environment from the agent."""
    if not (library := next(Path("/usr/lib").glob("*/faketime"), None)):
        lacks("needs libfaketime")
    text = REDIS.replace("volumes: [", f"volumes: [{{name: lib, hostPath: {{path: {library}}}}}, ")
    text = text.replace("volumeMounts: [", "volumeMounts: [{name: lib, mountPath: /faketime, readOnly: true}, ")
    namespace.deploy(text + FAKETIME, "statefulset/redis")
    namespace.kubectl("exec", "redis-0", "--", "sh", "-c", "cat /usr/bin/env > /data/copy")
    name_targets(namespace, "nodes: {redis: {health: {tcp: 6379}, files: {btree: copy}}}")
    method = [{"action": "clock-skew", "for": 2}, {"action": "bit-rot", "at": 4}]
    assert namespace.play(playbook(namespace, *method), TARGETS) == (0, set())
    assert [it["effect"] for it in namespace.verdict["faults"]] == ["confirmed"] * 2
    same = "print(open('/usr/bin/env', 'rb').read() == open('/data/copy', 'rb').read())"
    assert namespace.kubectl("exec", "redis-0", "--", "python", "-c", same) == "False\n"


def test_with_the_api_alone_pods_are_replaced_within_their_budget(namespace, web):
    namespace.grant(*namespace.flags)
    assert namespace.blackstart.start("init", *namespace.flags, "--out=.").wait() == 0
    namespace.grant(TARGETS)
    assert (
        namespace.play(playbook(namespace, {"action": "pod-delete", "for": 5}, safety={"budget": {"az": 3}}), TARGETS)[
            0
        ]
        == 2
    )
    assert "PodDisruptionBudget web allows 1" in namespace.blackstart.said()
    assert namespace.pods().keys() == set(web.values())
    rolling = {"action": "rolling-restart", "with": {"by": "pod-evict"}}
    assert namespace.play(playbook(namespace, rolling), TARGETS) == (0, set())
    assert namespace.pods().keys().isdisjoint(web.values())


def test_a_locustfile_runs_in_each_zone_while_a_pod_stays_down(namespace, web):
    namespace.write("paths.py", "PATH = '/hostname'")
    namespace.write(
        "locustfile.py",
        """from locust import HttpUser, constant, task
from paths import PATH
class Visitor(HttpUser):
    wait_time = constant(0.3)
    @task
    def visit(self):
        self.client.get(PATH, timeout=1)
""",
    )
    name_targets(
        namespace,
        "nodes: {web: {health: {command: cat /etc/hostname, timeout: 10s}}}\nload: {locustfile: locustfile.py, host: 'http://web'}",
    )
    day = playbook(
        namespace,
        {"action": "crash", "for": 6},
        {"action": "pod-delete", "at": 15, "for": 2, "patience": 60},
        select="az=b",
        load={"users": 3},
    )
    assert namespace.play(day, TARGETS) == (0, set())
    assert len(list(namespace.folder.glob("runs/2*/history/locust-?.log"))) == 3


def test_a_journey_finds_what_a_pod_forgets(namespace, monkeypatch):
    program = Path(shop.__file__).read_text() + "\nShop(('', 80)).serve_forever()"
    service, _, deployment = yaml.safe_load_all(WEB)
    deployment["spec"]["replicas"] = 1
    # Kubernetes reads $$ as $.
    deployment["spec"]["template"]["spec"]["containers"][0]["command"] = ["python", "-c", program.replace("$", "$$")]
    namespace.deploy(yaml.safe_dump_all([service, deployment]), "deployment/web")
    monkeypatch.setenv("PASSWORD", shop.PASSWORD)
    namespace.write("shop.yaml", shop.API + "setup: {command: date, service: web}")
    name_targets(namespace, "nodes: {web: {}}\nload: {journey: shop.yaml, host: 'http://web', settle: 1s}")
    lost = {"action": "response-lost", "for": 3, "with": {"how": "reset"}}
    day = playbook(namespace, lost, {"action": "crash", "at": 6, "for": 2}, load={"rate": 5})
    assert namespace.play(day, TARGETS) == (1, {"journey"})
    assert {fault["effect"] for fault in namespace.verdict["faults"]} == {"confirmed"}
    assert "were lost" in namespace.verdict["why"][0]


def test_a_cut_holds_through_a_service_until_stop(namespace, web):
    name_targets(namespace, "nodes: {web: {}}")
    call = namespace.blackstart.call
    assert call("fault", "inject", "partition", TARGETS, "--select=az=b", "--for=10m", "--json")[0] == 0
    assert answering(namespace, web["a"]) == {web["a"], web["c"]}
    assert answering(namespace, web["b"]) == {web["b"]}
    assert call("stop", "--json")[0] == 0
    assert answering(namespace, web["a"]) == set(web.values())


def test_a_dependency_cut_of_a_service_blocks_its_endpoints_too(namespace, web):
    def directly():
        address = namespace.pods()[web["a"]]["status"]["podIP"]
        program = WHO_ANSWERS.replace("//web/", f"//{address}/")
        return set(namespace.kubectl("exec", web["b"], "--", "python", "-c", program).split())

    name_targets(namespace, "nodes: {web: {}}")
    call, host = namespace.blackstart.call, f"web.{namespace.name}.svc.cluster.local"
    how = [TARGETS, "--select=az=b", f"--with={{host: {host}}}", "--for=10m", "--json"]
    assert call("fault", "inject", "dependency-cut", *how)[0] == 0
    assert answering(namespace, web["b"]) == directly() == set()
    assert call("stop", "--json")[0] == 0
    assert directly() == {web["a"]}


def test_the_cluster_reverts_all_by_itself_when_the_controller_and_its_reaper_die(namespace, web):
    name_targets(namespace, "nodes: {web: {}}", "allow-cordon: true")
    method = [{"action": it, "at": at, "for": 300} for at, it in enumerate(("node-cordon", "crash"))]
    controller = namespace.blackstart.start("run", playbook(namespace, *method, select="az=b"), TARGETS, "--no-human")
    wait_until(lambda: namespace.blackstart.said().count(" confirmed") == 2, 120)
    os.kill(int(next(namespace.folder.glob("state/**/reaper.ready")).read_text()), signal.SIGKILL)
    controller.kill()
    assert "SchedulingDisabled" in namespace.kubectl("get", "node", "node-b")
    wait_until(lambda: len(answering(namespace, web["a"])) == 3, 90, every_s=5)
    wait_until(lambda: "SchedulingDisabled" not in namespace.kubectl("get", "nodes"), 30, every_s=2)


def test_the_agent_alone_brings_a_deployment_back_from_a_power_off(namespace):
    namespace.deploy(REDIS.replace("StatefulSet", "Deployment"), "deployment/redis")
    name_targets(namespace, "nodes: {redis: {}}")
    (old,), day = namespace.pods(), playbook(namespace, {"action": "power-off", "for": 300})
    controller = namespace.blackstart.start("run", day, TARGETS, "--no-human")
    wait_until(lambda: " confirmed" in namespace.blackstart.said(), 120)
    os.kill(int(next(namespace.folder.glob("state/**/reaper.ready")).read_text()), signal.SIGKILL)
    controller.kill()
    wait_until(lambda: namespace.pods("--field-selector=status.phase=Running").keys() - {old}, 90, every_s=2)
    assert namespace.kubectl("exec", "deployment/redis", "--", "sh", "-c", "echo a > /data/a; cat /data/a") == "a\n"


def test_a_reboot_in_the_middle_of_a_fault_is_no_pass_and_leaves_nothing(namespace, web):
    name_targets(namespace, "nodes: {web: {}}")
    day = playbook(namespace, {"action": "partition", "for": 45}, select="az=b")
    controller = namespace.blackstart.start("run", day, TARGETS, "--no-human")
    wait_until(lambda: " confirmed" in namespace.blackstart.said(), 120)
    namespace.cluster.reboot("node-b")
    assert controller.wait(300) == 3
    assert len(answering(namespace, web["a"])) == 3
    assert not list(namespace.folder.glob("state/**/journal/*.json"))


def test_an_agent_requests_cpu_time_unless_its_node_is_full(namespace, web):
    """With no request, it would starve beside busy pods."""
    (node,) = namespace.cluster.items("nodes", "--field-selector=metadata.name=node-b")
    nearly_all = f"{int(node['status']['allocatable']['cpu']) * 1000 - 50}m"
    namespace.deploy(FILLER.replace("CPU", nearly_all), "deployment/filler")
    name_targets(namespace, "nodes: {web: {}}")
    day = playbook(namespace, {"action": "latency", "for": 10, "with": {"delay": "20ms"}}, safety={"budget": {"az": 3}})
    controller = namespace.blackstart.start("run", day, TARGETS, "--no-human")
    wait_until(lambda: " confirmed" in namespace.blackstart.said(), 120)
    agents = namespace.cluster.items("pods", "--namespace=blackstart-agents", "--field-selector=status.phase=Running")
    classes = {it["spec"]["nodeName"]: it["status"]["qosClass"] for it in agents}
    assert classes == {"node-a": "Burstable", "node-b": "BestEffort", "node-c": "Burstable"}
    assert controller.wait(300) == 0


def test_a_port_that_waits_for_its_client_is_healthy_without_agents(namespace, web):
    name_targets(namespace, "nodes: {web: {health: {tcp: 80}}}", "agents: false")
    assert namespace.play(playbook(namespace, {"action": "pod-evict", "for": 3}, select="az=a"), TARGETS) == (0, set())


@pytest.mark.parametrize("agents", ["agents: false", "agents: true"])
def test_a_closed_port_is_not_healthy(namespace, web, agents):
    """Port forwarding accepts every connection at first."""
    name_targets(namespace, "nodes: {web: {health: {tcp: 81}}}", agents)
    code, _ = namespace.play(playbook(namespace, {"action": "pod-evict", "for": 3}, select="az=a"), TARGETS)
    assert code != 0
    assert "refused" in namespace.blackstart.said()
    assert namespace.pods().keys() == set(web.values())


def test_doctor_and_plan_miss_no_role_of_the_agents(namespace, web):
    def codes():
        return [namespace.blackstart.call(*it, TARGETS, "--json")[0] for it in (["doctor"], ["plan", day])]

    name_targets(namespace, "nodes: {web: {}}", "allow-cordon: true")
    day = playbook(namespace, {"action": "crash", "for": 3}, select="az=a")
    assert codes() == [0, 0]
    assert not namespace.leftovers()
    namespace.kubectl("delete", "rolebinding/blackstart-agent", "clusterrolebinding/blackstart-agents-cordon")
    assert codes() == [4, 2]
    said = " ".join(namespace.blackstart.said().split())
    assert "blackstart-agent may not delete pods" in said
    assert "blackstart-agent may not patch nodes" in said


def test_mistakes_are_named(namespace, web):
    def said():
        return " ".join(namespace.blackstart.said().split())

    name_targets(namespace, "nodes: {web: {workload: deployment/wbe}}", "agents: false")
    assert namespace.blackstart.start("doctor", TARGETS).wait() == 2
    assert "'deployment/wbe' is not one workload" in said()
    name_targets(namespace, "nodes: {web: {}}\nload: {urls: ['http://web/nope']}", "agents: false")
    evict = {"action": "pod-evict", "for": 3}
    assert namespace.play(playbook(namespace, evict, select="az=a", load={"rate": 10}), TARGETS)[0] == 3
    assert "HTTP 404" in str(namespace.verdict["why"])
    name_targets(namespace, "nodes: {web: {}}", "agents: false")
    namespace.play(playbook(namespace, evict, select="all", safety={"unsafe": True}), TARGETS)
    assert re.search(r"web-\S+ was evicted; web-\S+ was not evicted", str(namespace.verdict["why"]))
