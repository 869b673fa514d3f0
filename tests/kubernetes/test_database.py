"""Our own cluster across the Kubernetes nodes."""

import json

import pytest

from chaos.machines.agent.targetops.disks import try_abort
from tests.helpers.blackstart import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(1200)]
TOPOLOGY = """name: least
zones:
  a: {a1: {storage: 1, router: 1, memds: 1, identity: 1, autoadmin: 1}}
  b: {b1: {storage: 1, router: 1, autoadmin: 1}}
  c: {c1: {storage: 1, router: 1, autoadmin: 1}}
disks: {storage: 256M, autoadmin: 128M}
"""
PAUSE = """title: pause
load: {rate: 20}
canaries: {window: 3s}
steady-state-hypothesis: {probes: [{name: available, query: availability, tolerance: ">= 0.95"}]}
targets: {one: {select: "role=storage,az=c"}}
method: [{action: pause, targets: one, for: 3s}]
report: {before: 3s, after: 5s}
"""


@pytest.fixture
def flags(namespace):
    namespace.kubectl("label", "namespace", namespace.name, "pod-security.kubernetes.io/enforce=restricted")
    namespace.grant(*namespace.flags, "--database")
    return ["--runtime=kubernetes", *namespace.flags, f"--image={namespace.cluster.image}"]


def test_a_zone_loses_power(namespace, flags):
    assert namespace.play("az-power-off", *flags) == (0, set())


def test_a_zone_that_does_not_sync_does_not_recover(namespace, flags):
    """The other zones still have every write, so it takes the next test to lose one."""
    code, failed = namespace.play("az-power-off", "--plant=no-fsync", *flags)
    assert (code, "durability" in failed) == (1, False)
    assert [it["whole_s"] for it in namespace.verdict["recovery"]] == [None]


def test_a_database_that_does_not_sync_fails(namespace, flags):
    code, failed = namespace.play("region-power-off", "--plant=no-fsync", *flags)
    assert (code, "durability" in failed) == (1, True)


def test_up_grow_status_and_down(namespace, flags):
    call = namespace.blackstart.call
    namespace.write("least.yaml", TOPOLOGY)
    assert call("cluster", "up", "--topology=least.yaml", "--json", *flags)[0] == 0
    try:
        assert call("cluster", "grow", "--add=storage=1,az=b", "--json")[0] == 0
        assert call("cluster", "status", "--json")[0] == 0
        places = [pod["spec"]["nodeName"] for name, pod in namespace.pods().items() if "storage" in name]
        assert places == ["node-a", "node-b", "node-b", "node-c"]
        namespace.write("day.yaml", PAUSE)
        assert namespace.play("day.yaml", f"--cluster={min(namespace.pods()).partition('-')[0]}") == (0, set())
        assert ("leftovers", "ok") not in {(it["name"], it["result"]) for it in namespace.verdict["checks"]}
    finally:
        assert call("cluster", "down", "--json")[0] == 0


def test_every_fault_is_reverted_when_its_controller_is_killed(namespace, flags):
    _, result = namespace.blackstart.call("fault", "selftest", "--json", *flags, timeout_s=1100)
    others = {it["kind"]: it["result"] for it in result["outcomes"] if it["result"] != "passed"}
    assert others == ({} if try_abort() == "EROFS" else {"disk-read-only": "unavailable"})


def test_the_self_test_repeats_the_faults_that_a_reboot_has_disturbed(namespace, flags):
    """The filler comes last, and outlasts the reboot."""
    kinds = ["cpu-pressure", "disk-error", "latency", "pause", "crash", "disk-full"]
    fillers = ("sh", "-c", "echo /var/lib/kubelet/pods/*/volumes/*/*/filler-*")
    selftest = namespace.blackstart.start("fault", "selftest", *kinds, "--json", *flags)
    wait_until(lambda: "*" not in namespace.cluster.on("node-a", *fillers), 240, every_s=0.3)
    namespace.cluster.reboot("node-a")
    outcomes = json.loads(selftest.communicate(timeout=600)[0])["outcomes"]
    assert [(it["kind"], it["result"]) for it in outcomes] == [(it, "passed") for it in (*kinds, "host")]
    assert selftest.returncode == 0
    assert f"has rebooted: repeating {', '.join(kinds)}" in " ".join(namespace.blackstart.said().split())
