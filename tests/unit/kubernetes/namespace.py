"""A namespace in memory."""

from chaos.kubernetes import discovery
from chaos.kubernetes.machine import PodsWithAgents
from chaos.kubernetes.pods import ZONE, Pod
from chaos.systems.file import TargetFile

SELECTOR = {"matchLabels": {"app": "web"}}


class Namespace:
    def __init__(self, folder):
        self.folder, self.pods, self.volume = folder, {}, {"csi": {"fsType": "ext4"}}
        self.objects = {"deployments": [{"metadata": {"name": "web"}, "spec": {"selector": SELECTOR, "replicas": 3}}]}

    def add(self, name, zone, owner="web-5d8f", **spec):
        owners = [{"kind": "ReplicaSet", "name": owner, "controller": True}]
        meta = {"name": name, "uid": name, "namespace": "shop", "labels": {"app": "web"}, "ownerReferences": owners}
        status = {
            "podIP": f"192.0.2.{len(self.pods) + 1}",
            "hostIP": "192.0.2.100",
            "conditions": [{"type": "Ready", "status": "True"}],
            "containerStatuses": [{"name": "app", "containerID": f"cri://{name}", "state": {"running": {}}}],
        }
        spec |= {"nodeName": f"node-{zone}", "containers": [{"name": "app"}]}
        self.pods[name] = Pod.of({"metadata": meta, "spec": spec, "status": status})

    def items(self, resource, *_, **__):
        return self.objects.get(resource, [])

    def request(self, method, path):
        assert method == "GET"
        return {"metadata": {"labels": {ZONE: path[-1]}}, "spec": {"volumeName": "disk", **self.volume}}

    def add_with_claim(self, name, zone, claim="data", **mount):
        self.add(name, zone, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": claim}}])
        self.pods[name].container()["volumeMounts"] = [{"name": "v", "mountPath": "/data", **mount}]

    def record(self, settings=(), **nodes):
        written = {"kubernetes": {"context": "c", "namespace": "shop", **dict(settings)}, "nodes": nodes or {"web": {}}}
        return discovery.discover(TargetFile.model_validate(written), self.folder / "targets.yaml", "bs000001")

    def with_agents(self):
        return PodsWithAgents("bs000001", self.record().members, self.folder)
