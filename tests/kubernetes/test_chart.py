"""The chart's canaries page for a dead endpoint, and go on with the same alarm after their pod is deleted."""

import json

import pytest

from tests.helpers.blackstart import wait_until
from tests.helpers.places import ROOT
from tests.kubernetes.cluster import run

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(900)]
PAGER = """import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.path, self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response_only(204)
        self.end_headers()
http.server.HTTPServer(("", 8000), Handler).serve_forever()"""
DATABASE = ("-m", "blackstart", "serve", "--listen=0.0.0.0")
KEYS = ("--env=BLACKSTART_ACCESS_KEY=canary", "--env=BLACKSTART_SECRET_KEY=sesame")
SECRETS = ("HOOK_TOKEN=sesame", "AWS_ACCESS_KEY_ID=canary", "AWS_SECRET_ACCESS_KEY=sesame")
GET = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())"


def test_canaries(namespace):
    kubectl, image = namespace.kubectl, namespace.cluster.image

    def start(name, *argv):
        kubectl("run", name, f"--image={image}", *KEYS, "--command", "--", "python", *argv)

    def paged(state):
        lines = (line.partition(" ") for line in kubectl("logs", "pager").splitlines())
        return {(path, it["id"]) for path, _, body in lines if (it := json.loads(body))["state"] == state}

    for name, argv in {"pager": ("-c", PAGER), "db": DATABASE}.items():
        start(name, *argv)
        kubectl("expose", "pod", name, "--port=8000")
    kubectl("create", "secret", "generic", "hook", *(f"--from-literal={it}" for it in SECRETS))
    values = {
        "image": image,
        "zones": ["a", "b"],
        "secrets": ["hook"],
        "watch": {"window": "4s", "operations": ["put", "get"], "endpoints": [{"name": "db", "url": "http://db:8000"}]},
        "notify": {"receivers": [{"name": "pager", "webhook": "http://pager:8000/${HOOK_TOKEN}/${ZONE}"}]},
    }
    helm = [namespace.cluster.folder / "in", "helm", f"--namespace={namespace.name}"]
    run(
        *helm,
        "install",
        "watch",
        ROOT / "chaos/kubernetes/chart",
        "--values=-",
        "--wait",
        "--timeout=2m",
        input=json.dumps(values),
    )
    assert not paged("fired")
    kubectl("delete", "pod", "db", "--now")
    wait_until(lambda: {path for path, _ in paged("fired")} == {"/sesame/a", "/sesame/b"}, 90, every_s=3)
    kubectl("delete", "pod", "watch-a-0")
    kubectl("rollout", "status", "statefulset/watch-a", "--timeout=120s")
    assert not paged("cleared")
    start("db", *DATABASE)
    wait_until(lambda: paged("cleared") == paged("fired"), 180, lambda: kubectl("logs", "pager"), every_s=3)
    inside = ("exec", "watch-a-0", "--container=dashboard", "--")
    url = next(word for word in kubectl(*inside, "cat", "/tmp/dashboard").split() if word.startswith("http"))
    assert "<html" in kubectl(*inside, "python", "-c", GET, url)
    assert "sesame" not in kubectl("logs", "watch-a-0", "--all-containers")
    run(*helm, "uninstall", "watch", "--wait")
    kubectl("delete", "pvc", "-l", "app.kubernetes.io/name=blackstart-canaries,app.kubernetes.io/instance=watch")
    assert "watch" not in kubectl("get", "all,pvc,configmaps,secrets", "-o", "name")
