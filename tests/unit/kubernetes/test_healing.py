"""What counts as Kubernetes' doing, and how it is judged, against a namespace in memory."""

from copy import deepcopy
from dataclasses import replace

import msgspec
import pytest

from blackstart.errors import FaultRefused, InputError
from blackstart.fault import Spec
from chaos.kubernetes import scaffold
from chaos.kubernetes.api import ApiError
from chaos.kubernetes.faults.rollout import Rollout
from chaos.kubernetes.settings import Kubernetes
from chaos.kubernetes.witness import PodWitness
from chaos.machines.registry import connect
from chaos.nemesis import orchestrator_ends
from chaos.nemesis.orchestrator_ends import OrchestratorEnds
from reports.judges import healing
from reports.rundir import FaultRecord
from reports.rundir.verdict import Healing, PodEvent

STARTED, FINISHED = "2030-01-01T00:00:00Z", "2030-01-01T00:01:00Z"


def change(namespace, name, *, ready, state, **status):
    new = deepcopy(namespace.pods[name].status)
    new["conditions"][0] |= {"status": str(ready), "lastTransitionTime": FINISHED}
    new["containerStatuses"][0] |= {"state": state, **status}
    namespace.pods[name] = replace(namespace.pods[name], status=new)


def ended(name, reason="Error"):
    times = {"startedAt": STARTED, "finishedAt": FINISHED}
    return {"terminated": {"containerID": f"cri://{name}", "exitCode": 137, "reason": reason, **times}}


def restart(namespace, name, *, ready=True):
    change(
        namespace,
        name,
        ready=ready,
        state={"running": {}},
        lastState=ended(name),
        containerID="cri://2",
        restartCount=1,
    )


def killing(at="2030-01-01T00:00:30Z", container="app", why="failed liveness probe, will be restarted"):
    about = {"fieldPath": f"spec.containers{{{container}}}"}
    return {"message": f"Container {container} {why}", "lastTimestamp": at, "involvedObject": about}


@pytest.mark.parametrize(
    ("events", "was_confirmed", "is_explained"),
    [
        ([killing()], True, True),
        ([killing()], False, False),
        ([], True, False),
        ([killing(at=STARTED)], True, False),
        ([killing(container="sidecar")], True, False),
        ([killing(why="is being stopped")], True, False),
    ],
)
def test_a_restart_ends_a_fault_only_for_a_named_probe(namespace, monkeypatch, events, was_confirmed, is_explained):
    monkeypatch.setattr(orchestrator_ends, "NOTICE_S", 0)
    machine = connect(namespace.record())
    ends = OrchestratorEnds(machine, {"web-1": machine.process("web-1")})
    ends.counts, namespace.objects["events"] = was_confirmed, events
    assert not ends.has_just_ended_all()
    restart(namespace, "one")
    assert (ends.has_just_ended_all(), "liveness probe" in ends.explanation()) == (is_explained, is_explained)


@pytest.mark.parametrize(
    ("conditions", "why"), [([{"type": "DisruptionTarget", "status": "True"}], "evicted"), ([], "")]
)
def test_an_eviction_ends_a_fault_and_a_deletion_does_not(namespace, conditions, why):
    cause = connect(namespace.record()).follow("web-1")
    namespace.pods["one"] = replace(namespace.pods["one"], ending=True, status={"conditions": conditions})
    assert (why in cause(), bool(cause())) == (True, bool(why))


def witness_of(namespace, ended_by_faults=()):
    machine, events = connect(namespace.record()), []
    namespace.lines = lambda *_, **__: [b"starting\n", b"bad password sesame\n"]

    def emit(_, **fields):
        events.append(fields)

    def redact(text):
        return text.replace("sesame", "***")

    return PodWitness(machine.site, machine.pod, {"web-1": "app"}, ended_by_faults, emit, redact), events


def test_a_restart_between_two_looks_is_told_whole(namespace):
    namespace.objects |= {"services": [{"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}}}]}
    witness, events = witness_of(namespace)
    restart(namespace, "one")
    witness.look()
    witness.look()
    assert [event["state"] for event in events] == ["died", "unready", "restarted", "ready"]
    assert (events[0]["last_lines"][-1], events[0]["cluster_time"]) == ("bad password ***", FINISHED)
    assert events[1]["text"] == "has left the Service web"


@pytest.mark.parametrize(
    ("death", "by_faults", "states"),
    [
        (ended("one"), (), ["died", "crash-loop", "unready"]),
        (ended("one"), {"one"}, ["unready"]),
        (ended("2", "StartError"), (), ["unready"]),
    ],
)
def test_what_a_fault_keeps_down_is_no_crash_loop(namespace, death, by_faults, states):
    witness, events = witness_of(namespace, by_faults)
    change(namespace, "one", ready=False, state={"waiting": {"reason": "CrashLoopBackOff"}}, lastState=death)
    witness.look()
    assert [event["state"] for event in events] == states


KEEPS = {"publishNotReadyAddresses": True}
HEADLESS = KEEPS | {"clusterIP": "None"}


@pytest.mark.parametrize(
    ("specs", "is_out"),
    [([{}], True), ([KEEPS], False), ([{}, KEEPS], False), ([HEADLESS], False), ([{}, HEADLESS], True)],
)
def test_a_pod_is_out_of_service_only_if_it_has_left_its_services(namespace, specs, is_out):
    services = [
        {"metadata": {"name": f"s{n}"}, "spec": {"selector": {"app": "web"}} | it} for n, it in enumerate(specs)
    ]
    namespace.objects |= {"services": services}
    witness, events = witness_of(namespace)
    change(namespace, "one", ready=False, state={"running": {}})
    witness.look()
    seen = [msgspec.convert(event | {"at_s": 3.0}, PodEvent) for event in events]
    assert healing.out_of_service_s(seen) == (3.0 if is_out else None)


def test_a_missing_right_is_named(namespace):
    witness, events = witness_of(namespace)

    def forbidden(*_, **__):
        raise ApiError("forbidden", 403)

    namespace.items = forbidden
    with witness.watching():
        assert "may not list events" in events[0]["unseen"]


def test_a_node_that_dies_by_itself_after_a_fault_is_not_awaited(namespace):
    machine = connect(namespace.record())
    machine.expect_end(["web-1"])
    change(namespace, "one", ready=False, state={"waiting": {"reason": "CrashLoopBackOff"}}, lastState=ended("one"))
    assert not machine.why_down("web-1")
    change(namespace, "one", ready=False, state={"waiting": {"reason": "CrashLoopBackOff"}}, lastState=ended("2"))
    machine.start(["web-1"])
    assert "did not come back" in machine.why_down("web-1")


def test_a_zone_is_that_of_the_present_pods(namespace):
    machine = connect(namespace.record())
    del namespace.pods["two"]
    namespace.add("new", "b")
    assert [location.az for location in machine.locate().values()] == ["a", "b", "b"]
    machine.check("pod-delete", ["web-2", "web-3"], ())


@pytest.mark.parametrize(("path", "data"), [("/tmp", "none"), ("/var/cache/nginx", "none"), ("/data", None)])
def test_temporary_files_are_no_data(namespace, path, data):
    namespace.add("one", "a", volumes=[{"name": "v", "emptyDir": {}}])
    namespace.pods["one"].container()["volumeMounts"] = [{"name": "v", "mountPath": path}]
    assert namespace.record().members[0].settings["data"] == data


FINISHED_ROLLOUT = {"observedGeneration": 1, "replicas": 3, "updatedReplicas": 3, "availableReplicas": 3}


@pytest.mark.parametrize(
    ("allowed", "spec", "status", "count", "why"),
    [
        (False, {}, {}, 3, "changes the pod template"),
        (True, {"paused": True}, {}, 3, "paused"),
        (True, {}, {"updatedReplicas": 2}, 3, "not finished"),
        (True, {}, {"observedGeneration": 0}, 3, "not finished"),
        (True, {}, {}, 2, "no targets"),
    ],
)
def test_a_rollout_is_refused(namespace, allowed, spec, status, count, why):
    (deployment,) = namespace.objects["deployments"]
    deployment["metadata"]["generation"] = 1
    deployment["spec"] |= spec
    deployment["status"] = FINISHED_ROLLOUT | status
    machine = connect(namespace.record())
    machine.site.settings = machine.site.settings.model_copy(update={"allow_rollout": allowed})
    with pytest.raises(FaultRefused, match=why):
        Rollout({}).check(machine, Spec("r", tuple(machine.nodes)[:count], {}))


def test_only_a_named_workload_may_be_restarted(namespace):
    with pytest.raises(InputError, match="'cache' is no workload of 'nodes'"):
        namespace.record(settings={"restart-before-reading": ["cache"]})


def graded(times_s, watched_until_s=100):
    events = [PodEvent(at_s=at_s, node="web", pod="p", state=state, text="") for state, at_s in times_s]
    faults = [FaultRecord(name="f", kind="pause", targets=["web"], injected_s=10)]
    seen = Healing(events=events, watched_until_s=watched_until_s)
    return [result.result for result in healing.grade({"out_of_service": 10, "replaced": 60}, seen, faults)]


@pytest.mark.parametrize(
    ("times_s", "results"),
    [
        ([("unready", 19), ("restarted", 50), ("ready", 69)], ["ok", "ok"]),
        ([("unready", 21), ("restarted", 50), ("ready", 71)], ["failed", "failed"]),
        ([("unready", 19), ("ready", 30)], ["ok", "failed"]),
        ([("unready", 19), ("restarted", 50)], ["ok", "failed"]),
        ([("unready", 2), ("restarted", 3), ("ready", 4)], ["failed", "failed"]),
    ],
)
def test_the_limits(times_s, results):
    assert graded(times_s) == results


def test_a_limit_without_evidence_does_not_hold():
    assert graded([], watched_until_s=15) == ["unknown", "unknown"]
    assert [result.result for result in healing.grade({"replaced": 1}, None, [])] == ["unknown"]


def test_init_takes_its_url_from_an_http_probe(namespace):
    def service(name, port, target):
        spec = {"selector": {"app": "web"}, "ports": [{"port": port, "targetPort": target}]}
        return {"metadata": {"name": name}, "spec": spec}

    probe = {"httpGet": {"path": "/up", "port": "http"}, "failureThreshold": 3, "periodSeconds": 2, "timeoutSeconds": 1}
    for pod in namespace.pods.values():
        pod.container().update(readinessProbe=probe, ports=[{"name": "http", "containerPort": 8080}])
    namespace.objects |= {"services": [service("cache", 6379, 6379), service("web", 80, 8080)]}
    namespace.objects["namespaces"] = [{"metadata": {"name": "shop"}}]
    settings = Kubernetes(context="c", namespace="shop", image="i")
    with_journey = dict(scaffold.files(settings, ["../orders.yaml"]))["targets.yaml"]
    assert 'load: {journey: ["../orders.yaml"], host: "http://web"}' in with_journey.splitlines()
    files = dict(scaffold.files(settings))
    assert '\nload: {urls: ["http://web/up"]}' in files["targets.yaml"]
    assert list(files)[1:] == ["evict.web.yaml", "rollout.web.yaml", "hang.web.yaml"]
    assert "healing: {out-of-service: 12s}" in files["hang.web.yaml"]
