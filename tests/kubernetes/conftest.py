import json
import os
import secrets
import shutil
import sys
from pathlib import Path

import pytest
import yaml

from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import lacks
from tests.kubernetes.cluster import HERE, Kubernetes, run

KINDS = "pods,jobs,services,secrets,pvc"


@pytest.fixture(scope="session")
def kubernetes(tmp_path_factory):
    programs = all(map(shutil.which, ("micromamba", "containerd", "etcd", "haproxy", "redis-server", "gcc")))
    if os.geteuid() or not programs or not Path("/sys/fs/cgroup/freezer").exists():
        lacks("needs root, cgroup v1 and the programs that up.sh lists")
    kept = os.environ.get("BLACKSTART_TEST_KUBERNETES")
    cluster = Kubernetes(Path(kept or tmp_path_factory.mktemp("kubernetes") / "cluster"))
    try:
        cluster.start()
        yield cluster
    finally:
        if not kept:
            run(HERE / "down.sh", cluster.folder)


class Namespace:
    """Commands run with the least RBAC that Blackstart prints, and get their token from a credential plug-in."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder, self.name = cluster, folder, f"test-{secrets.token_hex(3)}"
        self.blackstart = Blackstart(folder, "kubernetes", cwd=folder)
        self.flags = ["--context=test", f"--namespace={self.name}"]

    def kubectl(self, *argv, **how):
        return self.cluster.kubectl(f"--namespace={self.name}", *argv, **how)

    def pods(self, *argv):
        return {it["metadata"]["name"]: it for it in self.cluster.items("pods", f"--namespace={self.name}", *argv)}

    def deploy(self, text, *workloads):
        self.kubectl("apply", "-f", "-", stdin=text.replace("ETCD_IMAGE", "IMAGE").replace("IMAGE", self.cluster.image))
        for workload in workloads:
            self.kubectl("rollout", "status", workload, "--timeout=180s")

    def grant(self, *flags):
        rbac, _ = self.blackstart.start("doctor", *flags, "--print-rbac").communicate()
        self.cluster.kubectl("apply", "-f", "-", stdin=rbac)
        account = [it["metadata"] for it in yaml.safe_load_all(rbac) if it["kind"] == "ServiceAccount"][-1]
        token = self.cluster.kubectl("create", "token", account["name"], f"--namespace={account['namespace']}").strip()
        version = {"apiVersion": "client.authentication.k8s.io/v1"}
        answer = json.dumps({**version, "kind": "ExecCredential", "status": {"token": token}})
        config = yaml.safe_load(self.cluster.kubeconfig.read_text()) | {"current-context": "elsewhere"}
        config["users"][0]["user"] = {"exec": {**version, "command": "echo", "args": [answer]}}
        self.write("kubeconfig", json.dumps(config))

    def write(self, name, text):
        (self.folder / name).write_text(text)

    def play(self, playbook, *more):
        """The exit code, and the checks that did not pass."""
        code, self.verdict = self.blackstart.call("run", str(playbook), "--json", "--no-human", *more, timeout_s=900)
        return code, {it["name"] for it in self.verdict.get("checks", ()) if it["result"] in ("failed", "unknown")}

    def leftovers(self):
        return self.cluster.kubectl("get", KINDS, "-A", "--selector=blackstart/owner", "-o", "name")


@pytest.fixture
def namespace(kubernetes, tmp_path, monkeypatch, request):
    made = Namespace(kubernetes, tmp_path)
    settings = {
        "KUBECONFIG": tmp_path / "kubeconfig",
        "CONTEXT": "test",
        "NAMESPACE": made.name,
        "IMAGE": kubernetes.image,
    }
    for name, value in settings.items():
        monkeypatch.setenv(name, str(value))
    kubernetes.provide_volumes()
    kubernetes.kubectl("create", "namespace", made.name)
    (tmp_path / "stderr").touch()
    yield made
    try:
        for process in made.blackstart.started:
            process.kill()
        print(made.blackstart.said(), file=sys.stderr)
        if request.session.testsfailed:
            print(made.kubectl("get", "pods"), file=sys.stderr)
        wait_until(lambda: not made.leftovers(), 90, made.leftovers, every_s=3)
    finally:
        kubernetes.kubectl("delete", "namespace", made.name, "--wait=false")
