"""Three Kubernetes nodes on this machine. The tests reach only its API server, as a laptop would.

``python -m tests.kubernetes.cluster DIR`` starts one that stays, or updates its image and volumes. Tests use it if
``BLACKSTART_TEST_KUBERNETES=DIR`` is set. ``tests/kubernetes/down.sh DIR`` removes it.
"""

import json
import os
import secrets
import socket
import subprocess
import sys
from pathlib import Path

from blackstart._shared.locks import locked
from chaos.machines.docker.images.native import cache
from tests.kubernetes import image

HERE = Path(__file__).parent
NODES = ("node-a", "node-b", "node-c")
VOLUMES_A_NODE = 7


def run(*argv, **how):
    done = subprocess.run(list(map(str, argv)), capture_output=True, text=True, **how)
    assert done.returncode == 0, done.stderr or done.stdout
    return done.stdout


class Kubernetes:
    def __init__(self, folder):
        self.folder, self.kubeconfig = folder, folder / "kubeconfig"

    def start(self):
        if not self.folder.exists():
            with socket.create_server(("127.0.0.1", 0)) as free:
                own = {"K8S_PORT": str(free.getsockname()[1]), "K8S_NAME": f"k8s{secrets.token_hex(2)}"}
            tools = cache() / "kubernetes"
            cache().mkdir(parents=True, exist_ok=True)
            with locked(tools.with_suffix(".lock"), create=True):  # the first start downloads them
                run(HERE / "up.sh", self.folder, env={"K8S_TOOLS": str(tools), **os.environ, **own})
        self.image, archive = image.build(self.folder)
        for node in NODES:
            if self.image not in self.on(node, "ctr", "-n", "k8s.io", "images", "list", "-q"):
                self.on(node, "ctr", "-n", "k8s.io", "images", "import", archive)

    def on(self, node, *argv):
        return run(self.folder / "on", node, *argv)

    def kubectl(self, *argv, stdin=None):
        return run(self.folder / "in", "kubectl", *argv, input=stdin)

    def items(self, *argv):
        return json.loads(self.kubectl("get", *argv, "-o", "json"))["items"]

    def reboot(self, node):
        run(HERE / "down.sh", self.folder, node)
        run(HERE / "up.sh", self.folder, node)

    def provide_volumes(self):
        """Stand in for a provisioner. The kubelet formats a new device, and mounts it while a pod needs it."""
        free = [it["metadata"]["name"] for it in self.items("pv") if it["status"]["phase"] == "Available"]
        new = [self._volume(node) for node in NODES for _ in range(VOLUMES_A_NODE - sum(node in it for it in free))]
        if new:
            self.kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": new}))

    def _volume(self, node):
        disk = self.folder / node / f"disk-{node}-{secrets.token_hex(3)}.img"
        run("truncate", "-s", "512M", disk)
        there = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
        spec = {
            "capacity": {"storage": "512Mi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "local",
            "local": {"path": run("losetup", "--find", "--show", disk).strip(), "fsType": "ext4"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [there]}]}},
        }
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": disk.stem}, "spec": spec}


if __name__ == "__main__":
    (cluster := Kubernetes(Path(sys.argv[1]).resolve())).start()
    cluster.provide_volumes()
    print(f"export KUBECONFIG={cluster.kubeconfig} BLACKSTART_IMAGE={cluster.image}")
